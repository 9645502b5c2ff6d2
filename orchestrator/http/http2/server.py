"""The server side of HTTP/2. It converts each request to an aiohttp request, so handlers need not know the protocol."""

from __future__ import annotations

import asyncio
import re
import ssl
from collections.abc import Awaitable, Callable
from functools import partial
from typing import Any, ClassVar, cast

from aiohttp import EMPTY_PAYLOAD, HttpVersion, web
from aiohttp.abc import AbstractStreamWriter
from aiohttp.http_parser import RawRequestMessage
from h2.errors import ErrorCodes
from h2.events import DataReceived, Event, PingAckReceived, RequestReceived
from hyperframe.frame import GoAwayFrame
from multidict import CIMultiDict, CIMultiDictProxy
from yarl import URL

from actors.log import Log
from orchestrator.http.grpc import is_grpc
from orchestrator.http.http2.connection import (
    MAX_STREAMS,
    Headers,
    Http2Connection,
    Http2Stream,
    decode_headers,
    encode_headers,
)
from orchestrator.http.http2.errors import StreamClosed
from orchestrator.http.http2.usage import MAX_ADDRESS_STREAMS, MAX_ADDRESS_UNREAD_BYTES, AddressUsage
from orchestrator.http.limits.timeouts import HEAD_SECONDS, IDLE_SECONDS, STALL_SECONDS, Deadline

RequestHandler = Callable[[web.BaseRequest], Awaitable[web.StreamResponse]]

HTTP2 = HttpVersion(2, 0)
MAX_STREAM_ID = 2**31 - 1
DRAIN_PING = b"leaving."
"""The content of the PING whose acknowledgement shows that the client has seen a GOAWAY."""
DRAIN_PING_SECONDS = 5.0
"""How long to wait for the acknowledgement of the ``DRAIN_PING`` PING. Some clients read nothing while they have no
request."""
MAX_TASKS = 2 * MAX_STREAMS
"""The maximum number of running handlers per connection, including those whose requests the client has cancelled."""
_match_target = re.compile(r"/[!-~\x80-\U0010ffff]*|\*").fullmatch
_match_token = re.compile(r"[!#$%&'*+.^_`|~0-9A-Za-z-]+").fullmatch

log = Log(name="orchestrator.http2")


class StreamProtocolAdapter:
    """Presents one HTTP/2 stream to aiohttp as if it were a connection. Closing it ends only that stream."""

    def __init__(self, stream: Http2Stream, transport: asyncio.Transport) -> None:
        self.stream = stream
        self.ssl_context: ssl.SSLContext | None = transport.get_extra_info("sslcontext")
        self.peername = transport.get_extra_info("peername")
        self.sockname = transport.get_extra_info("sockname")
        self.transport = self
        self.trailers: CIMultiDict[str] | None = None
        """The trailers of the response."""

    def get_extra_info(self, name: str, default: Any = None) -> Any:
        return self.stream.connection.transport.get_extra_info(name, default)

    def close(self) -> None:
        self.stream.close(ErrorCodes.INTERNAL_ERROR)


class Http2ResponseWriter(AbstractStreamWriter):
    """Sends a response.

    The headers are held until the end of the event loop iteration, so that a response without a body is a single frame.
    gRPC clients require that for errors.
    """

    def __init__(self, exchange: StreamProtocolAdapter) -> None:
        self._exchange = exchange
        self._stream = exchange.stream
        self._headers: list[tuple[bytes, bytes]] | None = None

    async def write_headers(self, status_line: str, headers: CIMultiDict[str]) -> None:
        self._headers = [(b":status", status_line.split(" ")[1].encode()), *encode_headers(headers)]
        asyncio.get_running_loop().call_soon(self._send_headers)

    def _send_headers(self, *, end: bool = False) -> None:
        headers, self._headers = self._headers, None
        if headers is not None and (end or self._stream.error is None):
            self._stream.send_headers(headers, end=end)

    async def write(self, chunk: bytes | bytearray | memoryview) -> None:
        self._send_headers()
        await self._stream.send(bytes(chunk))

    async def write_eof(self, chunk: bytes = b"") -> None:
        trailers = self._exchange.trailers
        if self._headers is not None and not chunk and not trailers:
            self._send_headers(end=True)
            return
        self._send_headers()
        await self._stream.send(chunk, end=not trailers)
        if trailers:
            self._stream.send_headers(encode_headers(trailers), end=True)

    async def drain(self) -> None:
        """Do nothing, because ``write`` itself waits for the peer."""

    def enable_compression(self, encoding: str = "deflate", strategy: int | None = None) -> None:
        raise NotImplementedError("responses are passed on as they are")

    def enable_chunking(self) -> None:
        """Does nothing: HTTP/2 frames carry their length, so chunked encoding is not needed."""


