"""The client's side of HTTP/2: requests to servers that are known to speak it."""

import asyncio
import http.client
import socket
import ssl
from collections.abc import AsyncIterable
from copy import copy
from functools import partial
from typing import ClassVar, Self

import aiohttp
from h2.errors import ErrorCodes
from h2.events import Event, RemoteSettingsChanged, ResponseReceived
from multidict import CIMultiDict, CIMultiDictProxy

from orchestrator.http.http2.body import StreamBody
from orchestrator.http.http2.connection import Headers, Http2Connection, Http2Stream, decode_headers, encode_headers
from orchestrator.http.http2.errors import NotHttp2, StreamClosed

KEEPALIVE_OPTIONS = {
    getattr(socket, name): value
    for name, value in {"TCP_KEEPIDLE": 10, "TCP_KEEPINTVL": 5, "TCP_KEEPCNT": 3, "TCP_USER_TIMEOUT": 20_000}.items()
    if hasattr(socket, name)  # macOS and Windows have only some of them.
}
"""TCP keepalive options, which detect a dead peer. HTTP/2 PINGs are not used: gRPC servers refuse frequent ones."""

MAX_CONNECT_ATTEMPTS = 100
"""The maximum number of attempts that a request makes to get a connection with a free stream."""
MAX_STREAM_ID = 2**31 - 1

Content = AsyncIterable[bytes] | bytes


class Http2Response:
    """The response to an HTTP/2 request.

    ``content`` has the trailers after its last chunk. Leaving the context cancels any unfinished transfer.
    """

    def __init__(self, stream: Http2Stream, headers: Headers, sending: asyncio.Task[None] | None) -> None:
        self.status = int(dict(headers)[b":status"])
        self.reason = http.client.responses.get(self.status, "")
        self.headers = CIMultiDictProxy(decode_headers(headers))
        self.content: StreamBody = stream.body
        self._stream = stream
        self._sending = sending

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *error: object) -> None:
        if self._sending is not None:
            self._sending.cancel()
        self._stream.close(ErrorCodes.CANCEL)


class ClientConnection(Http2Connection):
    client: ClassVar[bool] = True

    def __init__(self, keep_seconds: float) -> None:
        super().__init__()
        self.ready: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        """A future that completes when the server has shown that it speaks HTTP/2."""
        self._keep_seconds = keep_seconds
        self._idle_timer: asyncio.TimerHandle | None = None
        self._pending_responses: dict[int, asyncio.Future[Headers]] = {}

    @property
    def can_open_stream(self) -> bool:
        """Whether another stream may be opened."""
        return (
            not self.draining
            and len(self.streams) < self.frames.remote_settings.max_concurrent_streams
            and self.frames.highest_outbound_stream_id < MAX_STREAM_ID - 2
        )

    def connection_lost(self, exc: Exception | None) -> None:
        super().connection_lost(exc)
        if not self.ready.done():
            self.ready.set_exception(ConnectionError("it closed the connection"))
        if self._idle_timer is not None:
            self._idle_timer.cancel()

    def data_received(self, data: bytes) -> None:
        # h2 would parse an HTTP/1 response as the start of a long frame.
        if not self.ready.done() and data.startswith(b"HTTP/1"):
            self.ready.set_exception(NotHttp2("it does not speak HTTP/2"))
            self.transport.abort()
            return
        super().data_received(data)

    def handle_event(self, event: Event) -> None:
        match event:
            case ResponseReceived():
                response = self._pending_responses.get(event.stream_id)
                if response is not None and not response.done():
                    response.set_result(event.headers)
            case RemoteSettingsChanged() if not self.ready.done():
                self.ready.set_result(None)
            case _:
                super().handle_event(event)

    def remove_stream(self, stream: Http2Stream) -> None:
        super().remove_stream(stream)
        if not self.streams and self._idle_timer is None:
            self._idle_timer = asyncio.get_running_loop().call_later(self._keep_seconds, self._close_if_idle)

    def _close_if_idle(self) -> None:
        self._idle_timer = None
        if not self.streams:
            self.draining = True
            self.close_if_drained()

    async def request(self, method: str, target: str, headers: CIMultiDict[str], content: Content) -> Http2Response:
        """Send a request on a new stream, and return when the response headers have arrived. Raises
        ``StreamClosed``."""
        scheme = "http" if self.transport.get_extra_info("ssl_object") is None else "https"
        pseudo_headers = {":method": method, ":scheme": scheme, ":authority": headers.get("Host", ""), ":path": target}
        lines = [(name.encode(), value.encode("utf-8", "surrogateescape")) for name, value in pseudo_headers.items()]
        stream = self.open_stream(self.frames.get_next_available_stream_id())
        response_headers: asyncio.Future[Headers] = asyncio.get_running_loop().create_future()
        self._pending_responses[stream.number] = response_headers

        def fail_response() -> None:
            if not response_headers.done() and stream.error is not None:
                response_headers.set_exception(copy(stream.error))

        stream.on_fail = fail_response
        sending = None
        try:
            stream.send_headers([*lines, (b"te", b"trailers"), *encode_headers(headers)], end=content == b"")
            if content != b"":
                sending = asyncio.get_running_loop().create_task(_send_body(stream, content), name="http2-send")
            return Http2Response(stream, await response_headers, sending)
        except BaseException:
            if sending is not None:
                sending.cancel()
            stream.close(ErrorCodes.CANCEL)
            raise
        finally:
            del self._pending_responses[stream.number]
            stream.on_fail = None


