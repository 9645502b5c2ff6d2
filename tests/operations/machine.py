"""A machine with its own network, mount, host name and process namespaces. The caller must be root."""

import contextlib
import os
import shlex
import signal
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import msgspec

from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote.connection import ApiConnection
from orchestrator.client.errors import KubeconfigError
from orchestrator.client.kubeconfig import load_kubeconfig
from tests.e2e.daemon import COMMAND, CommandFailed
from tests.support.polling import block_until

NETWORK = "192.168.77"
COMMAND_SECONDS = 240
REQUEST_SECONDS = 15
API_ERRORS = (CommandError, KubeconfigError)
INIT = "while :; do tail -f /dev/null & wait; done"
"""The first process of a machine, which reaps the orphans."""


def create_switch() -> None:
    """Create the network of the machines. The caller must have a network namespace of its own."""
    script = f"ip link set lo up; ip link add lan up type bridge; ip addr add {NETWORK}.254/24 dev lan"
    subprocess.run(["sh", "-ec", script], check=True)


class Machine:
    def __init__(self, number: int, folder: Path) -> None:
        self.number = number
        self.address = f"{NETWORK}.{number}"
        self.node_names = (f"box{number}", *(["node-1"] if number == 1 else []))
        """A machine that joins names its node after the host, unless the machine already has a node."""
        self.home = folder / f"box{number}"
        self.data_dir = self.home / ".podium"
        self.transcript = folder / "transcript"
        self.home.mkdir()
        self._boots = 0
        self._boot()

    def _boot(self) -> None:
        self._boots += 1
        namespaces = ["--net", "--mount", "--uts", "--pid", "--fork", "--mount-proc"]
        self._holder = subprocess.Popen(["unshare", *namespaces, "sh", "-c", INIT], stderr=subprocess.DEVNULL)
        self._init = block_until(lambda: _list_children(self._holder.pid))[0]
        block_until(lambda: _list_children(self._init))
        self._port = f"port{self.number}-{self._boots}"
        cable = f"""
            ip link add {self._port} type veth peer name eth0 address 02:00:00:00:00:0{self.number} netns {self._init}
            ip link set {self._port} master lan up"""
        subprocess.run(["sh", "-ec", cable], check=True)
        setup = f"""
            hostname box{self.number}; mount -t tmpfs tmpfs /run; ip link set lo up; ip link set eth0 up
            ip addr add {self.address}/24 dev eth0; ip route add default via {NETWORK}.254"""
        subprocess.run(self._enter("sh", "-ec", setup), check=True)

    def _enter(self, *command: str) -> list[str]:
        environment = [f"HOME={self.home}", f"KUBECONFIG={self.data_dir / 'kubeconfig'}"]
        namespaces = ["--net", "--mount", "--uts", "--pid"]
        return ["nsenter", "-t", str(self._init), *namespaces, "env", "-C", str(self.home), *environment, *command]

    def cut_power(self) -> None:
        """End all processes at once, and boot again. No daemon starts by itself."""
        subprocess.run(["ip", "link", "del", self._port], check=True)
        os.kill(self._init, signal.SIGKILL)
        self._holder.wait()
        self._boot()

    def try_podium(self, *arguments: str) -> tuple[int, str]:
        """Run a command of Podium. Return the exit code and all output."""
        command = self._enter(*COMMAND, *arguments)
        started_at = time.strftime("%T")
        result = subprocess.run(
            command, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=COMMAND_SECONDS
        )
        output = result.stdout + result.stderr
        with self.transcript.open("a") as transcript:
            heading = f"{started_at}-{time.strftime('%T')} box{self.number}$ podium {shlex.join(arguments)}"
            print(f"{heading}\n{output}exit code {result.returncode}\n", file=transcript)
        return result.returncode, output

    def run_podium(self, *arguments: str) -> str:
        code, output = self.try_podium(*arguments)
        if code:
            raise CommandFailed([f"box{self.number}$", "podium", *arguments], code, output)
        return output

    def list_processes(self) -> Iterator[tuple[int, list[str]]]:
        """The process ID on this machine and the arguments of each process."""
        for folder in Path(f"/proc/{self._init}/root/proc").glob("[0-9]*"):
            with contextlib.suppress(OSError):
                yield int(folder.name), (folder / "cmdline").read_text().split("\0")[:-1]

    def find_daemons(self) -> list[int]:
        modules = ("orchestrator.daemon", "orchestrator.daemon.joining")
        return [pid for pid, arguments in self.list_processes() if any(module in arguments for module in modules)]

    def kill_daemon(self) -> None:
        subprocess.run(
            self._enter("sh", "-c", f"kill -9 {' '.join(map(str, self.find_daemons()))}"), capture_output=True
        )
        block_until(lambda: not self.find_daemons())

    def request(self, method: str, path: str, body: Any = None) -> dict[str, Any]:
        """Send a request to the API server of this machine, as its administrator. Raises one of ``API_ERRORS``."""
        access = load_kubeconfig(self.data_dir / "kubeconfig")
        access = msgspec.structs.replace(access, server=f"https://{self.address}:6443")
        with contextlib.closing(ApiConnection(access, REQUEST_SECONDS)) as connection:
            return connection.request(method, path, body=body)[1]


def _list_children(pid: int) -> list[int]:
    return [int(child) for child in subprocess.run(["pgrep", "-P", str(pid)], capture_output=True).stdout.split()]
