"""Listens at IPv6 addresses that are local through a route but are not assigned to an interface.

Binding to such an IPv4 address just works. For IPv6 the socket needs the option ``IPV6_FREEBIND``.
"""

from __future__ import annotations

import socket
import ssl
from typing import Any

from aiohttp import web

IPV6_FREEBIND = 78
"""From linux/in6.h; the module ``socket`` does not have it."""


def build_listen_arguments(address: str, port: int) -> dict[str, Any]:
    """The arguments that make ``asyncio.start_server`` listen at this address. Raises ``OSError`` for a port in use."""
    if ":" in address:
        return {"sock": bind_ipv6_socket(address, port, socket.SOCK_STREAM)}
    return {"host": address, "port": port}


def create_site(runner: web.BaseRunner, address: str, port: int, tls: ssl.SSLContext | None = None) -> web.BaseSite:
    """An aiohttp site, not yet started, for this address and port. Raises ``OSError`` if the port is in use."""
    if ":" in address:
        return web.SockSite(runner, bind_ipv6_socket(address, port, socket.SOCK_STREAM), ssl_context=tls)
    return web.TCPSite(runner, address, port, ssl_context=tls)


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
