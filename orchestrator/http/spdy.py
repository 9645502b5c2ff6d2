"""The part of SPDY/3.1 framing that exec, attach and port-forward need. Pure: parses bytes to events and builds frames.

Headers are compressed with one zlib stream per direction, with a dictionary that the protocol defines (SPDY draft 3.1,
section 2.6.10.1). ``WINDOW_UPDATE`` frames let the peer continue to send; the peer's own window is ignored.
"""

import struct
import zlib
from collections.abc import Mapping
from dataclasses import dataclass

VERSION = 3
SYN_STREAM, SYN_REPLY, RST_STREAM, SETTINGS, PING, GOAWAY, HEADERS, WINDOW_UPDATE = 1, 2, 3, 4, 6, 7, 8, 9
FIN = 0x01
MAX_FRAME_BYTES = 1024 * 1024
"""The maximum size of a frame's payload. Go's clients and servers send 32 KiB."""
MAX_HEADER_BLOCK_BYTES = 16 * 1024
"""The maximum size of a stream's headers after decompression. Real streams have three short headers."""
MAX_HEADERS = 256
FRAME_OVERHEAD_BYTES = 128
"""The memory that a buffered frame takes besides its data. Limits count it, so that tiny frames cannot evade them."""
PORT_FORWARD = "portforward.k8s.io"
PORT_FORWARD_TUNNEL = f"SPDY/3.1+{PORT_FORWARD}"
"""The subprotocol of a WebSocket that carries port-forward over SPDY."""

_DICTIONARY_NAMES = (
    "options head post put delete trace accept accept-charset accept-encoding accept-language accept-ranges age allow "
    "authorization cache-control connection content-base content-encoding content-language content-length "
    "content-location content-md5 content-range content-type date etag expect expires from host if-match "
    "if-modified-since if-none-match if-range if-unmodified-since last-modified location max-forwards pragma "
    "proxy-authenticate proxy-authorization range referer retry-after server te trailer transfer-encoding upgrade "
    "user-agent vary via warning www-authenticate method get status"
)
_DICTIONARY_EXTRA = ("200 OK", "version", "HTTP/1.1", "url", "public", "set-cookie", "keep-alive", "origin")
_DICTIONARY_ENTRIES = (*_DICTIONARY_NAMES.split(), *_DICTIONARY_EXTRA)
_DICTIONARY_TAIL = (
    "100101201202205206300302303304305306307402405406407408409410411412413414415416417502504505203 Non-Authoritative "
    "Information204 No Content301 Moved Permanently400 Bad Request401 Unauthorized403 Forbidden404 Not Found500 "
    "Internal Server Error501 Not Implemented503 Service UnavailableJan Feb Mar Apr May Jun Jul Aug Sept Oct Nov Dec "
    "00:00:00 Mon, Tue, Wed, Thu, Fri, Sat, Sun, GMTchunked,text/html,image/png,image/jpg,image/gif,application/xml,"
    "application/xhtml+xml,text/plain,text/javascript,publicprivatemax-age=gzip,deflate,sdchcharset=utf-8"
    "charset=iso-8859-1,utf-,*,enq=0."
)
DICTIONARY = (
    b"".join(struct.pack(">I", len(word)) + word.encode() for word in _DICTIONARY_ENTRIES) + _DICTIONARY_TAIL.encode()
)


class SpdyError(Exception):
    """The peer violated the protocol."""


@dataclass(frozen=True, slots=True)
class StreamOpened:
    stream: int
    headers: dict[str, str]
    ended: bool


@dataclass(frozen=True, slots=True)
class DataReceived:
    stream: int
    data: bytes
    ended: bool


@dataclass(frozen=True, slots=True)
class StreamReset:
    stream: int


@dataclass(frozen=True, slots=True)
class PingReceived:
    """A ping; the reply is the same frame."""

    frame: bytes


@dataclass(frozen=True, slots=True)
class GoAwayReceived:
    """The peer will open no more streams."""


SpdyEvent = StreamOpened | DataReceived | StreamReset | PingReceived | GoAwayReceived


