"""A daemon under test: the real command, its own directory and port, killed at the end whatever happened."""

import json
import os
import signal
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

from orchestrator.cluster.host.ports import find_free_port
from orchestrator.daemon.datadir import DaemonRecord, read_record
from tests.support.contained_exceptions import DAEMON_LOGS
from tests.support.polling import block_until

COMMAND = (sys.executable, "-m", "orchestrator.cli.main")
WAIT_SECONDS = 60.0


class Daemon:
    """A daemon that ``podium up --detach`` starts in ``data_dir``. The method ``kubectl`` runs a kubectl against it."""

    def __init__(self, data_dir: Path, runtime: str, kubectl: Path, *, nodes: int = 1) -> None:
        self.data_dir = data_dir
        self.runtime = runtime
        self.binary = kubectl
        self.nodes = nodes
        self.port = find_free_port()
        self.kubeconfig = data_dir / "kubeconfig"
        self.before: list[str] = []
        """A program that runs ``podium``, with its arguments."""
        DAEMON_LOGS.setdefault(data_dir / "daemon.log", 0)

    def up(self, *options: str) -> str:
        """Start it, or start it again on the same data; what the command printed."""
        return self.podium(
            "up", "--detach", "--data-dir", str(self.data_dir), "--runtime", self.runtime,
            "--nodes", str(self.nodes), "--listen", f"127.0.0.1:{self.port}", *options,
        )  # fmt: skip

    def down(self, *options: str) -> str:
        return self.podium("down", "--data-dir", str(self.data_dir), *options)

    def kill(self) -> None:
        """Kill it with SIGKILL, and wait until it is gone."""
        record = self.record()
        os.kill(record.pid, signal.SIGKILL)
        while record.is_alive():
            time.sleep(0.005)

    def record(self) -> DaemonRecord:
        record = read_record(self.data_dir)
        assert record is not None, self.log()
        return record

    def log(self) -> str:
        path = self.data_dir / "daemon.log"
        return path.read_text()[-8000:] if path.exists() else "no log"

    def podium(self, *arguments: str, timeout: float = 120) -> str:
        return run_command([*self.before, *COMMAND, *arguments], self.environment(), timeout)

    def kubectl(self, *arguments: str, stdin: str | None = None, timeout: float = 120) -> str:
        return run_command([str(self.binary), *arguments], self.environment(), timeout, stdin)

    def json(self, *arguments: str) -> Any:
        return json.loads(self.kubectl(*arguments, "-o", "json"))

    def apply(self, manifest: str) -> str:
        return self.kubectl("apply", "-f", "-", stdin=manifest)

    def environment(self) -> dict[str, str]:
        return {**os.environ, "KUBECONFIG": str(self.kubeconfig), "HOME": str(self.data_dir)}

    def wait(self, description: str, check: Any, seconds: float = WAIT_SECONDS, interval_seconds: float = 0.1) -> Any:
        """Poll ``check`` until it gives something true. Real processes are waited for, not simulated."""
        transient_errors = (CommandFailed, OSError, KeyError, IndexError)
        try:
            return block_until(
                check,
                timeout_seconds=seconds,
                interval_seconds=interval_seconds,
                description=description,
                retry_on=transient_errors,
            )
        except AssertionError as error:
            error.add_note(self.log())
            raise


class CommandFailed(AssertionError):
    """A command that should have worked; ``code`` and ``output`` say how it failed."""

    def __init__(self, command: list[str], code: int, output: str) -> None:
        super().__init__(f"{' '.join(command)} ended with {code}: {output}")
        self.code = code
        self.output = output


def run_command(command: list[str], environment: dict[str, str], timeout: float, stdin: str | None = None) -> str:
    """Run a command and return its standard output. Raises CommandFailed."""
    result = subprocess.run(command, env=environment, input=stdin, capture_output=True, text=True, timeout=timeout)
    if result.returncode:
        raise CommandFailed(command, result.returncode, result.stdout + result.stderr)
    return result.stdout
