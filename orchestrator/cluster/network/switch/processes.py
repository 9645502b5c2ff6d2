"""Starts, finds and ends the switch and pasta, which outlive the daemon. Blocking."""

import os
import select
import signal
import subprocess
import tempfile
import time
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

import msgspec

from orchestrator.kubelet.runtime.process.isolation.syscalls import call_kernel
from orchestrator.kubelet.runtime.process.shim_client import build_python_command
from orchestrator.kubelet.runtime.process.shim_tree import start_ticks

SOCKET_FILE, NEW_SOCKET_FILE = "socket", "socket.new"
"""The switch listens at the second name until it has its addresses. Before that, ``bind`` would accept any address,
but replies would not come from there."""
TAP_INTERFACE = "tap0"
MACHINE_ADDRESS = "169.254.1.2"
"""The gateway of each pod, which pasta translates to the machine's 127.0.0.1."""
START_SECONDS = 10.0
POLL_SECONDS = 0.005

_children: dict[int, subprocess.Popen[bytes]] = {}
"""The processes that this process must reap."""


class Process(msgspec.Struct, frozen=True):
    """The start time tells a process from a later one with the same PID."""

    pid: int
    ticks: int

    @classmethod
    def from_pid(cls, pid: int) -> Process:
        return cls(pid, start_ticks(pid))

    def is_running(self) -> bool:
        with suppress(OSError):
            fields = Path(f"/proc/{self.pid}/stat").read_bytes().rpartition(b")")[2].split()
            return fields[0] != b"Z" and int(fields[19]) == self.ticks
        return False

    def end(self) -> None:
        with suppress(OSError), open(call_kernel("pidfd_open", self.pid, 0), "rb") as handle:
            if self.is_running():
                os.kill(self.pid, signal.SIGKILL)
                exit_watch = select.poll()
                exit_watch.register(handle)
                exit_watch.poll(START_SECONDS * 1000)
        if child := _children.pop(self.pid, None):
            child.poll()


def start_switch(folder: Path) -> Process:
    """Raises ``OSError``."""
    path = folder.absolute() / NEW_SOCKET_FILE
    path.unlink(missing_ok=True)
    command = build_python_command("program", "main", str(path), package=__name__.rpartition(".")[0])
    return _start("the switch", command, path.exists)


def start_pasta(pid: int, ip: str) -> Process:
    """Give the network of process ``pid`` the interface ``TAP_INTERFACE``, without addresses. Raises ``OSError``.

    Pasta would copy its settings from the machine's default route, which a laptop does not always have. By default it
    would also forward ports between the two loopback interfaces.
    """
    settings = ["--interface", "lo", "--address", ip, "--netmask", "16", "--gateway", MACHINE_ADDRESS]
    settings += ["--mac-addr", "0a:70:00:00:00:01", "--ns-ifname", TAP_INTERFACE, "--ipv4-only", "--no-dhcp"]
    no_ports = [word for option in ("-t", "-u", "-T", "-U") for word in (option, "none")]
    command = ["pasta", "--foreground", "--quiet", "--stderr", *settings, *no_ports, str(pid)]
    return _start("pasta", command, lambda: f"{TAP_INTERFACE}:" in Path(f"/proc/{pid}/net/dev").read_text())


def _start(name: str, command: list[str], is_ready: Callable[[], bool]) -> Process:
    with tempfile.TemporaryFile() as errors:
        null = subprocess.DEVNULL
        child = subprocess.Popen(command, stdin=null, stdout=null, stderr=errors, cwd="/", start_new_session=True)
        _children[child.pid] = child
        process, deadline = Process.from_pid(child.pid), time.monotonic() + START_SECONDS
        with suppress(OSError):  # The pod has ended.
            while child.poll() is None and time.monotonic() < deadline:
                if is_ready():
                    return process
                time.sleep(POLL_SECONDS)
        process.end()
        errors.seek(0)
        lines = [line for line in errors.read().decode(errors="replace").splitlines() if "to syslog" not in line]
    raise OSError(f"{name} does not start: {lines[-1] if lines else 'it gives no reason'}")
