"""One HTTPS request as the audit log sees it. Exists only where the server keeps such a log."""

import gzip
import ipaddress
from collections.abc import Awaitable, Mapping
from contextvars import ContextVar
from functools import partial
from typing import TYPE_CHECKING

import msgspec
import orjson

from actors import Ref
from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.audit.stages import COMPLETE, RECEIVED, STARTED
from orchestrator.apiserver.authorization.authorizer import attributes_of
from orchestrator.apiserver.frontend_messages import AccessDecision, ReportAuditStage, ServerRequest
from orchestrator.apiserver.http.encoding.negotiation import JSON
from orchestrator.apiserver.http.paths import parse_resource_path
from orchestrator.apiserver.http.verbs import derive_verb
from orchestrator.client.protocol import ApiRequest, Identity, Request, RequestOrigin, Target, Verb
from orchestrator.http.headers import get_upgrade_protocol

if TYPE_CHECKING:
    from aiohttp import web

CURRENT: ContextVar[RequestAuditState | None] = ContextVar("visit", default=None)
"""The audit state of the request that the running task handles."""
OK = 200
UNAUTHORIZED = 401
FORBIDDEN = 403
CLIENT_GONE = 499
"""The status code after the client has disconnected; it is never sent."""


class RequestAuditState:
    """The audit state of one request. The API server's actor records the requests that it answers itself. The HTTP
    server reports the start and the end of all other requests."""

    def __init__(self, request: web.BaseRequest, audit_id: str, now: float) -> None:
        agent, uri = request.headers.get("User-Agent", ""), str(request.rel_url)
        self.origin = RequestOrigin(audit_id, uri, source_addresses(request), agent, None, now)
        self.identity: Identity | None = None
        self.path = request.path
        parsed_path = parse_resource_path(request.path)
        self.target: Target | None = None if parsed_path is None else parsed_path.target
        self.verb: str = "get" if request.method == "HEAD" else request.method.lower()
        if parsed_path is not None:
            self.verb = derive_verb(request, parsed_path) or self.verb
        self.decision: AccessDecision | None = None
        """The authorizers' decision, if the HTTP server asked for a decision."""
        self.code = 0
        """The status code that was sent to the client; 0 before the response begins."""
        self.received = False
        """Whether the request's first audit event has been written."""
        self.recorded = False
        """Whether the API server's actor, not the HTTP server, writes the request's last audit event."""

    def report_stage(self, api: Ref[ServerRequest], stage: str, code: int = 0, status: Object | None = None) -> None:
        path = "" if self.target is not None else self.path
        decision = self.decision or (None if self.identity is None else _infer_decision(code))
        report = ReportAuditStage(
            self.origin, self.identity, self.verb, self.target, path, stage, code, status, decision
        )
        # Urgent messages have places of their own, which requests cannot fill.
        if not (api.tell_nowait(report) or api.tell_nowait(report, urgent=True)):
            from orchestrator.apiserver.audit.losses import AUDIT_LOSS

            AUDIT_LOSS.report_failure("the API server takes no messages")

    def report_received(self, api: Ref[ServerRequest]) -> None:
        """Record that the request arrived. The API server's actor does not handle it, so it cannot record it itself."""
        self.received = True
        self.report_stage(api, RECEIVED)

    def build_api_request(self, identity: Identity, request: Request) -> ApiRequest:
        """The message for the API server, which audits the request. The HTTP server reports only the end of a watch."""
        self.received, self.recorded = True, request.verb != Verb.WATCH
        self.target = msgspec.structs.replace(request.target, name=attributes_of(request).name)
        return ApiRequest(identity, request, origin=self.origin)

    def report_started(self, api: Ref[ServerRequest], code: int) -> None:
        """Record that a streaming response to the caller begins."""
        self.code = code
        self.report_stage(api, STARTED, code)

    def report_complete(self, api: Ref[ServerRequest], code: int, status: Object | None) -> None:
        if self.recorded:
            return
        if code == UNAUTHORIZED and self.identity is None:
            self.report_stage(api, STARTED, code, status)
            return
        if not self.received:
            self.report_received(api)
        if code == CLIENT_GONE and self.verb == Verb.WATCH:  # a disconnect is the normal end of a watch
            code = OK
        self.report_stage(api, COMPLETE, self.code or code, status)


