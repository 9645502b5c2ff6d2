"""A minimal HTTP/1.1 server on httptools: a connection parses requests and passes them to a handler one at a time.

Requests of one connection are served in order. A few may wait; then the connection is not read any further. A client
that stalls in the middle of a request, or does not read its responses, is disconnected.
"""

import asyncio
import math
from collections import deque
from collections.abc import Callable
from typing import cast

import httptools

from orchestrator.http.limits.timeouts import HEAD_SECONDS, STALL_SECONDS

MAX_BODY_BYTES = 8 << 20
"""etcd accepts requests of 1.5 MiB. This leaves room for base64 and a batch of values."""
MAX_HEADER_BYTES = 64 << 10
MAX_BUFFERED_BYTES = 128 << 20
"""The most bytes of request bodies that all connections of a server may hold before their handlers have responded."""
MAX_UNSENT_BYTES = 256 << 20
"""The most bytes of responses and watch events that may wait for the clients of a server. Beyond it, the clients that
have been blocked longest are disconnected. A single response may be larger."""
MAX_PIPELINED = 64
"""The most requests of one connection that may wait behind the current one before reading stops."""
REASONS = {
    200: b"OK",
    400: b"Bad Request",
    404: b"Not Found",
    405: b"Method Not Allowed",
    408: b"Request Timeout",
    412: b"Precondition Failed",
    413: b"Content Too Large",
    429: b"Too Many Requests",
    431: b"Request Header Fields Too Large",
    500: b"Internal Server Error",
    501: b"Not Implemented",
    503: b"Service Unavailable",
}
_OK = b"HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s"


class Http1Request:
    __slots__ = ("body", "connection", "keep_alive", "method", "path")

    def __init__(
        self, connection: Http1ServerConnection, method: bytes, path: bytes, body: bytes, keep_alive: bool
    ) -> None:
        self.connection = connection
        self.method = method
        self.path = path
        self.body = body
        self.keep_alive = keep_alive

    def respond(self, body: bytes, status: int = 200) -> None:
        self.connection.send_response(self, body, status)


class BodyBudget:
    """The bytes of request and response bodies that the connections of one server hold."""

    def __init__(self) -> None:
        self.used_bytes = 0
        """The bytes of requests."""
        self._unsent_bytes = 0
        self._unsent_by_transport: dict[asyncio.Transport, int] = {}
        """The size of each blocked connection's write buffer at its last write, the longest blocked first."""

    def count_unsent(self, transport: asyncio.Transport) -> None:
        """Count the write buffer of a blocked connection, and enforce ``MAX_UNSENT_BYTES``."""
        self._measure_unsent(transport)
        while self._unsent_bytes > MAX_UNSENT_BYTES and len(self._unsent_by_transport) > 1:
            oldest = next(iter(self._unsent_by_transport))
            self._measure_unsent(oldest)
            if self._unsent_bytes > MAX_UNSENT_BYTES:
                self.release_unsent(oldest)
                oldest.abort()

    def release_unsent(self, transport: asyncio.Transport | None) -> None:
        if transport is not None:
            self._unsent_bytes -= self._unsent_by_transport.pop(transport, 0)

    def _measure_unsent(self, transport: asyncio.Transport) -> None:
        size = transport.get_write_buffer_size()
        self._unsent_bytes += size - self._unsent_by_transport.get(transport, 0)
        self._unsent_by_transport[transport] = size


