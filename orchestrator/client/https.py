"""The transport over the Kubernetes HTTP API with JSON, which works with any Kubernetes cluster.

A batch becomes individual requests, up to ``MAX_CONCURRENT_REQUESTS`` at a time. For each watch a task reads the HTTP
stream and sends the subscriber the same frames as the mailbox transport.
"""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from urllib.parse import urlencode

import aiohttp
import msgspec
import orjson
from yarl import URL

from actors import Ref
from actors.patterns.tasks import BackgroundTasks
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Object, decode_part, encode, encode_part
from orchestrator.apimachinery.status_error import needs_new_list
from orchestrator.client.credentials import list_identity_headers
from orchestrator.client.errors import KubeconfigError, TransportError
from orchestrator.client.kubeconfig import ClusterAccess
from orchestrator.client.kubeconfig.connector import create_connector
from orchestrator.client.protocol import ClientRequest, Options, Request, Response, Target, Verb
from orchestrator.client.watch_timeouts import STREAM_ENDED, WATCH_SLACK_SECONDS
from orchestrator.store.protocol import Changes, Event, Refusal, Value, WatchEnded, WatchFrame

REQUEST_SECONDS = 60.0
"""Timeout of one request."""
MAX_CONCURRENT_REQUESTS = 32
"""The most requests of one batch that run at once."""
MAX_LINE_BYTES = 8 * 2**20
"""Largest event of a watch. Kubernetes objects are far smaller."""
METHODS = {
    Verb.GET: "GET",
    Verb.LIST: "GET",
    Verb.WATCH: "GET",
    Verb.CREATE: "POST",
    Verb.UPDATE: "PUT",
    Verb.PATCH: "PATCH",
    Verb.DELETE: "DELETE",
    Verb.DELETECOLLECTION: "DELETE",
}
READ_VERBS = (Verb.GET, Verb.LIST)
OBJECT_VERBS = (Verb.GET, Verb.UPDATE, Verb.PATCH, Verb.DELETE)
NOT_SENT_ERRORS = (aiohttp.ClientConnectorError, aiohttp.ConnectionTimeoutError)
UNAVAILABLE = 503
"""HTTP code of a server that cannot reach its store or is stopping. Later requests go to another server."""


class HttpSubscription:
    """A watch and the task that reads its stream."""

    def __init__(self, watch: int, task: asyncio.Task[None]) -> None:
        self._watch = watch
        self._task = task

    @property
    def watch(self) -> int:
        return self._watch

    async def credit(self, frames: int) -> None:
        """Does nothing: TCP flow control holds the server back."""

    async def close(self) -> None:
        self._task.cancel()


