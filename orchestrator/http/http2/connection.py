"""An HTTP/2 connection with its streams, as both clients and servers need it (RFC 9113)."""

import asyncio
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from copy import copy
from typing import ClassVar, cast

from h2.errors import ErrorCodes
from h2.events import (
    ConnectionTerminated,
    DataReceived,
    Event,
    RemoteSettingsChanged,
    StreamEnded,
    StreamReset,
    TrailersReceived,
    WindowUpdated,
)
from h2.exceptions import NoSuchStreamError, ProtocolError
from h2.settings import SettingCodes, Settings
from multidict import CIMultiDict

from orchestrator.http.headers import HOP_BY_HOP
from orchestrator.http.http2.body import StreamBody
from orchestrator.http.http2.errors import StreamClosed
from orchestrator.http.http2.frames import FrameMachine
from orchestrator.http.limits.progress import ReadProgress, StallTimer, count_unsent_bytes
from orchestrator.http.limits.table import MAX_STREAMS, MAX_UNFINISHED, MAX_UNREAD, MAX_UNSENT, STREAM_WINDOW
from orchestrator.http.limits.timeouts import STALL_SECONDS

CONNECTION_WINDOW = 1024 * 1024
FLUSH_BYTES = 64 * 1024
MAX_HEADER_BYTES = 64 * 1024
"""The maximum size of the headers of a response."""

Headers = Sequence[tuple[bytes, bytes]]
_FORBIDDEN_HEADERS = frozenset(name.lower() for name in (*HOP_BY_HOP, "Host"))


class Http2Stream:
    """One request with its response. ``body`` is what the peer sends."""

    def __init__(self, connection: Http2Connection, number: int) -> None:
        self.connection = connection
        self.number = number
        self.body = StreamBody(self.acknowledge_read, self._wait_for_peer)
        self.may_pause_sending = self.may_pause_reading = True
        """Whether the peer may send nothing, or read nothing, for ``STALL_SECONDS`` without a reset."""
        self.on_blocking: Callable[[bool], None] | None = None
        """Called with True when ``send`` has to wait for the peer, and with False when that wait ends."""
        self.error: StreamClosed | None = None
        self.sent = False
        """Whether this side has sent everything."""
        self.on_fail: Callable[[], object] | None = None
        """Called when the peer or the connection ends the stream early."""
        self._unacknowledged = 0
        """Bytes that were consumed but not yet returned to the peer's flow control window."""
        self._waiter: asyncio.Future[None] | None = None
        self.blocked_bytes = 0
        """The data that the blocked ``send`` has left. The end of a stream needs no flow control window."""
        self._sent_until = 0
        """The connection's ``sent_bytes`` after the last frame of this stream."""
        self._progress: ReadProgress | None = None

    def acknowledge_read(self, size: int) -> None:
        """Record that the reader of ``body`` has consumed ``size`` bytes, for flow control."""
        self._unacknowledged += size
        if self._unacknowledged >= STREAM_WINDOW // 2 and not self.body.ended and self.error is None:
            if self.connection.frames.is_open(self.number):
                self.connection.increase_window(self._unacknowledged, self.number)
            self._unacknowledged = 0
        self.connection.acknowledge_read(size)

    async def _wait_for_peer(self, waiter: asyncio.Future[None]) -> None:
        if self.may_pause_sending:
            return await waiter
        timer = asyncio.get_running_loop().call_later(STALL_SECONDS, self.abort, ErrorCodes.CANCEL)
        try:
            await waiter
        finally:
            timer.cancel()

    def abort(self, code: int) -> None:
        """Reset the stream because the peer has exceeded a limit, and notify the stream's owner."""
        self.close(code)
        self.fail(code)

    def wake_sender(self) -> None:
        """Wake a blocked ``send`` if it can continue.

        A sender that was woken in vain would run before the others when the connection gets room in the same iteration
        of the event loop. A download, whose window opens all the time, would then starve them.
        """
        if self._waiter is None or self._waiter.done():
            return
        connection = self.connection
        has_room = connection.writable and (
            connection.frames.outbound_flow_control_window > 0 or not self.blocked_bytes
        )
        if self.error is not None or (has_room and not self._lacks_window()):
            self._waiter.set_result(None)

    def _lacks_window(self) -> bool:
        state = self.connection.frames.streams.get(self.number)
        return bool(self.blocked_bytes) and state is not None and state.outbound_flow_control_window <= 0

    def waits_for_connection(self) -> bool:
        """Whether a blocked ``send`` waits behind other data, and not for the peer to read this stream."""
        return not self._lacks_window() or self._sent_until > self._count_delivered_bytes()

    def _count_delivered_bytes(self) -> int:
        return self.connection.sent_bytes - count_unsent_bytes(self.connection.transport)

    def find_progress(self) -> float:
        """When the peer last read this stream, or the connection that the stream waits for."""
        progress = self._progress = self._progress or ReadProgress()
        if self.waits_for_connection():
            progress.moved_at = max(progress.moved_at, self.connection.progress.observe(self._count_delivered_bytes()))
        return progress.observe(self._sent_until)

    def fail(self, code: int) -> None:
        """Record that the peer has ended the stream early, or that the connection has ended."""
        self._set_error(code)
        on_fail, self.on_fail = self.on_fail, None
        if on_fail is not None:
            on_fail()

    def _set_error(self, code: int) -> None:
        self.error = self.error or StreamClosed(code)
        self.body.fail(self.error)
        self.wake_sender()

    async def send(self, data: bytes, *, end: bool = False) -> None:
        """Send as fast as the peer reads. Raises ``StreamClosed``."""
        frames, rest = self.connection.frames, memoryview(data)
        while rest or end:
            if (room := self._measure_room(len(rest))) is None:
                room = await self._wait_for_room(len(rest))
            chunk, rest = rest[:room], rest[room:]
            last = end and not rest
            frames.queue_data(self.number, chunk, end=last)
            self._sent_until = self.connection.sent_bytes = self.connection.sent_bytes + room
            self.connection.flush_soon(room)
            if last:
                self.mark_send_complete()
                return

    async def _wait_for_room(self, size: int) -> int:
        self.blocked_bytes = size
        self.connection.blocked_streams[self] = None
        if (on_blocking := self.on_blocking) is not None:
            on_blocking(True)
        timer = (
            None if self.may_pause_reading else StallTimer(self.find_progress, lambda: self.abort(ErrorCodes.CANCEL))
        )
        try:
            while (room := self._measure_room(size)) is None:
                self._waiter = asyncio.get_running_loop().create_future()
                await self._waiter
            return room
        finally:
            self._waiter = None
            if timer is not None:
                timer.cancel()
            del self.connection.blocked_streams[self]
            if on_blocking is not None:
                on_blocking(False)

    def _measure_room(self, size: int) -> int | None:
        """How many of ``size`` bytes fit into the next frame; None if the peer has to read first."""
        if self.error is not None:
            raise copy(self.error)
        if not self.connection.writable:
            return None
        if not size:
            return 0
        frames = self.connection.frames
        room = min(size, frames.local_flow_control_window(self.number), frames.max_outbound_frame_size, FLUSH_BYTES)
        return room if room > 0 else None

    def send_headers(self, headers: Headers, *, end: bool = False) -> None:
        if self.error is not None:
            raise copy(self.error)
        self.connection.frames.queue_headers(self.number, headers, end=end)
        self.connection.flush_soon(0)
        if end:
            self.mark_send_complete()

    def mark_send_complete(self) -> None:
        """Record that this side has sent its whole message."""
        self.sent = True
        if self.body.ended:
            self.connection.remove_stream(self)

    def close(self, code: int) -> None:
        """Release the stream. If it has not ended, the peer is notified that this side gives it up."""
        if self.error is None and not (self.sent and self.body.ended):
            with suppress(NoSuchStreamError):  # h2 has read the peer's reset, whose event is still to be handled.
                self.connection.frames.reset_stream(self.number, code)
            self.connection.flush_soon(0)
            self._set_error(code)
        self.body.take_buffered()
        self.connection.remove_stream(self)


