"""Discards the rest of the uploads whose responses are complete, as a server of HTTP/1.1 does before it closes."""

import asyncio

from h2.errors import ErrorCodes

from orchestrator.http.http2.connection import Http2Connection
from orchestrator.http.http2.usage import AddressUsage
from orchestrator.http.limits.table import LINGER_SECONDS, STREAM_WINDOW


class LingeringUploads(dict[int, tuple[asyncio.TimerHandle, AddressUsage]]):
    """The timer of each such stream of one connection, and the usage that counts the stream."""

    def add(self, connection: Http2Connection, number: int, usage: AddressUsage) -> None:
        """Let the client finish or cancel its upload, unless its caller has too many streams."""
        usage.streams += 1
        self[number] = asyncio.get_running_loop().call_later(LINGER_SECONDS, self.end, connection, number), usage
        if usage.has_too_many_streams():
            self.end(connection, number)
        else:
            self.grant_window(connection, number, STREAM_WINDOW)

    def grant_window(self, connection: Http2Connection, number: int, size: int) -> None:
        if size and connection.frames.is_open(number):
            connection.increase_window(size, number)

    def end(self, connection: Http2Connection, number: int) -> None:
        """Forget a stream. If it is still open, ask the client to stop sending (RFC 9113, section 8.1)."""
        timer, usage = self.pop(number)
        timer.cancel()
        usage.streams -= 1
        if connection.frames.is_open(number) and not connection.transport.is_closing():
            connection.flush()  # curl 7.88 loses a response that shares its TLS record with the reset.
            connection.frames.reset_stream(number, ErrorCodes.NO_ERROR)
            connection.flush()
        connection.close_if_drained()

    def end_all(self, connection: Http2Connection) -> None:
        for number in list(self):
            self.end(connection, number)
