"""The client's side of HTTP/2: requests to servers that are known to speak it, without TLS."""

from __future__ import annotations

import asyncio
import http.client
import socket
from collections.abc import AsyncIterable
from functools import partial
from typing import ClassVar, Self

import aiohttp
from h2.errors import ErrorCodes
from h2.events import Event, RemoteSettingsChanged, ResponseReceived
from multidict import CIMultiDict, CIMultiDictProxy

from orchestrator.forwarding.http2.body import Body
from orchestrator.forwarding.http2.connection import Connection, Headers, Stream, decoded, encoded
from orchestrator.forwarding.http2.errors import NotHttp2, StreamClosed

ALIVE = {socket.TCP_KEEPIDLE: 10, socket.TCP_KEEPINTVL: 5, socket.TCP_KEEPCNT: 3, socket.TCP_USER_TIMEOUT: 20_000}
"""TCP keepalive options, which detect a dead peer. HTTP/2 PINGs are not used: gRPC servers refuse frequent ones."""

MAX_CONNECTIONS = 100
"""The maximum number of attempts that a request makes to get a connection with a free stream."""
LAST_STREAM = 2**31 - 1

Content = AsyncIterable[bytes] | bytes


class Response:
    """``content`` has the trailers after its last chunk. Leaving the context cancels any unfinished transfer."""

    def __init__(self, stream: Stream, headers: Headers, sending: asyncio.Task[None] | None) -> None:
        self.status = int(dict(headers)[b":status"])
        self.reason = http.client.responses.get(self.status, "")
        self.headers = CIMultiDictProxy(decoded(headers))
        self.content: Body = stream.body
        self._stream = stream
        self._sending = sending

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *error: object) -> None:
        if self._sending is not None:
            self._sending.cancel()
        self._stream.close(ErrorCodes.CANCEL)


class ClientConnection(Connection):
    client: ClassVar[bool] = True

    def __init__(self, keep_seconds: float) -> None:
        super().__init__()
        self.ready: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        """A future that completes when the server has shown that it speaks HTTP/2."""
        self._keep_seconds = keep_seconds
        self._closing: asyncio.TimerHandle | None = None
        self._answers: dict[int, asyncio.Future[Headers]] = {}

    @property
    def is_free(self) -> bool:
        """Whether another stream may be opened."""
        return (
            not self.leaving
            and len(self.streams) < self.frames.remote_settings.max_concurrent_streams
            and self.frames.highest_outbound_stream_id < LAST_STREAM - 2
        )

    def connection_lost(self, exc: Exception | None) -> None:
        super().connection_lost(exc)
        if not self.ready.done():
            self.ready.set_exception(ConnectionError("it closed the connection"))
        if self._closing is not None:
            self._closing.cancel()

    def data_received(self, data: bytes) -> None:
        # h2 would parse an HTTP/1 response as the start of a long frame.
        if not self.ready.done() and data.startswith(b"HTTP/1"):
            self.ready.set_exception(NotHttp2("it does not speak HTTP/2"))
            self.transport.abort()
            return
        super().data_received(data)

    def received(self, event: Event) -> None:
        match event:
            case ResponseReceived():
                answer = self._answers.get(event.stream_id)
                if answer is not None and not answer.done():
                    answer.set_result(event.headers)
            case RemoteSettingsChanged():
                if not self.ready.done():
                    self.ready.set_result(None)
                self._wake()
            case _:
                super().received(event)

    def forget(self, stream: Stream) -> None:
        super().forget(stream)
        if not self.streams and self._closing is None:
            self._closing = asyncio.get_running_loop().call_later(self._keep_seconds, self._close_idle)

    def _close_idle(self) -> None:
        self._closing = None
        if not self.streams:
            self.leaving = True
            self.close_if_over()

    async def request(self, method: str, target: str, headers: CIMultiDict[str], content: Content) -> Response:
        """Raises ``StreamClosed``."""
        special = {":method": method, ":scheme": "http", ":authority": headers.get("Host", ""), ":path": target}
        lines = [(name.encode(), value.encode("utf-8", "surrogateescape")) for name, value in special.items()]
        stream = self.open(self.frames.get_next_available_stream_id())
        answer: asyncio.Future[Headers] = asyncio.get_running_loop().create_future()
        self._answers[stream.number] = answer

        def fail() -> None:
            if not answer.done() and stream.error is not None:
                answer.set_exception(stream.error)

        stream.on_fail = fail
        sending = None
        try:
            stream.send_headers([*lines, (b"te", b"trailers"), *encoded(headers)], end=content == b"")
            if content != b"":
                sending = asyncio.get_running_loop().create_task(_send(stream, content), name="http2-send")
            return Response(stream, await answer, sending)
        except BaseException:
            if sending is not None:
                sending.cancel()
            stream.close(ErrorCodes.CANCEL)
            raise
        finally:
            del self._answers[stream.number]


async def _send(stream: Stream, content: Content) -> None:
    try:
        if isinstance(content, bytes):
            await stream.send(content, end=True)
            return
        async for piece in content.iter_any() if isinstance(content, aiohttp.StreamReader) else content:
            await stream.send(piece)
        await stream.send(b"", end=True)
    except StreamClosed:
        # The server has ended the stream before it read the whole body. Its response, or the error of reading it, says
        # why.
        pass


class Http2Client:
    """An HTTP/2 client. All requests to the same server share its connections."""

    def __init__(self, connect_seconds: float, keep_seconds: float) -> None:
        self._connect_seconds = connect_seconds
        self._keep_seconds = keep_seconds
        self._open: dict[tuple[str, int], list[ClientConnection]] = {}
        self._opening: dict[tuple[str, int], asyncio.Task[None]] = {}

    async def connection(self, address: str, port: int) -> ClientConnection:
        """A connection on which a request can be sent at once. Raises ``OSError`` or ``TimeoutError``."""
        place = address, port
        for _ in range(MAX_CONNECTIONS):
            for one in self._open.get(place, ()):
                if one.is_free:
                    return one
            opening = self._opening.get(place)
            if opening is None:
                opening = asyncio.get_running_loop().create_task(self._connect(place), name="http2-connect")
                self._opening[place] = opening
                opening.add_done_callback(partial(self._opened, place))
            await asyncio.shield(opening)
        raise ConnectionError("it accepts no more requests")

    def _opened(self, place: tuple[str, int], opening: asyncio.Task[None]) -> None:
        del self._opening[place]
        if not opening.cancelled():
            opening.exception()  # marks the exception as retrieved: the waiting requests raise it

    async def _connect(self, place: tuple[str, int]) -> None:
        loop = asyncio.get_running_loop()
        async with asyncio.timeout(self._connect_seconds):
            transport, made = await loop.create_connection(lambda: ClientConnection(self._keep_seconds), *place)
            try:
                await made.ready
            except BaseException:
                transport.abort()
                raise
        connected: socket.socket = transport.get_extra_info("socket")
        connected.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        for option, value in ALIVE.items():
            connected.setsockopt(socket.IPPROTO_TCP, option, value)
        current = {key: [one for one in held if not one.leaving] for key, held in self._open.items()}
        self._open = {key: held for key, held in current.items() if held}
        self._open.setdefault(place, []).append(made)

    async def close(self) -> None:
        for opening in self._opening.values():
            opening.cancel()
        for connections in self._open.values():
            for one in connections:
                one.transport.abort()
        self._open.clear()
