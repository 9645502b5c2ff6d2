"""The IP socket to which a waiting call refers, and the addresses in such calls."""

import errno
import fcntl
import os
import struct
import sys

from orchestrator.kubelet.runtime.process.interception import filters
from orchestrator.kubelet.runtime.process.interception.calls import Call, try_call
from orchestrator.kubelet.runtime.process.shim_modules import socket

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Collection

ANY, ANY_V6, LOCALHOST_V6, MAPPED_PREFIX = bytes(4), bytes(16), bytes(15) + b"\1", bytes(10) + b"\xff\xff"
TCP, UDP = "TCP", "UDP"
PROTOCOLS = {b"TCP": TCP, b"MPTCP": TCP, b"UDP": UDP}
MAX_ADDRESS_BYTES = 128
MAX_DATAGRAM_BYTES = 65536
MESSAGE_CALLS = ("sendmsg", "sendmmsg")
MESSAGE_BYTES, MAX_MESSAGES = 64, 1024
"""The size of a ``struct mmsghdr``, which begins with the pointer and size of an address, and the kernel's limit."""
SO_ATTACH_FILTER = 26
LOOPBACK_INDEX = 1
ETHERTYPE_IPV4, ETHERTYPE_IPV6 = 0x800, 0x86DD
PACKET_INTERFACE, PACKET_PROTOCOL, IP_HEADER = 0xFFFFF008, 0xFFFFF000, 0xFFF00000
"""Where a socket filter finds facts about a packet. See ``Documentation/networking/filter.rst`` of the kernel."""
INHERITED_OPTIONS = {
    socket.SOL_SOCKET: (
        *(socket.SO_REUSEADDR, socket.SO_REUSEPORT, socket.SO_KEEPALIVE, socket.SO_BROADCAST, socket.SO_LINGER),
        *(socket.SO_RCVTIMEO, socket.SO_SNDTIMEO),
    ),
    socket.IPPROTO_IP: (socket.IP_TOS, socket.IP_TTL),
    socket.IPPROTO_TCP: (socket.TCP_NODELAY, socket.TCP_KEEPIDLE, socket.TCP_KEEPINTVL, socket.TCP_KEEPCNT),
}


class Address:
    """A ``struct sockaddr``. ``host`` has 4 bytes for IPv4, also if mapped into IPv6, and none for other families."""

    def __init__(self, packed: bytes, pointer: int) -> None:
        self.packed, self.pointer = packed, pointer
        self.family = int.from_bytes(packed[:2], sys.byteorder)
        self.port = int.from_bytes(packed[2:4], "big")
        self.host = b""
        if self.family == socket.AF_INET and len(packed) >= 16:
            self.host = packed[4:8]
        elif self.family == socket.AF_INET6 and len(packed) >= 24:
            self.host = packed[8:24].removeprefix(MAPPED_PREFIX)

    @property
    def is_wildcard(self) -> bool:
        return self.host in (ANY, ANY_V6)

    def with_host(self, ipv4: bytes) -> bytes:
        if self.family == socket.AF_INET:
            return self.packed[:4] + ipv4 + self.packed[8:]
        return self.packed[:8] + MAPPED_PREFIX + ipv4 + self.packed[24:]

    def without_port(self) -> bytes:
        return self.packed[:2] + bytes(2) + self.packed[4:]


def is_loopback(host: bytes) -> bool:
    return host == LOCALHOST_V6 or (len(host) == 4 and host[0] == 127)


def read_bound_host(sock: socket.socket) -> bytes:
    return socket.inet_pton(sock.family, sock.getsockname()[0]).removeprefix(MAPPED_PREFIX)


def read_addresses(call: Call) -> list[Address]:
    """The addresses in a call that binds, connects or sends."""
    if call.name in MESSAGE_CALLS:
        count = min(call.get_integer(2), MAX_MESSAGES) if call.name == "sendmmsg" else 1
        headers = (call.read(call.arguments[1] + index * MESSAGE_BYTES, 12) for index in range(count))
        places = [struct.unpack("=Qi", header) for header in headers if len(header) == 12]
    else:
        position = 4 if call.name == "sendto" else 1
        places = [(call.arguments[position], call.get_integer(position + 1))]
    return [
        Address(call.read(pointer, min(size, MAX_ADDRESS_BYTES)), pointer)
        for pointer, size in places
        if pointer and size > 0
    ]


