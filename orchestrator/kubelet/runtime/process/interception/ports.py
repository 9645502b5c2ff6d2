"""Keeps the servers of a pod that shares the machine's network on the pod's own loopback address.

A socket that is bound to a port on all addresses is *moved* to the pod's address. A server that cannot be moved,
because the kernel has chosen its port or because it names an address of the machine, stays where it is and admits only
clients of this machine.
"""

from orchestrator.kubelet.runtime.process.interception.calls import Call
from orchestrator.kubelet.runtime.process.interception.sockets import (
    ANY_V6,
    TCP,
    UDP,
    Address,
    CallerSocket,
    admit_only_this_machine,
    is_loopback,
    read_bound_host,
)
from orchestrator.kubelet.runtime.process.shim_modules import socket

MAX_SOCKETS = 4096
"""The shim does not learn when a socket is closed, so it forgets the oldest ones."""


class NotKept(Exception):
    """A server cannot be kept from other machines."""

    def __init__(self, protocol: str, port: int) -> None:
        super().__init__(
            f"the program listens on {protocol} port {port} for other machines, and this machine does not let Podium "
            "keep that socket on the pod's address; make the program listen on $POD_IP, or set hostNetwork: true"
        )


class PodPorts:
    """The moved sockets of all containers of the pod with the address ``ip``. Handlers return the answer to a call."""

    def __init__(self, ip: str, public: list[tuple[str, int]]) -> None:
        self.public = public
        """The protocol and number of each port that the pod publishes on all addresses of the machine."""
        own = socket.inet_aton(ip)
        self._hosts: dict[int, bytes] = {
            socket.AF_INET: own,
            socket.AF_INET6: bytes((own[0], own[1] ^ 0x80, own[2], own[3])),
        }
        """An IPv6-only server gets a second address, because programs often pair it with an IPv4 server."""
        self._moved: dict[int, None] = {}
        """The inodes of the moved sockets, oldest first."""
        self._ipv6_only: dict[int, bool] = {}

    def record_option(self, call: Call, sock: CallerSocket) -> None:
        _remember(self._ipv6_only, sock.inode, any(call.read(call.arguments[3], 4)), MAX_SOCKETS)

    def bind(self, sock: CallerSocket, address: Address) -> int | None:
        """Raises ``NotKept``."""
        self._moved.pop(sock.inode, None)  # An earlier attempt has failed.
        if not address.port:
            return None  # This is a client, unless ``listen`` follows.
        if (sock.protocol, address.port) in self.public or is_loopback(address.host):
            return None
        if not address.is_wildcard:
            if sock.protocol == UDP:
                admit_only_this_machine(_borrow_server(sock, address))
            return None
        is_ipv6_only = address.host == ANY_V6 and self._ipv6_only.get(sock.inode, False)
        if is_ipv6_only:
            _borrow_server(sock, address)  # Only with that option cleared can the socket have an IPv4 address.
        result = sock.bind_to(address, self._hosts[socket.AF_INET6 if is_ipv6_only else socket.AF_INET])
        if not result:
            _remember(self._moved, sock.inode, None, MAX_SOCKETS)
        return result

    def listen(self, sock: CallerSocket) -> None:
        """Raises ``PermissionError`` if the socket cannot be inspected."""
        if sock.protocol != TCP or sock.inode in self._moved:
            return
        if (server := sock.borrow()) is None:
            raise PermissionError
        if not is_loopback(read_bound_host(server)) and (TCP, server.getsockname()[1]) not in self.public:
            admit_only_this_machine(server)


def _borrow_server(sock: CallerSocket, address: Address) -> socket.socket:
    if (server := sock.borrow()) is None:
        raise NotKept(sock.protocol, address.port)
    return server


def _remember[Key, Value](entries: dict[Key, Value], key: Key, value: Value, limit: int) -> None:
    entries[key] = value
    if len(entries) > limit:
        del entries[next(iter(entries))]
