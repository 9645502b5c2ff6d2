"""Helpers that the HTTP proxies share for forwarding requests and responses."""

from collections.abc import Awaitable, Callable
from typing import Any

import aiohttp
from aiohttp import web
from multidict import CIMultiDict

from orchestrator.http.client_response import LosslessResponse
from orchestrator.http.tunnel import splice_connections

AUTO_HEADERS = ("Accept", "Accept-Encoding", "Content-Type", "User-Agent")
"""Headers that aiohttp would add to a request without them."""
MAX_HEADER_BYTES = 64 * 1024
"""Maximum size of a header line of a response."""

RequestHandler = Callable[[web.BaseRequest], Awaitable[web.StreamResponse]]


def ignore_disconnects(handle: RequestHandler) -> RequestHandler:
    """Wrap ``handle`` so that aiohttp logs no error when a client disconnects before the response ends."""

    async def handle_request(request: web.BaseRequest) -> web.StreamResponse:
        try:
            return await handle(request)
        except ConnectionError:
            if request.transport is not None and not request.transport.is_closing():
                raise
            return web.Response()  # nobody receives it

    return handle_request


def make_proxy_session(connect_seconds: float, **pool: Any) -> aiohttp.ClientSession:
    """An HTTP client for proxying: it keeps no cookies and does not decompress. ``pool`` has connector options."""
    return aiohttp.ClientSession(
        connector=aiohttp.TCPConnector(**pool),
        cookie_jar=aiohttp.DummyCookieJar(),
        timeout=aiohttp.ClientTimeout(total=None, sock_connect=connect_seconds),
        response_class=LosslessResponse,
        auto_decompress=False,
        max_line_size=MAX_HEADER_BYTES,
        max_field_size=MAX_HEADER_BYTES,
    )


async def send_100_continue(request: web.BaseRequest) -> None:
    """Send ``100 Continue`` if the client waits for it before sending the request body."""
    if request.version.major > 1:  # The HTTP/2 server has sent it already.
        return
    if request.headers.get("Expect", "").lower() == "100-continue" and request.transport is not None:
        request.transport.write(b"HTTP/1.1 100 Continue\r\n\r\n")


async def tunnel_upgrade(
    request: web.BaseRequest, response: aiohttp.ClientResponse, headers: CIMultiDict[str]
) -> web.StreamResponse:
    """Connect the client with the backend, which has accepted an upgrade, until one of them closes."""
    assert response.connection is not None, "the backend has kept its connection open"
    client_response = web.StreamResponse(status=response.status, reason=response.reason, headers=headers)
    client_response.force_close()
    await client_response.prepare(request)
    await splice_connections(request.protocol, response.connection.protocol)
    return client_response