class HttpTransport:
    """Sends requests to ``access.server``, and after a failure to the next of ``access.others``.

    A request is repeated at the next server if it never reached the first, or if it is a read. A write without a reply
    fails, since it may have been applied. The owner must ``close`` the transport, which holds connections and tasks.
    """

    def __init__(self, access: ClusterAccess, *, timeout_seconds: float = REQUEST_SECONDS) -> None:
        self._access = access
        self._timeout = aiohttp.ClientTimeout(total=timeout_seconds)
        self._session: aiohttp.ClientSession | None = None
        self._watches = BackgroundTasks()
        self._streams: dict[aiohttp.ClientResponse, str] = {}
        """The server of each open watch."""
        self._last_watch_id = 0

    @property
    def access(self) -> ClusterAccess:
        """The current server and credentials. ``access.server`` is tried first."""
        return self._access

    @property
    def server(self) -> Ref[ClientRequest] | None:
        return None  # There is no actor to monitor: the stream of a watch ends with its server.

    @property
    def may_fall_silent(self) -> bool:
        return True

    async def request(self, request: Request) -> Response:
        if request.verb in OBJECT_VERBS and request.target.resource:  # A GET without a resource reads discovery.
            try:
                request.target.check_object_path()
            except errors.StatusError as error:
                return Response(error.code, body=encode_part(error.status))
        return await self._call_with_failover(
            str(request.verb), request.verb in READ_VERBS, lambda access: self._send_request(access, request)
        )

    async def _send_request(self, access: ClusterAccess, request: Request) -> Response:
        async with self._get_session().request(
            METHODS[request.verb],
            _build_url(access.server, request),
            data=build_request_body(request),
            headers=_build_headers(access, request),
            timeout=self._timeout,
        ) as response:
            access.note_response(response.status)
            if response.status == UNAVAILABLE:
                self._switch_server(access)
            return _parse_response(response.status, await response.read(), request)

    async def read_text(self, path: str) -> str | None:
        """The body at a path such as ``/metrics``, or None if the server refuses. Raises ``TransportError``."""

        async def send(access: ClusterAccess) -> str | None:
            url, headers = access.server.rstrip("/") + path, list_identity_headers(access)
            async with self._get_session().get(url, headers=headers, timeout=self._timeout) as response:
                return await response.text() if response.ok else None

        return await self._call_with_failover("get", True, send)

    async def _call_with_failover[R](
        self, operation: str, safe: bool, send: Callable[[ClusterAccess], Awaitable[R]]
    ) -> R:
        """Try the servers in turn. ``safe`` says that the request may be repeated. Raises ``TransportError``."""
        for remaining in reversed(range(1 + len(self._access.others))):
            if self._access.plugin is not None:
                await self._refresh_credentials(operation)
            access = self._access
            try:
                return await send(access)
            except (aiohttp.ClientError, TimeoutError, OSError) as failure:
                self._switch_server(access)
                if isinstance(failure, TimeoutError):
                    self._end_watches(access.server)  # Their connections may be lost too, without a reset.
                if not remaining or not (safe or isinstance(failure, NOT_SENT_ERRORS)):
                    raise TransportError(operation, _describe_failure(failure)) from failure
        raise AssertionError("the last server's failure was raised")

    async def _refresh_credentials(self, operation: str) -> None:
        """Take the current credentials of the credential plugin, which runs in a thread if they have expired."""
        plugin = self._access.plugin
        assert plugin is not None
        try:
            if (credentials := plugin.get_cached_credentials()) is None:
                credentials = await asyncio.to_thread(plugin.fetch_credentials)
        except KubeconfigError as error:
            raise TransportError(operation, str(error)) from error
        assert credentials is not None
        self._access = msgspec.structs.replace(self._access, token=credentials.token)
        if credentials.certificate != self._access.certificate:
            await self.replace_credentials(self._access.authority, credentials.certificate, credentials.key)

    def _switch_server(self, access: ClusterAccess) -> None:
        """Switch to the next server, unless a concurrent request already did.

        The watches at the failed server end, because a dead machine or a member without a majority sends no events.
        """
        if self._access.server == access.server and self._access.others:
            self._access = self._access.rotate_servers()
            self._end_watches(access.server)

    def _end_watches(self, url: str) -> None:
        for response in [response for response, server in self._streams.items() if server == url]:
            response.close()

    def replace_fallback_servers(self, urls: Sequence[str]) -> None:
        """Replace the servers that are tried, in this order, when the current server fails."""
        others = tuple(url for url in dict.fromkeys(urls) if url != self._access.server)
        self._access = msgspec.structs.replace(self._access, others=others)

    async def batch(self, requests: list[Request]) -> list[Response]:
        """Send each request separately, starting them in order. If one gets no reply, the whole batch raises."""
        limit = asyncio.Semaphore(MAX_CONCURRENT_REQUESTS)

        async def send_with_limit(request: Request) -> Response:
            async with limit:
                return await self.request(request)

        return list(await asyncio.gather(*(send_with_limit(request) for request in requests)))

    async def watch(self, request: Request, subscriber: Ref[WatchFrame], tag: str) -> HttpSubscription:
        async def open_stream(access: ClusterAccess) -> tuple[aiohttp.ClientResponse, ClusterAccess]:
            return await self._open_watch_stream(access, request), access

        response, access = await self._call_with_failover("watch", True, open_stream)
        if response.status == UNAVAILABLE:
            self._switch_server(access)
        if response.status >= 400:
            status = _decode_json_body(await response.read(), response.status)
            response.release()
            raise errors.from_status(status)
        self._last_watch_id += 1
        number = self._last_watch_id
        task = self._watches.start(
            self._forward_watch_events(response, request.target, subscriber, number, tag), f"watch {number}"
        )
        self._streams[response] = access.server
        task.add_done_callback(lambda _: self._streams.pop(response))
        return HttpSubscription(number, task)

    async def _open_watch_stream(self, access: ClusterAccess, request: Request) -> aiohttp.ClientResponse:
        """Only the events of the stream may take longer than a request."""
        url = _build_url(access.server, request, watch=True)
        seconds = request.options.timeout_seconds
        silence_seconds = seconds + WATCH_SLACK_SECONDS if seconds else None
        timeout = aiohttp.ClientTimeout(total=None, sock_connect=REQUEST_SECONDS, sock_read=silence_seconds)
        async with asyncio.timeout(self._timeout.total):
            response = await self._get_session().get(url, headers=_build_headers(access, request), timeout=timeout)
            if response.status >= 400:
                await response.read()
        access.note_response(response.status)
        return response

    async def iter_watch_lines(self, request: Request) -> AsyncIterator[list[bytes]]:
        """The raw lines of a watch, one JSON document each, in lists of those that arrived together."""
        if self._access.plugin is not None:
            await self._refresh_credentials("watch")
        async with await self._open_watch_stream(self._access, request) as response:
            if response.status >= 400:
                raise errors.from_status(_decode_json_body(await response.read(), response.status))
            async for chunk_lines in _iter_line_batches(response):
                yield chunk_lines

    async def close(self) -> None:
        await self._watches.close()
        if self._session is not None:
            await self._session.close()
            self._session = None

    async def replace_credentials(self, authority: bytes, certificate: bytes, key: bytes) -> None:
        """Use other certificates from now on. Open connections are closed, which ends their watches."""
        self._access = msgspec.structs.replace(self._access, authority=authority, certificate=certificate, key=key)
        for response in list(self._streams):
            response.close()  # Closing the session does not wake the readers of its responses.
        session, self._session = self._session, None
        if session is not None:
            await session.close()

    def _get_session(self) -> aiohttp.ClientSession:
        if self._session is None:
            self._session = aiohttp.ClientSession(connector=create_connector(self._access), read_bufsize=2**18)
        return self._session

    async def _forward_watch_events(
        self, response: aiohttp.ClientResponse, target: Target, subscriber: Ref[WatchFrame], number: int, tag: str
    ) -> None:
        """Send the subscriber the events of the stream until it ends; those that arrive together make one frame."""
        reason, message = Refusal.STOPPED, STREAM_ENDED
        try:
            async for lines in _iter_line_batches(response):
                frame, ended = _parse_watch_frame(lines, target, number, tag)
                await subscriber.tell(frame)
                if ended is not None:
                    reason, message = ended
                    break
        except (aiohttp.ClientError, TimeoutError, OSError, ValueError) as failure:
            message = f"{type(failure).__name__}: {failure}"
        finally:
            response.close()
        subscriber.tell_nowait(WatchEnded(number, tag, reason, message))


