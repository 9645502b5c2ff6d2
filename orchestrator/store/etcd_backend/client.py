"""A client of etcd. A call has one response, a watch a stream of responses.

Every request can go to etcd's JSON gateway, but the gateway more than doubles etcd's work. So the watch tries gRPC
first. While that watch runs, its connection also carries conditional writes and requests for the revision.
"""

from __future__ import annotations

import asyncio
import ssl
from collections.abc import AsyncGenerator, Callable, Sequence
from contextlib import aclosing, suppress
from typing import Any, cast
from urllib.parse import urlsplit

import aiohttp
import msgspec
import orjson

from actors.delays import compute_delay
from actors.log import Log
from orchestrator.http.grpc_client import NOT_PROCESSED, OK, GrpcCall, GrpcConnection, open_grpc_connection
from orchestrator.http.http1_client import ConnectionPool, RequestNotSent, get_connect_seconds
from orchestrator.store.etcd_backend import messages
from orchestrator.store.etcd_backend.encoding import DEFAULT_PREFIX, REQUESTS_PREFIX, encode_key
from orchestrator.store.etcd_backend.messages import WatchResponse
from orchestrator.store.etcd_backend.revision_offset import shift_document, shift_revision, shift_watch_response
from orchestrator.store.etcd_backend.settings import EtcdSettings

CALL_SECONDS = 10.0
INDETERMINATE_CODES = frozenset((1, 4, 14))
"""The gRPC codes Canceled, DeadlineExceeded and Unavailable, as after a change of the leader.

The call's outcome is unknown.
"""
REFUSAL_CODES = frozenset((NOT_PROCESSED, 3, 5, 7, 8, 9, 12, 16))
"""The gRPC codes that prove that a call had no effect: InvalidArgument, NotFound, PermissionDenied, ResourceExhausted,
FailedPrecondition, Unimplemented and Unauthenticated."""
COMPACTED = "etcdserver: mvcc: required revision has been compacted"
FUTURE_REVISION = "etcdserver: mvcc: required revision is a future revision"
PERMISSION_DENIED = "etcdserver: permission denied"
NO_SPACE = "etcdserver: mvcc: database space exceeded"
NO_LEASE = "etcdserver: requested lease not found"
LEASE_EXISTS = "etcdserver: lease already exists"
TOKEN_ERRORS = ("etcdserver: invalid auth token", "etcdserver: revision of auth store is old")
"""The errors for a token that has expired, or that was issued before a restart of etcd or a change of its users."""
ENDPOINT_ERRORS = ("etcdserver: rpc not supported for learner", "etcdserver: not capable")
"""The errors with which a member refuses a call that another member would serve. Their codes vary between versions."""
ALL_KEYS = {"key": "AA==", "range_end": "AA=="}

Json = dict[str, Any]

log = Log(name="orchestrator.store.etcd")


class EtcdRefused(Exception):
    """etcd refused the call. Nothing was done."""

    def __init__(self, message: str) -> None:
        super().__init__(message)
        self.message = message


class ForeignResponse(EtcdRefused):
    """Another server than etcd has answered, such as a proxy whose member is down."""


class EtcdUnavailable(Exception):
    """No endpoint could be reached. Nothing was done."""


class EtcdOutcomeUnknown(Exception):
    """The connection or the leader was lost during the call: it may or may not have been done."""


class EtcdCompacted(Exception):
    """A watch asked for a revision that is compacted. ``revision`` is the oldest one that is kept."""

    def __init__(self, revision: int) -> None:
        super().__init__(f"compacted at {revision}")
        self.revision = revision


