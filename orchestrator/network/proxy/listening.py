"""Binds sockets to addresses that are not assigned to an interface.

An IPv4 address that is local through a route needs no option. Any other address needs ``IP_FREEBIND``.
"""

import socket
from typing import Any

IP_FREEBIND = 15
"""From linux/in.h; the module ``socket`` does not have it. The option applies to both IP families."""


def build_listen_arguments(address: str, port: int) -> dict[str, Any]:
    """The arguments that make ``asyncio.start_server`` listen at this address. Raises ``OSError`` for a port in use."""
    if ":" in address:
        return {"sock": bind_socket(address, port, socket.SOCK_STREAM)}
    return {"host": address, "port": port}


def bind_socket(address: str, port: int, kind: socket.SocketKind) -> socket.socket:
    """A non-blocking socket bound to this address and port. Raises ``OSError`` if the port is in use."""
    sock = socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET, kind)
    try:
        sock.setblocking(False)
        if ":" in address:
            sock.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)
        sock.setsockopt(socket.IPPROTO_IP, IP_FREEBIND, 1)
        if kind is socket.SOCK_STREAM:
            sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        sock.bind((address, port))
    except OSError:
        sock.close()
        raise
    return sock
