"""What all HTTP/2 connections of one caller hold together. A caller is a user, or else a client address."""

from dataclasses import dataclass

from orchestrator.http.limits.table import MAX_ADDRESS_STREAMS, MAX_ADDRESS_UNREAD_BYTES, RESERVED_STREAMS


@dataclass
class AddressUsage:
    streams: int = 0
    unread_bytes: int = 0

    def has_too_many_streams(self) -> bool:
        return self.streams > MAX_ADDRESS_STREAMS

    def has_too_many_bytes(self) -> bool:
        return self.unread_bytes > MAX_ADDRESS_UNREAD_BYTES

    def admits_unidentified_stream(self, connection_streams: int) -> bool:
        """Whether a connection without a known caller may open another stream."""
        return connection_streams < RESERVED_STREAMS or self.streams < MAX_ADDRESS_STREAMS
