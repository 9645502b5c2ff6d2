"""The wire format: encodes frames and splits a byte stream into them. Pure.

A frame consists of the length of the rest (4 bytes, big-endian), its kind (1 byte) and the payload. Messages carry the
three parts of a mailbox frame unchanged, so they can be relayed without decoding.
"""

import struct
from collections.abc import Iterator

from actors.remote_errors import ConnectionViolation

HELLO, PROOF, REFUSE, PING, CREDIT, TELL, ASK, REPLY, WATCH, UNWATCH, DOWN, GOODBYE, CHASE, WITHDRAW = range(1, 15)
SHARE, LEAVE, LEAVE_SEEN = SHARING = range(15, 18)
STREAM_OPEN, STREAM_ITEM, STREAM_CREDIT = STREAM_STATUSES = range(16, 19)
"""Statuses of ``REPLY`` frames that leave their ask open. Only a node that knows the mark of a stream gets them."""

FOREIGN = b"/"
"""Precedes the address of an actor on a third node, to which the receiver is to relay the message."""
LENGTH = struct.Struct(">I")
HEAD = struct.Struct(">IB")
TELL_HEAD = struct.Struct(">IBBHHH")  # length, kind, urgent, lengths of path, envelope and call
# as for a tell, with the trace as call; then correlation ID and seconds to the deadline
ASK_HEAD = struct.Struct(">IBBHHHQd")
REPLY_HEAD = struct.Struct(">IBBQ")  # length, kind, status, correlation ID
WATCH_HEAD = struct.Struct(">IBQ")  # length, kind, number of the watch
CREDIT_FRAME = struct.Struct(">IBI")
MAX_GRANT = 0xFFFF_FFFF
"""Maximum number of bytes in one credit grant."""

pack_tell = TELL_HEAD.pack
read_tell = TELL_HEAD.unpack_from
pack_ask = ASK_HEAD.pack
read_length = LENGTH.unpack_from
pack_reply = REPLY_HEAD.pack
PING_FRAME = HEAD.pack(1, PING)


def encode_frame(kind: int, payload: bytes) -> bytes:
    return HEAD.pack(1 + len(payload), kind) + payload


def encode_tell(urgent: bool, path: bytes, envelope: bytes, call: bytes, body: bytes) -> bytes:
    paths, envelopes, calls = len(path), len(envelope), len(call)
    head = pack_tell(8 + paths + envelopes + calls + len(body), TELL, urgent, paths, envelopes, calls)
    return b"".join((head, path, envelope, call, body))


def encode_ask(
    urgent: bool, path: bytes, envelope: bytes, trace: bytes, body: bytes, correlation: int, seconds: float
) -> bytes:
    paths, envelopes, traces = len(path), len(envelope), len(trace)
    size = 24 + paths + envelopes + traces + len(body)
    head = pack_ask(size, ASK, urgent, paths, envelopes, traces, correlation, seconds)
    return b"".join((head, path, envelope, trace, body))


def encode_reply(status: int, correlation: int, body: bytes) -> bytes:
    return pack_reply(10 + len(body), REPLY, status, correlation) + body


def encode_watch(kind: int, number: int, payload: bytes = b"") -> bytes:
    """Encode a ``WATCH`` (with a path), ``UNWATCH`` or ``DOWN``; or a ``WITHDRAW`` with a correlation ID."""
    return WATCH_HEAD.pack(9 + len(payload), kind, number) + payload


def encode_credit(grant: int) -> bytes:
    return CREDIT_FRAME.pack(5, CREDIT, grant)


def decode_message_frame(data: bytes) -> tuple[str, bytes, bytes, int]:
    """Path, envelope, body and correlation ID (0 for a tell) of a frame encoded by ``encode_tell`` or
    ``encode_ask``."""
    correlation = 0
    if data[4] == ASK:
        _, _, _, paths, envelopes, calls, correlation, _ = ASK_HEAD.unpack_from(data)
        first = ASK_HEAD.size
    else:
        _, _, _, paths, envelopes, calls = TELL_HEAD.unpack_from(data)
        first = TELL_HEAD.size
    second = first + paths
    third = second + envelopes
    return data[first:second].decode(), data[second:third], data[third + calls :], correlation


class FrameSplitter:
    """Splits a stream into frames of at most ``limit`` bytes. An incomplete frame is kept as the received chunks."""

    def __init__(self, limit: int) -> None:
        self.limit = limit
        self._chunks: list[bytes] = []
        self._buffered_bytes = 0
        self._needed_bytes = 0

    @property
    def buffered_bytes(self) -> int:
        """Bytes of incomplete frames."""
        return self._buffered_bytes

    def feed(self, data: bytes) -> Iterator[tuple[bytes, int, int]]:
        """Yield each complete frame: a buffer, and where in it the kind and payload begin and end.

        Raises ``ConnectionViolation`` for an empty or too large frame as soon as its length is known.
        """
        if self._buffered_bytes:
            self._chunks.append(data)
            self._buffered_bytes += len(data)
            if self._buffered_bytes < self._needed_bytes:
                return
            data = b"".join(self._chunks)
            self._chunks.clear()
            self._buffered_bytes = 0
        position, end = 0, len(data)
        need = LENGTH.size
        while end - position >= 4:
            (length,) = read_length(data, position)
            if not 1 <= length <= self.limit:
                raise ConnectionViolation(
                    "frame", f"expected a frame of 1 to {self.limit} bytes, found one of {length}"
                )
            start = position + 4
            stop = start + length
            if stop > end:
                need = 4 + length
                break
            yield data, start, stop
            position = stop
        if position < end:
            rest = data[position:] if position else data
            self._chunks.append(rest)
            self._buffered_bytes, self._needed_bytes = len(rest), need
