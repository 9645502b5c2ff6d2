"""Keeps the servers of a pod that shares the machine's network on the pod's own loopback address.

A socket that is bound to a port on all addresses is *moved* to the pod's address, and the pod's connections to that
port of localhost follow it. If a moved socket turns out to be a client of another machine, which no loopback address
can reach, it is moved back. A server that cannot be moved, because the kernel has chosen its port or because it names
an address of the machine, stays where it is and admits only clients of this machine.
"""

from orchestrator.kubelet.runtime.process.interception.calls import Call, try_call
from orchestrator.kubelet.runtime.process.interception.sockets import (
    ANY,
    ANY_V6,
    LOCALHOST_V6,
    TCP,
    UDP,
    Address,
    CallerSocket,
    admit_only,
    is_loopback,
    read_bound_host,
)
from orchestrator.kubelet.runtime.process.shim_modules import socket

LOCALHOSTS = {
    socket.AF_INET: (ANY, bytes((127, 0, 0, 1)), bytes((127, 0, 1, 1))),  # Debian gives the last to the host name.
    socket.AF_INET6: (ANY_V6, LOCALHOST_V6),
}
MAX_SOCKETS = 4096
"""The shim does not learn when a socket is closed, so it forgets the oldest ones."""
MAX_PEERS = 64
"""The most hosts whose replies a UDP socket admits. The kernel limits the size of a socket's filter."""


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
        self._servers: dict[tuple[str, int, int], bytes] = {}
        """For a protocol, a port and a key of ``LOCALHOSTS``, the address of the moved server that answers there."""
        self._requested: dict[int, Address] = {}
        """For the inode of a socket that may yet turn out to be a client, the address that its program asked for."""
        self._peers: dict[int, dict[bytes, None]] = {}
        """For the inode of a UDP socket that was moved back, the hosts to which it has sent."""
        self._ipv6_only: dict[int, bool] = {}

    def record_option(self, call: Call, sock: CallerSocket) -> None:
        _remember(self._ipv6_only, sock.inode, any(call.read(call.arguments[3], 4)), MAX_SOCKETS)

    def bind(self, sock: CallerSocket, address: Address) -> int | None:
        """Raises ``NotKept``."""
        self._requested.pop(sock.inode, None)  # An earlier attempt has failed.
        if not address.port:
            return None  # This is a client, unless ``listen`` follows.
        if (sock.protocol, address.port) in self.public:
            return None
        if is_loopback(address.host):
            return self._bind_to_loopback(sock, address)
        _remember(self._requested, sock.inode, address, MAX_SOCKETS)
        if not address.is_wildcard:
            if sock.protocol == UDP:
                admit_only(_borrow_server(sock, address))
            return None
        is_ipv6_only = address.host == ANY_V6 and self._ipv6_only.get(sock.inode, False)
        if is_ipv6_only:
            _borrow_server(sock, address)  # Only with that option cleared can the socket have an IPv4 address.
        family = socket.AF_INET6 if is_ipv6_only else socket.AF_INET
        host = self._hosts[family]
        result = sock.redirect(address, host)
        if result:
            del self._requested[sock.inode]
        else:
            self._servers[sock.protocol, address.port, family] = host
            # Clients try ::1 first for the name localhost, and must not reach a server of the machine there.
            self._servers.setdefault((sock.protocol, address.port, socket.AF_INET6), host)
        return result

    def _bind_to_loopback(self, sock: CallerSocket, address: Address) -> int | None:
        """The socket takes the place of a moved server, unless that still has the port, as the kernel then reports."""
        key = (sock.protocol, address.port, _find_localhost(address))
        host = self._servers.get(key)
        if host and sock.protocol == TCP and len(address.host) == 4 and _is_in_use(host, address.port):
            return sock.redirect(address, host)
        self._servers.pop(key, None)
        return None

    def listen(self, sock: CallerSocket) -> None:
        """Raises ``PermissionError`` if the socket cannot be inspected."""
        requested = self._requested.pop(sock.inode, None)
        if sock.protocol != TCP or (requested is not None and requested.is_wildcard):
            return
        if (server := sock.borrow()) is None:
            raise PermissionError
        if not is_loopback(read_bound_host(server)) and (TCP, server.getsockname()[1]) not in self.public:
            admit_only(server)

    def send(self, call: Call, sock: CallerSocket, address: Address) -> int | None:
        """Handle a call that connects or sends to ``address``."""
        if call.name != "connect" and sock.protocol != UDP:
            return None
        if is_loopback(address.host) or address.is_wildcard:
            if host := self._servers.get((sock.protocol, address.port, _find_localhost(address))):
                return sock.redirect(address, host)
        elif sock.inode in self._peers or (sock.inode in self._requested and not _is_machine_address(address)):
            self._reach_other_machine(call, sock, address.host)
        return None

    def _reach_other_machine(self, call: Call, sock: CallerSocket, host: bytes) -> None:
        requested, peers = self._requested.get(sock.inode), self._peers.get(sock.inode)
        if requested is not None and call.name == "connect":
            sock.replace_for_connection(self._requested.pop(sock.inode))
        elif requested is not None:
            if inode := sock.replace_for_datagrams(requested, host):
                _remember(self._peers, inode, {host: None}, MAX_SOCKETS)
                sock.inode = inode  # The call may have further messages.
        elif peers is not None and host not in peers and (client := sock.borrow()):
            _remember(peers, host, None, MAX_PEERS)
            admit_only(client, peers)


def _is_machine_address(address: Address) -> bool:
    """Whether ``address`` is an IPv4 address of this machine, which a moved socket reaches as it is."""
    probe = socket.socket(address.family, socket.SOCK_DGRAM)
    try:
        is_routed = not try_call("connect", probe.fileno(), address.packed, len(address.packed))
        return is_routed and len(address.host) == 4 and read_bound_host(probe) == address.host
    finally:
        probe.close()


def _is_in_use(host: bytes, port: int) -> bool:
    """Whether a TCP server has this port of an IPv4 address."""
    probe = socket.socket(socket.AF_INET, socket.SOCK_STREAM)
    try:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        probe.bind((socket.inet_ntoa(host), port))
    except OSError:
        return True
    finally:
        probe.close()
    return False


def _find_localhost(address: Address) -> int:
    """The key of ``LOCALHOSTS`` that has ``address``, or ``AF_UNSPEC``."""
    return next((family for family, hosts in LOCALHOSTS.items() if address.host in hosts), socket.AF_UNSPEC)


def _borrow_server(sock: CallerSocket, address: Address) -> socket.socket:
    if (server := sock.borrow()) is None:
        raise NotKept(sock.protocol, address.port)
    return server


def _remember[Key, Value](entries: dict[Key, Value], key: Key, value: Value, limit: int) -> None:
    entries[key] = value
    if len(entries) > limit:
        del entries[next(iter(entries))]
