"""POST requests over persistent HTTP/1.1 connections, parsed by httptools.

Every write to etcd is one request, and aiohttp's client needs as much CPU time for it as all the rest of the write.
"""

from __future__ import annotations

import asyncio
import ssl
from collections.abc import Callable
from typing import cast
from urllib.parse import urlsplit

import httptools

CONNECT_SECONDS = 2.0
TLS_CONNECT_SECONDS = 8.0
"""The kernel accepts a connection, but a handshake needs CPU time in both processes, which may be busy."""
MAX_CONNECTIONS = 64
"""The most concurrent requests to one endpoint. Others wait."""
IDLE_SECONDS = 15.0
"""The longest idle time after which a connection is still reused. A firewall may have dropped an older one."""
REQUEST_TEMPLATE = b"POST %s%s HTTP/1.1\r\nHost: %s\r\n%sContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s"


class RequestNotSent(Exception):
    """No connection could be made, or the server takes no requests. The request has had no effect."""


def get_connect_seconds(url: str) -> float:
    return TLS_CONNECT_SECONDS if url.startswith("https:") else CONNECT_SECONDS


class ConnectionPool:
    """The connections to the server at ``url``. ``get_tls_context`` is called for each new HTTPS connection."""

    def __init__(self, url: str, get_tls_context: Callable[[], ssl.SSLContext]) -> None:
        self._get_tls_context = get_tls_context
        self.url = url
        self._address = urlsplit(url)
        self._root, self._host = self._address.path.encode(), self._address.netloc.encode()
        self._slots = asyncio.Semaphore(MAX_CONNECTIONS)
        self._idle: list[tuple[Http1ClientConnection, float]] = []
        self._closed = False

    async def post(self, path: str, body: bytes, seconds: float, authorization: str = "") -> bytes:
        """The body of the response, whatever its status. Raises ``RequestNotSent``, or ``OSError`` if no response
        came."""
        now = asyncio.get_running_loop().time
        headers = f"Authorization: {authorization}\r\n".encode() if authorization else b""
        async with asyncio.timeout(seconds), self._slots:
            connection = self._take_idle_connection(now()) or await self._open_connection()
            try:
                response = await connection.send(
                    REQUEST_TEMPLATE % (self._root, path.encode(), self._host, headers, len(body), body)
                )
            except BaseException:
                connection.close()  # A late response would be taken for that of the next request.
                raise
            if self._closed:
                connection.close()
            else:
                self._idle.append((connection, now()))
            return response

    def close(self) -> None:
        """Close the idle connections, and each of the others when its request ends."""
        self._closed = True
        while self._idle:
            self._idle.pop()[0].close()

    def _take_idle_connection(self, now: float) -> Http1ClientConnection | None:
        while self._idle:
            connection, since = self._idle.pop()
            if connection.is_open and now - since < IDLE_SECONDS:
                return connection
            connection.close()
        return None

    async def _open_connection(self) -> Http1ClientConnection:
        loop, secure = asyncio.get_running_loop(), self._address.scheme == "https"
        try:
            host, port = self._address.hostname or "", self._address.port or (443 if secure else 80)
            tls = self._get_tls_context() if secure else None
            async with asyncio.timeout(get_connect_seconds(self.url)):
                return (await loop.create_connection(Http1ClientConnection, host, port, ssl=tls))[1]
        except (OSError, ValueError) as error:
            raise RequestNotSent(f"cannot connect to {self.url}: {error!r}") from error


class Http1ClientConnection(asyncio.Protocol):
    """Carries one request at a time."""

    def __init__(self) -> None:
        self._parser = httptools.HttpResponseParser(self)
        self._body: list[bytes] = []
        self._response: asyncio.Future[bytes] | None = None

    @property
    def is_open(self) -> bool:
        return not self._transport.is_closing()

    def send(self, request: bytes) -> asyncio.Future[bytes]:
        if not self.is_open:
            raise RequestNotSent("the server closed the connection at once")
        self._response = asyncio.get_running_loop().create_future()
        self._transport.write(request)
        return self._response

    def close(self, reason: str = "the connection was closed") -> None:
        if self.is_open:
            self._transport.abort()
        if self._response is not None and not self._response.done():
            self._response.set_exception(ConnectionError(reason))

    # Called by asyncio

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast("asyncio.Transport", transport)

    def data_received(self, data: bytes) -> None:
        try:
            self._parser.feed_data(data)
        except (httptools.HttpParserError, httptools.HttpParserUpgrade) as error:
            self.close(f"expected an HTTP response: {error}")

    def connection_lost(self, exc: Exception | None) -> None:
        self.close(f"the connection was closed: {exc}" if exc else "the connection was closed")

    # Called by the parser

    def on_body(self, body: bytes) -> None:
        self._body.append(body)

    def on_message_complete(self) -> None:
        if self._response is None or self._response.done():
            self.close()
            return
        self._response.set_result(b"".join(self._body))
        self._body.clear()
        if not self._parser.should_keep_alive():
            self.close()
