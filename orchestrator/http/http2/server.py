"""The server side of HTTP/2. It converts each request to an aiohttp request, so handlers need not know the protocol."""

import asyncio
import math
from collections.abc import Callable
from functools import partial
from itertools import chain
from typing import Any, ClassVar

from aiohttp import EMPTY_PAYLOAD, web
from aiohttp.http_parser import RawRequestMessage
from h2.errors import ErrorCodes
from h2.events import DataReceived, Event, PingAckReceived, RequestReceived, StreamEnded, StreamReset
from hyperframe.frame import GoAwayFrame

from actors.log import Log
from orchestrator.http.grpc import is_grpc
from orchestrator.http.http2.connection import Http2Connection, Http2Stream
from orchestrator.http.http2.errors import StreamClosed
from orchestrator.http.http2.lingering import LingeringUploads
from orchestrator.http.http2.request_head import parse_request_head
from orchestrator.http.http2.server_stream import Http2ResponseWriter, StreamProtocolAdapter
from orchestrator.http.http2.usage import AddressUsage
from orchestrator.http.limits.progress import count_unsent_bytes
from orchestrator.http.limits.table import (
    CALLER_STREAMS,
    CALLER_UNREAD,
    HEAD_SIZE,
    HEADER_SIZE,
    LARGE_HEAD_BYTES,
    LARGE_HEADS,
    MAX_ADDRESS_STREAMS,
    MAX_HEAD_BYTES,
    MAX_HEADER_BYTES,
    MAX_STREAMS,
    MAX_UNFINISHED,
    STREAM_WINDOW,
    Limit,
)
from orchestrator.http.limits.timeouts import HEAD_SECONDS, IDLE_SECONDS, Deadline
from orchestrator.http.limits.web_server import LimitedWebServer
from orchestrator.http.proxying import RequestHandler

MAX_STREAM_ID = 2**31 - 1
DRAIN_PING = b"leaving."
"""The content of the PING whose acknowledgement shows that the client has seen a GOAWAY."""
DRAIN_PING_SECONDS = 5.0
"""How long to wait for the acknowledgement of the ``DRAIN_PING`` PING. Some clients read nothing while they have no
request."""
MAX_TASKS = 2 * MAX_STREAMS
"""The maximum number of running handlers per connection, including those whose requests the client has cancelled."""
SLICE_BYTES = 4096
FRAMES_PER_ITERATION = 256
"""After the slice of input that reaches this many frames, a connection waits for the event loop's next iteration."""
RESPONSES_PER_WRITE = 16
"""A client decodes this many responses of a burst while the server builds the next ones."""

log = Log(name="orchestrator.http2")


