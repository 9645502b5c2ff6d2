"""A gRPC connection for many small calls, which reads and writes the frames of HTTP/2 (RFC 9113) itself.

Every write to etcd is one call, and the library h2 needs more CPU time for a stream than all the rest of the write.
"""

import asyncio
import ssl
import struct
from collections import deque
from collections.abc import AsyncGenerator, Callable, Sequence
from dataclasses import dataclass, field
from typing import cast
from urllib.parse import unquote, urlsplit

import hpack

from orchestrator.http.http2.errors import CANCEL, REFUSED_STREAM

PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
DATA, HEADERS, RST_STREAM, SETTINGS, PING, GOAWAY, WINDOW_UPDATE, CONTINUATION = 0, 1, 3, 4, 6, 7, 8, 9
ACK, END_STREAM, END_HEADERS, PADDED, PRIORITY = 1, 1, 4, 8, 32
HEADER_TABLE_SIZE, ENABLE_PUSH, MAX_CONCURRENT_STREAMS, INITIAL_WINDOW_SIZE = 1, 2, 3, 4
FRAME_HEADER = struct.Struct(">IBI")
"""The length and the type in one number, the flags, and the stream."""
SETTING = struct.Struct(">HI")
MESSAGE_PREFIX_BYTES = 5
"""A zero for "not compressed", and the length."""
MAX_FRAME_BYTES = 16_384
MAX_HEADER_BYTES = 65_536
DEFAULT_WINDOW_BYTES = 65_535
WINDOW_BYTES = 4 << 20
"""The most unread data of a streaming call."""
MAX_STREAM_ID = 2**31 - 1
CONNECT_SECONDS = 2.0
TLS_CONNECT_SECONDS = 8.0
"""The kernel accepts a connection, but a handshake needs CPU time in both processes, which may be busy."""

OK, UNAVAILABLE = 0, 14
NOT_PROCESSED = -1
"""The status of a call that was not sent, or that the server has declined to begin."""
NOT_GRPC = "expected gRPC over HTTP/2"
"""Begins the reason if another kind of server has responded."""


class RequestNotSent(Exception):
    """No connection could be made, or the server takes no requests. The request has had no effect."""


@dataclass(slots=True)
class GrpcCall:
    """One call. Without a status from the server, the call ends as ``UNAVAILABLE`` or ``NOT_PROCESSED``."""

    method: str
    token: str
    unsent: bytes
    notify: Callable[[], None]
    """Called at the end of the call, and for all data of a streaming call."""
    is_streaming: bool = False
    stays_open: bool = False
    """Whether the request's side of the stream stays open. Unless the call is streaming, one response ends it."""
    stream: int = 0
    window_change: int = 0
    """The send window minus the server's initial window, which can change during the call."""
    received: bytearray = field(default_factory=bytearray)
    unacknowledged_bytes: int = 0
    status: int | None = None
    reason: str = ""

    @property
    def response(self) -> bytes:
        return bytes(self.received[MESSAGE_PREFIX_BYTES:])


class HeaderCodec:
    """HPACK with a cache. A block that has only indexes keeps its meaning until another block changes the table."""

    def __init__(self, scheme: str, authority: str) -> None:
        self._target = [(":method", "POST"), (":scheme", scheme), (":authority", authority)]
        self._encoder, self._decoder = hpack.Encoder(), hpack.Decoder()
        self._encoded: dict[tuple[str, str], bytes] = {}
        self._decoded: dict[bytes, dict[str, str]] = {}

    def limit_table(self, size: int) -> None:
        if size < self._encoder.header_table_size:
            self._encoder.header_table_size = size
            self._encoded.clear()

    def encode_request(self, method: str, token: str) -> bytes:
        block = self._encoded.get((method, token))
        if block is None:
            headers = [*self._target, (":path", method), ("content-type", "application/grpc"), ("te", "trailers")]
            block = self._encoder.encode([*headers, ("authorization", token)] if token else headers)
            if _has_only_indexes(block):
                self._encoded[method, token] = block
            else:
                self._encoded.clear()
        return block

    def decode_response(self, block: bytes) -> dict[str, str]:
        headers = self._decoded.get(block)
        if headers is None:
            headers = {str(name): str(value) for name, value in self._decoder.decode(block)}
            if _has_only_indexes(block):
                self._decoded[block] = headers
            else:
                self._decoded.clear()
        return headers


