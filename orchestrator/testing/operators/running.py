"""Runs the handlers of a kopf operator beside a cluster."""

import asyncio
import json
import os
import threading
from base64 import b64decode
from collections.abc import Coroutine, Mapping
from concurrent.futures import Future
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Any

import kopf
from kopf._cogs.structs.credentials import Vault

from orchestrator.embedding.verbs import ClusterVerbs, get_runtime
from orchestrator.embedding.virtual_time.guest import Guest
from orchestrator.private_files import write_private_file
from orchestrator.testing.isolation.defaults import ClientDefaults
from orchestrator.testing.operators.exceptions import ExceptionRecorder

WEBHOOK_CONFIGURATION_NAME = "podium.example.com"
"""The name of the webhook configurations that kopf maintains."""
POLL_SECONDS = 0.01
START_SECONDS = 90.0
"""The real time in which an operator must start. kopf retries a failed startup handler every minute, without end."""
QUIET_SECONDS = 86_400.0
"""kopf reopens a watch that is quiet for this long. Its default is 70 s, and it requests no bookmark events."""


async def start_operator(
    cluster: ClusterVerbs,
    registry: kopf.OperatorRegistry,
    defaults: ClientDefaults,
    options: dict[str, Any],
    kubeconfig: Path | None = None,
) -> None:
    """Run an operator until ``cluster`` stops. Raises the operator's exception if it ends before it is ready.

    With ``kubeconfig``, the operator logs in with that file, whatever its own login handlers return.
    """
    settings = options.setdefault("settings", kopf.OperatorSettings())
    settings.watching.inactivity_timeout = QUIET_SECONDS
    settings.process.ultimate_exiting_timeout = None  # With a timeout, kopf would kill the test's process.
    kinds = {handler.reason.value for handler in registry._webhooks.get_all_handlers()}
    if kinds:
        _configure_webhooks(cluster, registry, settings)
    clusterwide = not (options.get("namespaces") or options.get("namespace"))
    vault = IsolatedVault(defaults, settings, kubeconfig)
    options = {"clusterwide": clusterwide, "standalone": True, "vault": vault, **options}
    ready, stop = asyncio.Event(), asyncio.Event()
    operator = kopf.operator(registry=registry, ready_flag=ready, stop_flag=stop, **options)
    operator = ExceptionRecorder(get_runtime(cluster)).observe(operator)
    if get_runtime(cluster).is_virtual:
        guest = await cluster.beside(operator, end=stop.set)
    else:
        thread = OperatorThread(operator, stop)
        guest = await cluster.beside(thread.run(), end=thread.request_stop)
    await _wait_until_ready(cluster, guest, ready)
    for kind in sorted(kinds):
        await cluster.wait(
            f"{kind}webhookconfigurations/{settings.admission.managed}",
            lambda configuration: bool(configuration and configuration.webhooks),
        )


async def _wait_until_ready(cluster: ClusterVerbs, guest: Guest, ready: asyncio.Event) -> None:
    deadline = asyncio.get_running_loop().time() + START_SECONDS
    while not ready.is_set():
        if not guest.running:
            await guest.stop()
            raise RuntimeError("the operator ended before it was ready")
        if asyncio.get_running_loop().time() > deadline:
            raise TimeoutError(f"the operator's startup handlers did not succeed in {START_SECONDS:g} s; see its log")
        await cluster.pause(POLL_SECONDS)


def _configure_webhooks(
    cluster: ClusterVerbs, registry: kopf.OperatorRegistry, settings: kopf.OperatorSettings
) -> None:
    serving = cluster.webhooks()
    settings.admission.managed = WEBHOOK_CONFIGURATION_NAME
    settings.admission.server = server = kopf.WebhookServer(
        addr=serving.host,
        port=serving.port,
        certfile=serving.certfile,
        pkeyfile=serving.keyfile,
        cafile=serving.cafile,
        file_check_interval=QUIET_SECONDS,
    )

    @kopf.on.startup(registry=registry)
    async def restore_webhook_server(**_: Any) -> None:
        """The operator's startup handlers set a server for production, or a public tunnel."""
        settings.admission.server = server
        settings.admission.managed = settings.admission.managed or WEBHOOK_CONFIGURATION_NAME


class OperatorThread:
    """Runs an operator in a thread, so that the cluster can answer a blocking client in an async handler."""

    def __init__(self, operator: Coroutine[Any, Any, None], stop: asyncio.Event) -> None:
        self._operator = operator
        self._stop = stop
        self._loop = asyncio.SelectorEventLoop()
        self._result: Future[None] = Future()

    async def run(self) -> None:
        self._result.set_running_or_notify_cancel()
        threading.Thread(target=self._run_loop, name="kopf", daemon=True).start()
        result = asyncio.wrap_future(self._result)
        try:
            await asyncio.shield(result)
        except asyncio.CancelledError:
            with suppress(RuntimeError):  # The loop has closed.
                self._loop.call_soon_threadsafe(self._cancel_tasks)
            await result  # A handler that outlived the test would find the developer's cluster.
            raise

    def request_stop(self) -> None:
        with suppress(RuntimeError):  # The loop has closed.
            self._loop.call_soon_threadsafe(self._stop.set)

    def _cancel_tasks(self) -> None:
        for task in asyncio.all_tasks():
            task.cancel()

    def _run_loop(self) -> None:
        try:
            with suppress(asyncio.CancelledError), asyncio.Runner(loop_factory=lambda: self._loop) as runner:
                runner.run(self._operator)
        except SystemExit as error:
            self._result.set_exception(RuntimeError(f"the operator called sys.exit({error.code!r})"))
        except BaseException as error:
            self._result.set_exception(error)
        else:
            self._result.set_result(None)


class IsolatedVault(Vault):
    """Drops logins to the cluster of the developer or the pod. Without another login, it uses the test's kubeconfig."""

    def __init__(
        self, defaults: ClientDefaults, settings: kopf.OperatorSettings, kubeconfig: Path | None = None
    ) -> None:
        super().__init__()
        self._kubeconfig = kubeconfig
        self._defaults = defaults
        self._settings = settings

    async def populate(self, results: Mapping[str, Any], /) -> None:
        logins = {name: login for name, login in results.items() if not self._defaults.is_outside_default(login.server)}
        if self._kubeconfig is not None:
            logins = {"podium": _read_token_login(self._kubeconfig)}
        logins = logins or {"podium": kopf.login_with_kubeconfig(settings=self._settings)}
        if os.name == "nt":
            logins = {name: self._move_key_to_file(login) for name, login in logins.items()}
        await super().populate(logins)

    def _move_key_to_file(self, login: Any) -> Any:
        """On Windows, kopf cannot load the certificate and key that are embedded in a kubeconfig."""
        if not (getattr(login, "certificate_data", None) and login.private_key_data):
            return login
        path = f"{self._defaults.kubeconfig}.pem"
        write_private_file(Path(path), b64decode(login.certificate_data) + b64decode(login.private_key_data))
        return replace(
            login, certificate_data=None, private_key_data=None, certificate_path=path, private_key_path=path
        )


def _read_token_login(kubeconfig: Path) -> kopf.ConnectionInfo:
    document = json.loads(kubeconfig.read_text())
    cluster = document["clusters"][0]["cluster"]
    return kopf.ConnectionInfo(
        server=cluster["server"],
        ca_data=cluster["certificate-authority-data"],
        token=document["users"][0]["user"]["token"],
        default_namespace=document["contexts"][0]["context"]["namespace"],
    )
