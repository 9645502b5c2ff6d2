"""One HTTPS request as the audit log sees it. Exists only where the server keeps such a log."""

from __future__ import annotations

import ipaddress
from collections.abc import Awaitable, Mapping
from contextvars import ContextVar
from urllib.parse import unquote

import msgspec
import orjson
from aiohttp import web

from actors import Ref
from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.audit.stages import COMPLETE, RECEIVED, STARTED
from orchestrator.apiserver.authorizer import attributes_of
from orchestrator.apiserver.door_messages import Report, ServerRequest
from orchestrator.apiserver.http.negotiation import JSON
from orchestrator.apiserver.http.paths import resource_path
from orchestrator.client.protocol import ApiRequest, Identity, Origin, Request, Target, Verb
from orchestrator.forwarding.headers import upgrade_of

CURRENT: ContextVar[Visit | None] = ContextVar("visit", default=None)
"""The audit state of the request that the running task handles."""
OK = 200
UNAUTHORIZED = 401
CLIENT_GONE = 499
"""The status code after the client has disconnected; it is never sent."""


class Visit:
    """The audit state of one request. The API server's actor records the requests that it answers itself. The door
    reports the start and the end of all other requests."""

    def __init__(self, request: web.BaseRequest, audit_id: str, now: float) -> None:
        agent, uri = request.headers.get("User-Agent", ""), str(request.rel_url)
        self.origin = Origin(audit_id, uri, source_addresses(request), agent, None, now)
        self.who: Identity | None = None
        self.path = request.path
        found = resource_path(unquote(request.path))
        self.target: Target | None = None if found is None else found.target
        self.verb = "get" if request.method == "HEAD" else request.method.lower()
        if found is not None:
            watches = found.watch or request.query.get("watch") in ("1", "true")
            self.verb = resource_verb(self.verb, named=bool(found.target.name), watches=watches)
        self.code = 0
        """The status code that was sent to the client; 0 before the response begins."""
        self.received = False
        """Whether the request's first audit event has been written."""
        self.recorded = False
        """Whether the API server's actor, not the door, writes the request's last audit event."""

    def tell(self, api: Ref[ServerRequest], stage: str, code: int = 0, status: Object | None = None) -> None:
        path = "" if self.target is not None else self.path
        api.tell_nowait(Report(self.origin, self.who, self.verb, self.target, path, stage, code, status))

    def begin(self, api: Ref[ServerRequest]) -> None:
        """Record that the request arrived. The API server's actor does not handle it, so it cannot record it itself."""
        self.received = True
        self.tell(api, RECEIVED)

    def message(self, who: Identity, asked: Request) -> ApiRequest:
        """The message for the API server, which audits the request. The door reports only the end of a watch."""
        self.received, self.recorded = True, asked.verb != Verb.WATCH
        self.target = msgspec.structs.replace(asked.target, name=attributes_of(asked).name)
        return ApiRequest(who, asked, origin=self.origin)

    def start(self, api: Ref[ServerRequest], code: int) -> None:
        """Record that a streaming response to the caller begins."""
        self.code = code
        self.tell(api, STARTED, code)

    def end(self, api: Ref[ServerRequest], code: int, status: Object | None) -> None:
        if self.recorded:
            return
        if code == UNAUTHORIZED and self.who is None:
            self.tell(api, STARTED, code, status)
            return
        if not self.received:
            self.begin(api)
        if code == CLIENT_GONE and self.verb == Verb.WATCH:  # a disconnect is the normal end of a watch
            code = OK
        self.tell(api, COMPLETE, self.code or code, status)


async def followed(visit: Visit, api: Ref[ServerRequest], answer: Awaitable[web.StreamResponse]) -> web.StreamResponse:
    """Await the response and record the end of the request in the audit log, also if it fails or is cancelled."""
    CURRENT.set(visit)
    code, status = CLIENT_GONE, None
    try:
        made = await answer
        code = made.status
        if code >= 400 and isinstance(made, web.Response) and isinstance(made.body, bytes):
            status = orjson.loads(made.body) if made.content_type == JSON else None
    finally:
        visit.end(api, code, status)
    return made


def begin(api: Ref[ServerRequest]) -> None:
    """Record that a request arrived which the server does not answer itself."""
    if (visit := CURRENT.get()) is not None:
        visit.begin(api)


def start(api: Ref[ServerRequest], headers: Mapping[str, str]) -> None:
    """Record the start of a streaming response that the API server's actor does not send itself."""
    if (visit := CURRENT.get()) is not None:
        visit.start(api, 101 if upgrade_of(headers) else OK)


def resource_verb(method: str, *, named: bool, watches: bool) -> str:
    """The verb of a request for a resource, whether or not the resource has it."""
    if method == "get":
        return "watch" if watches else "get" if named else "list"
    if method == "delete":
        return "delete" if named else "deletecollection"
    return {"post": "create", "put": "update"}.get(method, method)


def source_addresses(request: web.BaseRequest) -> tuple[str, ...]:
    """The addresses in the proxy headers, then the peer address of the connection. The client can forge all but the
    last."""
    headers = request.headers
    named = [part.strip() for part in headers.get("X-Forwarded-For", "").split(",")]
    if (real := headers.get("X-Real-Ip", "").strip()) not in named:
        named.append(real)
    found = [text for text in named if _is_address(text)]
    remote = request.remote or ""
    if _is_address(remote) and found[-1:] != [remote]:
        found.append(remote)
    return tuple(found)


def _is_address(text: str) -> bool:
    try:
        ipaddress.ip_address(text)
    except ValueError:
        return False
    return True