class CallerSocket:
    """The socket in the first argument of a call. ``protocol`` is "" unless it is ``TCP`` or ``UDP``."""

    def __init__(self, call: Call) -> None:
        self._call, self._number = call, call.get_integer(0)
        self.inode = call.inspect(f"fd/{self._number}", os.stat).st_ino
        name = call.inspect(f"fd/{self._number}", lambda path: os.getxattr(path, "system.sockprotoname"))
        self.protocol = PROTOCOLS.get(name.rstrip(b"\0").removesuffix(b"v6"), "")
        self._borrowed: socket.socket | None = None

    def borrow(self) -> socket.socket | None:
        """The socket itself, until ``close``; None if the machine forbids that."""
        if self._borrowed is None and (descriptor := self._call.borrow_descriptor(self._number)) is not None:
            self._borrowed = socket.socket(fileno=descriptor)
        return self._borrowed

    def close(self) -> None:
        if self._borrowed is not None:
            self._borrowed.close()
            self._borrowed = None

    def redirect(self, address: Address, ipv4: bytes) -> int | None:
        """Carry out the call with another host. Returns the answer to the call."""
        call, sock, packed = self._call, self.borrow(), address.with_host(ipv4)
        if sock is None or call.name in MESSAGE_CALLS:
            call.write(address.pointer, packed)  # The last resort, because the program may use its variable again.
            return None
        if address.family == socket.AF_INET6:
            try_call("setsockopt", sock.fileno(), socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, bytes(4), 4)
        if call.name == "bind":
            return try_call("bind", sock.fileno(), packed, len(packed))
        if call.name == "sendto":
            data, flags = call.read(call.arguments[1], min(call.arguments[2], MAX_DATAGRAM_BYTES)), call.get_integer(3)
            return try_call("sendto", sock.fileno(), data, len(data), flags | socket.MSG_DONTWAIT, packed, len(packed))
        is_blocking = os.get_blocking(sock.fileno())
        os.set_blocking(sock.fileno(), False)
        result = try_call("connect", sock.fileno(), packed, len(packed))
        os.set_blocking(sock.fileno(), is_blocking)
        # The caller's own call then waits for the connection that is under way, whatever address it names.
        return None if is_blocking and result in (-errno.EINPROGRESS, -errno.EALREADY) else result

    def replace_for_connection(self, address: Address) -> None:
        """Give the caller a new socket that is bound to ``address``, because no socket can be bound twice."""
        new = socket.socket(address.family, socket.SOCK_STREAM if self.protocol == TCP else socket.SOCK_DGRAM)
        try:
            self._hand_over(new)
            if try_call("bind", new.fileno(), address.packed, len(address.packed)):
                # Another pod has the port, so the peer sees a different one, as behind NAT.
                try_call("bind", new.fileno(), address.without_port(), len(address.packed))
        finally:
            new.close()

    def replace_for_datagrams(self, address: Address, peer: bytes) -> int:
        """The same for a UDP socket that may also be a server, and so must keep its port. Only ``peer`` and this
        machine reach the new socket. Returns its inode, or 0 if the old socket stays."""
        if (old := self.borrow()) is None:
            return 0
        new, reuse = socket.socket(address.family, socket.SOCK_DGRAM), (socket.SOL_SOCKET, socket.SO_REUSEADDR)
        try:
            admit_only(new, [peer])
            was_reusable = old.getsockopt(*reuse)
            for sock in (old, new):
                sock.setsockopt(*reuse, 1)
            failure = try_call("bind", new.fileno(), address.packed, len(address.packed))
            old.setsockopt(*reuse, was_reusable)
            if failure:
                return 0
            self._hand_over(new)
            return os.fstat(new.fileno()).st_ino
        finally:
            new.close()

    def _hand_over(self, new: socket.socket) -> None:
        flags = int(self._call.read_field(f"fdinfo/{self._number}", "flags"), 8)
        os.set_blocking(new.fileno(), not flags & os.O_NONBLOCK)
        if (old := self.borrow()) is not None:
            _copy_options(old, new)
            self._copy_registrations(new)
            self.close()
        self._call.give_descriptor(new.fileno(), flags, self._number)

    def _copy_registrations(self, new: socket.socket) -> None:
        """Add ``new`` to the caller's epoll instances that watch the old socket."""
        folder = f"/proc/{self._call.thread}/fd"
        for name in os.listdir(folder):
            try:
                is_epoll = os.readlink(f"{folder}/{name}") == "anon_inode:[eventpoll]"
                entries = self._call.read_fields(f"fdinfo/{name}") if is_epoll else []
            except FileNotFoundError:
                continue  # Another thread has closed the descriptor.
            for words in entries:
                is_watched = words[:2] == ["tfd:", str(self._number)]
                if is_watched and (epoll := self._call.borrow_descriptor(int(name))) is not None:
                    _register(epoll, new.fileno(), self._number, (int(words[3], 16), int(words[5], 16)))


def _register(epoll: int, descriptor: int, number: int, event: tuple[int, int]) -> None:
    """Add ``descriptor`` to ``epoll`` and close the latter. An entry is known by its ``number``, which must be the
    caller's, so a child whose descriptors may be overwritten does the work."""
    try:
        if (child := os.fork()) == 0:
            try:
                moved = fcntl.fcntl(epoll, fcntl.F_DUPFD, number + 1)
                os.dup2(descriptor, number)
                layout = "=IQ" if os.uname().machine == "x86_64" else "IQ"
                try_call("epoll_ctl", moved, 1, number, struct.pack(layout, *event))
            finally:
                os._exit(0)
        os.waitpid(child, 0)
    finally:
        os.close(epoll)


def _copy_options(old: socket.socket, new: socket.socket) -> None:
    for level, options in INHERITED_OPTIONS.items():
        for option in options:
            try:
                new.setsockopt(level, option, old.getsockopt(level, option, 16))
            except OSError:
                continue  # The option belongs to another protocol.


def admit_only(sock: socket.socket, peers: Collection[bytes] = ()) -> None:
    """Drop the packets for ``sock`` that come neither from this machine nor from one of the hosts ``peers``."""
    instructions = filters.compile_tests([(PACKET_INTERFACE, filters.IF_EQUAL, LOOPBACK_INDEX)], filters.ALL_BITS)
    for peer in peers:
        protocol, source = (ETHERTYPE_IPV6, IP_HEADER + 8) if len(peer) == 16 else (ETHERTYPE_IPV4, IP_HEADER + 12)
        words = [(source + index, int.from_bytes(peer[index : index + 4], "big")) for index in range(0, len(peer), 4)]
        tests = [(offset, filters.IF_EQUAL, value) for offset, value in ((PACKET_PROTOCOL, protocol), *words)]
        instructions += filters.compile_tests(tests, filters.ALL_BITS)
    header, _program = filters.pack_program([*instructions, (filters.RETURN, 0, 0, 0)])
    try:
        sock.setsockopt(socket.SOL_SOCKET, SO_ATTACH_FILTER, header)
    except OSError:  # Multipath TCP, which Go uses by default, has no filters.
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_BINDTODEVICE, b"lo")