def _build_headers(access: ClusterAccess, request: Request) -> list[tuple[str, str]]:
    headers = [("Accept", "application/json"), *list_identity_headers(access)]
    if request.verb == Verb.PATCH and request.patch_type is not None:
        headers.append(("Content-Type", f"application/{request.patch_type}"))
    elif request.verb in (Verb.CREATE, Verb.UPDATE, Verb.DELETE, Verb.DELETECOLLECTION):
        headers.append(("Content-Type", "application/json"))
    return headers


async def _iter_line_batches(response: aiohttp.ClientResponse) -> AsyncIterator[list[bytes]]:
    """Yield the complete lines that have arrived."""
    rest = b""
    async for chunk in response.content.iter_any():
        *lines, rest = (rest + chunk).split(b"\n")
        if len(rest) > MAX_LINE_BYTES:
            raise ValueError(f"expected an event of at most {MAX_LINE_BYTES} bytes, found a longer line")
        lines = [line for line in lines if line]
        if lines:
            yield lines


WatchEndReason = tuple[Refusal, str]


def _parse_watch_frame(
    lines: list[bytes], target: Target, number: int, tag: str
) -> tuple[Changes, WatchEndReason | None]:
    """The events of these lines, and the reason for the end of the watch if one of them is an error."""
    events: list[Event] = []
    end_reason: WatchEndReason | None = None
    revision = 0
    for line in lines:
        entry = orjson.loads(line)
        obj = entry["object"]
        if entry["type"] == "ERROR":
            reason = Refusal.COMPACTED if needs_new_list(obj) else Refusal.STOPPED
            end_reason = reason, obj.get("message", "")
            break
        revision = max(revision, _read_revision(obj))
        if entry["type"] != "BOOKMARK":
            events.append(_build_watch_event(entry["type"], obj, target))
    return Changes.of(number, tag, revision, events), end_reason


def _build_watch_event(event_type: str, obj: Object, target: Target) -> Event:
    revision = _read_revision(obj)
    metadata = obj["metadata"]
    namespace_prefix = f"{metadata['namespace']}/" if metadata.get("namespace") else ""
    key = f"{target.group or 'core'}/{target.resource}/{namespace_prefix}{metadata['name']}"
    return Event(event_type == "DELETED", event_type == "ADDED", Value(key, encode(obj).parts(), revision, 0, 0))