class Http1ServerConnection(asyncio.Protocol):
    """Calls ``serve`` with one request at a time. ``serve`` must send a response, or stream a response and end the
    stream."""

    def __init__(
        self,
        serve: Callable[[Http1Request], None],
        closed: Callable[[Http1ServerConnection], None],
        budget: BodyBudget | None = None,
    ) -> None:
        self._budget = budget or BodyBudget()
        self._held_bytes = 0
        """This connection's share of the budget."""
        self._in_head = self._in_body = False
        self._head_bytes = 0
        """The bytes of an unfinished head. The parser buffers a header without a callback until it is complete."""
        self._read_seconds_left = HEAD_SECONDS
        self._write_seconds_left = math.inf
        self._serve = serve
        self._closed = closed
        self._transport: asyncio.Transport | None = None
        self._parser = httptools.HttpRequestParser(self)
        self._waiting: deque[Http1Request] = deque()
        self._serving: Http1Request | None = None
        self._path = b""
        self._body: list[bytes] = []
        # Bytes of the head and of the body of the request being read.
        self._sizes = [0, 0]
        self._paused = False
        self._closing = False
        self._streaming = False
        self.on_disconnected: Callable[[], None] | None = None
        """Called once when the client of a stream has disconnected."""
        self.on_drained: Callable[[], None] | None = None
        """Called when the client of a stream has received the data that waited for it."""
        self.writable = True

    # Called by asyncio

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast("asyncio.Transport", transport)
        if self._closing:
            self._transport.close()

    def data_received(self, data: bytes) -> None:
        if self._closing:
            return
        if self._in_head:
            self._head_bytes += len(data)
        try:
            self._parser.feed_data(data)
        except httptools.HttpParserUpgrade:
            self._reject_and_close(400, b"upgrades are not served")
        except httptools.HttpParserError as error:
            self._reject_and_close(400, str(error).encode(errors="replace"))
        if self._in_body:
            self._read_seconds_left = STALL_SECONDS
        elif self._in_head:
            self._limit_unfinished_head()

    def _limit_unfinished_head(self) -> None:
        if not self._head_bytes:
            self._read_seconds_left = HEAD_SECONDS
        elif self._head_bytes > MAX_HEADER_BYTES:
            self._reject_and_close(431, b"at most %d bytes are taken" % MAX_HEADER_BYTES)

    def _release_bytes(self, size: int) -> None:
        self._held_bytes -= size
        self._budget.used_bytes -= size

    def connection_lost(self, exc: Exception | None) -> None:
        self._closing = True
        self._budget.release_unsent(self._transport)
        self._transport = None
        self._waiting.clear()
        self._release_bytes(self._held_bytes)
        self._closed(self)
        if self.on_disconnected is not None:
            self.on_disconnected()
            self.on_disconnected = None

    def pause_writing(self) -> None:
        self.writable = False
        self._write_seconds_left = STALL_SECONDS

    def resume_writing(self) -> None:
        self.writable = True
        self._write_seconds_left = math.inf
        self._budget.release_unsent(self._transport)
        if self.on_drained is not None:
            self.on_drained()
        if self._serving is None and self._waiting:
            self._serve_next_request()

    # Called by the parser

    def on_message_begin(self) -> None:
        self._path, self._body, self._sizes = b"", [], [0, 0]
        self._in_head, self._head_bytes = True, 0

    def on_url(self, url: bytes) -> None:
        self._path += url
        self._enforce_size_limit(0, len(url), MAX_HEADER_BYTES, 431)

    def on_header(self, name: bytes, value: bytes) -> None:
        self._enforce_size_limit(0, len(name) + len(value), MAX_HEADER_BYTES, 431)
        if len(name) == 6 and name.lower() == b"expect" and self._transport is not None and not self._closing:
            self._transport.write(b"HTTP/1.1 100 Continue\r\n\r\n")

    def on_headers_complete(self) -> None:
        self._in_head, self._in_body = False, True

    def on_body(self, body: bytes) -> None:
        self._body.append(body)
        self._held_bytes += len(body)
        self._budget.used_bytes += len(body)
        if self._budget.used_bytes > MAX_BUFFERED_BYTES:
            self._reject_and_close(429, b"too many request bodies are being received")
        self._enforce_size_limit(1, len(body), MAX_BODY_BYTES, 413)

    def on_message_complete(self) -> None:
        self._in_body = False
        self._read_seconds_left = math.inf
        if self._closing:
            return
        body = self._body[0] if len(self._body) == 1 else b"".join(self._body)
        self._body = []
        parser = self._parser
        request = Http1Request(self, parser.get_method(), self._path, body, parser.should_keep_alive())
        if self._serving is None and self.writable:
            self._serving = request
            self._serve(request)
            return
        self._waiting.append(request)
        is_full = len(self._waiting) >= MAX_PIPELINED or self._held_bytes > MAX_BODY_BYTES
        if is_full and not self._paused and self._transport is not None:
            self._paused = True
            self._transport.pause_reading()

    # Called by the gateway

    def count_elapsed_time(self, seconds: float) -> None:
        """Disconnect a client that has stalled for too long. The server calls this periodically, so that a request
        costs no timer."""
        self._read_seconds_left -= 0 if self._paused else seconds
        self._write_seconds_left -= seconds
        if self._write_seconds_left < 0 and self._transport is not None:
            self._transport.abort()
        elif self._read_seconds_left < 0:
            self._reject_and_close(408, b"the request did not arrive in time")

    def send_response(self, request: Http1Request, body: bytes, status: int = 200) -> None:
        transport = self._transport
        if transport is None or self._serving is not request:
            return
        if status == 200 and request.keep_alive:
            transport.write(_OK % (len(body), body))
        else:
            transport.write(_build_response_head(status, b"Content-Length: %d" % len(body), request.keep_alive) + body)
        if not self.writable:
            self._budget.count_unsent(transport)
        self._finish_request(request.keep_alive)

    def begin_stream(self, request: Http1Request) -> None:
        """Begins a response that is sent in chunks."""
        self._streaming = True
        if self._transport is not None:
            self._transport.write(_build_response_head(200, b"Transfer-Encoding: chunked", request.keep_alive))

    def write_chunk(self, data: bytes) -> None:
        if self._transport is not None and self._streaming and data and not self._transport.is_closing():
            self._transport.write(b"%x\r\n%s\r\n" % (len(data), data))
            if not self.writable:
                self._budget.count_unsent(self._transport)

    def end_stream(self, request: Http1Request) -> None:
        if self._transport is not None and self._streaming:
            self._transport.write(b"0\r\n\r\n")
            self._finish_request(request.keep_alive)

    async def drain(self) -> None:
        """Returns when the client has received most of what was written, or has disconnected."""
        if self.writable or self._transport is None:
            return
        drained = asyncio.Event()
        self.on_drained = self.on_disconnected = drained.set
        await drained.wait()

    def close(self) -> None:
        """Closes the connection, also if its transport has not been attached yet."""
        if self._transport is None:
            self._closing = True
        else:
            self._transport.close()

    def _finish_request(self, keep_alive: bool) -> None:
        if self._serving is not None:
            self._release_bytes(len(self._serving.body))
        self._serving, self._streaming = None, False
        self.on_disconnected = self.on_drained = None
        if not keep_alive:
            self._closing = True
            self.close()
        elif self._waiting and self.writable:
            self._serve_next_request()

    def _serve_next_request(self) -> None:
        self._serving = self._waiting.popleft()
        if self._paused and len(self._waiting) < MAX_PIPELINED and self._transport is not None:
            self._paused = False
            self._transport.resume_reading()
        # ``_serve`` is scheduled, not called: a hundred waiting requests would nest a hundred calls.
        asyncio.get_running_loop().call_soon(self._serve, self._serving)

    def _enforce_size_limit(self, section: int, size: int, limit: int, status: int) -> None:
        self._sizes[section] += size
        if self._sizes[section] > limit:
            self._reject_and_close(status, b"at most %d bytes are taken" % limit)

    def _reject_and_close(self, status: int, message: bytes) -> None:
        """Sends an error and disconnects: the beginning of the next request can no longer be found."""
        if self._closing:
            return
        self._closing = True
        if self._transport is not None:
            if not self._streaming:
                self._transport.write(
                    _build_response_head(status, b"Content-Length: %d" % len(message), False) + message
                )
            self._transport.close()


def _build_response_head(status: int, length: bytes, keep_alive: bool) -> bytes:
    lines = [b"HTTP/1.1 %d %s" % (status, REASONS[status]), b"Content-Type: application/json", length]
    if not keep_alive:
        lines.append(b"Connection: close")
    return b"\r\n".join([*lines, b"", b""])
