"""Calls of etcd's JSON gateway, in which keys and values are in base64."""

from __future__ import annotations

import base64
import io
import ssl
from collections.abc import Sequence
from typing import Any

import aiohttp
import msgspec

UNCERTAIN = (1, 4, 14)
"""Codes of gRPC: cancelled, deadline exceeded, unavailable. The call may still be done."""


class EtcdRefused(Exception):
    """etcd refused the call. Nothing was done."""


class OutcomeUnknown(Exception):
    """There was no response: the call may have been done, or may be done later."""


class EtcdClient:
    """Uses the first of ``endpoints`` that answers within ``seconds``."""

    def __init__(self, endpoints: Sequence[str], tls: ssl.SSLContext | None, seconds: float) -> None:
        self._endpoints = [endpoint if "://" in endpoint else f"http://{endpoint}" for endpoint in endpoints]
        self._tls = tls
        self._timeout = aiohttp.ClientTimeout(total=seconds)
        self._http: aiohttp.ClientSession | None = None

    async def open(self) -> None:
        if self._http is None:
            connector = aiohttp.TCPConnector(ssl=self._tls or self._create_default_tls_context())
            self._http = aiohttp.ClientSession(connector=connector, timeout=self._timeout)

    def _create_default_tls_context(self) -> ssl.SSLContext | bool:
        """Trusts the system's authorities. aiohttp's own context verifies differently since Python 3.13."""
        if not any(endpoint.startswith("https:") for endpoint in self._endpoints):
            return True
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
        context.load_default_certs()
        return context

    async def close(self) -> None:
        http, self._http = self._http, None
        if http is not None:
            await http.close()

    async def call(self, path: str, body: Any, *, safe: bool = False) -> Any:
        """Send a request to the gateway and return the decoded response. Raises ``EtcdRefused`` and ``OutcomeUnknown``.

        A ``safe`` call that gets no response is repeated at the next endpoint.
        """
        if self._http is None:
            raise OutcomeUnknown("the store is closed")
        data = msgspec.json.encode(body)
        for is_last in (*[False] * (len(self._endpoints) - 1), True):
            endpoint = self._endpoints[0]
            url = f"{endpoint}/v3/{path}"
            try:
                async with self._http.post(url, data=io.BytesIO(data)) as response:
                    response_body = await response.read()
                return _parse_response(response_body, url)
            except (TimeoutError, aiohttp.ClientError) as error:
                if self._endpoints[0] == endpoint:  # Otherwise another call has already moved on.
                    self._endpoints.append(self._endpoints.pop(0))
                if is_last or not safe:
                    raise OutcomeUnknown(f"no response from {url}: {str(error) or type(error).__name__}") from error
        raise AssertionError("the last attempt returns or raises")


def _parse_response(body: bytes, url: str) -> Any:
    try:
        response = msgspec.json.decode(body)
    except msgspec.DecodeError as error:
        raise OutcomeUnknown(f"expected JSON of {url}, found {body[:80]!r}") from error
    if "error" in response or ("code" in response and "message" in response):
        message = str(response.get("message") or response["error"])
        raise OutcomeUnknown(f"{url}: {message}") if response.get("code") in UNCERTAIN else EtcdRefused(message)
    return response


def build_put(key: bytes, value: bytes = b"", lease: int = 0) -> Any:
    """The operation that stores ``value``, for as long as ``lease`` lasts."""
    return {"request_put": {"key": key, "value": value, "lease": lease}}


def build_comparison(key: bytes, target: str, revision: int) -> Any:
    """The condition that ``key`` was created ("CREATE") or changed last ("MOD") at ``revision``; 0 if it is missing."""
    field = "create_revision" if target == "CREATE" else "mod_revision"
    return {"key": key, "target": target, "result": "EQUAL", field: revision}


def decode_value(key_value: Any) -> bytes:
    """The value of a key in a response."""
    return base64.b64decode(key_value.get("value", ""))


def decode_key(key_value: Any) -> bytes:
    """The key in a response."""
    return base64.b64decode(key_value["key"])
