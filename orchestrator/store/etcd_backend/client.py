"""A gRPC client of etcd.

The watch has a connection of its own, so that its backlog delays no call. Only ``try_writes`` shares that connection:
a write waits for its event anyway, and one read from the socket often brings both the response and the event.
"""

import asyncio
from collections.abc import AsyncGenerator, Sequence
from contextlib import aclosing

from actors.delays import compute_delay
from orchestrator.http.grpc_client import (
    NOT_GRPC,
    NOT_PROCESSED,
    OK,
    GrpcCall,
    GrpcConnection,
    RequestNotSent,
    open_grpc_connection,
)
from orchestrator.store.etcd_backend import messages
from orchestrator.store.etcd_backend.encoding import DEFAULT_PREFIX, REQUESTS_PREFIX
from orchestrator.store.etcd_backend.messages import Method, WatchResponse
from orchestrator.store.etcd_backend.settings import EtcdSettings
from orchestrator.store.etcd_backend.wire import Message, decode_response, encode_message

CALL_SECONDS = 10.0
REFUSAL_CODES = frozenset((NOT_PROCESSED, 3, 5, 7, 8, 9, 11, 12, 16))
"""The gRPC codes that prove that a call had no effect: InvalidArgument, NotFound, PermissionDenied, ResourceExhausted,
FailedPrecondition, OutOfRange, Unimplemented and Unauthenticated. Any other code leaves the outcome unknown."""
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
TOO_LARGE = "etcdserver: request is too large"
REFUSALS = frozenset(
    (
        *(COMPACTED, FUTURE_REVISION, PERMISSION_DENIED, NO_SPACE, NO_LEASE, LEASE_EXISTS, TOO_LARGE),
        *TOKEN_ERRORS,
        *ENDPOINT_ERRORS,
        "etcdserver: too many operations in txn request",
        "etcdserver: duplicate key given in txn request",
        "etcdserver: too many requests",
        "etcdserver: too large lease TTL",
        "etcdserver: key is not provided",
        "etcdserver: user name is empty",
        "etcdserver: authentication is not enabled",
        "etcdserver: authentication failed, invalid user ID or password",
    )
)
"""The messages that prove that a call had no effect. etcd's ``grpc-proxy`` replaces their codes with Unknown."""
GRPC_REMEDY = "name etcd's own client port, or a proxy that forwards gRPC; the JSON gateway is not enough"
ALL_KEYS = {"key": b"\0", "range_end": b"\0"}


