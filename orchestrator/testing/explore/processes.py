"""The processes of a run: their network namespace, their start and end, and whether they are at work. Linux only."""

import fcntl
import os
import re
import signal
import socket
import struct
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from orchestrator.kubelet.runtime.process.isolation.namespaces import enter_pod_namespaces
from orchestrator.kubelet.runtime.process.isolation.syscalls import CLONE_NEWUSER, call_kernel
from orchestrator.kubelet.runtime.process.shim_tree import children_of, kill_tree
from orchestrator.process_status import read_status_fields
from orchestrator.testing.isolation.environment import isolate_environment

CLONE_NEWNET = 0x40000000
SIOCSIFFLAGS, SIOCSIFADDR, SIOCSIFNETMASK, IFF_UP = 0x8914, 0x8916, 0x891C, 0x1
TCP_LISTEN = "0A"
MAX_OUTPUT_BYTES = 1024 * 1024
LAST_LINES = 20


def enter_network_namespace() -> None:
    """Give this process a loopback interface of its own, and no other. Raises ``OSError``."""
    user, group = os.geteuid(), os.getegid()
    try:
        call_kernel("unshare", CLONE_NEWNET)
    except PermissionError:
        call_kernel("unshare", CLONE_NEWUSER | CLONE_NEWNET)
        for name, text in (("setgroups", "deny"), ("uid_map", f"{user} {user} 1"), ("gid_map", f"{group} {group} 1")):
            Path("/proc/self", name).write_text(text)
    with socket.socket() as control:
        fcntl.ioctl(control, SIOCSIFFLAGS, struct.pack("16sH22x", b"lo", IFF_UP))
    with suppress(OSError):  # As in a container, any user may listen on any port.
        Path("/proc/sys/net/ipv4/ip_unprivileged_port_start").write_text("0")


def explain_missing_namespaces() -> str:
    """Why a run cannot have a network and mounts of its own; "" if it can."""
    with tempfile.TemporaryDirectory(prefix="podium-explore-") as folder:
        probe = subprocess.run([sys.executable, "-P", "-m", __name__, folder], capture_output=True, text=True)
    return probe.stderr.strip().rpartition("\n")[2] if probe.returncode else ""


def add_local_address(address: str) -> None:
    """Give the loopback interface a second IPv4 address. Call this only after ``enter_network_namespace``."""
    with socket.socket() as control:
        for request, value in ((SIOCSIFADDR, address), (SIOCSIFNETMASK, "255.255.255.255")):
            fcntl.ioctl(control, request, struct.pack("16sH2x4s16x", b"lo:1", socket.AF_INET, socket.inet_aton(value)))


def is_listening(address: str, port: int) -> bool:
    """Reads the kernel's tables, because a trial connection would put a TLS error into the operator's log."""
    host = f"{int.from_bytes(socket.inet_aton(address), sys.byteorder):08X}"
    for table in filter(os.path.exists, ("/proc/self/net/tcp", "/proc/self/net/tcp6")):
        for _, local, _, state, *_ in map(str.split, Path(table).read_text().splitlines()):
            if state == TCP_LISTEN and re.fullmatch(f"(0+|.*{host}):{port:04X}", local):
                return True
    return False


def build_environment(kubeconfig: Path) -> dict[str, str]:
    environment = isolate_environment(os.environ, kubeconfig)
    environment.pop("PODIUM_DATA_DIR", None)
    return environment


def start_process(command: Sequence[str], folder: str, kubeconfig: Path, log: Path) -> subprocess.Popen[bytes]:
    """Start a process group whose output is appended to ``log``. Raises ``OSError``."""
    with log.open("ab") as output:
        return subprocess.Popen(
            command,
            cwd=folder,
            env=build_environment(kubeconfig),
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=output,
            process_group=0,
        )


def kill_process(process: subprocess.Popen[bytes]) -> None:
    kill_tree(process.pid)
    with suppress(ProcessLookupError):
        os.killpg(process.pid, signal.SIGKILL)
    process.wait()


def has_runnable_descendant(pid: int) -> bool:
    """Whether a thread below ``pid`` runs, or waits for a processor or the disk."""
    for child in children_of(pid):
        with suppress(OSError):  # The process or thread has just ended.
            for thread in os.listdir(f"/proc/{child}/task"):
                if read_status_fields(f"{child}/task/{thread}")[:1] in ([b"R"], [b"D"]):
                    return True
        if has_runnable_descendant(child):
            return True
    return False


def read_output(log: Path) -> str:
    with suppress(FileNotFoundError), log.open("rb") as file:
        file.seek(max(log.stat().st_size - MAX_OUTPUT_BYTES, 0))
        return file.read().decode(errors="replace")
    return ""


def format_last_lines(output: str) -> str:
    return "".join(f"\n  {line}" for line in output.splitlines()[-LAST_LINES:] or ["(no output)"])


if __name__ == "__main__":
    enter_network_namespace()
    enter_pod_namespaces(sys.argv[1], own_ipc=False)