async def await_and_audit(
    audit_state: RequestAuditState, api: Ref[ServerRequest], pending_response: Awaitable[web.StreamResponse]
) -> web.StreamResponse:
    """Await the response and record the end of the request in the audit log, also if it fails or is cancelled."""
    CURRENT.set(audit_state)
    code, status = CLIENT_GONE, None
    try:
        response = await pending_response
        code = response.status
        if code >= 400 and isinstance(sent := getattr(response, "body", None), bytes):
            body = gzip.decompress(sent) if "Content-Encoding" in response.headers else sent
            status = orjson.loads(body) if response.content_type == JSON else None
    finally:
        audit_state.report_complete(api, code, status)
    return response


def audit_request_received(api: Ref[ServerRequest]) -> None:
    """Record that a request arrived which the server does not answer itself."""
    if (audit_state := CURRENT.get()) is not None:
        audit_state.report_received(api)


def audit_decision(decision: AccessDecision | None) -> None:
    """Record what the authorizers decided about the current request."""
    if (audit_state := CURRENT.get()) is not None:
        audit_state.decision = decision


def _infer_decision(code: int) -> AccessDecision | None:
    """The decision about a request that is authorized by what it reads, as on Podium's own routes, or that may not
    impersonate. None if the request failed for another reason."""
    return AccessDecision(code != FORBIDDEN) if code < 400 or code == FORBIDDEN else None


def audit_as_read(target: Target) -> None:
    """Record the current request, whose path is not the path of a resource, as a read of ``target``."""
    if (audit_state := CURRENT.get()) is not None:
        audit_state.verb, audit_state.target = Verb.GET if target.name else Verb.LIST, target


def audit_additional_read(api: Ref[ServerRequest], target: Target, status: Object | None = None) -> None:
    """Record that the current request also reads ``target``, in events of their own with the request's audit ID.
    ``status`` is the error of the read."""
    if (audit_state := CURRENT.get()) is not None:
        verb, code = Verb.GET if target.name else Verb.LIST, OK if status is None else status["code"]
        build_report = partial(ReportAuditStage, audit_state.origin, audit_state.identity, verb, target, "")
        api.tell_nowait(build_report(RECEIVED))
        api.tell_nowait(build_report(COMPLETE, code, status, _infer_decision(code)))


def get_request_origin() -> RequestOrigin | None:
    """The origin for the API requests that the current request causes; None if there is no audit log."""
    return None if (audit_state := CURRENT.get()) is None else audit_state.origin


def audit_response_started(api: Ref[ServerRequest], headers: Mapping[str, str]) -> None:
    """Record the start of a streaming response that the API server's actor does not send itself."""
    if (audit_state := CURRENT.get()) is not None:
        audit_state.report_started(api, 101 if get_upgrade_protocol(headers) else OK)


def source_addresses(request: web.BaseRequest) -> tuple[str, ...]:
    """The addresses in the proxy headers, then the peer address of the connection. The client can forge all but the
    last."""
    headers = request.headers
    forwarded = [part.strip() for part in headers.get("X-Forwarded-For", "").split(",")]
    if (real := headers.get("X-Real-Ip", "").strip()) not in forwarded:
        forwarded.append(real)
    addresses = [text for text in forwarded if _is_address(text)]
    remote = request.remote or ""
    if _is_address(remote) and addresses[-1:] != [remote]:
        addresses.append(remote)
    return tuple(addresses)


def _is_address(text: str) -> bool:
    try:
        ipaddress.ip_address(text)
    except ValueError:
        return False
    return True
