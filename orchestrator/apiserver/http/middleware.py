"""The middleware of the HTTP server. Each function takes the next handler and the exchange."""

from aiohttp import web

from actors import ActorError, AskTimeout
from orchestrator.apimachinery import errors
from orchestrator.apiserver.authorization.rbac import SUPERUSERS
from orchestrator.apiserver.frontend_messages import Authorize
from orchestrator.apiserver.http.audit import (
    CLIENT_GONE,
    RequestAuditState,
    audit_decision,
    audit_request_received,
    await_and_audit,
)
from orchestrator.apiserver.http.deadline import REQUEST_SECONDS, parse_timeout
from orchestrator.apiserver.http.encoding.negotiation import JSON, MediaType
from orchestrator.apiserver.http.encoding.responses import FLOW_HEADERS, ResponseFormat, build_status_response
from orchestrator.apiserver.http.identity import CallerAuthenticator
from orchestrator.apiserver.http.routing import Exchange, Handler
from orchestrator.http.limits.connections import ConnectionTable
from orchestrator.http.server import get_http2_stream

CACHE_CONTROL = "no-cache, private"
DEFAULT_VIEW = ResponseFormat(MediaType(JSON))
PRETTY_VIEW = ResponseFormat(MediaType(JSON), pretty=True)
"""The format of the error when no requested format is available."""


async def audit_request(call_next: Handler, exchange: Exchange) -> web.StreamResponse:
    """Record the request and its outcome in the audit log."""
    server = exchange.server
    visit = RequestAuditState(exchange.request, exchange.audit_id, server.actor.context.clock.time())
    return await await_and_audit(visit, server.api, call_next(exchange))


async def add_default_headers(call_next: Handler, exchange: Exchange) -> web.StreamResponse:
    """Add ``Cache-Control`` and ``Audit-Id``, unless the handler has already sent the headers."""
    response = await call_next(exchange)
    if not response.prepared:
        headers = response.headers
        headers.setdefault("Cache-Control", CACHE_CONTROL)
        headers["Audit-Id"] = exchange.audit_id
    return response


async def convert_errors(call_next: Handler, exchange: Exchange) -> web.StreamResponse:
    """Turn an exception into a response with a ``Status``."""
    try:
        return await call_next(exchange)
    except errors.StatusError as error:
        return build_status_response(error.status, PRETTY_VIEW if error.code == 406 else DEFAULT_VIEW)
    except AskTimeout:
        status = errors.timeout("request did not complete within the allotted timeout").status
    except ActorError as error:
        status = errors.service_unavailable(str(error)).status
    except ConnectionError:
        return web.Response(status=CLIENT_GONE)
    except Exception as error:
        exchange.server.actor.context.log.exception("an HTTP request failed", path=exchange.request.path)
        status = errors.internal(str(error)).status
    return build_status_response(status, DEFAULT_VIEW)


async def authenticate_caller(
    callers: CallerAuthenticator, call_next: Handler, exchange: Exchange
) -> web.StreamResponse:
    """Set the identity of the exchange. Raises Unauthorized, or Forbidden for a refused impersonation."""
    exchange.identity = await callers.authenticate(exchange, REQUEST_SECONDS)
    return await call_next(exchange)


async def limit_connections(connections: ConnectionTable, call_next: Handler, exchange: Exchange) -> web.StreamResponse:
    """Refuse the request if the user has too many connections or HTTP/2 streams.

    Anonymous callers remain under the limits of unidentified connections.
    """
    transport, identity = exchange.request.transport, exchange.user
    if transport is not None and "system:unauthenticated" not in identity.groups:
        exempt, stream = SUPERUSERS in identity.groups, get_http2_stream(exchange.request)
        if not connections.identify(transport, identity.user, exempt=exempt):
            refusal = errors.too_many_requests("too many open connections, please try again later")
            response = build_status_response(refusal.status, DEFAULT_VIEW)
            response.force_close()
            return response
        if stream is not None and not stream.identify(identity.user, exempt=exempt):
            raise errors.too_many_requests("too many open requests, please try again later")
    return await call_next(exchange)


async def authorize_path(call_next: Handler, exchange: Exchange) -> web.StreamResponse:
    """Authorize the request as a non-resource URL, and name its priority level in the response."""
    request, api = exchange.request, exchange.server.api
    verb = "get" if request.method == "HEAD" else request.method.lower()
    seconds = parse_timeout(request.query.get("timeout", ""))
    audit_request_received(api)
    reply = await api.ask(Authorize(exchange.user, verb, request.path), seconds)
    audit_decision(reply.decision)
    if reply.status is not None:
        raise errors.from_status(reply.status)
    response = await call_next(exchange)
    if reply.flow is not None and not response.prepared:
        response.headers.update(zip(FLOW_HEADERS, reply.flow, strict=True))
    return response