class SpdyConnection:
    """One side of a SPDY connection. The streams of clients have odd numbers."""

    def __init__(self) -> None:
        self._buffer = bytearray()
        self._inflate = zlib.decompressobj(zdict=DICTIONARY)
        self._deflate = zlib.compressobj(zdict=DICTIONARY)

    def receive(self, data: bytes) -> list[SpdyEvent]:
        """Buffer data and return the events of all complete frames. Raises ``SpdyError``."""
        self._buffer += data
        events: list[SpdyEvent] = []
        while len(self._buffer) >= 8:
            length = int.from_bytes(self._buffer[5:8], "big")
            if length > MAX_FRAME_BYTES:
                raise SpdyError(f"expected a frame of at most {MAX_FRAME_BYTES} bytes, found {length}")
            if len(self._buffer) < 8 + length:
                break
            frame = bytes(self._buffer[: 8 + length])
            del self._buffer[: 8 + length]
            event = self._parse_control_frame(frame) if frame[0] & 0x80 else self._parse_data_frame(frame)
            if event is not None:
                events.append(event)
        return events

    def _parse_data_frame(self, frame: bytes) -> SpdyEvent:
        stream = int.from_bytes(frame[:4], "big") & 0x7FFFFFFF
        return DataReceived(stream, frame[8:], bool(frame[4] & FIN))

    def _parse_control_frame(self, frame: bytes) -> SpdyEvent | None:
        version, kind = struct.unpack_from(">HH", frame)
        if version & 0x7FFF != VERSION:
            raise SpdyError(f"expected SPDY version {VERSION}, found {version & 0x7FFF}")
        payload = frame[8:]
        if kind == SYN_STREAM:
            stream = int.from_bytes(payload[:4], "big") & 0x7FFFFFFF
            return StreamOpened(stream, self._decode_headers(payload[10:]), bool(frame[4] & FIN))
        if kind == RST_STREAM:
            return StreamReset(int.from_bytes(payload[:4], "big") & 0x7FFFFFFF)
        if kind in (HEADERS, SYN_REPLY):
            self._decode_headers(payload[4:])  # All header blocks in one direction share one zlib stream.
            return None
        if kind == PING:
            return PingReceived(frame)
        return GoAwayReceived() if kind == GOAWAY else None

    def _decode_headers(self, block: bytes) -> dict[str, str]:
        try:
            text = self._inflate.decompress(block, MAX_HEADER_BLOCK_BYTES + 1)
            if len(text) > MAX_HEADER_BLOCK_BYTES:
                raise SpdyError(f"expected a header block of at most {MAX_HEADER_BLOCK_BYTES} bytes")
            (count,) = struct.unpack_from(">I", text)
            if count > MAX_HEADERS:
                raise SpdyError(f"expected at most {MAX_HEADERS} headers, found {count}")
            headers: dict[str, str] = {}
            offset = 4
            for _ in range(count):
                name, offset = _read_prefixed_string(text, offset)
                value, offset = _read_prefixed_string(text, offset)
                headers[name.lower()] = value
        except (zlib.error, struct.error, UnicodeDecodeError) as error:
            raise SpdyError(f"a header block that cannot be read: {error}") from error
        return headers

    def syn_stream_frame(self, stream: int, headers: Mapping[str, str]) -> bytes:
        """The frame that opens a stream."""
        return _build_control_frame(SYN_STREAM, 0, struct.pack(">IIH", stream, 0, 0) + self._encode_headers(headers))

    def syn_reply_frame(self, stream: int) -> bytes:
        """The frame that accepts a stream."""
        return _build_control_frame(SYN_REPLY, 0, struct.pack(">I", stream) + self._encode_headers({}))

    def _encode_headers(self, headers: Mapping[str, str]) -> bytes:
        strings = (string.encode() for pair in headers.items() for string in pair)
        text = struct.pack(">I", len(headers)) + b"".join(struct.pack(">I", len(string)) + string for string in strings)
        return self._deflate.compress(text) + self._deflate.flush(zlib.Z_SYNC_FLUSH)

    def data_frame(self, stream: int, data: bytes, *, last: bool = False) -> bytes:
        return struct.pack(">I", stream) + bytes((FIN if last else 0,)) + len(data).to_bytes(3, "big") + data

    def window_update_frame(self, stream: int, size: int) -> bytes:
        return _build_control_frame(WINDOW_UPDATE, 0, struct.pack(">II", stream, size))


def _read_prefixed_string(text: bytes, offset: int) -> tuple[str, int]:
    (size,) = struct.unpack_from(">I", text, offset)
    end = offset + 4 + size
    if end > len(text):
        raise SpdyError("a header is longer than its block")
    return text[offset + 4 : end].decode(), end


def _build_control_frame(kind: int, flags: int, payload: bytes) -> bytes:
    return struct.pack(">HH", 0x8000 | VERSION, kind) + bytes((flags,)) + len(payload).to_bytes(3, "big") + payload


def build_port_stream_headers(port: int) -> list[dict[str, str]]:
    """The headers of the error stream and the data stream of the only connection in a port-forward session."""
    return [{"streamtype": name, "port": str(port), "requestid": "0"} for name in ("error", "data")]
