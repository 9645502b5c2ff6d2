"""The fixture ``beside``: runs the program under test beside its cluster."""

import inspect
import os
import shlex
import signal
import subprocess
from collections.abc import Callable, Coroutine
from functools import cached_property
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import TYPE_CHECKING, Any, overload

from orchestrator.embedding.blocking import ClusterProxy, run_on_cluster
from orchestrator.embedding.service_accounts import ServiceAccount, build_account_kubeconfig
from orchestrator.embedding.verbs import get_runtime
from orchestrator.private_files import write_private_file
from orchestrator.testing.isolation.defaults import ClientDefaults
from orchestrator.testing.isolation.environment import add_startup_folder, isolate_environment

if TYPE_CHECKING:
    from orchestrator.testing.operators.loading import OperatorLoader

STOP_SECONDS = 10.0
"""How long a command may take to end before it is killed."""
STOP_CODES = tuple(-getattr(signal, name) for name in ("SIGINT", "SIGTERM", "SIGKILL") if hasattr(signal, name))
"""The exit codes of a command that the test has stopped through its process id."""


class _Command(subprocess.Popen[bytes]):
    """Remembers whether the test has signalled the program while it ran."""

    is_signalled = False

    def send_signal(self, sig: int) -> None:
        self.is_signalled |= self.poll() is None
        super().send_signal(sig)


class BackgroundRunner:
    """Runs the program under test beside the cluster.

    ``beside.kopf("operator.py")`` runs an operator in the cluster's time, ``beside.command("./manager")`` any program,
    in real time.
    """

    def __init__(self, cluster: Any, defaults: ClientDefaults, folder: Path) -> None:
        self._cluster = cluster
        self._defaults = defaults
        self._kubeconfig = defaults.kubeconfig
        self._folder = folder
        self._commands: list[tuple[str, _Command]] = []

    @cached_property
    def _loader(self) -> OperatorLoader:
        from orchestrator.testing.operators.loading import OperatorLoader

        return OperatorLoader(self._defaults, self._folder)

    def kopf(self, path: str | Path, *more: str | Path, service_account: str = "", **options: Any) -> Any:
        """Run the operator in these files, packages or modules until the cluster stops.

        ``options`` are those of ``kopf.operator``. Returns when the operator has started and its admission webhooks, if
        any, are registered. Await the call in an async test.

        With ``service_account`` (``NAME`` or ``NAMESPACE/NAME``), the default configuration of all clients in this
        process has only that account's rights from now on, because the operator's handlers use it.
        """
        from orchestrator.testing.operators.running import start_operator

        def start(kubeconfig: Path | None = None) -> Any:
            if kubeconfig is not None:
                self._defaults.isolate(kubeconfig)
            operator = self._loader.load([path, *more], options)  # In the caller's thread: it may send requests.
            return self._call(start_operator(self._unwrap_cluster(), operator, self._defaults, options, kubeconfig))

        return self._start_as(service_account, start) if service_account else start()

    @overload
    def command(self, *arguments: str | Path, service_account: str, **environment: str) -> Any: ...
    @overload
    def command(self, *arguments: str | Path, **environment: str) -> subprocess.Popen[bytes]: ...
    def command(self, *arguments: str | Path, service_account: str = "", **environment: str) -> Any:
        """Run a program with ``KUBECONFIG`` until the test ends, and return its process. Its output is the test's.

        With ``service_account``, the program has only that account's rights. Await such a call in an async test.
        """

        def start(kubeconfig: Path | None) -> subprocess.Popen[bytes]:
            inherited = os.environ if kubeconfig is None else isolate_environment(os.environ, kubeconfig)
            process = _Command(arguments, env=add_startup_folder({**inherited, **environment}))
            self._commands.append((shlex.join(map(str, arguments)), process))
            return process

        if service_account:
            return self._start_as(service_account, start)
        return start(None if self._defaults.kubeconfig == self._kubeconfig else self._kubeconfig)

    def _unwrap_cluster(self) -> Any:
        """A project's own fixture may provide a ``Cluster`` instead of a proxy."""
        return self._cluster.cluster if isinstance(self._cluster, ClusterProxy) else self._cluster

    def _call(self, coroutine: Coroutine[Any, Any, Any]) -> Any:
        return run_on_cluster(self._cluster, coroutine) if isinstance(self._cluster, ClusterProxy) else coroutine

    def _start_as(self, service_account: str, start: Callable[[Path], Any]) -> Any:
        """Call ``start`` with the account's kubeconfig. The result is awaitable if the cluster's methods are."""
        kubeconfig = self._call(self._write_kubeconfig(service_account))

        async def start_later() -> Any:
            started = start(await kubeconfig)
            return await started if inspect.isawaitable(started) else started

        return start_later() if inspect.isawaitable(kubeconfig) else start(kubeconfig)

    async def _write_kubeconfig(self, service_account: str) -> Path:
        cluster = self._unwrap_cluster()
        account = ServiceAccount.parse(service_account, cluster.namespace)
        text = await build_account_kubeconfig(cluster.client, cluster.kubeconfig(namespace=account.namespace), account)
        get_runtime(cluster).response_notices.operator_users.add(account.user)
        folder = self._defaults.cleanup.enter_context(TemporaryDirectory(prefix="podium-account-"))
        write_private_file(path := Path(folder, "kubeconfig"), text.encode())
        return path

    def end(self) -> None:
        for _, command in self._commands:
            command.terminate()
        for _, command in self._commands:
            try:
                command.wait(STOP_SECONDS)
            except subprocess.TimeoutExpired:
                command.kill()
                command.wait()


def list_failed_commands(runner: BackgroundRunner) -> list[str]:
    """Describes the commands that have ended with an error by themselves."""
    return [
        f"exit code {command.returncode} from `{text}`"
        for text, command in runner._commands
        if command.poll() not in (None, 0, *STOP_CODES) and not command.is_signalled
    ]
