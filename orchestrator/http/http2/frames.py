"""The state machine of h2, with the changes that Podium needs.

h2 ends the connection for almost every error. Here, the errors that RFC 9113 confines to a stream reset that stream.
Frames with headers and data are written without h2's frame objects, which would take a tenth of a GET's time.
"""

import struct
from collections.abc import Sequence
from typing import Any

from h2.config import H2Configuration
from h2.connection import H2Connection
from h2.errors import ErrorCodes
from h2.events import ConnectionTerminated, DataReceived, Event, StreamReset
from h2.exceptions import ProtocolError
from h2.frame_buffer import CONTINUATION_BACKLOG, FrameBuffer
from h2.stream import StreamInputs, StreamState
from hyperframe.frame import DataFrame, Frame, GoAwayFrame, HeadersFrame, PriorityFrame, WindowUpdateFrame

from orchestrator.http.http2.header_coding import LiteralEncoder, TupleDecoder

FULL_FRAME_BYTES = 16 * 1024
WINDOW_UPDATE_START = b"\0\0\4\x08"
WINDOW_UPDATE_BYTES = 13
"""The frame consists of its length and type, one byte of flags, the stream's number and the increment."""
DATA, HEADERS, CONTINUATION = 0, 1, 9
END_STREAM, END_HEADERS = 1, 4

_pack_frame_header = struct.Struct(">IBI").pack
"""Takes the length and the type as one number, the flags, and the stream's number."""


class TolerantFrameBuffer(FrameBuffer):
    """Passes on a stream's WINDOW_UPDATE of zero, which hyperframe refuses to parse."""

    def _update_header_buffer(self, f: Frame | None) -> Frame | None:
        """h2 ends the connection at a number of frames that a head reaches just before its limit. A head in full frames
        is read on, so that it can be refused with 431."""
        frames: list[Any] = self._headers_buffer
        if len(frames) == CONTINUATION_BACKLOG and len(frames[-1].data) >= FULL_FRAME_BYTES:
            last = frames.pop()
            frames[-1].data = b"".join((frames[-1].data, last.data))
        return super()._update_header_buffer(f)

    def __next__(self) -> Frame:
        try:
            return super().__next__()
        except ProtocolError:
            frame = bytes(self._data[:WINDOW_UPDATE_BYTES])
            number = int.from_bytes(frame[5:9]) & 0x7FFFFFFF
            if self._headers_buffer or not number or not frame.startswith(WINDOW_UPDATE_START):
                raise
        self._data = self._data[WINDOW_UPDATE_BYTES:]
        return WindowUpdateFrame(number, window_increment=0)


