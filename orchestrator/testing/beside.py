"""The fixture ``beside``: runs the program under test beside its cluster."""

from __future__ import annotations

import asyncio
import atexit
import importlib.util
import os
import shutil
import subprocess
import sys
import tempfile
from base64 import b64decode
from collections.abc import Callable, Coroutine
from dataclasses import replace
from pathlib import Path
from typing import Any

from orchestrator.embedding.blocking import BlockingCluster
from orchestrator.embedding.verbs import ClusterVerbs

ClusterTask = Callable[[ClusterVerbs], Coroutine[Any, Any, None]]
TaskRunner = Callable[[ClusterTask], Any]
"""Runs a coroutine function on the cluster's loop. The result is an awaitable for an async test."""
WEBHOOK_CONFIGURATION_NAME = "podium.example.com"
"""The name of the webhook configurations that kopf maintains."""
POLL_SECONDS = 0.01
QUIET_SECONDS = 86_400.0
"""kopf reopens a watch that is quiet for this long. Its default is 70 s, and it requests no bookmark events."""
STOP_SECONDS = 10.0
"""How long a command may take to end before it is killed."""


class BackgroundRunner:
    """Runs the program under test beside the cluster.

    ``beside.kopf("operator.py")`` runs an operator in the cluster's time, ``beside.command("./manager")`` any program,
    in real time.
    """

    def __init__(self, run: TaskRunner, folder: Path) -> None:
        self._run = run
        self._folder = folder
        self._commands: list[subprocess.Popen[bytes]] = []

    def kopf(self, path: str | Path, **options: Any) -> Any:
        """Run the operator in this file, unchanged, until the cluster stops. ``options`` are ``kopf.operator``'s.

        Returns when it has started and its admission webhooks, if any, are registered. Await it in an async test.
        """
        file = self._folder / path

        async def start_operator(cluster: ClusterVerbs) -> None:
            await run_operator(cluster, file if file.exists() else Path(path), dict(options))

        return self._run(start_operator)

    def command(self, *arguments: str | Path, **environment: str) -> subprocess.Popen[bytes]:
        """Run a program with ``KUBECONFIG`` until the test ends. Its output is the test's."""
        process = subprocess.Popen(arguments, env={**os.environ, **environment})
        self._commands.append(process)
        return process

    def end(self) -> None:
        for command in self._commands:
            command.terminate()
        for command in self._commands:
            try:
                command.wait(STOP_SECONDS)
            except subprocess.TimeoutExpired:
                command.kill()
                command.wait()


def make_task_runner(cluster: Any) -> TaskRunner:
    """Runs coroutines beside the cluster of a test: a blocking one, or one that starts when it is first used."""
    if isinstance(cluster, BlockingCluster):
        return lambda begin: cluster.call(begin(cluster.cluster))

    async def run_task(begin: ClusterTask) -> None:
        await begin(await cluster.begin())

    return run_task


async def run_operator(cluster: ClusterVerbs, path: Path, options: dict[str, Any]) -> None:
    """Run the operator in the file ``path`` beside ``cluster``. Raises its exception if it ends before it is ready."""
    import kopf

    registry = load_kopf_handlers(path)
    settings = options.setdefault("settings", kopf.OperatorSettings())
    settings.watching.inactivity_timeout = QUIET_SECONDS
    settings.process.ultimate_exiting_timeout = None  # With a timeout, kopf would kill the test's process.
    kinds = {handler.reason.value for handler in registry._webhooks.get_all_handlers()}
    if kinds:
        serving = cluster.webhooks()
        settings.admission.managed = WEBHOOK_CONFIGURATION_NAME
        settings.admission.server = kopf.WebhookServer(
            addr=serving.host,
            port=serving.port,
            certfile=serving.certfile,
            pkeyfile=serving.keyfile,
            cafile=serving.cafile,
            file_check_interval=QUIET_SECONDS,
        )
    if not options.get("namespaces"):
        options.setdefault("clusterwide", True)
    ready, stop = asyncio.Event(), asyncio.Event()
    operator = kopf.operator(registry=registry, standalone=True, ready_flag=ready, stop_flag=stop, **options)
    guest = await cluster.beside(operator, end=stop.set)
    while not ready.is_set():
        if not guest.running:
            await guest.stop()
        await cluster.pause(POLL_SECONDS)
    for kind in sorted(kinds):
        await cluster.wait(
            f"{kind}webhookconfigurations/{WEBHOOK_CONFIGURATION_NAME}",
            lambda configuration: bool(configuration and configuration.webhooks),
        )


def load_kopf_handlers(path: Path) -> Any:
    """The handlers that the file ``path`` registers with kopf, in a registry of their own."""
    import kopf

    default_registry, registry = kopf.get_default_registry(), kopf.OperatorRegistry()
    kopf.on.login(registry=registry)(_log_in_with_files if os.name == "nt" else kopf.login_with_kubeconfig)
    kopf.set_default_registry(registry)
    try:
        import_file(path)
    finally:
        kopf.set_default_registry(default_registry)
    return registry


def _log_in_with_files(**arguments: Any) -> Any:
    """Give kopf the client's certificate and key as files. On Windows, kopf cannot load them from a kubeconfig."""
    import kopf

    login = kopf.login_with_kubeconfig(**arguments)
    if login is None or not (login.certificate_data and login.private_key_data):
        return login
    folder = tempfile.mkdtemp(prefix="podium-")
    atexit.register(shutil.rmtree, folder, ignore_errors=True)
    path = Path(folder, "client.pem")
    path.write_bytes(b64decode(login.certificate_data) + b64decode(login.private_key_data))
    return replace(
        login, certificate_data=None, private_key_data=None, certificate_path=str(path), private_key_path=str(path)
    )


def import_file(path: Path) -> None:
    """Import the file ``path`` anew. It may import its neighbours."""
    folder = str(path.resolve().parent)
    if folder not in sys.path:
        sys.path.insert(0, folder)
    name = f"beside_{path.stem}"
    spec = importlib.util.spec_from_file_location(name, path)
    if spec is None or spec.loader is None:
        raise ImportError(f"expected a Python file, found {path}")
    sys.modules[name] = module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