class GrpcConnection(asyncio.Protocol):
    """Sends calls in their order, as far as the server's limits on streams and bytes allow."""

    def __init__(self, headers: HeaderCodec) -> None:
        self._headers = headers
        self._unsent_calls: deque[GrpcCall] = deque()
        self._calls_by_stream: dict[int, GrpcCall] = {}
        self._next_stream = 1
        self.max_streams = 0
        """The server's limit on concurrent calls."""
        self._has_settings = False
        self.is_draining = False
        self._send_window = self._initial_window = DEFAULT_WINDOW_BYTES
        self._unacknowledged_bytes = 0
        self._partial_frame = self._header_block = b""
        self._headers_end_stream = False
        self._output: list[bytes] = []

    async def call_all(
        self, method: str, requests: Sequence[bytes], token: str, seconds: float, *, stays_open: bool = False
    ) -> list[GrpcCall]:
        """Make concurrent unary calls, and return them when all have ended. A timeout closes the connection.

        ``stays_open`` is for one exchange of a streaming method, whose server may take the end of the requests for a
        cancellation.
        """
        finished, remaining = asyncio.Event(), len(requests)

        def count_ended_call() -> None:
            nonlocal remaining
            remaining -= 1
            if not remaining:
                finished.set()
                timer.cancel()

        assert requests
        timer = asyncio.get_running_loop().call_later(seconds, self.close, f"no response within {seconds:g} s")
        calls = [
            GrpcCall(method, token, _prefix_message(request), count_ended_call, stays_open=stays_open)
            for request in requests
        ]
        self._unsent_calls += calls
        self._send_calls()
        await finished.wait()
        return calls

    async def stream_responses(
        self, method: str, request: bytes, token: str, on_data: Callable[[], None] = lambda: None
    ) -> AsyncGenerator[list[bytes]]:
        """Yield the responses that have arrived since the previous step. Ends by raising ``ConnectionError``.

        ``on_data`` is called when only a part of a response has arrived.
        """
        changed, buffer = asyncio.Event(), bytearray()
        call = GrpcCall(method, token, _prefix_message(request), changed.set, is_streaming=True, stays_open=True)
        self._unsent_calls.append(call)
        self._send_calls()
        while call.status is None or call.received:
            await changed.wait()
            changed.clear()
            buffer += call.received
            self._acknowledge_data(call, len(call.received))
            call.received.clear()
            if self._output:
                self._send_calls()
            if messages := _take_messages(buffer):
                yield messages
            elif buffer:
                on_data()
        raise ConnectionError(call.reason or f"the call has ended with status {call.status}")

    def drain(self, reason: str = "the connection is being closed") -> None:
        """End the streaming calls, begin no further call, and close when the unary calls have ended."""
        self.is_draining = True
        for call in list(self._calls_by_stream.values()):
            if call.is_streaming:
                self._end_call(call, UNAVAILABLE, reason)
        self._send_calls()

    def close(self, reason: str = "the connection was closed") -> None:
        for call in list(self._calls_by_stream.values()):
            self._end_call(call, UNAVAILABLE, reason)
        for call in self._unsent_calls:
            self._end_call(call, NOT_PROCESSED, reason)
        self.drain()

    # Called by asyncio

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast("asyncio.Transport", transport)
        settings = SETTING.pack(ENABLE_PUSH, 0) + SETTING.pack(INITIAL_WINDOW_SIZE, WINDOW_BYTES)
        self._output.append(PREFACE)
        self._queue_frame(SETTINGS, 0, 0, settings)
        self._queue_frame(WINDOW_UPDATE, 0, 0, WINDOW_BYTES.to_bytes(4))

    def data_received(self, data: bytes) -> None:
        data, offset = self._partial_frame + data, 0
        size, header_size = len(data), FRAME_HEADER.size
        try:
            while offset + header_size <= size:
                length_and_kind, flags, stream = FRAME_HEADER.unpack_from(data, offset)
                length = length_and_kind >> 8
                if length > MAX_FRAME_BYTES:
                    raise ValueError(f"found {data[offset : offset + 24]!r}")
                end = offset + header_size + length
                if end > size:
                    break
                self._handle_frame(length_and_kind & 0xFF, flags, stream & MAX_STREAM_ID, data[end - length : end])
                offset = end
        except (ValueError, IndexError, struct.error, hpack.HPACKError) as error:
            self.close(f"{NOT_GRPC}: {error}")
        self._partial_frame = data[offset:]
        if self._unacknowledged_bytes >= WINDOW_BYTES // 2:
            self._queue_frame(WINDOW_UPDATE, 0, 0, self._unacknowledged_bytes.to_bytes(4))
            self._unacknowledged_bytes = 0
        self._send_calls()

    def connection_lost(self, exc: Exception | None) -> None:
        self.close(f"the connection was closed: {exc}" if exc else "the connection was closed")

    # Sending

    def _send_calls(self) -> None:
        """Write the queued frames and the calls that may be sent, with one system call."""
        while self._unsent_calls and self._queue_call(self._unsent_calls[0]):
            self._unsent_calls.popleft()
        output, self._output = self._output, []
        if self._transport.is_closing():
            return
        if self.is_draining and not self._calls_by_stream:
            self._transport.abort()
        elif output:
            self._transport.write(b"".join(output))
        if self._next_stream > MAX_STREAM_ID and not self.is_draining:
            self.drain("the connection has used all stream identifiers")

    def _queue_call(self, call: GrpcCall) -> bool:
        """Queue the frames of a call. Returns False if the rest of the call must wait for the server."""
        if not call.stream:
            if self.is_draining or self._next_stream > MAX_STREAM_ID:
                self._end_call(call, NOT_PROCESSED, "the connection is being closed")
                return True
            if len(self._calls_by_stream) >= self.max_streams:
                return False
            call.stream = self._next_stream
            self._next_stream += 2
            self._calls_by_stream[call.stream] = call
            self._queue_frame(HEADERS, END_HEADERS, call.stream, self._headers.encode_request(call.method, call.token))
        while call.unsent:
            if call.status is not None:  # The server has responded early, and would wait for the end of the stream.
                self._queue_frame(RST_STREAM, 0, call.stream, bytes(4))
                break
            size = min(len(call.unsent), MAX_FRAME_BYTES, self._send_window, self._initial_window + call.window_change)
            if size <= 0:
                return False
            chunk, call.unsent = call.unsent[:size], call.unsent[size:]
            self._send_window -= size
            call.window_change -= size
            self._queue_frame(DATA, 0 if call.unsent or call.stays_open else END_STREAM, call.stream, chunk)
        return True

    def _queue_frame(self, kind: int, flags: int, stream: int, payload: bytes) -> None:
        self._output += FRAME_HEADER.pack(len(payload) << 8 | kind, flags, stream), payload

    # Receiving

    def _handle_frame(self, kind: int, flags: int, stream: int, payload: bytes) -> None:
        call = self._calls_by_stream.get(stream)
        if kind == DATA:
            self._unacknowledged_bytes += len(payload)
            if call is not None:
                self._handle_data(call, flags, payload)
        elif kind in (HEADERS, CONTINUATION):
            self._handle_headers(call, kind, flags, payload)
        elif not stream:
            self._handle_connection_frame(kind, flags, payload)
        elif kind == WINDOW_UPDATE and call is not None:
            call.window_change += int.from_bytes(payload)
        elif kind == RST_STREAM and call is not None:
            code, call.unsent = int.from_bytes(payload), b""
            status = NOT_PROCESSED if code == REFUSED_STREAM else UNAVAILABLE
            self._end_call(call, status, f"the stream was closed with code {code}")

    def _handle_data(self, call: GrpcCall, flags: int, payload: bytes) -> None:
        if flags & PADDED:
            self._queue_frame(WINDOW_UPDATE, 0, call.stream, (payload[0] + 1).to_bytes(4))
            payload = _strip_padding(payload)
        call.received += payload
        if flags & END_STREAM:
            self._end_call(call, UNAVAILABLE, f"{NOT_GRPC}: the response has no gRPC status")
        elif call.is_streaming:
            call.notify()
        elif call.stays_open and _take_messages(call.received.copy()):
            self._queue_frame(RST_STREAM, 0, call.stream, CANCEL.to_bytes(4))
            self._end_call(call, OK, "")
        else:
            self._acknowledge_data(call, len(payload))

    def _acknowledge_data(self, call: GrpcCall, size: int) -> None:
        call.unacknowledged_bytes += size
        if call.unacknowledged_bytes >= WINDOW_BYTES // 2:
            self._queue_frame(WINDOW_UPDATE, 0, call.stream, call.unacknowledged_bytes.to_bytes(4))
            call.unacknowledged_bytes = 0

    def _handle_headers(self, call: GrpcCall | None, kind: int, flags: int, payload: bytes) -> None:
        if kind == HEADERS:
            payload = _strip_padding(payload) if flags & PADDED else payload
            self._header_block = payload[5:] if flags & PRIORITY else payload
            self._headers_end_stream = flags & END_STREAM != 0
        elif len(self._header_block) < MAX_HEADER_BYTES:
            self._header_block += payload
        else:
            raise ValueError("the headers are too long")
        if flags & END_HEADERS:
            headers = self._headers.decode_response(self._header_block)
            if call is not None and self._headers_end_stream:
                status = int(headers.get("grpc-status", UNAVAILABLE))
                reason = status and (headers.get("grpc-message") or f"{NOT_GRPC}: found {headers}")
                self._end_call(call, status, unquote(reason) if reason else "")

    def _handle_connection_frame(self, kind: int, flags: int, payload: bytes) -> None:
        if kind == WINDOW_UPDATE:
            self._send_window += int.from_bytes(payload)
        elif kind == PING and not flags & ACK:
            self._queue_frame(PING, ACK, 0, payload)
        elif kind == SETTINGS and not flags & ACK:
            settings = dict(SETTING.iter_unpack(payload))
            if not self._has_settings:
                self._has_settings, self.max_streams = True, MAX_STREAM_ID
            self.max_streams = settings.get(MAX_CONCURRENT_STREAMS, self.max_streams)
            self._initial_window = settings.get(INITIAL_WINDOW_SIZE, self._initial_window)
            if HEADER_TABLE_SIZE in settings:
                self._headers.limit_table(settings[HEADER_TABLE_SIZE])
            self._queue_frame(SETTINGS, ACK, 0, b"")
        elif kind == GOAWAY:
            last_stream, code = struct.unpack_from(">II", payload)
            reason = f"the server closes the connection with code {code}"
            for call in list(self._calls_by_stream.values()):
                if call.stream > last_stream:
                    self._end_call(call, NOT_PROCESSED, reason)
            self.drain(reason)

    def _end_call(self, call: GrpcCall, status: int, reason: str) -> None:
        if call.status is None:
            call.status, call.reason = status, reason
            self._calls_by_stream.pop(call.stream, None)
            call.notify()