class FrameMachine(H2Connection):
    MAX_CLOSED_STREAMS = 2048
    """h2 would remember 65,536 closed streams, which take several megabytes for each connection."""

    def __init__(self, *, client: bool) -> None:
        config = H2Configuration(
            client_side=client,
            header_encoding=None,
            normalize_outbound_headers=False,
            validate_outbound_headers=False,
            normalize_inbound_headers=client,
            validate_inbound_headers=client,  # ``request_head`` checks requests.
        )
        super().__init__(config)
        self.encoder, self.decoder = LiteralEncoder(), TupleDecoder()
        self.incoming_buffer = TolerantFrameBuffer(server=not client)
        self.received_frames = 0
        self._recount_at = 0

    @property
    def open_inbound_streams(self) -> int:
        """Always 0, because h2 would end the connection at the limit of streams. The server refuses such a stream.

        h2 drops its closed streams while it counts the open streams. It would do that for each new stream.
        """
        if len(self.streams) >= self._recount_at:
            self._recount_at = 2 * super().open_inbound_streams + 16
        return 0

    def is_open(self, number: int) -> bool:
        """Whether frames may be sent on a stream. h2 knows of a reset before its event has been handled."""
        return number in self.streams and self.streams[number].open

    def can_respond(self, number: int) -> bool:
        """Whether a stream is open, and no response has begun."""
        return self.is_open(number) and not self.streams[number].state_machine.headers_sent

    def queue_headers(self, number: int, headers: Sequence[tuple[bytes, bytes]], *, end: bool) -> None:
        """Like ``send_headers``, for headers whose first field is the status if they have one."""
        if (stream := self.streams.get(number)) is None:  # Only h2 can open a stream.
            self.send_headers(number, headers, end_stream=end)
            return
        is_interim = bool(headers) and headers[0][0] == b":status" and headers[0][1].startswith(b"1")
        advance = stream.state_machine.process_input
        advance(StreamInputs.SEND_INFORMATIONAL_HEADERS if is_interim else StreamInputs.SEND_HEADERS)
        if end:
            advance(StreamInputs.SEND_END_STREAM)
        block, room = self.encoder.encode(headers), self.max_outbound_frame_size
        frame_type, flags = HEADERS, END_STREAM if end else 0
        while len(block) > room:
            self._queue_frame(frame_type, flags, number, block[:room])
            block, frame_type, flags = block[room:], CONTINUATION, 0
        self._queue_frame(frame_type, flags | END_HEADERS, number, block)

    def queue_data(self, number: int, data: bytes | memoryview, *, end: bool) -> None:
        """Like ``send_data``, for data that fits into one frame and into both flow control windows."""
        stream = self.streams[number]
        stream.state_machine.process_input(StreamInputs.SEND_DATA)
        if end:
            stream.state_machine.process_input(StreamInputs.SEND_END_STREAM)
        stream.outbound_flow_control_window -= len(data)
        self.outbound_flow_control_window -= len(data)
        self._queue_frame(DATA, END_STREAM if end else 0, number, data)

    def _queue_frame(self, frame_type: int, flags: int, number: int, payload: bytes | memoryview) -> None:
        self._data_to_send += _pack_frame_header(len(payload) << 8 | frame_type, flags, number)
        self._data_to_send += payload

    def release(self) -> None:
        """Drop h2's table of bound methods, so that the buffers of a lost connection need no garbage collector."""
        getattr(self, "_frame_dispatch_table", {}).clear()

    def _receive_frame(self, frame: Frame) -> list[Event]:
        self.received_frames += 1
        if isinstance(frame, WindowUpdateFrame) and not frame.window_increment and self.is_open(frame.stream_id):
            return self._fail_stream(frame, ErrorCodes.PROTOCOL_ERROR)
        try:
            return super()._receive_frame(frame)
        except ProtocolError as error:
            if not self._is_stream_error(frame, error):
                raise
            return self._fail_stream(frame, error.error_code)

    def _is_stream_error(self, frame: Frame, error: ProtocolError) -> bool:
        """Whether the state that all streams share is intact. An error of HPACK has a cause, and h2 closes a stream
        that gets a frame in the wrong state. The cause ``ValueError`` is a ``content-length`` that is no number."""
        return (
            isinstance(frame, DataFrame | HeadersFrame | PriorityFrame)
            and self.is_open(frame.stream_id)
            and (error.__cause__ is None or type(error.__cause__) is ValueError)
            and self.inbound_flow_control_window >= 0
        )

    def _fail_stream(self, frame: Frame, code: ErrorCodes) -> list[Event]:
        number = frame.stream_id
        if not self.config.client_side and self.streams[number].state_machine.state is StreamState.HALF_CLOSED_LOCAL:
            code = ErrorCodes.NO_ERROR  # The response is complete. curl ends a refused upload before its length.
        self.reset_stream(number, code)
        events: list[Event] = [StreamReset(stream_id=number, error_code=code, remote_reset=False)]
        if isinstance(frame, DataFrame):  # The frame has still used the connection's window.
            events.append(DataReceived(stream_id=number, data=b"", flow_controlled_length=frame.flow_controlled_length))
        return events

    def _receive_goaway_frame(self, frame: GoAwayFrame) -> tuple[list[Any], list[Event]]:
        """Let accepted streams continue (RFC 9113, section 6.8). h2 would end the connection."""
        event = ConnectionTerminated()
        event.error_code, event.last_stream_id = frame.error_code, frame.last_stream_id
        return [], [event]