def _read_revision(obj: Object) -> int:
    text = (obj.get("metadata") or {}).get("resourceVersion") or "0"
    return int(text) if text.isdigit() else 0


def _build_url(server: str, request: Request, *, watch: bool = False) -> URL:
    """The URL is marked as encoded, because aiohttp would otherwise resolve the name ``..`` to the namespace."""
    query = build_query_string(request.options, watch=watch)
    return URL(str(URL(server)).rstrip("/") + request.target.path + query, encoded=True)


def build_query_string(options: Options, *, watch: bool = False) -> str:
    """The query string with its question mark, or "" if there are no parameters."""
    parameters: dict[str, str | int] = {
        "labelSelector": options.label_selector,
        "fieldSelector": options.field_selector,
        "limit": options.limit,
        "continue": options.continue_token,
        "resourceVersion": options.resource_version,
        "resourceVersionMatch": options.resource_version_match,
        "sendInitialEvents": {True: "true", False: "false", None: ""}[options.send_initial_events],
        "allowWatchBookmarks": "true" if options.allow_bookmarks else "",
        "timeoutSeconds": options.timeout_seconds,
        "dryRun": "All" if options.dry_run else "",
        "fieldManager": options.field_manager,
        "fieldValidation": options.field_validation,
        "force": "true" if options.force else "",
        "watch": "true" if watch else "",
    }
    text = urlencode({name: value for name, value in parameters.items() if value})
    return f"?{text}" if text else ""


def build_request_body(request: Request) -> bytes | None:
    """The JSON body. For a delete it is ``DeleteOptions``."""
    if request.verb in (Verb.DELETE, Verb.DELETECOLLECTION):
        return orjson.dumps(_build_delete_options(request.options))
    if not request.body:
        return None
    return orjson.dumps(decode_part(request.body))


def _build_delete_options(options: Options) -> Object:
    document: Object = {"apiVersion": "v1", "kind": "DeleteOptions"}
    if options.dry_run:  # Kubernetes ignores the query of a DELETE that has a body.
        document["dryRun"] = ["All"]
    if options.grace_period_seconds is not None:
        document["gracePeriodSeconds"] = options.grace_period_seconds
    if options.propagation_policy:
        document["propagationPolicy"] = options.propagation_policy
    preconditions = {"uid": options.precondition_uid, "resourceVersion": options.precondition_resource_version}
    if conditions := {name: value for name, value in preconditions.items() if value}:
        document["preconditions"] = conditions
    return document


def _decode_json_body(content: bytes, code: int) -> Object:
    """The decoded JSON, or a ``Status`` if a proxy or a broken server sent something else."""
    try:
        document = orjson.loads(content)
    except orjson.JSONDecodeError:
        document = None
    if isinstance(document, dict):
        return document
    text = content[:200].decode(errors="replace")
    return errors.status(code, "InternalError", f"expected JSON from the server, found {text!r}").status


def _parse_response(code: int, content: bytes, request: Request) -> Response:
    obj = _decode_json_body(content, code)
    if code >= 400:
        return Response(code, body=encode_part(obj))
    meta = obj.get("metadata") or {}
    if request.verb == Verb.LIST:
        revision = _read_revision(obj)
        type_meta = {"apiVersion": obj.get("apiVersion", ""), "kind": obj.get("kind", "").removesuffix("List")}
        items = [encode({**type_meta, **item}, _read_revision(item)) for item in obj.get("items") or ()]
        token, remaining = meta.get("continue", ""), meta.get("remainingItemCount")
        return Response(code, revision, items=items, continue_token=token, remaining=remaining)
    if obj.get("kind") == "Status" or not meta.get("uid"):
        return Response(code, _read_revision(obj), body=encode_part(obj))
    revision = _read_revision(obj)
    return Response(code, revision, encode(obj, revision))


def _describe_failure(failure: Exception) -> str:
    """aiohttp's text for a failed connection shows its own TLS argument, as ``ssl:default``."""
    if isinstance(failure, aiohttp.ClientConnectorError) and not isinstance(failure, aiohttp.ClientSSLError):
        cause = failure.os_error
        return f"cannot connect to {failure.host}:{failure.port}: {cause.strerror or str(cause) or 'connection lost'}"
    return f"{type(failure).__name__}: {failure}"
