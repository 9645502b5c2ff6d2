"""The HTTPS calls to webhooks, over connections that are kept open.

``aiohttp`` is imported with the first call, because most clusters have no webhooks.
"""

import io
import ssl
from collections.abc import Callable
from contextlib import AbstractContextManager, nullcontext
from functools import lru_cache
from typing import TYPE_CHECKING, Any
from urllib.parse import urlsplit

from actors import Clock
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.addresses import format_url_host
from orchestrator.apimachinery.quoting import quote
from orchestrator.apiserver.admission.webhooks.configurations import WebhookAddress
from orchestrator.apiserver.admission.webhooks.denials import CallFailed
from orchestrator.apiserver.admission.webhooks.endpoints import EndpointResolver
from orchestrator.apiserver.outbound import MAX_REDIRECTS, find_local_redirect
from orchestrator.http.environment_proxy import find_proxy
from orchestrator.pki.client_context import create_client_context
from orchestrator.pki.self_issued import trust_self_issued

if TYPE_CHECKING:
    import aiohttp

MAX_CONNECTIONS = 512
"""The most open connections to all webhooks together. Further calls wait, within their timeout."""
IDLE_SECONDS = 90.0
"""How long an unused connection is kept, as in Kubernetes."""
MAX_RESPONSE_BYTES = 16 * 1024 * 1024
"""The size limit of a response. Its patch may replace an object of the maximum size, and base64 adds a third."""
MAX_PLAIN_BYTES = 512 * 1024
"""Request bodies above this size are sent in chunks, so that other tasks run meanwhile."""
MAX_TLS_CONTEXTS = 256

HEADERS = {
    "Content-Type": "application/json",
    "Accept": "application/json, */*",
    "User-Agent": "kube-apiserver-admission",
}
STATUS_TEXTS = {
    400: "the server rejected our request for an unknown reason",
    401: "the server has asked for the client to provide credentials",
    404: "the server could not find the requested resource",
    405: "the server does not allow this method on the requested resource",
    429: "the server has received too many requests and has asked us to try again later",
    503: "the server is currently unable to handle the request",
    504: "the server was unable to return a response in the time allotted, but may still be processing the request",
}
"""The error text of Kubernetes' client for each HTTP status code, used if the response has no Status."""


class WebhookClient:
    """The HTTPS client for admission and conversion webhooks. Each server has one."""

    def __init__(self, endpoints: EndpointResolver, clock: Clock) -> None:
        self._endpoints = endpoints
        self._outside: Callable[[], AbstractContextManager[None]] = getattr(clock, "outside", nullcontext)
        """Keeps a virtual clock from advancing while a webhook, which runs in real time, works."""
        self._session: aiohttp.ClientSession | None = None

    async def close(self) -> None:
        session, self._session = self._session, None
        if session is not None:
            await session.close()

    async def post(self, address: WebhookAddress, timeout_seconds: int, body: bytes) -> bytes:
        """The body of the response. Raises ``CallFailed`` within the timeout."""
        url = f"{url_of(address)}?timeout={timeout_seconds}s"
        try:
            with self._outside():
                return await self._post_with_retry(address, url, timeout_seconds, body)
        except CallFailed:
            raise
        except Exception as error:
            raise CallFailed(f'Post "{url}": {describe_call_error(error)}') from error

    async def _post_with_retry(self, address: WebhookAddress, url: str, seconds: int, body: bytes) -> bytes:
        import aiohttp

        session = self._ensure_session()
        options: dict[str, Any] = {"ssl": get_cached_tls_context(address.authorities), "headers": HEADERS}
        options["timeout"] = aiohttp.ClientTimeout(total=seconds)
        target = url
        if address.service:
            host, port = await self._endpoints.choose_endpoint(address.namespace, address.service, address.port)
            name = get_tls_server_name(address)
            options["server_hostname"] = name
            options["headers"] = HEADERS | {"Host": f"{name}:{address.port}"}
            target = url.replace(f"{name}:{address.port}", f"{format_url_host(host)}:{port}", 1)
        else:
            options["proxy"] = find_proxy(url)
        try:
            return await _post_and_read(session, target, body, options)
        except aiohttp.ServerDisconnectedError, ConnectionResetError:
            return await _post_and_read(session, target, body, options)  # retry: the webhook closed an idle connection
        except aiohttp.ClientHttpProxyError as error:  # Its text has the proxy's URL, which may contain a password.
            raise CallFailed(f'Post "{url}": the proxy answered {error.status}') from error
        except aiohttp.ClientConnectorCertificateError as error:
            place, hostname = (error.host, error.port or 443), options.get("server_hostname")
            if not await trust_self_issued(
                options["ssl"], address.authorities, place, hostname, error.certificate_error
            ):
                raise
            return await _post_and_read(session, target, body, options)
        except aiohttp.ClientConnectorError:
            self._endpoints.invalidate(address.namespace, address.service, address.port)
            raise

    def _ensure_session(self) -> aiohttp.ClientSession:
        if self._session is None:
            import aiohttp

            from orchestrator.http.client_response import LosslessResponse

            connector = aiohttp.TCPConnector(limit=MAX_CONNECTIONS, keepalive_timeout=IDLE_SECONDS)
            self._session = aiohttp.ClientSession(
                connector=connector, cookie_jar=aiohttp.DummyCookieJar(), response_class=LosslessResponse
            )
        return self._session