class EtcdClient:
    """Uses the first of ``endpoints`` that answers, and switches to the next only when that one fails."""

    def __init__(self, endpoints: list[str], settings: EtcdSettings | None = None) -> None:
        self._settings = settings or EtcdSettings()
        scheme = "https" if self._settings.list_tls_files() else "http"
        self._endpoints = [
            ConnectionPool(endpoint if "://" in endpoint else f"{scheme}://{endpoint}", self._load_tls_context)
            for endpoint in endpoints
        ]
        self._tls_cache: tuple[list[int], ssl.SSLContext] | None = None
        """The TLS context, with the modification times of its files."""
        self._token = ""
        self._login_lock = asyncio.Lock()
        self.last_failure = ""
        """Why an endpoint failed most recently."""
        self.revision_offset = 0
        """What this client adds to etcd's own revisions."""
        self.watch_fragments = 0
        """Counts the parts of incomplete watch responses. One response can have a thousand large values."""
        self._session: aiohttp.ClientSession | None = None
        self._end_watch: Callable[[], None] | None = None
        self._grpc: GrpcConnection | None = None
        """The connection of the watch, if the watch runs at the first endpoint and leaves room for calls."""
        self._grpc_endpoints: set[ConnectionPool] = set()
        """The endpoints that have answered by gRPC."""

    @property
    def endpoints(self) -> str:
        return ", ".join(pool.url for pool in self._endpoints)

    async def open(self) -> None:
        self._session = aiohttp.ClientSession(auto_decompress=False)

    async def close(self) -> None:
        self.close_watch()
        for endpoint in self._endpoints:
            endpoint.close()
        if self._session is not None:
            await self._session.close()

    async def call(self, path: str, body: Json, *, safe: bool = False, seconds: float | None = None) -> Json:
        """Sends one request to etcd and returns its response.

        ``safe`` means that repeating the call is harmless, and ``seconds`` replaces ``CALL_SECONDS``. Raises
        ``EtcdRefused``, ``EtcdUnavailable`` or ``EtcdOutcomeUnknown``.
        """
        data = orjson.dumps(shift_document(body, -self.revision_offset))
        for _ in range(2 * len(self._endpoints)):
            endpoint = self._endpoints[0]
            try:
                response = await self._post_as_user(endpoint, path, data, seconds or CALL_SECONDS)
                return cast("Json", shift_document(response, self.revision_offset))
            except RequestNotSent as error:
                self._switch_endpoint(endpoint, error)
            except (OSError, EtcdOutcomeUnknown, ForeignResponse) as error:
                if isinstance(error, ForeignResponse) and len(self._endpoints) == 1:
                    raise
                self._switch_endpoint(endpoint, error)
                if not safe:
                    raise EtcdOutcomeUnknown(f"{path} at {endpoint.url}: {error!r}") from error
        raise EtcdUnavailable(f"none of {self.endpoints} answers: {self.last_failure}")

    async def read_revision(self, key: str) -> int:
        """etcd's current revision, from a linearizable read of ``key``. Raises the errors of ``call``."""
        if self._grpc is not None:
            endpoint, request = self._endpoints[0], messages.encode_count_request(key.encode())
            [call] = await self._grpc.call_all(messages.RANGE_METHOD, [request], self._token, CALL_SECONDS)
            if call.status == OK:
                with suppress(messages.MalformedMessage):
                    return messages.decode_revision(call.response) + self.revision_offset
            if call.status not in REFUSAL_CODES:
                self._switch_endpoint(endpoint, EtcdUnavailable(call.reason))
        response = await self.call("kv/range", {"key": encode_key(key), "count_only": True}, safe=True)
        return int(response["header"]["revision"])

    @property
    def has_grpc(self) -> bool:
        return self._grpc is not None

    async def try_writes(self, requests: Sequence[bytes]) -> list[int | None]:
        """Sends the results of ``encode_conditional_write`` concurrently, and returns their revisions.

        None stands for a write that certainly had no effect, for any reason. Raises ``EtcdOutcomeUnknown``.
        """
        if self._grpc is None:
            return [None] * len(requests)
        endpoint = self._endpoints[0]
        calls = await self._grpc.call_all(messages.TXN_METHOD, requests, self._token, CALL_SECONDS)
        try:
            return [self._decode_write(call) for call in calls]
        except ConnectionError as failure:
            error = EtcdOutcomeUnknown(f"a write at {endpoint.url}: {failure}")
            self._switch_endpoint(endpoint, error)
            raise error from None

    def _decode_write(self, call: GrpcCall) -> int | None:
        if call.status in REFUSAL_CODES:
            return None
        if call.status != OK:
            raise ConnectionError(call.reason)
        revision = messages.decode_write_revision(call.response)
        return revision and revision + self.revision_offset

    async def _post_as_user(self, endpoint: ConnectionPool, path: str, data: bytes, seconds: float) -> Json:
        """Sends a request, and repeats it with a new token if etcd no longer accepts the current token."""
        token = self._token or await self._renew_token(endpoint, "")
        try:
            return _parse_response(await endpoint.post(f"/v3/{path}", data, seconds, token))
        except EtcdRefused as error:
            if not token or error.message not in TOKEN_ERRORS:
                raise
        token = await self._renew_token(endpoint, token)
        return _parse_response(await endpoint.post(f"/v3/{path}", data, seconds, token))

    async def _renew_token(self, endpoint: ConnectionPool, stale_token: str) -> str:
        """Logs in, unless another call has replaced ``stale_token`` already. Returns "" if there is no user.

        Raises ``EtcdRefused``, or ``RequestNotSent`` because the caller's own request has not been made.
        """
        if not self._settings.user:
            return ""
        async with self._login_lock:
            if self._token != stale_token:
                return self._token
            if endpoint is not self._endpoints[0]:
                raise RequestNotSent(f"{endpoint.url} has failed")
            try:
                body = orjson.dumps({"name": self._settings.user, "password": self._settings.read_password()})
                response = _parse_response(await endpoint.post("/v3/auth/authenticate", body, CALL_SECONDS))
            except (OSError, EtcdOutcomeUnknown) as error:
                self._switch_endpoint(endpoint, error)
                raise RequestNotSent(f"cannot log in at {endpoint.url}: {error!r}") from error
            self._token = response["token"]
            return self._token

    def _load_tls_context(self) -> ssl.SSLContext:
        """The context for a new connection, rebuilt if a file has changed. Raises ``OSError``."""
        versions = [path.stat().st_mtime_ns for path in self._settings.list_tls_files()]
        if self._tls_cache is None or self._tls_cache[0] != versions:
            self._tls_cache = versions, self._settings.build_tls_context()
        return self._tls_cache[1]

    async def watch(self, start_revision: int) -> AsyncGenerator[WatchResponse, None]:
        """The responses to a watch of all keys.

        Ends by raising ``EtcdCompacted``, ``EtcdRefused`` or ``EtcdUnavailable``.
        """
        endpoint, start_revision = self._endpoints[0], shift_revision(start_revision, -self.revision_offset)
        try:
            # etcd 3.4 reports a stale token of a watch as a missing permission, so each watch gets a new token.
            token = await self._renew_token(endpoint, self._token)
            for open_watch in (self._watch_by_grpc, self._watch_by_gateway):
                if endpoint is self._endpoints[0]:
                    async with aclosing(open_watch(endpoint, start_revision, token)) as responses:
                        async for response in responses:
                            yield _check_watch_response(shift_watch_response(response, self.revision_offset))
        except (aiohttp.ClientError, OSError, RequestNotSent, EtcdOutcomeUnknown, ForeignResponse) as error:
            self._switch_endpoint(endpoint, error)
            raise EtcdUnavailable(f"watching {endpoint.url}: {error!r}") from error
        finally:
            self.close_watch()
        raise EtcdUnavailable(f"{endpoint.url} ended the watch")

    async def _watch_by_grpc(
        self, endpoint: ConnectionPool, start_revision: int, token: str
    ) -> AsyncGenerator[WatchResponse, None]:
        """Ends without a response if the endpoint does not serve gRPC."""
        if urlsplit(endpoint.url).path:
            return  # A proxy serves the gateway below this path, and may serve another etcd at its root.
        connection = await open_grpc_connection(endpoint.url, self._settings.build_tls_context)
        stream = connection.stream_responses(
            messages.WATCH_METHOD, messages.encode_watch_request(start_revision), token, self._count_watch_fragment
        )
        try:
            try:
                async with asyncio.timeout(CALL_SECONDS):
                    responses = await anext(stream)
            except OSError as error:
                if isinstance(error, TimeoutError) and endpoint in self._grpc_endpoints:
                    raise
                log.info("etcd does not answer by gRPC; trying its JSON gateway", url=endpoint.url, reason=repr(error))
                return
            self._grpc_endpoints.add(endpoint)
            if endpoint is not self._endpoints[0]:
                return
            self._end_watch, self._grpc = connection.drain, connection if connection.max_streams > 1 else None
            while True:
                yield messages.decode_watch_responses(responses)
                responses = await anext(stream)
        finally:
            connection.drain()
            await stream.aclose()

    async def _watch_by_gateway(
        self, endpoint: ConnectionPool, start_revision: int, token: str
    ) -> AsyncGenerator[WatchResponse, None]:
        assert self._session is not None, "the client is open"
        body = orjson.dumps({"create_request": {**ALL_KEYS, "start_revision": start_revision}})
        timeout = aiohttp.ClientTimeout(total=None, sock_connect=get_connect_seconds(endpoint.url))
        url, headers = f"{endpoint.url}/v3/watch", {"Authorization": token} if token else {}
        tls = self._load_tls_context() if url.startswith("https:") else True
        async with asyncio.timeout(CALL_SECONDS):
            response = await self._session.post(url, data=body, headers=headers, ssl=tls, timeout=timeout)
        async with response:
            self._end_watch = response.close
            rest = bytearray()
            async for chunk in response.content.iter_any():
                rest += chunk
                if b"\n" not in chunk:
                    self._count_watch_fragment()
                    continue
                *lines, rest = rest.split(b"\n")
                for line in lines:
                    yield _parse_watch_line(bytes(line))

    def _count_watch_fragment(self) -> None:
        self.watch_fragments += 1

    @property
    def is_watching(self) -> bool:
        return self._end_watch is not None

    def close_watch(self) -> None:
        if self._end_watch is not None:
            self._end_watch()
        self._end_watch = self._grpc = None

    def _switch_endpoint(self, failed: ConnectionPool, error: Exception) -> None:
        """Go on with the next endpoint, unless another call has done so already.

        The watch is ended too: a member that hangs or is cut off from the others would keep it open without events.
        """
        if self._endpoints[0] is failed:
            self._endpoints.append(self._endpoints.pop(0))
            self.last_failure = str(error) or f"{failed.url} does not answer"
            self.close_watch()


