"""Accepts connections while the server has room for them.

asyncio's own server accepts every connection and reveals it only after the TLS handshake. By then, a client that never
completes its handshakes has already taken the memory and the file descriptors.
"""

import asyncio
import socket
import ssl
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from typing import Any

from actors.patterns.tasks import RequestTasks
from orchestrator.http.limits.connections import AcceptedSocket, ConnectionTable
from orchestrator.http.limits.refusal_log import RefusalLog
from orchestrator.http.limits.timeouts import HEAD_SECONDS
from orchestrator.http.limits.tls import TlsTransport

BACKLOG = 1_024
ACCEPT_BATCH = 100
"""The most connections that are accepted in one iteration of the event loop."""
RETRY_SECONDS = 0.05
"""How long accepting pauses when the server has no room or the process has no file descriptor."""

ProtocolFactory = Callable[[], asyncio.BaseProtocol]
StreamHandler = Callable[[asyncio.StreamReader, asyncio.StreamWriter], Awaitable[None] | None]


async def bind_sockets(**arguments: Any) -> list[socket.socket]:
    """The sockets that ``loop.create_server`` binds for these arguments. Raises ``OSError``."""
    server = await asyncio.get_running_loop().create_server(asyncio.Protocol, start_serving=False, **arguments)
    try:
        return [socket.socket(fileno=socket.dup(bound.fileno())) for bound in server.sockets]
    finally:
        server.close()


def make_stream_factory(handle: StreamHandler) -> ProtocolFactory:
    """A protocol factory that passes each connection to ``handle``, as ``asyncio.start_server`` does."""
    return lambda: asyncio.StreamReaderProtocol(asyncio.StreamReader(), handle)


class Listener:
    """Listens on bound TCP ``sockets``, which it owns, until ``close``. Raises ``OSError`` if a port is in use."""

    def __init__(
        self,
        sockets: Sequence[socket.socket],
        make_protocol: ProtocolFactory,
        connections: ConnectionTable,
        tls: ssl.SSLContext | None = None,
        refusals: RefusalLog | None = None,
    ) -> None:
        self._refusals = refusals
        self._sockets = sockets
        self._make_protocol = make_protocol
        self._connections = connections
        self._tls = tls
        self._loop = asyncio.get_running_loop()
        self._handshakes = RequestTasks()
        self._waiting_sockets: set[socket.socket] = set()
        """The accepted sockets that no transport owns yet."""
        self._retry_timer: asyncio.TimerHandle | None = None
        try:
            for listening in sockets:
                listening.setblocking(False)
                listening.listen(BACKLOG)
        except OSError:
            for listening in sockets:
                listening.close()
            raise
        self.port: int = sockets[0].getsockname()[1]
        self._resume_accepting()

    async def close(self) -> None:
        """Stop listening, and abort the TLS handshakes in progress. Established connections stay open."""
        self._pause_accepting()
        for unused_socket in (*self._sockets, *self._waiting_sockets):
            unused_socket.close()
        self._sockets = ()
        await self._handshakes.close()

    def _resume_accepting(self) -> None:
        for listening in self._sockets:
            try:
                self._loop.add_reader(listening.fileno(), self._accept_connections, listening)
            except NotImplementedError:
                raise OSError("the default event loop of Windows cannot serve; use asyncio.SelectorEventLoop") from None

    def _pause_accepting(self) -> None:
        if self._retry_timer is not None:
            self._retry_timer.cancel()
        for listening in self._sockets:
            self._loop.remove_reader(listening.fileno())

    def _accept_connections(self, listening: socket.socket) -> None:
        for _ in range(ACCEPT_BATCH):
            if not self._connections.has_room():
                break
            try:
                accepted, peer = listening.accept()
            except BlockingIOError, ConnectionAbortedError:
                return
            except OSError:  # The process has run out of file descriptors or buffers.
                break
            self._start_handshake(self._connections.add(accepted, peer[0]))
        else:
            return
        self._pause_accepting()
        self._retry_timer = self._loop.call_later(RETRY_SECONDS, self._resume_accepting)

    def _start_handshake(self, connection: AcceptedSocket) -> None:
        connection.setblocking(False)
        self._waiting_sockets.add(connection)
        self._handshakes.start(self._create_transport(connection), "accept")

    async def _create_transport(self, connection: AcceptedSocket) -> None:
        self._waiting_sockets.discard(connection)
        with suppress(OSError):  # The client has disconnected, or its time for the handshake is over.
            if self._tls is None:
                await self._loop.connect_accepted_socket(self._make_protocol, connection)
            else:
                await self._accept_tls(connection, TlsTransport(self._tls, self._make_protocol()))

    async def _accept_tls(self, connection: AcceptedSocket, transport: TlsTransport) -> None:
        await self._loop.connect_accepted_socket(lambda: transport, connection)
        try:
            async with asyncio.timeout(HEAD_SECONDS):
                error = await transport.handshake
        except BaseException:
            transport.abort()
            raise
        if self._refusals is not None and isinstance(error, ssl.SSLCertVerificationError):
            reason = f"the TLS handshake refused the client certificate: {error.verify_message}"
            self._refusals.add_refusal(connection.address, self.port, reason)
