"""Calls of etcd's JSON gateway, in which keys and values are in base64."""

import asyncio
import base64
import io
import ssl
from collections.abc import Sequence
from typing import Any
from urllib.parse import unquote

import aiohttp
import msgspec

UNCERTAIN = (1, 2, 4, 13, 14)
"""Codes of gRPC: cancelled, unknown, deadline exceeded, internal, unavailable. The call may still be done."""
LEARNER = "not supported for learner"
"""The code of this refusal depends on etcd's version."""
TOKEN_REFUSALS = (
    "invalid auth token",
    "revision of auth store is old",
    "revision in header is old",
    "user name is empty",
)
"""etcd's messages for a token that has expired, is older than a change of the permissions, or is missing."""
REQUIRE_LEADER = {"Grpc-Metadata-Hasleader": "true"}
"""Makes a member without a quorum refuse a call at once."""


class EtcdRefused(Exception):
    """etcd refused the call. Nothing was done."""


class OutcomeUnknown(Exception):
    """There was no response: the call may have been done, or may be done later."""


class TokenRefused(EtcdRefused):
    """etcd asks for a new token. Nothing was done."""


def create_tls_context(authorities: str | None = None) -> ssl.SSLContext:
    """Trusts the file ``authorities``, or those of the system. Python's own context refuses some that Go accepts."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
    if authorities is None:
        context.load_default_certs()
    else:
        context.load_verify_locations(authorities)
    return context


class EtcdClient:
    """Uses the first of ``endpoints`` that serves a call within ``seconds``.

    A user and a password in one endpoint apply to all of them.
    """

    def __init__(self, endpoints: Sequence[str], tls: ssl.SSLContext | None, seconds: float) -> None:
        self._endpoints: list[str] = []
        self._credentials: dict[str, str] = {}
        for endpoint in endpoints:
            scheme, _, authority = (endpoint if "://" in endpoint else f"http://{endpoint}").partition("://")
            user_info, _, address = authority.rpartition("@")
            self._endpoints.append(f"{scheme}://{address}")
            if user_info:
                user, _, password = user_info.partition(":")
                self._credentials = {"name": unquote(user), "password": unquote(password)}
        self.name = f"etcd {', '.join(self._endpoints)}"
        """Names the endpoints without the password."""
        self._tls = tls
        self._timeout = aiohttp.ClientTimeout(total=seconds)
        self._http: aiohttp.ClientSession | None = None
        self._token = ""
        self._authentication = asyncio.Lock()

    async def open(self) -> None:
        if self._http is None:
            connector = aiohttp.TCPConnector(ssl=self._tls or self._create_default_tls_context())
            self._http = aiohttp.ClientSession(connector=connector, timeout=self._timeout, headers=REQUIRE_LEADER)

    def _create_default_tls_context(self) -> ssl.SSLContext | bool:
        is_secure = any(endpoint.startswith("https:") for endpoint in self._endpoints)
        return create_tls_context() if is_secure else True

    async def close(self) -> None:
        http, self._http = self._http, None
        if http is not None:
            await http.close()

    async def call(self, path: str, body: Any, *, safe: bool = False) -> Any:
        """Send a request to the gateway and return the decoded response. Raises ``EtcdRefused`` and ``OutcomeUnknown``.

        If a member does not serve a call, further calls go to the next endpoint, and a ``safe`` call is repeated there.
        """
        data = msgspec.json.encode(body)
        for is_last in (*[False] * (len(self._endpoints) - 1), True):
            endpoint = self._endpoints[0]
            try:
                return await self._post_as_user(endpoint, path, data)
            except OutcomeUnknown:
                if self._endpoints[0] == endpoint:  # Otherwise another call has already moved on.
                    self._endpoints.append(self._endpoints.pop(0))
                if is_last or not safe:
                    raise
        raise AssertionError("the last attempt returns or raises")

    async def _post_as_user(self, endpoint: str, path: str, data: bytes) -> Any:
        token = self._token
        try:
            return await self._post(endpoint, path, data, token)
        except TokenRefused as refusal:
            if not self._credentials:
                raise EtcdRefused(f"{refusal}; give the endpoint as http://USER:PASSWORD@HOST:PORT") from None
        async with self._authentication:
            if self._token == token:  # Otherwise another call has already got a new one.
                response = await self._post(endpoint, "auth/authenticate", msgspec.json.encode(self._credentials), "")
                self._token = response["token"]
        return await self._post(endpoint, path, data, self._token)

    async def _post(self, endpoint: str, path: str, data: bytes, token: str) -> Any:
        if self._http is None:
            raise OutcomeUnknown("the store is closed")
        url, headers = f"{endpoint}/v3/{path}", {"Authorization": token} if token else None
        try:
            async with self._http.post(url, data=io.BytesIO(data), headers=headers) as response:
                body = await response.read()
        except (TimeoutError, aiohttp.ClientError) as error:
            raise OutcomeUnknown(f"no response from {url}: {str(error) or type(error).__name__}") from error
        return _parse_response(body, url)


def _parse_response(body: bytes, url: str) -> Any:
    try:
        response = msgspec.json.decode(body, type=dict)
    except msgspec.DecodeError as error:
        raise OutcomeUnknown(f"expected JSON of {url}, found {body[:80]!r}") from error
    if "error" not in response and not ("code" in response and "message" in response):
        return response
    status = response["error"] if isinstance(response.get("error"), dict) else response  # A stream nests its error.
    message = str(status.get("message") or response["error"])
    if any(refusal in message for refusal in TOKEN_REFUSALS):
        raise TokenRefused(message)
    if status.get("code", status.get("grpc_code")) in UNCERTAIN or LEARNER in message:
        raise OutcomeUnknown(f"{url}: {message}")
    raise EtcdRefused(message)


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