class EtcdRefused(Exception):
    """etcd refused the call. Nothing was done."""

    def __init__(self, message: str) -> None:
        super().__init__(message)
        self.message = message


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
        self._endpoints = [endpoint if "://" in endpoint else f"{scheme}://{endpoint}" for endpoint in endpoints]
        self._switches = 0
        """Counts the changes of the endpoint. Calls that fail together cause one change."""
        self._connection: GrpcConnection | None = None
        self._watch_connection: GrpcConnection | None = None
        self._connect_lock = asyncio.Lock()
        self._is_closed = False
        self._token = ""
        self._login_lock = asyncio.Lock()
        self.last_failure = ""
        """Why an endpoint failed most recently."""
        self.revision_offset = 0
        """What this client adds to etcd's own revisions."""
        self.watch_fragments = 0
        """Counts the parts of incomplete watch responses. One response can have a thousand large values."""

    @property
    def endpoints(self) -> str:
        return ", ".join(self._endpoints)

    async def close(self) -> None:
        self._is_closed = True
        for connection in (self._connection, self._watch_connection):
            if connection is not None:
                connection.close()

    async def call(self, method: Method, body: Message, *, safe: bool = False, seconds: float | None = None) -> Message:
        """Sends one request to etcd and returns its response.

        ``safe`` means that repeating the call is harmless, and ``seconds`` replaces ``CALL_SECONDS``. Raises
        ``EtcdRefused``, ``EtcdUnavailable`` or ``EtcdOutcomeUnknown``.
        """
        for _ in range(2 * len(self._endpoints)):
            url, switches = self._endpoints[0], self._switches
            try:
                return await self._send_as_user(switches, method, body, seconds or CALL_SECONDS)
            except (RequestNotSent, ConnectionError) as error:
                self._switch_endpoint(switches, error)
                if not safe and isinstance(error, ConnectionError):
                    raise EtcdOutcomeUnknown(f"{method.path} at {url}: {error}") from error
        raise EtcdUnavailable(f"none of {self.endpoints} answers: {self.last_failure}")

    async def read_revision(self, key: str) -> int:
        """etcd's current revision, from a linearizable read of ``key``. Raises the errors of ``call``."""
        response = await self.call(messages.RANGE, {"key": key.encode(), "count_only": True}, safe=True)
        return int(response["header"]["revision"])

    async def try_writes(self, requests: Sequence[bytes]) -> list[int | None]:
        """Sends the results of ``encode_conditional_write`` concurrently, and returns their revisions.

        None stands for a write that certainly had no effect, for any reason. Raises ``EtcdOutcomeUnknown``.
        """
        connection = self._watch_connection
        if connection is None or connection.max_streams <= 1:
            connection = self._connection
        if connection is None:
            return [None] * len(requests)
        url, switches, offset = self._endpoints[0], self._switches, self.revision_offset
        calls = await connection.call_all(messages.TXN.path, requests, self._token, CALL_SECONDS)
        try:
            for call in calls:
                if call.status != OK and not _has_no_effect(call):
                    raise ConnectionError(call.reason)
            return [None if call.status else messages.decode_write_revision(call.response, offset) for call in calls]
        except ConnectionError as error:
            self._switch_endpoint(switches, error)
            raise EtcdOutcomeUnknown(f"a write at {url}: {error}") from None

    async def _send_as_user(self, switches: int, method: Method, body: Message, seconds: float) -> Message:
        """Sends a request, and repeats it with a new token if etcd no longer accepts the current token."""
        token = self._token or await self._renew_token(switches, "")
        try:
            return await self._send(switches, method, body, token, seconds)
        except EtcdRefused as error:
            if not token or error.message not in TOKEN_ERRORS:
                raise
        return await self._send(switches, method, body, await self._renew_token(switches, token), seconds)

    async def _send(self, switches: int, method: Method, body: Message, token: str, seconds: float) -> Message:
        """Raises ``RequestNotSent``, ``EtcdRefused``, or ``ConnectionError`` if the outcome is unknown."""
        if self._connection is None or self._connection.is_draining:
            async with self._connect_lock:
                if self._connection is None or self._connection.is_draining:
                    self._connection = await self._connect(switches)
        self._check_endpoint(switches)
        request = encode_message(method.request, body, self.revision_offset)
        [call] = await self._connection.call_all(method.path, [request], token, seconds, stays_open=method.is_stream)
        if call.status == OK:
            return decode_response(method.response, call.response, self.revision_offset)
        if call.status == NOT_PROCESSED or call.reason in ENDPOINT_ERRORS:
            raise RequestNotSent(call.reason)
        if _has_no_effect(call):
            raise EtcdRefused(call.reason)
        raise ConnectionError(call.reason)

    async def _connect(self, switches: int) -> GrpcConnection:
        self._check_endpoint(switches)
        connection = await open_grpc_connection(self._endpoints[0], self._settings.build_tls_context)
        try:
            self._check_endpoint(switches)
        except RequestNotSent:
            connection.close()
            raise
        return connection

    def _check_endpoint(self, switches: int) -> None:
        if switches != self._switches or self._is_closed:
            raise RequestNotSent("the connection was closed")

    async def _renew_token(self, switches: int, stale_token: str) -> str:
        """Logs in, unless another call has replaced ``stale_token`` already. Returns "" if there is no user.

        Raises ``EtcdRefused``, or ``RequestNotSent`` because the caller's own request has not been made.
        """
        if not self._settings.user:
            return ""
        async with self._login_lock:
            if self._token == stale_token:
                try:
                    body = {"name": self._settings.user, "password": self._settings.read_password()}
                    response = await self._send(switches, messages.AUTHENTICATE, body, "", CALL_SECONDS)
                except OSError as error:
                    raise RequestNotSent(f"cannot log in at {self._endpoints[0]}: {error}") from error
                self._token = response.get("token", "")
            return self._token

    async def watch(self, start_revision: int) -> AsyncGenerator[WatchResponse]:
        """The responses to a watch of all keys.

        Ends by raising ``EtcdCompacted``, ``EtcdRefused`` or ``EtcdUnavailable``.
        """
        url, switches, offset = self._endpoints[0], self._switches, self.revision_offset
        body = {"create_request": {**ALL_KEYS, "start_revision": start_revision}}
        try:
            # etcd 3.4 reports a stale token of a watch as a missing permission, so each watch gets a new token.
            token = await self._renew_token(switches, self._token)
            self._watch_connection = await self._connect(switches)
            request = encode_message(messages.WATCH.request, body, offset)
            stream = self._watch_connection.stream_responses(
                messages.WATCH.path, request, token, self._count_watch_fragment
            )
            async with aclosing(stream):
                async with asyncio.timeout(CALL_SECONDS):
                    responses = await anext(stream)
                while True:
                    yield _check_watch_response(messages.decode_watch_responses(responses, offset))
                    responses = await anext(stream)
        except (OSError, RequestNotSent) as error:
            self._switch_endpoint(switches, error)
            raise EtcdUnavailable(f"watching {url}: {error!r}") from error
        finally:
            self.close_watch()

    def _count_watch_fragment(self) -> None:
        self.watch_fragments += 1

    @property
    def is_watching(self) -> bool:
        return self._watch_connection is not None

    def close_watch(self) -> None:
        if self._watch_connection is not None:
            self._watch_connection.drain()
        self._watch_connection = None

    def _switch_endpoint(self, switches: int, error: Exception) -> None:
        """Go on with the next endpoint, unless another call has done so since there were ``switches``.

        The watch is ended too: a member that hangs or is cut off from the others would keep it open without events.
        """
        if switches != self._switches:
            return
        self._switches += 1
        self.last_failure = str(error) or f"{self._endpoints[0]} does not answer"
        if NOT_GRPC in self.last_failure:
            self.last_failure += f"; {GRPC_REMEDY}"
        self._endpoints.append(self._endpoints.pop(0))
        self.close_watch()
        if self._connection is not None:
            self._connection.drain()


def explain_refusal(error: Exception) -> str:
    """The text of an error, with a remedy if the error concerns the etcd user."""
    if PERMISSION_DENIED in str(error):
        return f"{error}; let the etcd user read all keys, and write below {DEFAULT_PREFIX} and {REQUESTS_PREFIX}"
    return f"{error}; set `user` in the setting etcd" if "user name is empty" in str(error) else str(error)


def _has_no_effect(call: GrpcCall) -> bool:
    return call.status in REFUSAL_CODES or call.reason in REFUSALS


def _check_watch_response(response: WatchResponse) -> WatchResponse:
    if response.compact_revision:
        raise EtcdCompacted(response.compact_revision)
    if not response.canceled:
        return response
    raise EtcdUnavailable(f"etcd ended the watch: {response.cancel_reason}")


async def sleep_with_backoff(attempt: int) -> None:
    """Waits before the next attempt."""
    await asyncio.sleep(compute_delay(0.05, 1.0, attempt))
