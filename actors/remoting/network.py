"""The source of connections: sockets, or ``actors.testing.MemoryNetwork`` in tests."""

import asyncio
import os
import ssl
from collections.abc import Callable
from typing import Protocol
from urllib.parse import urlsplit

from actors.remoting.late_connections import abort_late_connections
from actors.remoting.tls_acceptor import TlsAcceptor

ProtocolFactory = Callable[[], asyncio.Protocol]
BACKLOG = 128
"""Incoming connections that the operating system queues."""
TLS_SECONDS = 5.0
"""Deadline of the TLS handshake, which precedes that of the nodes."""


class Listener(Protocol):
    """Accepts connections until it is closed."""

    address: str

    def close(self) -> None: ...


class Network(Protocol):
    """Creates connections: reliable, ordered byte streams."""

    async def listen(self, address: str, make: ProtocolFactory, tls: ssl.SSLContext | None) -> Listener:
        """Accept connections at ``address`` and call ``make`` for the protocol of each. Raises ``OSError``."""
        ...

    async def connect(self, address: str, make: ProtocolFactory, tls: ssl.SSLContext | None) -> None:
        """Connect the protocol created by ``make`` to ``address``. Raises ``OSError``."""
        ...


def parse_address(address: str) -> tuple[str, int] | str:
    """Split ``tcp://host:port`` into host and port; an IPv6 host is in brackets.

    Of ``unix:///path`` return the path.
    """
    parts = urlsplit(address)
    if parts.scheme == "tcp" and parts.hostname and parts.port is not None and not parts.path:
        return parts.hostname, parts.port
    if parts.scheme == "unix" and parts.path and not parts.netloc:
        return parts.path
    raise ValueError(f"expected tcp://host:port or unix:///path, found {address!r}")


class SocketListener:
    def __init__(self, server: asyncio.Server, address: str, acceptor: TlsAcceptor | None = None) -> None:
        self._server = abort_late_connections(server)
        self._acceptor = acceptor
        self.address = address

    def close(self) -> None:
        self._server.close()
        if self._acceptor is not None:
            self._acceptor.close()


class SocketNetwork:
    """TCP and Unix sockets of the running event loop."""

    async def listen(self, address: str, make: ProtocolFactory, tls: ssl.SSLContext | None) -> Listener:
        endpoint = parse_address(address)
        loop = asyncio.get_running_loop()
        if isinstance(endpoint, str):
            server = await loop.create_unix_server(
                make,
                endpoint,
                ssl=tls,
                backlog=BACKLOG,
                ssl_handshake_timeout=_get_tls_timeout(tls),
                start_serving=False,
            )
            os.chmod(endpoint, 0o600)  # Nobody can connect before the socket listens.
            await server.start_serving()
            return SocketListener(server, address)
        host, port = endpoint
        acceptor = None if tls is None else TlsAcceptor(make, tls, TLS_SECONDS)
        server = await loop.create_server(acceptor.create_protocol if acceptor else make, host, port, backlog=BACKLOG)
        port = server.sockets[0].getsockname()[1]
        return SocketListener(server, f"tcp://{f'[{host}]' if ':' in host else host}:{port}", acceptor)

    async def connect(self, address: str, make: ProtocolFactory, tls: ssl.SSLContext | None) -> None:
        endpoint = parse_address(address)
        loop = asyncio.get_running_loop()
        name = "" if tls is not None else None  # The handshake checks node names instead.
        if isinstance(endpoint, str):
            await loop.create_unix_connection(make, endpoint, ssl=tls, server_hostname=name)
        else:
            await loop.create_connection(make, *endpoint, ssl=tls, server_hostname=name)


def _get_tls_timeout(tls: ssl.SSLContext | None) -> float | None:
    return None if tls is None else TLS_SECONDS
