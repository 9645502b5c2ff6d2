"""HTTPS calls to the services that help to authenticate and authorize users.

``aiohttp`` is imported with the first call, because most clusters have no such services.
"""

import asyncio
import ssl
from collections.abc import Callable, Mapping
from contextlib import AbstractContextManager, nullcontext
from errno import ECONNRESET
from typing import TYPE_CHECKING
from urllib.parse import urljoin, urlsplit

from actors import Clock
from orchestrator.http.environment_proxy import find_proxy

if TYPE_CHECKING:
    import aiohttp

MAX_RESPONSE_BYTES = 4 * 1024 * 1024
MAX_REDIRECTS = 10
REDIRECT_CODES = (301, 302, 303, 307, 308)


class CallError(Exception):
    """The service did not respond as expected; the message says why. ``status`` is 0 if it did not respond."""

    def __init__(self, message: str, status: int = 0) -> None:
        super().__init__(message)
        self.status = status


class TransientCallError(CallError):
    """A failure that kube-apiserver retries: a broken connection, 429, ``Retry-After``, or 5xx other than 503."""


class OutboundClient:
    """The HTTPS client for calls to external services. Each server has one."""

    def __init__(self, clock: Clock) -> None:
        self.clock = clock
        self._outside: Callable[[], AbstractContextManager[None]] = getattr(clock, "outside", nullcontext)
        """Keeps a virtual clock from advancing while a service, which runs in real time, works."""
        self._session: aiohttp.ClientSession | None = None

    async def close(self) -> None:
        session, self._session = self._session, None
        if session is not None:
            await session.close()

    async def request_bytes(
        self,
        url: str,
        tls: ssl.SSLContext | bool,
        seconds: float,
        data: bytes | None = None,
        headers: Mapping[str, str] | None = None,
    ) -> bytes:
        """POST the JSON text ``data``, or GET without it, and return the body of the response. Raises ``CallError``."""
        import aiohttp

        method = "GET" if data is None else "POST"
        try:
            with self._outside():
                async with asyncio.timeout(seconds), await self._send(method, url, tls, data, headers) as response:
                    content = await response.content.read(MAX_RESPONSE_BYTES + 1)
                    while len(content) <= MAX_RESPONSE_BYTES and (chunk := await response.content.readany()):
                        content += chunk
        except aiohttp.ClientHttpProxyError as error:  # Its text has the proxy's URL, which may contain a password.
            raise CallError(f"{method} {url}: the proxy answered {error.status}") from error
        except (aiohttp.ClientError, TimeoutError, OSError, ValueError) as error:
            is_reset = isinstance(error, aiohttp.ServerDisconnectedError) or getattr(error, "errno", 0) == ECONNRESET
            raise (TransientCallError if is_reset else CallError)(
                f"{method} {url}: {str(error) or type(error).__name__}"
            ) from error
        is_success = response.status == 200 if data is None else 200 <= response.status <= 206
        if not is_success or len(content) > MAX_RESPONSE_BYTES:
            status = response.status
            is_transient = status == 429 or (status >= 500 and status != 503) or "Retry-After" in response.headers
            kind = TransientCallError if is_transient else CallError
            raise kind(f"{method} {url}: the server answered {status} with {len(content)} bytes", status)
        return bytes(content)

    async def _send(
        self, method: str, url: str, tls: ssl.SSLContext | bool, data: bytes | None, headers: Mapping[str, str] | None
    ) -> aiohttp.ClientResponse:
        """Send a request. Redirects are followed only to HTTPS, and with a body only on the same server."""
        import aiohttp

        from orchestrator.http.client_response import LosslessResponse

        if self._session is None:
            self._session = aiohttp.ClientSession(
                cookie_jar=aiohttp.DummyCookieJar(), timeout=aiohttp.ClientTimeout(), response_class=LosslessResponse
            )
        all_headers = {"Accept": "application/json", "Content-Type": "application/json", **(headers or {})}
        target = url
        for _ in range(MAX_REDIRECTS + 1):
            response = await self._session.request(
                method, target, data=data, headers=all_headers, ssl=tls, proxy=find_proxy(target), allow_redirects=False
            )
            location = response.headers.get("Location")
            if response.status not in REDIRECT_CODES or not location:
                return response
            if (data is not None or headers) and find_local_redirect(target, response.status, location) is None:
                return response
            response.close()
            target = urljoin(target, location)
            if urlsplit(target).scheme != "https":
                raise CallError(f"{method} {url}: the server redirects to {target}, which does not use HTTPS")
        raise CallError(f"{method} {url}: the server redirects more than {MAX_REDIRECTS} times")


def find_local_redirect(url: str, code: int, location: str) -> str | None:
    """The URL at which to repeat a POST to ``url``, if the response redirects it within the same server.

    Web frameworks do that to add or remove a final slash. No other server may get the contents of a review.
    """
    old, new = urlsplit(url), urlsplit(urljoin(url, location))
    is_local = (old.scheme, old.hostname, old.port or 443) == (new.scheme, new.hostname, new.port or 443)
    return new.geturl() if code in (307, 308) and location and is_local else None
