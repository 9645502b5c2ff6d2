"""A server for HTTP/1.1 by aiohttp and for HTTP/2, on the same port."""

import asyncio
import ssl
from collections.abc import Collection
from typing import TYPE_CHECKING, Any, cast
from weakref import WeakValueDictionary

from aiohttp import web

from orchestrator.http.grpc import error_response
from orchestrator.http.http2.request_head import HTTP2
from orchestrator.http.http2.usage import AddressUsage
from orchestrator.http.limits.timeouts import HEAD_SECONDS, Deadline
from orchestrator.http.limits.web_server import LimitedWebServer
from orchestrator.http.proxying import RequestHandler, ignore_disconnects

if TYPE_CHECKING:
    from orchestrator.http.http2.server import ServerConnection
    from orchestrator.http.http2.server_stream import StreamProtocolAdapter

HTTP2_PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
"""The first bytes of a connection that speaks HTTP/2 without TLS (RFC 9113, section 3.4)."""
ALPN_PROTOCOLS = ["h2", "http/1.1"]
"""The ALPN protocol names, for ``SSLContext.set_alpn_protocols``."""


def get_http2_stream(request: web.BaseRequest) -> StreamProtocolAdapter | None:
    """None on an HTTP/1.1 connection, even if the request line names HTTP/2.0."""
    return cast("StreamProtocolAdapter", request.protocol) if request.version is HTTP2 else None


def close_after_response(request: web.BaseRequest) -> None:
    """Make the client use a new connection for its next requests. Its other open streams continue."""
    if (stream := get_http2_stream(request)) is None:
        request.protocol.close()
    else:
        stream.is_last = True


class Http2WebServer(LimitedWebServer):
    """Adds HTTP/2. Once ``handle`` knows the user, it must also call ``identify`` of the request's stream."""

    def __init__(self, handle: RequestHandler, *, cuts_stalled_readers: bool = False) -> None:
        super().__init__(ignore_disconnects(handle), cuts_stalled_readers=cuts_stalled_readers)
        self._handle_stream = handle
        self._http2_usage: WeakValueDictionary[str | None, AddressUsage] = WeakValueDictionary()
        self._undetected: set[ProtocolDetector] = set()
        """Connections that have sent nothing yet."""
        self._http2_connections: set[ServerConnection] = set()

    def __call__(self) -> Any:
        return ProtocolDetector(self, self._undetected)

    @property
    def connections(self) -> list[Any]:
        """The connections of both protocols. Each has a ``transport``."""
        return [*super().connections, *self._http2_connections]

    def get_usage(self, caller: str | None) -> AddressUsage:
        return self._http2_usage.setdefault(caller, AddressUsage())

    def _identify_address(self, address: str) -> str | None:
        """The caller of a new connection; None if only its requests can tell."""
        return None

    def create_protocol(self, address: str, *, http2: bool) -> asyncio.Protocol:
        if not http2:
            http1_connection: asyncio.Protocol = super().__call__()
            return http1_connection
        from orchestrator.http.http2.server import ServerConnection  # imported late: many servers never need h2

        caller = self._identify_address(address)
        return ServerConnection(self, self._handle_stream, self._http2_connections, self.get_usage, caller)

    def drain_stale_tls_connections(self, contexts: Collection[ssl.SSLContext]) -> None:
        """Ask HTTP/2 clients to reconnect if the TLS context of their connection is no longer in ``contexts``."""
        for connection in self._http2_connections:
            ssl_object = connection.transport.get_extra_info("ssl_object")
            if ssl_object is not None and ssl_object.context not in contexts:
                connection.start_draining()

    def pre_shutdown(self) -> None:
        super().pre_shutdown()
        for detector in self._undetected:
            detector.transport.close()
        for connection in self._http2_connections:
            connection.start_draining()

    async def shutdown(self, timeout: float | None = None) -> None:
        await asyncio.gather(
            super().shutdown(timeout),
            *(connection.drain_and_close(timeout or 0) for connection in self._http2_connections),
        )


class DualProtocolServer(Http2WebServer):
    """The server of a router, whose callers are the clients' addresses."""

    def __init__(self, handle: RequestHandler) -> None:
        super().__init__(self._admit_request, cuts_stalled_readers=True)
        self._handle = handle

    def _identify_address(self, address: str) -> str:
        return address

    async def _admit_request(self, request: web.BaseRequest) -> web.StreamResponse:
        if request.transport is None or self.connection_table.identify(request.transport):
            return await self._handle(request)
        response = error_response(request, 429, "There are too many open connections.")
        response.force_close()
        return response


class ProtocolDetector(asyncio.Protocol):
    """Detects whether a new connection speaks HTTP/1.1 or HTTP/2, and hands it to the matching asyncio protocol."""

    def __init__(self, server: Http2WebServer, undetected: set[ProtocolDetector]) -> None:
        self._server = server
        self._undetected = undetected
        self._first_bytes = b""
        self._deadline = Deadline(lambda: self.transport.abort())
        self.transport: asyncio.Transport

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self.transport = cast(asyncio.Transport, transport)
        ssl_object = self.transport.get_extra_info("ssl_object")
        if ssl_object is None:
            self._undetected.add(self)
            self._deadline.set(HEAD_SECONDS)
        else:
            self._switch_protocol(http2=ssl_object.selected_alpn_protocol() == "h2")

    def data_received(self, data: bytes) -> None:
        self._first_bytes += data
        if len(self._first_bytes) >= len(HTTP2_PREFACE) or not HTTP2_PREFACE.startswith(self._first_bytes):
            self._undetected.discard(self)
            self._switch_protocol(http2=self._first_bytes.startswith(HTTP2_PREFACE)).data_received(self._first_bytes)

    def connection_lost(self, exc: Exception | None) -> None:
        self._undetected.discard(self)
        self._deadline.close()

    def _switch_protocol(self, *, http2: bool) -> asyncio.Protocol:
        self._deadline.close()
        peer = self.transport.get_extra_info("peername")
        protocol = self._server.create_protocol(peer[0] if peer else "", http2=http2)
        self.transport.set_protocol(protocol)
        protocol.connection_made(self.transport)
        return protocol
