"""The limits on requests in HTTP/1.1 and HTTP/2, and what a client gets beyond each. Pure.

The most polite refusal that the protocol allows comes first: a status before the reset of a stream, and a reset before
the end of the connection. ``docs/reference/limits.md`` has the same rows.
"""

from typing import Literal, NamedTuple

MAX_HEAD_BYTES = 1024 * 1024
"""The most bytes of a request line and its headers (Go's default). The command of an exec is in the request line."""
MAX_HEADER_BYTES = 64 * 1024
"""The maximum size of one header's value. A token with many groups has several kilobytes."""
LARGE_HEAD_BYTES = 64 * 1024
MAX_LARGE_HEADS = 32
"""The most heads above ``LARGE_HEAD_BYTES`` that one server holds for callers whom it has not authenticated."""
MAX_STREAMS = 1000
MAX_ADDRESS_STREAMS = 4_096
"""The most concurrent requests of one caller, as many as it may have HTTP/1.1 connections."""
RESERVED_STREAMS = 16
"""Connections whose user is unknown share the limits of one caller. Each may still open this many streams and fill the
window of one stream, so that clients without credentials cannot lock out a user."""
STREAM_WINDOW = 256 * 1024
"""The most unread bytes that a peer may send in one stream (its flow control window)."""
MAX_UNREAD = 8 * 1024 * 1024
"""The peer has to wait once all streams together have this many unread bytes. Below this limit, a slow stream does not
block the others."""
MAX_ADDRESS_UNREAD_BYTES = 64 * 1024 * 1024
"""The most bytes of one caller's request bodies that may wait for their handlers."""
LINGER_SECONDS = 10.0
"""How long the rest of an upload is discarded after the response. Some clients read nothing until they have sent
everything, and others lose a response that a reset follows at once."""
MAX_UNFINISHED = 2 * 1024 * 1024
"""The most bytes that are received without completing a frame, and the most that a header block may decode to."""
MAX_UNSENT = 4 * 1024 * 1024
"""The most bytes in the write buffer of a connection. Senders of data pause much earlier, so only replies to the peer's
frames can fill it."""

Refusal = int | Literal["wait", "reset", "disconnect"]
"""An HTTP status, or what happens in its place."""


class Limit(NamedTuple):
    name: str
    value: float
    http1: Refusal | None
    http2: Refusal | None
    """None if the protocol has no such limit."""

    @property
    def message(self) -> bytes:
        """The body of a refusal."""
        return f"{self.name}: the limit is {self.value}\n".encode()


HEAD_SIZE = Limit("size of the request line and headers", MAX_HEAD_BYTES, 431, 431)
HEADER_SIZE = Limit("size of one header", MAX_HEADER_BYTES, 431, 431)
LARGE_HEADS = Limit("requests whose headers exceed 64 KiB, until their user is known", MAX_LARGE_HEADS, 429, 429)
CALLER_STREAMS = Limit("HTTP/2 streams of one caller", MAX_ADDRESS_STREAMS, None, 429)
CALLER_UNREAD = Limit("HTTP/2 request data of one caller that is buffered", MAX_ADDRESS_UNREAD_BYTES, None, 429)

LIMITS = (
    Limit("request data of one stream that is buffered", STREAM_WINDOW, None, "wait"),
    Limit("request data of all streams that is buffered", MAX_UNREAD, None, "wait"),
    HEAD_SIZE,
    HEADER_SIZE,
    LARGE_HEADS,
    CALLER_STREAMS,
    CALLER_UNREAD,
    # The server announces this limit, and a client repeats a stream that is reset with REFUSED_STREAM.
    Limit("concurrent streams", MAX_STREAMS, None, "reset"),
    Limit("time to finish an upload after its response", LINGER_SECONDS, "disconnect", "reset"),
    Limit("size of an unfinished frame or header block", MAX_UNFINISHED, None, "disconnect"),
    Limit(
        "response data that is buffered for a client that keeps sending but does not read",
        MAX_UNSENT,
        None,
        "disconnect",
    ),
)
