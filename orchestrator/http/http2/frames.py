"""The state machine of h2, with the changes that Podium needs."""

from __future__ import annotations

from typing import Any

from h2.config import H2Configuration
from h2.connection import H2Connection
from h2.events import ConnectionTerminated, Event
from hyperframe.frame import Frame, GoAwayFrame

from orchestrator.http.http2.header_coding import LiteralEncoder, TupleDecoder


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
        self.received_frames = 0
        self._recount_at = 0

    @property
    def open_inbound_streams(self) -> int:
        """An upper bound that is exact at the limit. h2 would scan all open streams for each new stream."""
        if len(self.streams) < self._recount_at:
            return len(self.streams)
        count = super().open_inbound_streams  # This also drops the closed streams.
        self._recount_at = min(2 * count + 16, self.local_settings.max_concurrent_streams)
        return count

    def release(self) -> None:
        """Drop h2's table of bound methods, so that the buffers of a lost connection need no garbage collector."""
        self._frame_dispatch_table.clear()

    def _receive_frame(self, frame: Frame) -> list[Event]:
        self.received_frames += 1
        return super()._receive_frame(frame)

    def _receive_goaway_frame(self, frame: GoAwayFrame) -> tuple[list[Any], list[Event]]:
        """Let accepted streams continue (RFC 9113, section 6.8). h2 would end the connection."""
        event = ConnectionTerminated()
        event.error_code, event.last_stream_id = frame.error_code, frame.last_stream_id
        return [], [event]
