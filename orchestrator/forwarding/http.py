"""Helpers that the HTTP proxies share for forwarding requests and responses."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import Any

import aiohttp
from aiohttp import web
from multidict import CIMultiDict

from orchestrator.forwarding.switched import join

AUTOMATIC = ("Accept", "Accept-Encoding", "Content-Type", "User-Agent")
"""Headers that aiohttp would add to a request without them."""
MAX_HEADER_BYTES = 64 * 1024
"""Maximum size of a header line of a response."""

Handle = Callable[[web.BaseRequest], Awaitable[web.StreamResponse]]


def ignoring_departures(handle: Handle) -> Handle:
    """Wrap ``handle`` so that aiohttp logs no error when a client disconnects before the response ends."""

    async def served(request: web.BaseRequest) -> web.StreamResponse:
        try:
            return await handle(request)
        except ConnectionError:
            if request.transport is not None and not request.transport.is_closing():
                raise
            return web.Response()  # nobody receives it

    return served


def make_session(connect_seconds: float, **pool: Any) -> aiohttp.ClientSession:
    """An HTTP client for proxying: it keeps no cookies and does not decompress. ``pool`` has connector options."""
    return aiohttp.ClientSession(
        connector=aiohttp.TCPConnector(**pool),
        cookie_jar=aiohttp.DummyCookieJar(),
        timeout=aiohttp.ClientTimeout(total=None, sock_connect=connect_seconds),
        auto_decompress=False,
        max_line_size=MAX_HEADER_BYTES,
        max_field_size=MAX_HEADER_BYTES,
    )


async def invite_body(request: web.BaseRequest) -> None:
    """Send ``100 Continue`` if the client waits for it before sending the request body."""
    if request.headers.get("Expect", "").lower() == "100-continue" and request.transport is not None:
        request.transport.write(b"HTTP/1.1 100 Continue\r\n\r\n")


async def switch(
    request: web.BaseRequest, response: aiohttp.ClientResponse, headers: CIMultiDict[str]
) -> web.StreamResponse:
    """Connect the client with the backend, which has accepted an upgrade, until one of them closes."""
    assert response.connection is not None, "the backend has kept its connection open"
    made = web.StreamResponse(status=response.status, reason=response.reason, headers=headers)
    made.force_close()
    await made.prepare(request)
    await join(request.protocol, response.connection.protocol)
    return made
