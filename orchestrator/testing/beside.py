"""The fixture ``beside``: runs the program under test beside its cluster."""

import os
import shlex
import signal
import subprocess
from functools import cached_property
from pathlib import Path
from typing import TYPE_CHECKING, Any

from orchestrator.embedding.blocking import ClusterProxy, run_on_cluster
from orchestrator.testing.isolation.defaults import ClientDefaults
from orchestrator.testing.isolation.environment import add_startup_folder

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
        self._folder = folder
        self._commands: list[tuple[str, _Command]] = []

    @cached_property
    def _loader(self) -> OperatorLoader:
        from orchestrator.testing.operators.loading import OperatorLoader

        return OperatorLoader(self._defaults, self._folder)

    def kopf(self, path: str | Path, *more: str | Path, **options: Any) -> Any:
        """Run the operator in these files, packages or modules until the cluster stops.

        ``options`` are those of ``kopf.operator``. Returns when the operator has started and its admission webhooks, if
        any, are registered. Await the call in an async test.
        """
        from orchestrator.testing.operators.running import start_operator

        operator = self._loader.load([path, *more], options)  # In the caller's thread, because it may send requests.
        if not isinstance(self._cluster, ClusterProxy):  # The project's own fixture provides a ``Cluster``.
            return start_operator(self._cluster, operator, self._defaults, options)
        return run_on_cluster(self._cluster, start_operator(self._cluster.cluster, operator, self._defaults, options))

    def command(self, *arguments: str | Path, **environment: str) -> subprocess.Popen[bytes]:
        """Run a program with ``KUBECONFIG`` until the test ends. Its output is the test's."""
        process = _Command(arguments, env=add_startup_folder({**os.environ, **environment}))
        self._commands.append((shlex.join(map(str, arguments)), process))
        return process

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