class ServerConnection(Http2Connection):
    client: ClassVar[bool] = False
    max_header_bytes: ClassVar[int] = MAX_HEAD_BYTES

    def __init__(
        self,
        server: LimitedWebServer,
        handle: RequestHandler,
        connections: set[ServerConnection],
        get_usage: Callable[[str | None], AddressUsage],
        caller: str | None,
    ) -> None:
        """The connection adds itself to ``connections`` for as long as it is open. If ``caller`` is None, the server's
        handler identifies each stream."""
        super().__init__()
        self.frames.decoder.max_header_list_size = MAX_UNFINISHED  # A head must be decoded to be refused alone.
        self.server = server
        self._handle = handle
        self._get_usage = get_usage
        self._caller = caller
        self._usage = self._initial_usage = get_usage(caller)
        self._has_user = False
        self._idle_deadline = Deadline(self._close_idle_connection)
        self._backlog = b""
        self._connections = connections
        self._tasks: set[asyncio.Task[None]] = set()
        self._unflushed_responses = 0
        self._lingering = LingeringUploads()
        self._unsent_when_idle = math.inf
        self._drain_timer: asyncio.TimerHandle | None = None
        """Set once the client was asked to leave."""

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        super().connection_made(transport)
        self.socket_info = [transport.get_extra_info(name) for name in ("sslcontext", "peername", "sockname")]
        self._connections.add(self)
        self._idle_deadline.set(HEAD_SECONDS)

    def connection_lost(self, exc: Exception | None) -> None:
        self._connections.discard(self)
        self.server.large_heads.discard(self)
        self._idle_deadline.close()
        if self._drain_timer is not None:
            self._drain_timer.cancel()
        super().connection_lost(exc)
        self._lingering.end_all(self)

    def data_received(self, data: bytes) -> None:
        if self._backlog:
            self._backlog += data
            return
        self.frames.received_frames = 0
        for start in range(0, len(data), SLICE_BYTES):
            if self.transport.is_closing():
                return
            if self.frames.received_frames >= FRAMES_PER_ITERATION:
                self._backlog = data[start:]
                self.transport.pause_reading()
                asyncio.get_running_loop().call_soon(self._receive_backlog)
                return
            super().data_received(data[start : start + SLICE_BYTES])
        if self._unfinished <= LARGE_HEAD_BYTES:
            self.server.large_heads.discard(self)
        elif not self.server.admit_large_head(self):  # Skipping a header block would corrupt the state of HPACK.
            self.refuse_new_streams()
            self.transport.abort()

    def _receive_backlog(self) -> None:
        backlog, self._backlog = self._backlog, b""
        self.data_received(backlog)
        if not self._backlog and not self.transport.is_closing():
            self.transport.resume_reading()

    def identify(self, user: str) -> AddressUsage:
        """Count the connection's unread bytes for the user of its latest request, and return that user's usage."""
        if not self._has_user:
            self._has_user = True
            self._max_unread = math.inf  # Bodies that wait for their turns must not block the bodies that are read.
            self.acknowledge_read(0)
        if user != self._caller:
            self._usage.unread_bytes -= self._unread
            self._caller, self._usage = user, self._get_usage(user)
            self._usage.unread_bytes += self._unread
        return self._usage

    def handle_event(self, event: Event) -> None:
        match event:
            case RequestReceived():
                self._start_request(event)
            case PingAckReceived() if event.ping_data == DRAIN_PING:
                self.refuse_new_streams()
            case DataReceived() if event.stream_id in self.streams:
                self._usage.unread_bytes += event.flow_controlled_length
                super().handle_event(event)
                self._limit_unread_data(self.streams[event.stream_id])
            case DataReceived() if event.stream_id in self._lingering:
                super().handle_event(event)
                self._lingering.grant_window(self, event.stream_id, event.flow_controlled_length)
            case StreamEnded() | StreamReset() if event.stream_id in self._lingering:
                self._lingering.end(self, event.stream_id)
            case _:
                super().handle_event(event)

    def _limit_unread_data(self, stream: Http2Stream) -> None:
        is_reserved = self._caller is None and self._unread <= STREAM_WINDOW
        if self._usage.has_too_many_bytes() and not is_reserved and not stream.body.is_awaited:
            self._refuse(stream, CALLER_UNREAD)

    def _refuse(self, stream: Http2Stream, limit: Limit, *, has_text: bool = True) -> None:
        """Answer with the status of ``limit`` in place of the handler, or reset the stream if a response has begun."""
        if not self.frames.can_respond(stream.number):
            stream.abort(ErrorCodes.ENHANCE_YOUR_CALM)
            return
        has_text &= self.frames.local_flow_control_window(stream.number) >= len(limit.message)
        headers = [(b":status", str(limit.http2).encode()), (b"content-type", b"text/plain")]
        stream.send_headers([*headers, (b"retry-after", b"1")] if limit.http2 == 429 else headers)
        self.frames.queue_data(stream.number, limit.message if has_text else b"", end=True)
        self._discard_upload(stream)
        stream.fail(ErrorCodes.NO_ERROR)
        stream.close(ErrorCodes.NO_ERROR)

    def _discard_upload(self, stream: Http2Stream) -> None:
        """Call it when the response is complete. A stream that has failed is closed without a reset."""
        if self.frames.is_open(stream.number) and stream.error is None:
            stream.fail(ErrorCodes.NO_ERROR)
            self._lingering.add(self, stream.number, self._usage)

    def acknowledge_read(self, size: int) -> None:
        self._usage.unread_bytes -= size
        super().acknowledge_read(size)

    def flush(self) -> None:
        self._unflushed_responses = 0
        super().flush()

    def close_if_drained(self) -> None:
        if not self._lingering:
            super().close_if_drained()

    def _close_idle_connection(self) -> None:
        if 0 < (unsent := count_unsent_bytes(self.transport)) < self._unsent_when_idle:  # The link may be slow.
            self._unsent_when_idle = unsent
            self._idle_deadline.set(IDLE_SECONDS)
            return
        self.refuse_new_streams()
        self.transport.abort()

    def start_draining(self) -> None:
        """Ask the client to use another connection, and close this one when its last stream has ended."""
        if self._drain_timer is None and not self.transport.is_closing():
            self._send_goaway(MAX_STREAM_ID)
            self.frames.ping(DRAIN_PING)
            self.flush()
            self._drain_timer = asyncio.get_running_loop().call_later(DRAIN_PING_SECONDS, self.refuse_new_streams)

    def refuse_new_streams(self) -> None:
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
        self.refuse_new_streams()
        self._lingering.end_all(self)
        if self.streams:
            self.transport.abort()

    def _has_room(self) -> bool:
        """Whether the newest stream may stay. The client repeats a refused stream, possibly on another connection."""
        if self.draining or len(self._tasks) >= MAX_TASKS or len(self.streams) + len(self._lingering) > MAX_STREAMS:
            return False
        return self._caller is not None or self._usage.admits_unidentified_stream(len(self._tasks))

    def _find_exceeded_limit(self, exchange: StreamProtocolAdapter, fields: list[Any]) -> Limit | None:
        if (head_bytes := sum(map(len, chain.from_iterable(fields)))) > MAX_HEAD_BYTES:
            return HEAD_SIZE
        if head_bytes > MAX_HEADER_BYTES and any(
            len(value) > MAX_HEADER_BYTES for name, value in fields if name != b":path"
        ):
            return HEADER_SIZE
        if self._has_user:  # The handler counts the stream for its own user.
            return None
        if self._caller is not None and self._usage.streams >= MAX_ADDRESS_STREAMS:
            return CALLER_STREAMS
        if head_bytes <= LARGE_HEAD_BYTES:
            return None
        self.server.large_heads.discard(self)  # The request takes over from the connection that has received it.
        return None if self.server.admit_large_head(exchange) else LARGE_HEADS

    def _start_request(self, event: RequestReceived) -> None:
        stream = self.open_stream(event.stream_id)
        if not self._has_room():
            stream.close(ErrorCodes.REFUSED_STREAM)
        elif (message := parse_request_head(event.headers)) is None:
            stream.close(ErrorCodes.PROTOCOL_ERROR)
        else:
            exchange = StreamProtocolAdapter(stream, self, self._initial_usage)
            limit = self._find_exceeded_limit(exchange, event.headers)
            if limit is None:
                self._start_handler(exchange, message, has_body=event.stream_ended is None)
                return
            self._refuse(stream, limit, has_text=message.method != "HEAD")
        stream.body.detach()

    def _start_handler(self, exchange: StreamProtocolAdapter, message: RawRequestMessage, *, has_body: bool) -> None:
        stream, is_router = exchange.stream, self.server.cuts_stalled_readers
        stream.may_pause_sending = is_router and is_grpc(message.headers)  # A gRPC stream may be silent for hours.
        stream.may_pause_reading = stream.may_pause_sending or not is_router
        self._idle_deadline.suspend()
        exchange.usage.streams += 1
        task = asyncio.get_running_loop().create_task(
            self._serve_request(exchange, message, has_body), name="http2-request"
        )
        self._tasks.add(task)
        task.add_done_callback(partial(self._on_request_done, exchange))
        stream.on_fail, stream.on_blocking = task.cancel, exchange.report_blocking

    async def _serve_request(self, exchange: StreamProtocolAdapter, message: RawRequestMessage, has_body: bool) -> None:
        stream, code = exchange.stream, int(ErrorCodes.INTERNAL_ERROR)
        request = _build_request(exchange, message, has_body)
        try:
            if message.headers.get("Expect", "").lower() == "100-continue":
                stream.send_headers([(b":status", b"100")])
            response = await self._handle(request)
            stream.may_pause_reading = stream.may_pause_sending
            if not response.prepared:
                if exchange.has_responded:  # The handler has failed in the middle of another response.
                    return
                exchange.response_bytes = response.content_length
                exchange.is_last |= response.keep_alive is False
                await response.prepare(request)
            await response.write_eof()
            code, stream.on_fail = ErrorCodes.NO_ERROR, None
            self._discard_upload(stream)
            self._unflushed_responses += 1
            if self._unflushed_responses >= min(len(self._tasks), RESPONSES_PER_WRITE):
                self.flush()
        except StreamClosed as closed:
            code = closed.code or code
        finally:
            # A cancelled task keeps its exception, whose traceback refers to the request. aiohttp does the same.
            request._task = None  # type: ignore[assignment]
            stream.close(code)

    def _on_request_done(self, exchange: StreamProtocolAdapter, task: asyncio.Task[None]) -> None:
        self._tasks.discard(task)
        exchange.usage.streams -= 1
        if exchange.is_last:
            self.refuse_new_streams()
        stream = exchange.stream
        stream.on_fail = stream.on_blocking = None
        self.server.large_heads.discard(exchange)
        stream.body.take_buffered()  # A task that was cancelled before it started has not closed its stream.
        stream.body.detach()
        if not self._tasks and not self.transport.is_closing():
            self._unsent_when_idle = math.inf
            self._idle_deadline.set(IDLE_SECONDS)
        error = None if task.cancelled() else task.exception()
        if error is not None:
            log.error("a request failed", exc_info=error)


def _build_request(exchange: StreamProtocolAdapter, message: RawRequestMessage, has_body: bool) -> web.BaseRequest:
    # These objects have the attributes that aiohttp uses of its own classes.
    body: Any = exchange.stream.body if has_body else EMPTY_PAYLOAD
    protocol: Any = exchange
    task: Any = asyncio.current_task()
    return web.BaseRequest(message, body, protocol, Http2ResponseWriter(exchange), task, task.get_loop())
