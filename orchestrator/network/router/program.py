"""The program of the network container: ``routes.socket_server`` with the requests of the router.

It runs as ``python -I -S -c SOURCE RANGE PATH``. Its environment has the router's own rules, and the source of
``socket_server`` and of ``nftables.worker``. A request is one letter and a message in the format of that worker.
"""

import errno
import os
import socket
import struct
import sys
import types
from typing import Any

LOAD, LOAD_POLICIES = b"L", b"P"
"""Execute commands of nftables. The reply is the error. After ``LOAD_POLICIES`` has succeeded, the router forwards."""
CONNTRACK = b"C"
"""Pass a netlink message to netfilter. The reply has the kernel's messages."""
NETLINK_NETFILTER, NLMSG_ERROR, NLMSG_DONE = 12, 2, 3
RTM_SETLINK, CHANGE_FLAGS, IFLA_ADDRESS, IFLA_AF_SPEC, IFLA_INET_CONF = 19, 0x5, 1, 26, 1
FORWARDING, SEND_REDIRECTS = 1, 6
MAC_PREFIX = b"\x02\x70"
TOO_LONG = os.strerror(errno.EMSGSIZE).encode()


class Router:
    def __init__(self, worker: Any, own_rules: bytes) -> None:
        self._worker = worker
        self._has_policies = False
        self._own_rules = own_rules
        self._library: Any = None

    def _prepare(self) -> bytes:
        """Load the library and the router's own rules. Each request tries again, as the user may install nftables."""
        if self._library is None:
            try:
                library = self._worker.open_library()
            except OSError as error:
                return str(error).encode()
            if refusal := self._worker.execute_commands(library, self._own_rules):
                return bytes(refusal)
            self._library = library
        return b""

    def answer_request(self, client: socket.socket, verb: bytes) -> None:
        if (body := self._worker.receive_message(client.fileno())) is None:
            return
        if verb == CONNTRACK:
            reply = exchange_messages(NETLINK_NETFILTER, body)
        else:
            reply = self._prepare() or self._load_commands(body, are_policies=verb == LOAD_POLICIES)
        self._worker.send_message(client.fileno(), reply)

    def _load_commands(self, commands: bytes, *, are_policies: bool) -> bytes:
        error: bytes = self._worker.execute_commands(self._library, commands)
        if commands.startswith(self._worker.DRY_RUN.encode()):
            return b"" if TOO_LONG in error else error
        if TOO_LONG in error:
            # A rootless engine cannot enlarge the buffer for a transaction. No packet may meet half of the change.
            set_forwarding(False)
            self._has_policies &= not are_policies
            error = self._load_in_parts(commands.splitlines(keepends=True))
        self._has_policies |= are_policies and not error
        set_forwarding(self._has_policies)
        return error

    def _load_in_parts(self, lines: list[bytes]) -> bytes:
        error: bytes = self._worker.execute_commands(self._library, b"".join(lines))
        if TOO_LONG not in error or len(lines) == 1:
            return error
        return self._load_in_parts(lines[: len(lines) // 2]) or self._load_in_parts(lines[len(lines) // 2 :])


def set_forwarding(is_enabled: bool) -> None:
    """Change the settings of the interface by netlink, because ``/proc/sys`` is read-only in a container."""
    settings = struct.pack("HHIHHI", 8, FORWARDING, is_enabled, 8, SEND_REDIRECTS, 0)
    change_interface("forwarding", (IFLA_AF_SPEC, socket.AF_INET, IFLA_INET_CONF), settings)


def take_mac_address(service_range: str) -> None:
    """Take the MAC address that all routers of this range have, and that pods have cached.

    The engine must not assign that address. It connects a container before it turns the container's forwarding off,
    so packets would pass without any policy meanwhile.
    """
    first_address = int.from_bytes(socket.inet_aton(service_range.partition("/")[0])) + 1
    change_interface("the MAC address", (IFLA_ADDRESS,), MAC_PREFIX + first_address.to_bytes(4))


def change_interface(description: str, nested_attributes: tuple[int, ...], body: bytes) -> None:
    for attribute in reversed(nested_attributes):
        body = struct.pack("HH", 4 + len(body), attribute) + body + bytes(-len(body) % 4)
    body = struct.pack("4I", 0, socket.if_nametoindex("eth0"), 0, 0) + body
    request = struct.pack("IHHII", 16 + len(body), RTM_SETLINK, CHANGE_FLAGS, 0, 0) + body
    if code := -struct.unpack_from("i", exchange_messages(socket.NETLINK_ROUTE, request), 16)[0]:
        sys.exit(f"{description} cannot be set: {os.strerror(code)}")


def exchange_messages(protocol: int, request: bytes) -> bytes:
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, protocol) as netlink:
        netlink.send(request)
        replies, offset, kind = bytearray(), 0, 0
        while kind not in (NLMSG_ERROR, NLMSG_DONE):
            if offset >= len(replies):
                replies += netlink.recv(65536)
            length, kind = struct.unpack_from("IH", replies, offset)
            offset += (length + 3) & ~3
        return bytes(replies)


def import_source(variable: str) -> Any:
    module = types.ModuleType(variable)
    exec(os.environ[variable], vars(module))
    return module


if __name__ == "__main__":
    server = import_source("SOCKET_SERVER")
    take_mac_address(sys.argv[1])
    server.add_local_route(sys.argv[1])
    server.serve_sockets(sys.argv[2], Router(import_source("WORKER"), os.environ["RULES"].encode()).answer_request)
