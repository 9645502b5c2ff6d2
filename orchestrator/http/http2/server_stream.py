"""Presents a stream to aiohttp and to the server's limits as if the stream were a connection."""

import asyncio
from typing import Any, Protocol, Self, cast

from aiohttp.abc import AbstractStreamWriter
from h2.errors import ErrorCodes
from multidict import CIMultiDict

from orchestrator.http.http2.connection import Http2Stream, encode_headers
from orchestrator.http.http2.usage import AddressUsage
from orchestrator.http.limits.web_server import LimitedWebServer


class StreamOwner(Protocol):
    """The server's side of a connection."""

    server: LimitedWebServer
    socket_info: list[Any]
    """The TLS context, the client's address and the server's address."""

    def identify(self, user: str) -> AddressUsage: ...

    def refuse_new_streams(self) -> None: ...


class StreamProtocolAdapter:
    """The protocol and the transport of a request. Closing or aborting the adapter ends only its stream."""

    def __init__(self, stream: Http2Stream, owner: StreamOwner, usage: AddressUsage) -> None:
        self.stream = stream
        self.connection = stream.connection
        self.owner = owner
        self.server = owner.server
        self.ssl_context, self.peername, self.sockname = owner.socket_info
        self.usage = usage
        """Where the stream is counted."""
        self.caller: str | None = None
        self.trailers: CIMultiDict[str] | None = None
        """The trailers of the response."""
        self.response_bytes: int | None = None
        """The size of the response, once the handler has returned a complete response."""
        self.has_responded = False
        self.is_last = False
        """Whether the connection accepts no more streams once this response has begun."""

    @property
    def transport(self) -> Self:
        return self

    def identify(self, user: str, *, exempt: bool) -> bool:
        """Count the stream for ``user``. Returns False if the user has too many streams and is not ``exempt``."""
        self.caller = user
        self.server.large_heads.discard(self)
        self.usage.streams -= 1
        self.usage = self.owner.identify(user)
        self.usage.streams += 1
        return exempt or not self.usage.has_too_many_streams()

    def report_blocking(self, is_blocked: bool) -> None:
        if (observer := self.server.blocking_observer) is None:
            return
        if is_blocked:
            observer.add_blocked(self, cast(asyncio.Transport, self), self.stream.find_progress)
        else:
            observer.remove_blocked(self)

    def get_extra_info(self, name: str, default: Any = None) -> Any:
        """Adds ``response_bytes``; ``unconfirmed_bytes``, the sent data that the client may not have read; and
        ``queued_write_bytes``, the size of a write that only waits for the connection."""
        if name == "queued_write_bytes":
            return self.stream.blocked_bytes if self.stream.waits_for_connection() else default
        if name == "response_bytes" and self.response_bytes is not None:
            return self.response_bytes
        if name == "unconfirmed_bytes" and (state := self.connection.frames.streams.get(self.stream.number)):
            return self.connection.frames.remote_settings.initial_window_size - state.outbound_flow_control_window
        return self.connection.transport.get_extra_info(name, default)

    def get_write_buffer_size(self) -> int:
        """The stream's share of the connection's buffer."""
        return self.connection.transport.get_write_buffer_size() // max(len(self.connection.blocked_streams), 1)

    def is_closing(self) -> bool:
        return self.stream.error is not None or self.connection.transport.is_closing()

    def close(self) -> None:
        self.stream.close(ErrorCodes.INTERNAL_ERROR)

    def abort(self, code: int = ErrorCodes.INTERNAL_ERROR) -> None:
        """Reset the stream, and cancel its handler."""
        self.stream.abort(code)

    def truncate(self) -> None:
        """End a response that has begun as if it were complete, and cancel its handler."""
        if self.stream.error is None and not self.stream.sent:
            self.connection.frames.end_stream(self.stream.number)
            self.connection.flush_soon(0)
            self.stream.mark_send_complete()
        self.abort(ErrorCodes.NO_ERROR)


class Http2ResponseWriter(AbstractStreamWriter):
    """Sends a response.

    The headers are held until the end of the event loop iteration, so that a response without a body is a single frame.
    gRPC clients require that for errors.
    """

    def __init__(self, exchange: StreamProtocolAdapter) -> None:
        self._exchange = exchange
        self._stream = exchange.stream
        self._headers: list[tuple[bytes, bytes]] | None = None

    async def write_headers(self, status_line: str, headers: CIMultiDict[str]) -> None:
        self._headers = [(b":status", status_line.split(" ")[1].encode()), *encode_headers(headers)]
        self._exchange.has_responded = True
        if self._exchange.response_bytes is None:
            asyncio.get_running_loop().call_soon(self._send_headers)
        if self._exchange.is_last:
            asyncio.get_running_loop().call_soon(self._exchange.owner.refuse_new_streams)

    def _send_headers(self, *, end: bool = False) -> None:
        headers, self._headers = self._headers, None
        if headers is not None and (end or self._stream.error is None):
            self._stream.send_headers(headers, end=end)
            self.output_size += len(headers)  # Each field takes at least one byte.

    async def write(self, chunk: bytes | bytearray | memoryview) -> None:
        self._send_headers()
        self.output_size += len(chunk)
        await self._stream.send(bytes(chunk))

    async def write_eof(self, chunk: bytes = b"") -> None:
        trailers = self._exchange.trailers
        if self._headers is not None and not chunk and not trailers:
            self._send_headers(end=True)
            return
        self._send_headers()
        self.output_size += len(chunk)
        await self._stream.send(chunk, end=not trailers)
        if trailers:
            self._stream.send_headers(encode_headers(trailers), end=True)

    async def drain(self) -> None:
        """Do nothing, because ``write`` itself waits for the peer."""

    def enable_compression(self, encoding: str = "deflate", strategy: int | None = None) -> None:
        raise NotImplementedError("responses are passed on as they are")

    def enable_chunking(self) -> None:
        """Does nothing: HTTP/2 frames carry their length, so chunked encoding is not needed."""