async def open_grpc_connection(url: str, build_tls_context: Callable[[], ssl.SSLContext]) -> GrpcConnection:
    """Raises ``RequestNotSent``. If the server does not speak HTTP/2, the first call fails."""
    address, tls = urlsplit(url), None
    connection = GrpcConnection(HeaderCodec(address.scheme, address.netloc))
    if address.path.strip("/"):  # The root may belong to another server.
        raise RequestNotSent(f"{NOT_GRPC}, whose addresses have no path: found {url}")
    try:
        if address.scheme == "https":
            tls = build_tls_context()
            tls.set_alpn_protocols(["h2", "http/1.1"])  # Without a common protocol, a server may end the handshake.
        host, port = address.hostname or "", address.port or (443 if tls else 80)
        async with asyncio.timeout(TLS_CONNECT_SECONDS if tls else CONNECT_SECONDS):
            await asyncio.get_running_loop().create_connection(lambda: connection, host, port, ssl=tls)
    except (OSError, ValueError) as error:
        raise RequestNotSent(f"cannot connect to {url}: {error!r}") from error
    return connection


def _has_only_indexes(block: bytes) -> bool:
    """Every other representation begins with a byte whose high bit is clear (RFC 7541, section 6)."""
    return all(byte & 0x80 for byte in block)


def _strip_padding(payload: bytes) -> bytes:
    return payload[1 : len(payload) - payload[0]]


def _prefix_message(message: bytes) -> bytes:
    return len(message).to_bytes(MESSAGE_PREFIX_BYTES) + message


def _take_messages(buffer: bytearray) -> list[bytes]:
    """Remove the complete messages from the start of ``buffer``."""
    messages = []
    while (end := MESSAGE_PREFIX_BYTES + int.from_bytes(buffer[:MESSAGE_PREFIX_BYTES])) <= len(buffer):
        messages.append(bytes(buffer[MESSAGE_PREFIX_BYTES:end]))
        del buffer[:end]
    return messages