async def _post_and_read(session: aiohttp.ClientSession, url: str, body: bytes, options: dict[str, Any]) -> bytes:
    for _ in range(MAX_REDIRECTS + 1):
        data = body if len(body) <= MAX_PLAIN_BYTES else io.BytesIO(body)
        async with session.post(url, data=data, allow_redirects=False, **options) as response:
            content = bytearray()
            async for chunk in response.content.iter_any():
                content += chunk
                if len(content) > MAX_RESPONSE_BYTES:
                    raise CallFailed(f"the response has more than {MAX_RESPONSE_BYTES} bytes")
        if 200 <= response.status <= 206:
            return bytes(content)
        # A webhook behind a Service knows the name in the Host header, and not the address in ``url``.
        address = urlsplit(url)
        named_url = address._replace(netloc=response.request_info.headers["Host"]).geturl()
        moved = find_local_redirect(named_url, response.status, response.headers.get("Location", ""))
        if moved is None:
            break
        url = urlsplit(moved)._replace(netloc=address.netloc).geturl()
    raise CallFailed(describe_http_error(response.status, bytes(content)))


def describe_http_error(code: int, body: bytes) -> str:
    if code == 500:
        body_text = body[:2048].decode(errors="replace").strip() or "unknown"
        return f"an error on the server ({quote(body_text)}) has prevented the request from succeeding"
    return STATUS_TEXTS.get(
        code, f"the server responded with the status code {code} but did not return more information"
    )


def get_tls_server_name(address: WebhookAddress) -> str:
    """The name in the certificate of a webhook that is reached through a Service."""
    return f"{address.service}.{address.namespace}.svc"


def url_of(address: WebhookAddress) -> str:
    return f"https://{get_tls_server_name(address)}:{address.port}{address.path}" if address.service else address.url


@lru_cache(MAX_TLS_CONTEXTS)
def get_cached_tls_context(authorities: bytes) -> ssl.SSLContext:
    """Returns the cached TLS context that trusts ``authorities``. Raises ``CallFailed``."""
    return new_tls_context(authorities)


def new_tls_context(authorities: bytes) -> ssl.SSLContext:
    """Verifies as Go does: the common name is ignored, and a server certificate that is in the bundle is trusted.

    Raises ``CallFailed``.
    """
    try:
        context = create_client_context(authorities.decode("ascii", "replace") or None)
    except (ssl.SSLError, ValueError) as error:
        raise CallFailed("unable to load root certificates: unable to parse bytes as PEM block") from error
    context.hostname_checks_common_name = False
    return context


def describe_call_error(error: Exception) -> str:
    """Describes a failed call with the messages of Go's HTTP client."""
    import aiohttp

    match error:
        case TimeoutError():
            return "context deadline exceeded"
        case aiohttp.ClientConnectorCertificateError():
            return f"tls: failed to verify certificate: x509: {_describe_certificate_error(error.certificate_error)}"
        case aiohttp.ClientConnectorDNSError():
            return f"dial tcp: lookup {error.host}: no such host"
        case aiohttp.ClientConnectorError():
            reason = "connection refused" if isinstance(error.os_error, ConnectionRefusedError) else str(error.os_error)
            return f"dial tcp {error.host}:{error.port}: connect: {reason}"
        case aiohttp.ServerDisconnectedError():
            return "EOF"
        case errors.StatusError():
            return error.message
    return str(error) or type(error).__name__


def _describe_certificate_error(error: Exception) -> str:
    code = getattr(error, "verify_code", 0)
    if code in (9, 10):
        return "certificate has expired or is not yet valid"
    if code in (62, 64):
        return str(getattr(error, "verify_message", error))
    return "certificate signed by unknown authority"