class Http2Connection(asyncio.Protocol):
    """An HTTP/2 connection. ``draining`` is set once either side has sent GOAWAY: no new streams are accepted then."""

    client: ClassVar[bool]
    max_header_bytes: ClassVar[int] = MAX_HEADER_BYTES

    def __init__(self) -> None:
        self.frames = FrameMachine(client=self.client)
        values = {
            SettingCodes.INITIAL_WINDOW_SIZE: STREAM_WINDOW,
            SettingCodes.MAX_HEADER_LIST_SIZE: self.max_header_bytes,
            SettingCodes.MAX_CONCURRENT_STREAMS: MAX_STREAMS,
        }
        if self.client:
            values[SettingCodes.ENABLE_PUSH] = 0
        self.frames.local_settings = Settings(client=self.client, initial_values=values)
        self.streams: dict[int, Http2Stream] = {}
        self.blocked_streams: dict[Http2Stream, None] = {}
        """The streams that wait to send, in the order in which they take turns."""
        self.writable = True
        self.sent_bytes = 0
        """The data of all streams that has been written."""
        self.progress = ReadProgress()
        self._max_unread: float = MAX_UNREAD
        self.draining = False
        self._unread = 0
        self._unacknowledged = 0
        self._unflushed = 0
        self._unfinished = 0
        self._flushing: asyncio.Handle | None = None
        self.transport: asyncio.Transport

    # The connection

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self.transport = cast(asyncio.Transport, transport)
        self.frames.initiate_connection()
        self.increase_window(CONNECTION_WINDOW - self.frames.inbound_flow_control_window)
        self.flush()

    def connection_lost(self, exc: Exception | None) -> None:
        self._fail_streams()
        self.frames.release()

    def _fail_streams(self) -> None:
        self.draining = True
        if self._flushing is not None:
            self._flushing.cancel()
        for stream in list(self.streams.values()):
            stream.fail(ErrorCodes.INTERNAL_ERROR)
        self.streams.clear()

    def pause_writing(self) -> None:
        self.writable = False

    def resume_writing(self) -> None:
        self.writable = True
        self._wake_senders()

    def _wake_senders(self) -> None:
        for stream in self.blocked_streams:
            stream.wake_sender()

    def flush_soon(self, size: int) -> None:
        """Write pending frames together in the next event loop iteration, or at once if they reach ``FLUSH_BYTES``."""
        self._unflushed += size
        if self._unflushed >= FLUSH_BYTES:
            self.flush()
        elif self._flushing is None:
            self._flushing = asyncio.get_running_loop().call_soon(self.flush)

    def flush(self) -> None:
        if self._flushing is not None:
            self._flushing.cancel()
            self._flushing = None
        self._unflushed = 0
        data = self.frames.data_to_send()
        if data and not self.transport.is_closing():
            self.transport.write(data)

    def close_if_drained(self) -> None:
        if self.draining and not self.streams:
            self.flush()
            self.transport.close()

    # The streams

    def open_stream(self, number: int) -> Http2Stream:
        stream = self.streams[number] = Http2Stream(self, number)
        return stream

    def remove_stream(self, stream: Http2Stream) -> None:
        """Remove a stream that has ended for both sides."""
        if self.streams.pop(stream.number, None) is not None:
            self.close_if_drained()

    def increase_window(self, size: int, stream: int | None = None) -> None:
        """Increase the flow control window of a stream or of the connection by ``size`` bytes."""
        self.frames.increment_flow_control_window(size, stream)
        self.flush_soon(0)

    def acknowledge_read(self, size: int) -> None:
        self._unread -= size
        if (
            self._unacknowledged >= CONNECTION_WINDOW // 2
            and self._unread < self._max_unread
            and not self.transport.is_closing()
        ):
            owed, self._unacknowledged = self._unacknowledged, 0
            self.increase_window(owed)

    # Handling of incoming frames

    def data_received(self, data: bytes) -> None:
        try:
            events = self.frames.receive_data(data)
            for event in events:
                self.handle_event(event)
        except ProtocolError:  # h2 has prepared a GOAWAY with the reason
            self.flush()
            self.transport.close()
            self._fail_streams()
            return
        self._unfinished = 0 if events else self._unfinished + len(data)
        if self._unfinished > MAX_UNFINISHED:  # h2 checks the size of a frame only after buffering all of it.
            self.transport.abort()
            return
        self.flush()
        if self.transport.get_write_buffer_size() > MAX_UNSENT:
            self.transport.abort()

    def handle_event(self, event: Event) -> None:
        match event:
            case StreamEnded():
                if (stream := self.streams.get(event.stream_id)) is not None:
                    stream.body.end()
                    if stream.sent:
                        self.remove_stream(stream)
            case DataReceived():
                self._receive_data(event)
            case WindowUpdated():
                if event.stream_id:
                    stream = self.streams.get(event.stream_id)
                    if stream is not None:
                        stream.wake_sender()
                else:
                    self._wake_senders()
            case RemoteSettingsChanged():
                self._wake_senders()
            case TrailersReceived():
                if (stream := self.streams.get(event.stream_id)) is not None:
                    stream.body.trailers = decode_headers(event.headers)
            case StreamReset():
                if (stream := self.streams.get(event.stream_id)) is not None:
                    stream.fail(int(event.error_code))
                    self.remove_stream(stream)
            case ConnectionTerminated():
                self.draining = True
                for number, stream in list(self.streams.items()):
                    if self.client and number > (event.last_stream_id or 0):
                        stream.fail(ErrorCodes.REFUSED_STREAM)
                        self.remove_stream(stream)
                self.close_if_drained()

    def _receive_data(self, event: DataReceived) -> None:
        size, data = event.flow_controlled_length, event.data
        self._unacknowledged += size
        stream = self.streams.get(event.stream_id)
        if stream is None:
            self.acknowledge_read(0)
            return
        self._unread += size
        self.acknowledge_read(0)  # Otherwise, four streams that nobody reads would exhaust the connection's window.
        if data:
            stream.body.feed(data)
        if size > len(data):
            stream.acknowledge_read(size - len(data))  # the padding


def decode_headers(headers: Iterable[tuple[bytes, bytes]]) -> CIMultiDict[str]:
    """The headers of a message, without the pseudo-headers."""
    pairs = ((name.decode(), value.decode("utf-8", "surrogateescape")) for name, value in headers)
    return CIMultiDict((name, value) for name, value in pairs if not name.startswith(":"))


def encode_headers(headers: Mapping[str, str]) -> list[tuple[bytes, bytes]]:
    """The headers for HTTP/2, without ``Host`` and others that HTTP/2 does not allow."""
    return [
        (lower_name.encode(), value.encode("utf-8", "surrogateescape"))
        for name, value in headers.items()
        if (lower_name := name.lower()) not in _FORBIDDEN_HEADERS
    ]
