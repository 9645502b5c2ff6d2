"""Sends a request to an endpoint of its backend and streams the response back.

Bodies pass through in chunks, in both directions, so their size does not matter.
"""

import asyncio
import ssl
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator, Sequence
from typing import TYPE_CHECKING, Any, NamedTuple, cast

import aiohttp
from aiohttp import web
from multidict import CIMultiDict
from yarl import URL

from actors.patterns.tasks import RequestTasks
from orchestrator.apimachinery.addresses import format_url_host
from orchestrator.http.grpc import error_response
from orchestrator.http.headers import add_upgrade_headers, extend_forwarded_for, get_upgrade_protocol, strip_hop_by_hop
from orchestrator.http.http2.errors import NotHttp2, StreamClosed
from orchestrator.http.proxying import AUTO_HEADERS, make_proxy_session, send_100_continue, tunnel_upgrade
from orchestrator.network.ingress.mirroring import MirrorBody, MirrorTarget, tee_body
from orchestrator.network.proxy.candidates import Endpoint
from orchestrator.pki.client_context import create_client_context

if TYPE_CHECKING:
    from orchestrator.http.http2.client import Http2Client, Http2Response
    from orchestrator.http.http2.server_stream import StreamProtocolAdapter

CONNECT_SECONDS = 5.0
KEEPALIVE_SECONDS = 10.0
"""How long an idle connection to an endpoint is kept. Servers close theirs later, most after a minute or more."""
MIRROR_SECONDS = 60.0
"""The timeout of a mirrored request."""
MAX_ATTEMPTS = 3
"""The maximum number of endpoints that are tried for one request."""
RETRYABLE_METHODS = frozenset(("GET", "HEAD", "OPTIONS"))
SWITCHING_PROTOCOLS = 101


class RequestNotSent(Exception):
    """The endpoint has not received the request, so it is safe to try another endpoint."""


class ForwardingChanges(NamedTuple):
    """The changes that a routing rule makes while a request is forwarded. ``target`` is the path with its query."""

    target: str
    request: Callable[[CIMultiDict[str]], None]
    """Changes the headers."""
    response: Callable[[CIMultiDict[str]], None]
    seconds: float | None = None
    """How long the backend may take until its response begins."""
    mirrors: Sequence[MirrorTarget] = ()
    """The backends that get a copy of the request."""


RequestSender = Callable[[Endpoint], Awaitable["aiohttp.ClientResponse | Http2Response"]]


def round_robin(endpoints: Sequence[Endpoint], begin: int) -> Iterator[Endpoint]:
    """Yield each endpoint once, in round-robin order starting at the index ``begin``."""
    return (endpoints[(begin + offset) % len(endpoints)] for offset in range(len(endpoints)))


def _make_http2_tls_context() -> ssl.SSLContext:
    context = create_client_context(verify=False)
    context.set_alpn_protocols(["h2"])
    return context


