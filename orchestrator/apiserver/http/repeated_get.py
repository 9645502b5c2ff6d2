"""Answers the GET of one object as plain JSON at once, if an earlier request had the same query and headers.

Only what depends on the query and the headers alone is reused. Each request is authenticated by the HTTP server's
authenticator, and passes flow control, auditing and authorization in the API server's ``LocalReader``. Whenever one of
these would have to wait, or the response needs more than the stored object, the general path serves the request.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from http import HTTPStatus

import msgspec
import orjson
from aiohttp import web
from aiohttp.helpers import rfc822_formatted_time
from aiohttp.http import SERVER_SOFTWARE

from orchestrator.api.groups.apiregistration import REPLACEABLE
from orchestrator.api.schema import Resource
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import decode_part
from orchestrator.apiserver.http.audit import RequestAuditState
from orchestrator.apiserver.http.deadline import parse_timeout
from orchestrator.apiserver.http.deprecations import get_deprecation_warning
from orchestrator.apiserver.http.encoding.json_cache import JsonCache
from orchestrator.apiserver.http.encoding.negotiation import JSON
from orchestrator.apiserver.http.encoding.responses import FLOW_HEADERS, ResponseFormat
from orchestrator.apiserver.http.identity import CallerAuthenticator
from orchestrator.apiserver.http.middleware import CACHE_CONTROL, count_connection
from orchestrator.apiserver.http.query import parse_query_options
from orchestrator.apiserver.http.request_metrics import RequestMetrics, label_request
from orchestrator.apiserver.http.routing import Exchange, Router, ServerState
from orchestrator.apiserver.reads.local import LocalReader
from orchestrator.client.protocol import ApiRequest, Identity, Request, RequestOrigin, Response, Verb
from orchestrator.http.limits.connections import ConnectionTable

MAX_OBJECT_BYTES = 16 * 1024
"""The size of the largest stored object. The response for a larger object may need compression or a thread."""

_STATUS_LINES = {status.value: f"HTTP/1.1 {status.value} {status.phrase}\r\n" for status in HTTPStatus}
_FLOW_LINES = "".join(f"{name}: %s\r\n" for name in FLOW_HEADERS)


@dataclass(frozen=True, slots=True)
class GetServices:
    """The parts of the HTTP server that a ``RepeatedGet`` shares with the general path."""

    server: ServerState
    router: Router
    authenticator: CallerAuthenticator
    connections: ConnectionTable
    metrics: RequestMetrics
    cache: JsonCache
    generate_audit_id: Callable[[], str]
    get_reader: Callable[[], LocalReader | None]

    def build_responder(self, request: web.BaseRequest, view: ResponseFormat) -> Callable[[str], bytes | None] | None:
        """The responder for requests like ``request``; None if they do not ask for one object as plain JSON."""
        if view.media.type != JSON or view.media.as_kind or view.pretty or "watch" in request.query:
            return None
        try:
            return RepeatedGet(self, request).respond
        except errors.StatusError:  # The query is invalid.
            return None


class RepeatedGet:
    """The GET requests of one connection that differ from ``request`` only in their path."""

    def __init__(self, services: GetServices, request: web.BaseRequest) -> None:
        parse_timeout(request.query.get("timeout", ""))
        self._options = parse_query_options(request.query, "ListOptions")
        self._services = services
        self._request = request
        self._clock = services.server.actor.context.clock
        self._audit_id = request.headers.get("Audit-Id", "")
        self._origin = None if services.server.config.audit is None else RequestAuditState(request, "", 0.0).origin
        self._counted_identity: Identity | None = None

    def respond(self, path: str) -> bytes | None:
        """The whole HTTP response; None if the general path has to serve the request."""
        services, started_at = self._services, self._clock.monotonic()
        reader, resource_path = services.get_reader(), services.router.resolve_general_resource(path)
        if reader is None or resource_path is None or resource_path.watch or resource_path.is_malformed:
            return None
        target = resource_path.target
        resource = services.server.definitions.find_resource_nowait(target)
        if resource is None or not target.name or target.group in REPLACEABLE or get_deprecation_warning(resource):
            return None
        if resource_path.has_namespace != resource.namespaced:
            return None
        identity = self._authenticate()
        if identity is None:
            return None
        audit_id = self._audit_id or services.generate_audit_id()
        request = Request(Verb.GET, target, b"", None, self._options)
        origin = self._origin and self._build_origin(self._origin, path, audit_id)
        response = reader.serve_nowait(ApiRequest(identity, request, origin=origin), MAX_OBJECT_BYTES)
        if response is None:
            return None
        labels = label_request(Exchange(services.server, self._request, audit_id, resource_path, identity))
        services.metrics.observe(labels, response.code, self._clock.monotonic() - started_at)
        return self._encode_response(response, resource, audit_id)

    def _authenticate(self) -> Identity | None:
        identity = self._services.authenticator.authenticate_nowait(self._request)
        if identity is not None and identity != self._counted_identity:
            if not count_connection(self._services.connections, self._request, identity):
                return None
            self._counted_identity = identity
        return identity

    def _build_origin(self, earlier: RequestOrigin, path: str, audit_id: str) -> RequestOrigin:
        _, separator, query = earlier.uri.partition("?")
        uri = f"{path}{separator}{query}"
        return msgspec.structs.replace(earlier, audit_id=audit_id, uri=uri, received=self._clock.time())

    def _encode_response(self, response: Response, resource: Resource, audit_id: str) -> bytes:
        if response.object is None:
            body = orjson.dumps(decode_part(response.body))
        else:
            body = self._services.cache.get(response.object, resource.api_version)
        body += b"\n"
        flow_lines = "" if response.flow is None else _FLOW_LINES % response.flow
        head = (
            f"{_STATUS_LINES[response.code]}Content-Type: {JSON}\r\n{flow_lines}Cache-Control: {CACHE_CONTROL}\r\n"
            f"Audit-Id: {audit_id}\r\nContent-Length: {len(body)}\r\nDate: {rfc822_formatted_time()}\r\n"
            f"Server: {SERVER_SOFTWARE}\r\n\r\n"
        )
        return head.encode(errors="surrogateescape") + body
