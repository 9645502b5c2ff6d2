"""Finds the servers of processes that share the machine's network, in the kernel's tables.

Where the shim cannot intercept the calls of a container, it looks here for servers that other machines can reach.
"""

import os
import sys
import time

from orchestrator.kubelet.runtime.process.interception.ports import NotKept
from orchestrator.kubelet.runtime.process.interception.sockets import MAPPED_PREFIX, TCP, UDP, is_loopback
from orchestrator.kubelet.runtime.process.shim_tree import children_of

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

CHECK_SECONDS = 0.1
TABLES = {"tcp": TCP, "tcp6": TCP, "udp": UDP, "udp6": UDP}
SERVER_STATES = {TCP: b"0A", UDP: b"07"}
"""Listening, and not connected."""


class ExposureWatch:
    """Looks for new servers until the monotonic time ``deadline``."""

    def __init__(self, deadline: float, public_ports: list[tuple[str, int]]) -> None:
        self._public_ports = public_ports
        self.deadline = deadline
        self.next_check = time.monotonic() + CHECK_SECONDS
        self._known = set(_list_exposed_sockets())

    def check(self, roots: Iterable[int]) -> None:
        """Raise ``NotKept`` if a process below ``roots`` has opened such a server since the last check."""
        self.next_check = time.monotonic() + CHECK_SECONDS
        exposed = _list_exposed_sockets()
        new = {name for name in exposed.keys() - self._known if exposed[name][:2] not in self._public_ports}
        self._known = set(exposed)
        for name in select_held_sockets({name: exposed[name][2] for name in new}, roots):
            raise NotKept(*exposed[name][:2])


def find_listener(root: int, pod_host: bytes, port: int) -> tuple[str, bytes] | None:
    """The socket and packed address of a pod's own TCP server: at ``pod_host``, or in a process below ``root``."""
    servers = {name: (host, user) for name, kind, host, number, user in iter_servers() if (kind, number) == (TCP, port)}
    for name, (host, _) in servers.items():
        if host == pod_host:
            return name, host
    users = {name: user for name, (_, user) in servers.items()}
    held = select_held_sockets(users, [root], former_users=[os.geteuid()])
    return next(((name, host if any(host) else pod_host) for name, (host, _) in servers.items() if name in held), None)


def find_descriptor(root: int, socket: str) -> str:
    """The path in ``/proc`` at which a process below ``root`` holds a socket; empty if no visible process does."""
    for pid in list_descendants([root]):
        try:
            names = os.listdir(f"/proc/{pid}/fd")
        except OSError:
            continue
        for name in names:
            if holds_socket(path := f"/proc/{pid}/fd/{name}", socket):
                return path
    return ""


def holds_socket(descriptor: str, socket: str) -> bool:
    try:
        return os.readlink(descriptor) == socket
    except OSError:
        return False


def select_held_sockets(users: dict[str, int], roots: Iterable[int], former_users: Iterable[int] = ()) -> set[str]:
    """Those sockets, given with their users, that a process below ``roots`` holds.

    A process may have opened its socket as one of ``former_users``, as servers do that then give up root.
    """
    if not users:
        return set()
    held, hidden_users = list_held_sockets(list_descendants(roots))
    if hidden_users:  # A socket of such a user that no visible process holds belongs to a hidden one.
        hidden_users.update(former_users)
        visible, _ = list_held_sockets(int(name) for name in os.listdir("/proc") if name.isdigit())
        held |= {name for name in users.keys() - visible if users[name] in hidden_users}
    return users.keys() & held


def _list_exposed_sockets() -> dict[str, tuple[str, int, int]]:
    """The protocol, port and user of the machine's servers outside of loopback, by their names in ``/proc/PID/fd``."""
    with open("/proc/sys/net/ipv4/ip_local_port_range", "rb") as file:
        first_client_port, last_client_port = map(int, file.read().split())
    return {
        name: (protocol, port, user)
        for name, protocol, host, port, user in iter_servers()
        if not (protocol == UDP and first_client_port <= port <= last_client_port) and not is_loopback(host)
    }


def iter_servers() -> Iterator[tuple[str, str, bytes, int, int]]:
    """The name in ``/proc/PID/fd``, protocol, packed address, port and user of each server of the machine."""
    for table, protocol in TABLES.items():
        try:
            with open(f"/proc/net/{table}", "rb") as file:
                rows = [row for line in file if (row := line.split())[3] == SERVER_STATES[protocol]]
        except FileNotFoundError:
            continue  # The kernel has no IPv6.
        for row in rows:
            words, _, digits = row[1].partition(b":")
            host = b"".join(int(words[i : i + 8], 16).to_bytes(4, sys.byteorder) for i in range(0, len(words), 8))
            yield f"socket:[{int(row[9])}]", protocol, host.removeprefix(MAPPED_PREFIX), int(digits, 16), int(row[7])


def list_descendants(roots: Iterable[int]) -> list[int]:
    pids = list(roots)
    for pid in pids:
        pids += children_of(pid)
    return pids


def list_held_sockets(pids: Iterable[int]) -> tuple[set[str], set[int]]:
    """The open files of the processes, and the users of those processes whose files cannot be listed."""
    files, hidden_users = set[str](), set[int]()
    for pid in pids:
        try:
            try:
                files |= {_read_link(f"/proc/{pid}/fd/{name}") for name in os.listdir(f"/proc/{pid}/fd")}
            except PermissionError:
                with open(f"/proc/{pid}/status", "rb") as status:
                    hidden_users.update(int(line.split()[4]) for line in status if line.startswith(b"Uid:"))
        except FileNotFoundError, ProcessLookupError:
            continue
    return files, hidden_users


def _read_link(path: str) -> str:
    try:
        return os.readlink(path)
    except FileNotFoundError:
        return ""  # The descriptor has just been closed.