async def _send_body(stream: Http2Stream, content: Content) -> None:
    try:
        if isinstance(content, bytes):
            await stream.send(content, end=True)
            return
        async for chunk in content.iter_any() if isinstance(content, aiohttp.StreamReader) else content:
            await stream.send(chunk)
        await stream.send(b"", end=True)
    except StreamClosed:
        # The server has ended the stream before it read the whole body. Its response, or the error of reading it, says
        # why.
        pass


class Http2Client:
    """An HTTP/2 client. All requests to the same server share its connections."""

    def __init__(self, connect_seconds: float, keep_seconds: float, tls: ssl.SSLContext | None = None) -> None:
        self._tls = tls
        self._connect_seconds = connect_seconds
        self._keep_seconds = keep_seconds
        self._connections: dict[tuple[str, int], list[ClientConnection]] = {}
        self._connect_tasks: dict[tuple[str, int], asyncio.Task[None]] = {}

    async def get_connection(self, address: str, port: int) -> ClientConnection:
        """A connection on which a request can be sent at once. Raises ``OSError`` or ``TimeoutError``."""
        endpoint = address, port
        for _ in range(MAX_CONNECT_ATTEMPTS):
            for connection in self._connections.get(endpoint, ()):
                if connection.can_open_stream:
                    return connection
            opening = self._connect_tasks.get(endpoint)
            if opening is None:
                opening = asyncio.get_running_loop().create_task(self._open_connection(endpoint), name="http2-connect")
                self._connect_tasks[endpoint] = opening
                opening.add_done_callback(partial(self._on_connect_done, endpoint))
            await asyncio.shield(opening)
        raise ConnectionError("it accepts no more requests")

    def _on_connect_done(self, endpoint: tuple[str, int], opening: asyncio.Task[None]) -> None:
        del self._connect_tasks[endpoint]
        if not opening.cancelled():
            opening.exception()  # marks the exception as retrieved: the waiting requests raise it

    async def _open_connection(self, endpoint: tuple[str, int]) -> None:
        loop = asyncio.get_running_loop()
        async with asyncio.timeout(self._connect_seconds):
            transport, new_connection = await loop.create_connection(
                lambda: ClientConnection(self._keep_seconds), *endpoint, ssl=self._tls
            )
            try:
                await new_connection.ready
            except BaseException:
                transport.abort()
                raise
        connected: socket.socket = transport.get_extra_info("socket")
        connected.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        for option, value in KEEPALIVE_OPTIONS.items():
            connected.setsockopt(socket.IPPROTO_TCP, option, value)
        current = {
            key: [connection for connection in connections if not connection.draining]
            for key, connections in self._connections.items()
        }
        self._connections = {key: connections for key, connections in current.items() if connections}
        self._connections.setdefault(endpoint, []).append(new_connection)

    async def close(self) -> None:
        for opening in self._connect_tasks.values():
            opening.cancel()
        for connections in self._connections.values():
            for connection in connections:
                connection.transport.abort()
        self._connections.clear()
