"""HTTPS calls to the services that help to authenticate and authorize users.

``aiohttp`` is imported with the first call, because most clusters have no such services.
"""

from __future__ import annotations

import ssl
from collections.abc import Callable, Mapping
from contextlib import AbstractContextManager, nullcontext
from typing import TYPE_CHECKING, Any

import orjson

from actors import Clock

if TYPE_CHECKING:
    import aiohttp

MAX_RESPONSE_BYTES = 4 * 1024 * 1024


class CallError(Exception):
    """The service did not respond as expected; the message says why."""


class OutboundClient:
    """The HTTPS client for calls to external services. Each server has one."""

    def __init__(self, clock: Clock) -> None:
        self._outside: Callable[[], AbstractContextManager[None]] = getattr(clock, "outside", nullcontext)
        """Keeps a virtual clock from advancing while a service, which runs in real time, works."""
        self._session: aiohttp.ClientSession | None = None

    async def close(self) -> None:
        session, self._session = self._session, None
        if session is not None:
            await session.close()

    async def request_json(
        self,
        url: str,
        tls: ssl.SSLContext | bool,
        seconds: float,
        body: Mapping[str, Any] | None = None,
        headers: Mapping[str, str] | None = None,
    ) -> dict[str, Any]:
        """POST ``body``, or GET without one, and return the JSON object of the response. Raises ``CallError``."""
        content = await self.request_bytes(url, tls, seconds, None if body is None else orjson.dumps(body), headers)
        method = "GET" if body is None else "POST"
        try:
            document = orjson.loads(content)
        except orjson.JSONDecodeError as error:
            raise CallError(f"{method} {url}: the response is not JSON") from error
        if not isinstance(document, dict):
            raise CallError(f"{method} {url}: expected a JSON object, found {type(document).__name__}")
        return document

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

        if self._session is None:
            self._session = aiohttp.ClientSession(cookie_jar=aiohttp.DummyCookieJar())
        request_headers = {"Accept": "application/json", "Content-Type": "application/json", **(headers or {})}
        options: dict[str, Any] = {
            "ssl": tls,
            "timeout": aiohttp.ClientTimeout(total=seconds),
            "headers": request_headers,
        }
        method = "GET" if data is None else "POST"
        try:
            with self._outside():
                async with self._session.request(method, url, data=data, allow_redirects=False, **options) as response:
                    content = await response.content.read(MAX_RESPONSE_BYTES + 1)
                    while len(content) <= MAX_RESPONSE_BYTES and (chunk := await response.content.readany()):
                        content += chunk
        except (aiohttp.ClientError, TimeoutError, OSError) as error:
            raise CallError(f"{method} {url}: {error or type(error).__name__}") from error
        if not 200 <= response.status < 300 or len(content) > MAX_RESPONSE_BYTES:
            raise CallError(f"{method} {url}: the server answered {response.status} with {len(content)} bytes")
        return bytes(content)