def explain_refusal(error: Exception) -> str:
    """The text of an error, with a remedy if the error concerns the etcd user."""
    if PERMISSION_DENIED in str(error):
        return f"{error}; let the etcd user read all keys, and write below {DEFAULT_PREFIX} and {REQUESTS_PREFIX}"
    return f"{error}; set `user` in the setting etcd" if "user name is empty" in str(error) else str(error)


def _parse_response(body: bytes) -> Json:
    try:
        response: Json = orjson.loads(body)
    except orjson.JSONDecodeError as error:
        raise ForeignResponse(f"expected JSON, found {body[:120]!r}") from error
    if "error" not in response and not ("code" in response and "message" in response):
        return response
    # "error" is an object in streams. In other responses it is text, and missing since etcd 3.6.
    error_body = response["error"] if isinstance(response.get("error"), dict) else response
    message = str(error_body.get("message") or response.get("error"))
    if message in ENDPOINT_ERRORS:
        raise RequestNotSent(message)
    if error_body.get("code", error_body.get("grpc_code")) in INDETERMINATE_CODES:
        raise EtcdOutcomeUnknown(message)
    raise EtcdRefused(message)


def _parse_watch_line(line: bytes) -> WatchResponse:
    return msgspec.convert(_parse_response(line)["result"], WatchResponse, strict=False)


def _check_watch_response(response: WatchResponse) -> WatchResponse:
    if not response.canceled:
        return response
    if response.compact_revision:
        raise EtcdCompacted(response.compact_revision)
    raise EtcdUnavailable(f"etcd ended the watch: {response.cancel_reason}")


async def sleep_with_backoff(attempt: int) -> None:
    """Waits before the next attempt."""
    await asyncio.sleep(compute_delay(0.05, 1.0, attempt))
