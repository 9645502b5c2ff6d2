"""Sends a request to an endpoint of its backend and streams the response back.

Bodies pass through in pieces, in both directions, so their size does not matter.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator, Sequence
from typing import TYPE_CHECKING, Any, NamedTuple, cast

import aiohttp
from aiohttp import web
from multidict import CIMultiDict
from yarl import URL

from orchestrator.apimachinery.addresses import in_url
from orchestrator.forwarding.grpc import refusal
from orchestrator.forwarding.headers import end_to_end, forwarded_for, switching, upgrade_of
from orchestrator.forwarding.http import AUTOMATIC, invite_body, make_session, switch
from orchestrator.forwarding.http2.errors import NotHttp2, StreamClosed
from orchestrator.ingress.mirroring import Copy, Mirror, copied
from orchestrator.proxy.portals import Endpoint

if TYPE_CHECKING:
    from orchestrator.forwarding.http2.client import Http2Client, Response
    from orchestrator.forwarding.http2.server import Exchange

CONNECT_SECONDS = 5.0
KEEP_SECONDS = 10.0
"""How long an idle connection to an endpoint is kept. Servers close theirs later, most after a minute or more."""
MIRROR_SECONDS = 60.0
"""The timeout of a mirrored request."""
MAX_TRIED = 3
"""The maximum number of endpoints that are tried for one request."""
REPEATABLE = frozenset(("GET", "HEAD", "OPTIONS"))
SWITCHING_PROTOCOLS = 101


class NotSent(Exception):
    """The endpoint has not received the request, so it is safe to try another endpoint."""


class Changes(NamedTuple):
    """The changes that a routing rule makes while a request is forwarded. ``target`` is the path with its query."""

    target: str
    request: Callable[[CIMultiDict[str]], None]
    """Changes the headers."""
    response: Callable[[CIMultiDict[str]], None]
    seconds: float | None = None
    """How long the backend may take until its response begins."""
    mirrors: Sequence[Mirror] = ()
    """The backends that get a copy of the request."""


Send = Callable[[Endpoint], Awaitable["aiohttp.ClientResponse | Response"]]


def in_turn(endpoints: Sequence[Endpoint], begin: int) -> Iterator[Endpoint]:
    """Yield each endpoint once, in round-robin order starting at the index ``begin``."""
    return (endpoints[(begin + offset) % len(endpoints)] for offset in range(len(endpoints)))


class Forwarder:
    """Forwards requests to endpoints. Create and ``close`` it on the event loop."""

    def __init__(self, connect_seconds: float = CONNECT_SECONDS) -> None:
        """``connect_seconds``: after this time without a connection, the next endpoint is tried."""
        self._kept = make_session(connect_seconds, limit=0, keepalive_timeout=KEEP_SECONDS)
        self._single = make_session(connect_seconds, limit=0, force_close=True)
        """The session for requests that must not be repeated. It opens a new connection for each, because the server
        may close a kept one at any moment."""
        self._http2: Http2Client | None = None
        self._mirrored: set[asyncio.Task[None]] = set()

    async def close(self) -> None:
        for task in self._mirrored:
            task.cancel()
        await asyncio.gather(*self._mirrored, return_exceptions=True)
        await self._kept.close()
        await self._single.close()
        if self._http2 is not None:
            await self._http2.close()

    async def forward(
        self,
        request: web.BaseRequest,
        endpoints: Iterator[Endpoint],
        changes: Changes | None = None,
        *,
        http2: bool = False,
    ) -> web.StreamResponse:
        """Try the endpoints in turn until one answers. ``http2``: they speak HTTP/2."""
        headers = self._headers(request)
        target, seconds = request.raw_path, None
        if changes is not None:
            target, seconds = changes.target, changes.seconds
            changes.request(headers)
        await invite_body(request)
        body: Any = request.content if request.body_exists else None
        if changes is not None and changes.mirrors and not upgrade_of(request.headers):
            body = self._mirror(request, target, headers, changes.mirrors)
        send = (self._send_http2 if http2 else self._send_http1)(request, target, headers, body)
        for _, endpoint in zip(range(MAX_TRIED), endpoints, strict=False):
            try:
                async with asyncio.timeout(seconds):
                    response = await send(endpoint)
            except NotSent:
                continue
            except TimeoutError:
                return refusal(request, 504, "The backend did not answer in time.")
            except (aiohttp.ClientError, OSError) as error:
                return refusal(request, 502, f"The backend did not answer: {error or type(error).__name__}")
            async with response:
                return await _answer(request, response, changes)
        return refusal(request, 503, "No endpoint of the backend accepts connections.")

    def _mirror(
        self, request: web.BaseRequest, target: str, headers: CIMultiDict[str], mirrors: Sequence[Mirror]
    ) -> AsyncIterator[bytes] | None:
        """Start sending the request to the mirrors.

        Returns an iterator of the body that also feeds each chunk to them.
        """
        copies = [Copy() for _ in mirrors if request.body_exists]
        for at, mirror in enumerate(mirrors):
            body = copies[at].body if copies else None
            send = (self._send_http2 if mirror.http2 else self._send_http1)(request, target, headers.copy(), body)
            task = asyncio.get_running_loop().create_task(_discard(send, mirror.endpoint), name="mirror")
            self._mirrored.add(task)
            task.add_done_callback(self._mirrored.discard)
        return copied(request.content.iter_any(), copies) if copies else None

    def _send_http1(self, request: web.BaseRequest, target: str, headers: CIMultiDict[str], body: Any) -> Send:
        repeatable = request.method in REPEATABLE and body is None and not upgrade_of(request.headers)
        session = self._kept if repeatable else self._single

        async def send(endpoint: Endpoint) -> aiohttp.ClientResponse:
            try:
                return await session.request(
                    request.method,
                    URL(f"http://{in_url(endpoint.address)}:{endpoint.port}{target}", encoded=True),
                    headers=headers,
                    data=body,
                    allow_redirects=False,
                    skip_auto_headers=AUTOMATIC,
                )
            except (aiohttp.ClientConnectorError, aiohttp.ConnectionTimeoutError) as error:
                raise NotSent from error  # the endpoint has just stopped, and its address may be gone too
            except aiohttp.ServerDisconnectedError as error:
                if repeatable:
                    raise NotSent from error
                raise

        return send

    def _send_http2(self, request: web.BaseRequest, target: str, headers: CIMultiDict[str], body: Any) -> Send:
        from orchestrator.forwarding.http2.body import Body
        from orchestrator.forwarding.http2.client import Http2Client  # most backends speak HTTP/1.1

        client = self._http2 = self._http2 or Http2Client(CONNECT_SECONDS, KEEP_SECONDS)
        # A short request has arrived as a whole. It can be sent again if an endpoint ends before it reads it.
        whole = body.take() if isinstance(body, Body) and body.ended else None
        content = b"" if body is None else body if whole is None else whole

        async def send(endpoint: Endpoint) -> Response:
            place = endpoint.address, endpoint.port
            try:
                connection = await client.connection(*place)
            except NotHttp2:
                raise
            except (OSError, TimeoutError) as error:
                raise NotSent from error
            try:
                return await connection.request(request.method, target, headers, content)
            except StreamClosed as error:
                if error.is_repeatable and isinstance(content, bytes):
                    raise NotSent from error
                raise

        return send

    def _headers(self, request: web.BaseRequest) -> CIMultiDict[str]:
        """The client's end-to-end headers, plus ``X-Forwarded-*`` and ``X-Real-IP``."""
        kept = end_to_end(request.headers)
        kept.popall("Expect", None)
        client = request.remote or ""
        kept["X-Forwarded-For"] = forwarded_for(kept, client)
        kept["X-Real-IP"] = client
        kept["X-Forwarded-Proto"] = "https" if request.secure else "http"
        kept["X-Forwarded-Host"] = request.host
        return switching(kept, upgrade_of(request.headers))


