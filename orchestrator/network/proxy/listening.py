"""Listens at IPv6 addresses that are local through a route but are not assigned to an interface.

Binding to such an IPv4 address just works. For IPv6 the socket needs the option ``IPV6_FREEBIND``.
"""

from __future__ import annotations

import socket
from typing import Any

IPV6_FREEBIND = 78
"""From linux/in6.h; the module ``socket`` does not have it."""


def build_listen_arguments(address: str, port: int) -> dict[str, Any]:
    """The arguments that make ``asyncio.start_server`` listen at this address. Raises ``OSError`` for a port in use."""
    if ":" in address:
        return {"sock": bind_ipv6_socket(address, port, socket.SOCK_STREAM)}
    return {"host": address, "port": port}


def bind_ipv6_socket(address: str, port: int, kind: socket.SocketKind) -> socket.socket:
    """A non-blocking IPv6 socket bound to this address and port. Raises ``OSError`` if the port is in use."""
    sock = socket.socket(socket.AF_INET6, kind)
    try:
        sock.setblocking(False)
        sock.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)
        sock.setsockopt(socket.IPPROTO_IPV6, IPV6_FREEBIND, 1)
        if kind is socket.SOCK_STREAM:
            sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        sock.bind((address, port))
    except OSError:
        sock.close()
        raise
    return sock