class ServerConnection(Http2Connection):
    client: ClassVar[bool] = False

    def __init__(self, handle: RequestHandler, connections: set[ServerConnection], usage: AddressUsage) -> None:
        """The connection adds itself to ``connections`` for as long as it is open. It shares ``usage`` with the other
        connections of its client's address."""
        super().__init__()
        self._usage = usage
        self._idle_deadline = Deadline(self._close_idle_connection)
        self._handle = handle
        self._connections = connections
        self._tasks: set[asyncio.Task[None]] = set()
        self._drain_timer: asyncio.TimerHandle | None = None
        """Set once the client was asked to leave."""

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        super().connection_made(transport)
        self._connections.add(self)
        self._idle_deadline.set(HEAD_SECONDS)

    def connection_lost(self, exc: Exception | None) -> None:
        self._connections.discard(self)
        self._idle_deadline.cancel()
        if self._drain_timer is not None:
            self._drain_timer.cancel()
        super().connection_lost(exc)

    def handle_event(self, event: Event) -> None:
        match event:
            case RequestReceived():
                self._start_request(event)
            case PingAckReceived() if event.ping_data == DRAIN_PING:
                self._refuse_new_streams()
            case DataReceived() if event.stream_id in self.streams:
                self._usage.unread_bytes += event.flow_controlled_length
                super().handle_event(event)
                if self._usage.unread_bytes > MAX_ADDRESS_UNREAD_BYTES:
                    self.streams[event.stream_id].abort(ErrorCodes.ENHANCE_YOUR_CALM)
            case _:
                super().handle_event(event)

    def acknowledge_read(self, size: int) -> None:
        self._usage.unread_bytes -= size
        super().acknowledge_read(size)

    def _close_idle_connection(self) -> None:
        self._refuse_new_streams()
        self.transport.abort()

    def start_draining(self) -> None:
        """Ask the client to use another connection, and close this one when its last stream has ended."""
        if self._drain_timer is None and not self.transport.is_closing():
            self._send_goaway(MAX_STREAM_ID)
            self.frames.ping(DRAIN_PING)
            self.flush()
            self._drain_timer = asyncio.get_running_loop().call_later(DRAIN_PING_SECONDS, self._refuse_new_streams)

    def _refuse_new_streams(self) -> None:
        """Accept no more streams. The client knows which ones were accepted, and can repeat the others."""
        if not self.draining:
            self.draining = True
            self._send_goaway(self.frames.highest_inbound_stream_id)
            self.close_if_drained()

    def _send_goaway(self, last: int) -> None:
        """Write a GOAWAY frame directly, because sending it through h2 would end the open streams."""
        self.flush()
        if not self.transport.is_closing():
            self.transport.write(GoAwayFrame(0, last_stream_id=last).serialize())

    async def drain_and_close(self, seconds: float) -> None:
        """Ask the client to use another connection, and close this one after ``seconds`` at the latest."""
        self.start_draining()
        if self._tasks:
            await asyncio.wait(self._tasks, timeout=seconds)
        self._refuse_new_streams()
        if self.streams:
            self.transport.abort()

    def _start_request(self, event: RequestReceived) -> None:
        stream = self.open_stream(event.stream_id)
        if self.draining or len(self._tasks) >= MAX_TASKS or self._usage.streams >= MAX_ADDRESS_STREAMS:
            stream.close(ErrorCodes.REFUSED_STREAM)
            return
        message = _to_http1_message(event.headers)
        if message is None:
            stream.close(ErrorCodes.PROTOCOL_ERROR)
            return
        if not is_grpc(message.headers):  # A gRPC stream may be silent for hours.
            stream.stall_seconds = STALL_SECONDS
        self._idle_deadline.suspend()
        self._usage.streams += 1
        has_body = event.stream_ended is None
        task = asyncio.get_running_loop().create_task(
            self._serve_request(stream, message, has_body), name="http2-request"
        )
        self._tasks.add(task)
        task.add_done_callback(partial(self._on_request_done, stream))
        stream.on_fail = task.cancel

    async def _serve_request(self, stream: Http2Stream, message: RawRequestMessage, has_body: bool) -> None:
        code = int(ErrorCodes.INTERNAL_ERROR)
        try:
            if message.headers.get("Expect", "").lower() == "100-continue":
                stream.send_headers([(b":status", b"100")])
            response = await self._handle(request := self._build_request(stream, message, has_body))
            await response.prepare(request)
            await response.write_eof()
            code = ErrorCodes.NO_ERROR
        except StreamClosed as closed:
            code = closed.code or code
        finally:
            stream.close(code)

    def _build_request(self, stream: Http2Stream, message: RawRequestMessage, has_body: bool) -> web.BaseRequest:
        exchange = StreamProtocolAdapter(stream, self.transport)
        # The casts are safe: these objects have the attributes that aiohttp uses of its own classes.
        body, protocol = cast(Any, stream.body if has_body else EMPTY_PAYLOAD), cast(Any, exchange)
        task = cast("asyncio.Task[None]", asyncio.current_task())
        return web.BaseRequest(message, body, protocol, Http2ResponseWriter(exchange), task, asyncio.get_running_loop())

    def _on_request_done(self, stream: Http2Stream, task: asyncio.Task[None]) -> None:
        self._tasks.discard(task)
        self._usage.streams -= 1
        stream.body.take_buffered()  # A task that was cancelled before it started has not closed its stream.
        if not self._tasks and not self.transport.is_closing():
            self._idle_deadline.set(IDLE_SECONDS)
        error = None if task.cancelled() else task.exception()
        if error is not None:
            log.error("a request failed", exc_info=error)


def _to_http1_message(headers: Headers) -> RawRequestMessage | None:
    """The request as an HTTP/1.1 message; None if HTTP/1.1 cannot express it."""
    pseudo_headers = {
        name: value.decode("utf-8", "surrogateescape") for name, value in headers if name.startswith(b":")
    }
    method, target = pseudo_headers.get(b":method", ""), pseudo_headers.get(b":path", "")
    if not _match_token(method) or not _match_target(target):
        return None
    plain_headers = decode_headers(headers)
    if b":authority" in pseudo_headers:
        plain_headers["Host"] = pseudo_headers[b":authority"]
    path, _, query = target.partition("?")
    url = URL.build(path=path, query_string=query, encoded=True)
    return RawRequestMessage(method, target, HTTP2, CIMultiDictProxy(plain_headers), (), False, None, False, False, url)
