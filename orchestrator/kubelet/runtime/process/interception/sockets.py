"""The IP socket to which a waiting call refers, and the addresses in such calls."""

import os
import sys

from orchestrator.kubelet.runtime.process.interception import filters
from orchestrator.kubelet.runtime.process.interception.calls import Call, try_call
from orchestrator.kubelet.runtime.process.shim_modules import socket

ANY, ANY_V6, LOCALHOST_V6, MAPPED_PREFIX = bytes(4), bytes(16), bytes(15) + b"\1", bytes(10) + b"\xff\xff"
TCP, UDP = "TCP", "UDP"
PROTOCOLS = {b"TCP": TCP, b"MPTCP": TCP, b"UDP": UDP}
MAX_ADDRESS_BYTES = 128
SO_ATTACH_FILTER = 26
LOOPBACK_INDEX = 1
PACKET_INTERFACE = 0xFFFFF008
"""Where a socket filter finds the interface of a packet. See ``Documentation/networking/filter.rst`` of the kernel."""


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


def is_loopback(host: bytes) -> bool:
    return host == LOCALHOST_V6 or (len(host) == 4 and host[0] == 127)


def read_bound_host(sock: socket.socket) -> bytes:
    return socket.inet_pton(sock.family, sock.getsockname()[0]).removeprefix(MAPPED_PREFIX)


def read_address(call: Call) -> Address:
    """The address in a call that binds or connects."""
    pointer, size = call.arguments[1], max(call.get_integer(2), 0)
    return Address(call.read(pointer, min(size, MAX_ADDRESS_BYTES)), pointer)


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

    def bind_to(self, address: Address, ipv4: bytes) -> int | None:
        """Carry out a call of ``bind`` with another host. Returns the answer to the call."""
        sock, packed = self.borrow(), address.with_host(ipv4)
        if sock is None:
            self._call.write(address.pointer, packed)  # The last resort: the program may use its variable again.
            return None
        if address.family == socket.AF_INET6:
            try_call("setsockopt", sock.fileno(), socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, bytes(4), 4)
        return try_call("bind", sock.fileno(), packed, len(packed))


def admit_only_this_machine(sock: socket.socket) -> None:
    """Drop the packets for ``sock`` that come from other machines."""
    instructions = filters.compile_tests([(PACKET_INTERFACE, filters.IF_EQUAL, LOOPBACK_INDEX)], filters.ALL_BITS)
    header, _program = filters.pack_program([*instructions, (filters.RETURN, 0, 0, 0)])
    try:
        sock.setsockopt(socket.SOL_SOCKET, SO_ATTACH_FILTER, header)
    except OSError:  # Multipath TCP, which Go uses by default, has no filters.
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_BINDTODEVICE, b"lo")