class Forwarder:
    """Forwards requests to endpoints. Create and ``close`` it on the event loop."""

    def __init__(self, connect_seconds: float = CONNECT_SECONDS) -> None:
        """Create the HTTP sessions. After ``connect_seconds`` without a connection, the next endpoint is tried."""
        self._pooled_session = make_proxy_session(connect_seconds, limit=0, keepalive_timeout=KEEPALIVE_SECONDS)
        self._one_shot_session = make_proxy_session(connect_seconds, limit=0, force_close=True)
        """The session for requests that must not be repeated. It opens a new connection for each, because the server
        may close a pooled one at any moment."""
        self._http2_clients: dict[bool, Http2Client] = {}
        """The clients with TLS and without."""
        self._mirror_tasks = RequestTasks()

    async def close(self) -> None:
        await self._mirror_tasks.close()
        await self._pooled_session.close()
        await self._one_shot_session.close()
        for client in self._http2_clients.values():
            await client.close()

    async def forward(
        self,
        request: web.BaseRequest,
        endpoints: Iterator[Endpoint],
        changes: ForwardingChanges | None = None,
        *,
        http2: bool = False,
        tls: bool = False,
    ) -> web.StreamResponse:
        """Try the endpoints in turn until one answers. ``http2``: they speak HTTP/2.

        With ``tls`` their certificates are not verified, as in ingress-nginx: those of pods are mostly self-signed.
        """
        headers = self._build_forwarded_headers(request)
        target, seconds = request.raw_path, None
        if changes is not None:
            target, seconds = changes.target, changes.seconds
            changes.request(headers)
        await send_100_continue(request)
        body: Any = request.content if request.body_exists else None
        if changes is not None and changes.mirrors and not get_upgrade_protocol(request.headers):
            body = self._start_mirrors(request, target, headers, changes.mirrors)
        send = (self._make_http2_sender if http2 else self._make_http1_sender)(request, target, headers, body, tls=tls)
        for _, endpoint in zip(range(MAX_ATTEMPTS), endpoints, strict=False):
            try:
                async with asyncio.timeout(seconds):
                    response = await send(endpoint)
            except RequestNotSent:
                continue
            except TimeoutError:
                return error_response(request, 504, "The backend did not answer in time.")
            except (aiohttp.ClientError, OSError) as error:
                return error_response(request, 502, f"The backend did not answer: {error or type(error).__name__}")
            async with response:
                return await _stream_response(request, response, changes)
        return error_response(request, 503, "No endpoint of the backend accepts connections.")

    def _start_mirrors(
        self, request: web.BaseRequest, target: str, headers: CIMultiDict[str], mirrors: Sequence[MirrorTarget]
    ) -> AsyncIterator[bytes] | None:
        """Start sending the request to the mirrors.

        Returns an iterator of the body that also feeds each chunk to them.
        """
        copies = [MirrorBody() for _ in mirrors if request.body_exists]
        for index, mirror in enumerate(mirrors):
            body = copies[index].body if copies else None
            send = (self._make_http2_sender if mirror.http2 else self._make_http1_sender)(
                request, target, headers.copy(), body
            )
            self._mirror_tasks.start(_send_and_discard(send, mirror.endpoint), "mirror")
        return tee_body(request.content.iter_any(), copies) if copies else None

    def _make_http1_sender(
        self, request: web.BaseRequest, target: str, headers: CIMultiDict[str], body: Any, *, tls: bool = False
    ) -> RequestSender:
        retryable = request.method in RETRYABLE_METHODS and body is None and not get_upgrade_protocol(request.headers)
        session = self._pooled_session if retryable else self._one_shot_session
        scheme = "https" if tls else "http"

        async def send_request(endpoint: Endpoint) -> aiohttp.ClientResponse:
            try:
                return await session.request(
                    request.method,
                    URL(f"{scheme}://{format_url_host(endpoint.address)}:{endpoint.port}{target}", encoded=True),
                    headers=headers,
                    data=body,
                    allow_redirects=False,
                    skip_auto_headers=AUTO_HEADERS,
                    ssl=False,
                )
            except aiohttp.ClientSSLError:
                raise
            except (aiohttp.ClientConnectorError, aiohttp.ConnectionTimeoutError) as error:
                raise RequestNotSent from error  # the endpoint has just stopped, and its address may be gone too
            except (
                aiohttp.ServerDisconnectedError,
                aiohttp.ClientOSError,
                aiohttp.ClientConnectionResetError,
            ) as error:
                if retryable:
                    raise RequestNotSent from error
                raise

        return send_request

    def _make_http2_sender(
        self, request: web.BaseRequest, target: str, headers: CIMultiDict[str], body: Any, *, tls: bool = False
    ) -> RequestSender:
        from orchestrator.http.http2.body import StreamBody
        from orchestrator.http.http2.client import Http2Client  # most backends speak HTTP/1.1

        if tls not in self._http2_clients:
            context = _make_http2_tls_context() if tls else None
            self._http2_clients[tls] = Http2Client(CONNECT_SECONDS, KEEPALIVE_SECONDS, context)
        client = self._http2_clients[tls]
        # A short request has arrived as a whole. It can be sent again if an endpoint ends before it reads it.
        complete_body = body.take_buffered() if isinstance(body, StreamBody) and body.ended else None
        content = b"" if body is None else body if complete_body is None else complete_body

        async def send_request(endpoint: Endpoint) -> Http2Response:
            host_port = endpoint.address, endpoint.port
            try:
                connection = await client.get_connection(*host_port)
            except NotHttp2, ssl.SSLError:
                raise
            except (OSError, TimeoutError) as error:
                raise RequestNotSent from error
            try:
                return await connection.request(request.method, target, headers, content)
            except StreamClosed as error:
                if error.is_retryable and isinstance(content, bytes):
                    raise RequestNotSent from error
                raise

        return send_request

    def _build_forwarded_headers(self, request: web.BaseRequest) -> CIMultiDict[str]:
        """The client's end-to-end headers, plus ``X-Forwarded-*`` and ``X-Real-IP``."""
        headers = strip_hop_by_hop(request.headers)
        headers.popall("Expect", None)
        client = request.remote or ""
        headers["X-Forwarded-For"] = extend_forwarded_for(headers, client)
        headers["X-Real-IP"] = client
        headers["X-Forwarded-Proto"] = "https" if request.secure else "http"
        headers["X-Forwarded-Host"] = request.host
        return add_upgrade_headers(headers, get_upgrade_protocol(request.headers))


async def _send_and_discard(send: RequestSender, endpoint: Endpoint) -> None:
    """Send a mirrored request and discard its response or error."""
    try:
        async with asyncio.timeout(MIRROR_SECONDS), await send(endpoint) as response:
            async for _ in response.content.iter_any():
                pass
    except RequestNotSent, aiohttp.ClientError, OSError:
        return


async def _stream_response(
    request: web.BaseRequest, response: aiohttp.ClientResponse | Http2Response, changes: ForwardingChanges | None
) -> web.StreamResponse:
    headers = strip_hop_by_hop(response.headers)
    if changes is not None:
        changes.response(headers)
    if isinstance(response, aiohttp.ClientResponse) and response.status == SWITCHING_PROTOCOLS:
        return await tunnel_upgrade(
            request, response, add_upgrade_headers(headers, get_upgrade_protocol(response.headers))
        )
    client_response = web.StreamResponse(status=response.status, reason=response.reason, headers=headers)
    try:
        await client_response.prepare(request)
        async for chunk in response.content.iter_any():
            await client_response.write(chunk)
        if not isinstance(response, aiohttp.ClientResponse) and request.version.major > 1:
            cast("StreamProtocolAdapter", request.protocol).trailers = response.content.trailers
        await client_response.write_eof()
    except (aiohttp.ClientPayloadError, StreamClosed) as error:
        # The response has begun, so closing the connection is the only way to report that it is incomplete.
        if isinstance(error, StreamClosed) and request.version.major > 1:
            raise  # the HTTP/2 server then resets this stream only, with the same error code
        client_response.force_close()
        if request.transport is not None:
            request.transport.close()
    return client_response
