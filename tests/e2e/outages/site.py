"""The node under test, on the first of three machines, with its container engine and its device plugin."""

import contextlib
import json
import os
import signal
import subprocess
import sys
import time
from pathlib import Path

from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote.access import load_access
from orchestrator.cli.remote.connection import ApiConnection
from orchestrator.daemon import datadir
from tests.e2e.containerd import start_containerd
from tests.e2e.daemon import COMMAND, CommandFailed, run_command
from tests.e2e.dockerd import start_dockerd
from tests.e2e.images import require_docker
from tests.e2e.machines import create_machines
from tests.e2e.outages.relay import Relay
from tests.e2e.outages.sandbox import enter_machine, prepare_sandbox
from tests.support.polling import block_until

WAIT_SECONDS = 240
"""Longer than the time after which a silent watch is opened again, and than a container's first few back-offs."""
COLLECTIONS = {
    "node": "/api/v1/nodes",
    "pod": "/api/v1/namespaces/default/pods",
    "job": "/apis/batch/v1/namespaces/default/jobs",
}
PROBLEM_MARKS = ("◐", "○", "degraded", "not ready")


class Site:
    """``runtime`` is ``docker`` or ``cri``. ``stack`` stops what the site has started."""

    def __init__(self, folder: Path, runtime: str, kubectl: Path, stack: contextlib.ExitStack) -> None:
        self.folder = folder
        self.runtime = runtime
        self.stack = stack
        self.data_dir = folder / "node"
        self.kubeconfig = self.data_dir / "kubeconfig"
        self.node = "node-1"
        self._kubectl = kubectl
        self._started_at = time.monotonic()
        os.environ["HOME"] = str(folder)
        prepare_sandbox()
        self.machine, *self.other_machines = stack.enter_context(create_machines(3))
        enter_machine(self.machine)

    def start_engine(self, *, behind_relay: bool) -> None:
        folder = self.folder / "engine"
        folder.mkdir()
        if self.runtime == "docker":
            self.dockerd = self.stack.enter_context(start_dockerd(folder, live_restore=False))
            self.containerd, socket, variable = self.dockerd.containerd, folder / "docker.sock", "DOCKER_HOST"
        else:
            self.containerd = self.stack.enter_context(start_containerd(folder))
            socket, variable = self.containerd.socket, "CONTAINER_RUNTIME_ENDPOINT"
        if behind_relay:
            self.relay = Relay(folder / "relay.sock", socket)
            socket = folder / "relay.sock"
        os.environ[variable] = f"unix://{socket}"
        if self.runtime == "docker":
            require_docker()

    def start_daemon(self, *arguments: str) -> None:
        """Start the node's daemon with ``podium up`` or ``podium join`` and its arguments."""
        command = [*COMMAND, *arguments, "--detach", "--runtime", self.runtime, "--data-dir", str(self.data_dir)]
        run_command(command, dict(os.environ), WAIT_SECONDS)
        self.daemon_pid = datadir.read_process_id(self.data_dir)

    def kill_daemon(self) -> None:
        """Kill the daemon, so that it starts no container while the engine removes them."""
        if pid := datadir.read_process_id(self.data_dir):
            os.kill(pid, signal.SIGKILL)

    def start_device_plugin(self) -> None:
        folder = self.data_dir / "nodes" / self.node / "device-plugins"
        self.device_plugin = self.start_program(sys.executable, "-m", "tests.e2e.outages.device_plugin", str(folder))

    def start_program(self, *command: str) -> subprocess.Popen:
        with (self.folder / "programs.log").open("ab") as log:
            return subprocess.Popen(command, stdout=log, stderr=log)

    def kubectl(self, *arguments: str, stdin: str | None = None) -> str:
        return run_command(
            [str(self._kubectl), "--kubeconfig", str(self.kubeconfig), *arguments], dict(os.environ), 45, stdin
        )

    def get(self, kind: str, name: str):
        """Read an object without kubectl, whose starts would take most of the CPU time of a waiting cell."""
        access = load_access(str(self.kubeconfig), None, {}, self.folder)
        with contextlib.closing(ApiConnection(access, timeout_seconds=20)) as connection:
            return connection.get(f"{COLLECTIONS[kind]}/{name}")

    def apply(self, *objects) -> None:
        manifest = json.dumps({"apiVersion": "v1", "kind": "List", "items": objects})
        names = ", ".join(obj["metadata"]["name"] for obj in objects)
        self.wait(f"applied {names}", lambda: self.kubectl("apply", "--validate=false", "-f", "-", stdin=manifest))

    def read_status(self) -> str:
        """What ``podium status`` prints on the node's machine, on one line. Raises ``CommandFailed``."""
        command = [*COMMAND, "status", "--data-dir", str(self.data_dir)]
        return " ".join(run_command(command, os.environ | {"COLUMNS": "1000"}, 90).split())

    def read_status_or_error(self) -> str:
        try:
            return self.read_status()
        except CommandFailed as error:
            return " ".join(error.output.split())

    def wait_until_healthy(self) -> str:
        def read_healthy_status() -> str:
            status = self.read_status()
            assert not any(mark in status for mark in PROBLEM_MARKS), status
            return status

        return self.wait("status is healthy", read_healthy_status, interval_seconds=5)

    def wait(self, description: str, condition, interval_seconds: float = 2):
        """Repeat ``condition`` until it returns something true. A failed command or assertion counts as false."""
        result = block_until(
            condition,
            timeout_seconds=WAIT_SECONDS,
            interval_seconds=interval_seconds,
            description=description,
            retry_on=(AssertionError, CommandError, LookupError, subprocess.TimeoutExpired),
        )
        self.print_step(description)
        return result

    def print_step(self, text: str) -> None:
        print(f"{time.monotonic() - self._started_at:4.0f} s  {text}", flush=True)
