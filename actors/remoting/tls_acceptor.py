"""Performs the TLS handshakes of a listener, and limits how many run at the same time.

asyncio's own servers start a handshake for every connection, so strangers could use up memory and file descriptors.
"""

import asyncio
import socket
import ssl
from collections import Counter
from collections.abc import Callable
from typing import cast

from actors.remoting.limits import MAX_TLS_HANDSHAKES


class TlsAcceptor:
    """Accepts TCP connections, and connects those that complete a handshake to a protocol from ``make``.

    At the limit, the source address with the most handshakes loses its oldest. A flood of silent connections therefore
    cannot keep a node at another address from connecting.
    """

    def __init__(self, make: Callable[[], asyncio.Protocol], tls: ssl.SSLContext, timeout_seconds: float) -> None:
        self._make = make
        self._tls = tls
        self._timeout_seconds = timeout_seconds
        self._sources: dict[asyncio.Task[None], str] = {}
        """The source address of each running handshake, oldest first."""

    def create_protocol(self) -> asyncio.Protocol:
        """The protocol factory for a server without TLS."""
        return _SocketHandover(self._start_handshake)

    def close(self) -> None:
        """End all running handshakes."""
        for handshake in self._sources:
            handshake.cancel()

    def _start_handshake(self, connection: socket.socket, source: str) -> None:
        if len(self._sources) >= MAX_TLS_HANDSHAKES:
            [(busiest, _)] = Counter(self._sources.values()).most_common(1)
            oldest = next(handshake for handshake, address in self._sources.items() if address == busiest)
            del self._sources[oldest]
            oldest.cancel()
        handshake = asyncio.create_task(self._perform_handshake(connection), name=f"TLS handshake with {source}")
        self._sources[handshake] = source

        def finish_handshake(task: asyncio.Task[None]) -> None:
            self._sources.pop(task, None)
            connection.close()  # Without effect if a transport has taken the socket.

        handshake.add_done_callback(finish_handshake)

    async def _perform_handshake(self, connection: socket.socket) -> None:
        try:
            await asyncio.get_running_loop().connect_accepted_socket(
                self._make,
                socket.socket(fileno=connection.detach()),
                ssl=self._tls,
                ssl_handshake_timeout=self._timeout_seconds,
            )
        except OSError:
            return  # TLS has told the client why it was refused.


class _SocketHandover(asyncio.Protocol):
    """Passes the socket of a new connection on before anything is read from it."""

    def __init__(self, receive_socket: Callable[[socket.socket, str], None]) -> None:
        self._receive_socket = receive_socket

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        peer_address = transport.get_extra_info("peername")
        try:
            connection = transport.get_extra_info("socket").dup()
        except OSError:
            return  # The process has no free file descriptor, and the client will try again.
        finally:
            cast(asyncio.WriteTransport, transport).abort()
        self._receive_socket(connection, peer_address[0] if peer_address else "")