async def _discard(send: Send, endpoint: Endpoint) -> None:
    """Send a mirrored request and discard its response or error."""
    try:
        async with asyncio.timeout(MIRROR_SECONDS), await send(endpoint) as response:
            async for _ in response.content.iter_any():
                pass
    except (NotSent, aiohttp.ClientError, OSError):
        return


async def _answer(
    request: web.BaseRequest, response: aiohttp.ClientResponse | Response, changes: Changes | None
) -> web.StreamResponse:
    headers = end_to_end(response.headers)
    if changes is not None:
        changes.response(headers)
    if isinstance(response, aiohttp.ClientResponse) and response.status == SWITCHING_PROTOCOLS:
        return await switch(request, response, switching(headers, upgrade_of(response.headers)))
    made = web.StreamResponse(status=response.status, reason=response.reason, headers=headers)
    try:
        await made.prepare(request)
        async for chunk in response.content.iter_any():
            await made.write(chunk)
        if not isinstance(response, aiohttp.ClientResponse) and request.version.major > 1:
            cast("Exchange", request.protocol).trailers = response.content.trailers
        await made.write_eof()
    except (aiohttp.ClientPayloadError, StreamClosed) as error:
        # The response has begun, so closing the connection is the only way to report that it is incomplete.
        if isinstance(error, StreamClosed) and request.version.major > 1:
            raise  # the HTTP/2 server then resets this stream only, with the same error code
        made.force_close()
        if request.transport is not None:
            request.transport.close()
    return made
