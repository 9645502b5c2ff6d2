"""Forwards an HTTP request to the backend of a ``proxy`` subresource, and streams the response back.

Each request has its own connection to the backend. When the client disconnects, aiohttp cancels the request's handler,
which closes that connection.
"""

import posixpath
import ssl
from urllib.parse import quote

import aiohttp
from aiohttp import web
from multidict import CIMultiDict
from yarl import URL

from actors import Actor
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.addresses import format_url_host
from orchestrator.apiserver.admission.webhooks.client import describe_call_error
from orchestrator.apiserver.frontend_messages import Backend
from orchestrator.apiserver.streaming.addresses import UNREACHABLE
from orchestrator.apiserver.streaming.headers import (
    build_backend_headers,
    build_upgrade_headers,
    filter_response_headers,
)
from orchestrator.apiserver.streaming.links import MAX_HTML_BYTES, LinkRewriter
from orchestrator.http.headers import get_upgrade_protocol
from orchestrator.http.proxying import AUTO_HEADERS, make_proxy_session, send_100_continue, tunnel_upgrade

CONNECT_SECONDS = 30.0
UNESCAPED = "/$&+,:;=@~"
"""Reserved characters that Go leaves as they are in the path of a URL."""
SWITCHING_PROTOCOLS = 101


async def forward_to_backend(
    actor: Actor, request: web.BaseRequest, backend: Backend, prefix: str, rest: str
) -> web.StreamResponse:
    """Serve the request. ``prefix`` is the path up to and including ``/proxy``, ``rest`` the path of the backend.

    Raises ServiceUnavailable if the backend cannot be reached.
    """
    host = format_url_host(backend.host)
    default = 443 if backend.scheme == "https" else 80
    authority = host if backend.port == default else f"{host}:{backend.port}"
    path = normalize_path(rest)
    query = request.rel_url.raw_query_string
    url = URL(f"{backend.scheme}://{authority}{quote(path, UNESCAPED)}{'?' if query else ''}{query}", encoded=True)
    headers = build_backend_headers(request.headers, request.remote or "", {"X-Forwarded-Uri": quote(prefix + path)})
    return await relay_request(actor, request, url, headers, LinkRewriter(prefix, authority, request.host))


async def relay_request(
    actor: Actor,
    request: web.BaseRequest,
    url: URL,
    headers: CIMultiDict[str],
    rewriter: LinkRewriter | None,
    *,
    tls: ssl.SSLContext | None = None,
    server_name: str | None = None,
) -> web.StreamResponse:
    """Send the request to ``url`` and stream the response back. If ``rewriter`` is None, its links stay as they are.

    If ``tls`` is None, the server's certificate is not verified. Raises ServiceUnavailable if the server cannot be
    reached.
    """
    await send_100_continue(request)
    async with make_proxy_session(CONNECT_SECONDS, force_close=True) as session:
        try:
            response = await session.request(
                request.method,
                url,
                headers=headers,
                data=request.content if request.body_exists else None,
                allow_redirects=False,
                skip_auto_headers=AUTO_HEADERS,
                ssl=tls or False,  # as upstream: pods have no certificate that could be verified
                server_hostname=server_name,
            )
        except (aiohttp.ClientError, OSError) as error:
            raise errors.service_unavailable(UNREACHABLE + describe_call_error(error)) from error
        async with response:
            if get_upgrade_protocol(request.headers) and response.status < 400:
                return await _switch_protocols(request, response)
            return await _stream_response(actor, request, response, rewriter)


def normalize_path(path: str) -> str:
    """The absolute path without dot segments; a trailing slash stays."""
    clean = posixpath.normpath(path or "/")
    return clean + "/" if path.endswith("/") and clean != "/" else clean


async def _switch_protocols(request: web.BaseRequest, response: aiohttp.ClientResponse) -> web.StreamResponse:
    """Connect the client with the backend, which has accepted the upgrade. Raises a Status with code 500 if not."""
    if response.status != SWITCHING_PROTOCOLS or response.connection is None:
        raise errors.status(500, "", f"invalid upgrade response: status code {response.status}")
    return await tunnel_upgrade(request, response, build_upgrade_headers(response.headers))


async def _stream_response(
    actor: Actor, request: web.BaseRequest, response: aiohttp.ClientResponse, rewriter: LinkRewriter | None
) -> web.StreamResponse:
    headers = filter_response_headers(response.headers)
    location = headers.get("Location", "")
    if location and rewriter is not None:
        headers["Location"] = rewriter.rewrite_url(location)
    is_page = (
        rewriter is not None and not location and response.content_type == "text/html" and request.method != "HEAD"
    )
    if is_page:
        headers.popall("Content-Length", None)
    client_response = web.StreamResponse(status=response.status, reason=response.reason, headers=headers)
    try:
        start = await _read_rewritten_page(actor, response, rewriter) if is_page and rewriter else b""
        await client_response.prepare(request)
        if start:
            await client_response.write(start)
        async for chunk in response.content.iter_any():
            await client_response.write(chunk)
        await client_response.write_eof()
    except aiohttp.ClientPayloadError:
        # The response has begun, so closing the connection is the only way to report that it is incomplete.
        if request.transport is not None:
            request.transport.close()
        client_response.force_close()
    return client_response


async def _read_rewritten_page(actor: Actor, response: aiohttp.ClientResponse, rewriter: LinkRewriter) -> bytes:
    """The rewritten document; or, if it is too large, its unchanged beginning."""
    data = bytearray()
    async for chunk in response.content.iter_any():
        data += chunk
        if len(data) > MAX_HTML_BYTES:
            return bytes(data)
    encoding = response.headers.get("Content-Encoding", "").lower()
    return await actor.context.blocking(rewriter.rewrite_body, bytes(data), encoding)
