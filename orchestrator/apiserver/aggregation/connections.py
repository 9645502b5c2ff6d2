"""Connections to aggregated API servers: their TLS settings, and the headers that say whose request it is."""

import ssl
from collections.abc import Mapping
from functools import lru_cache
from typing import TYPE_CHECKING, Any
from urllib.parse import quote

from multidict import CIMultiDict

from orchestrator.apimachinery.addresses import format_url_host
from orchestrator.apiserver.admission.webhooks.client import new_tls_context
from orchestrator.apiserver.admission.webhooks.denials import CallFailed
from orchestrator.apiserver.aggregation.definition import AggregatedServer
from orchestrator.apiserver.aggregation.front_proxy import EXTRA, GROUP, UID, USER, FrontProxy
from orchestrator.client.protocol import Identity
from orchestrator.pki.client_context import create_client_context
from orchestrator.pki.loading import load_certificate_and_key
from orchestrator.pki.self_issued import trust_self_issued

if TYPE_CHECKING:
    import aiohttp
    from yarl import URL

TOKEN_CHARACTERS = "!#$&'*+^`|"
"""The characters of a header's name (RFC 9110, section 5.6.2) that ``quote`` would escape."""
MAX_CONTEXTS = 256
RESPONSE_SECONDS = 5.0
MAX_DOCUMENT_BYTES = 16 * 1024 * 1024


def set_identity_headers(headers: CIMultiDict[str], identity: Identity) -> CIMultiDict[str]:
    """Replaces any ``X-Remote-`` headers that the client sent with the identity of the authenticated user."""
    for name in {name for name in headers if name.lower().startswith("x-remote-")}:
        headers.popall(name)
    headers.add(USER, identity.user)
    if identity.uid:
        headers.add(UID, identity.uid)
    for group in identity.groups:
        headers.add(GROUP, group)
    for key, values in identity.extra.items():
        for value in values:
            headers.add(EXTRA + quote(key, TOKEN_CHARACTERS), value)
    return headers


def tls_context(authorities: bytes, insecure: bool, proxy: FrontProxy | None) -> ssl.SSLContext:
    """The TLS context for an aggregated API server, trusting the CAs in ``authorities``. Raises ``CallFailed``."""
    return _build_tls_context(authorities, insecure, b"" if proxy is None else proxy.certificate + proxy.key)


@lru_cache(MAX_CONTEXTS)
def _build_tls_context(authorities: bytes, insecure: bool, credentials: bytes) -> ssl.SSLContext:
    context = create_client_context(verify=False) if insecure else new_tls_context(authorities)
    if credentials:
        load_certificate_and_key(context, credentials)
    return context


def format_server_url(address: tuple[str, int]) -> str:
    """The URL of a server at a host and port."""
    host, port = address
    return f"https://{format_url_host(host)}:{port}"


async def fetch_as_user(
    server: AggregatedServer,
    address: tuple[str, int],
    path: str,
    identity: Identity,
    proxy: FrontProxy | None,
    *,
    query: Mapping[str, str] | None = None,
    method: str = "GET",
    body: bytes | None = None,
) -> tuple[int, bytes]:
    """The code and body of the response. Raises ``CallFailed``, aiohttp's errors and ``OSError``.

    The ``body`` of the request is JSON; for the method PATCH it is a merge patch.
    """
    import aiohttp
    from yarl import URL

    from orchestrator.http.client_response import LosslessResponse

    headers = set_identity_headers(CIMultiDict({"Accept": "application/json"}), identity)
    if body is not None:
        headers["Content-Type"] = "application/merge-patch+json" if method == "PATCH" else "application/json"
    url = URL(format_server_url(address) + path, encoded=True).with_query(query)
    tls = tls_context(server.authorities, server.insecure, proxy)
    options: dict[str, Any] = {"headers": headers, "ssl": tls, "server_hostname": server.host, "data": body}
    timeout = aiohttp.ClientTimeout(total=RESPONSE_SECONDS)
    async with aiohttp.ClientSession(timeout=timeout, response_class=LosslessResponse) as session:
        try:
            return await _send_and_read(session, method, url, options)
        except aiohttp.ClientConnectorCertificateError as error:
            if not await trust_self_issued(tls, server.authorities, address, server.host, error.certificate_error):
                raise
            return await _send_and_read(session, method, url, options)


async def _send_and_read(
    session: aiohttp.ClientSession, method: str, url: URL, options: Mapping[str, Any]
) -> tuple[int, bytes]:
    async with session.request(method, url, allow_redirects=False, **options) as response:
        body = bytearray()
        async for chunk in response.content.iter_any():
            body += chunk
            if len(body) > MAX_DOCUMENT_BYTES:
                raise CallFailed(f"the response has more than {MAX_DOCUMENT_BYTES} bytes")
        return response.status, bytes(body)
