"""The HTTP routes of the subresources that stream: logs, exec, attach, port-forward and proxy."""

from __future__ import annotations

from urllib.parse import quote as url_quote

from aiohttp import web

from orchestrator.apimachinery import errors
from orchestrator.apiserver.door_messages import FindBackend, Locate, Located
from orchestrator.apiserver.http.deadline import REQUEST_SECONDS
from orchestrator.apiserver.http.paths import resource_path
from orchestrator.apiserver.http.routing import ANY_METHOD, Access, Exchange, Route
from orchestrator.apiserver.http.verbs import PROXIED
from orchestrator.apiserver.http.visit import begin, start
from orchestrator.apiserver.kubelets.paths import serve_kubelet
from orchestrator.apiserver.streaming.forward import forward
from orchestrator.apiserver.streaming.logs import stream_log
from orchestrator.apiserver.streaming.ports import stream_ports
from orchestrator.apiserver.streaming.program import connect_options
from orchestrator.apiserver.streaming.remote import stream_remote
from orchestrator.forwarding.headers import upgrade_of


async def serve_log(exchange: Exchange) -> web.StreamResponse:
    with exchange.server.definitions.streams.held():
        return await stream_log(exchange.server.actor, exchange.request, await _locate_container(exchange))


async def serve_exec(exchange: Exchange) -> web.StreamResponse:
    with exchange.server.definitions.streams.held():
        return await stream_remote(exchange.server.actor, exchange.request, await _locate_container(exchange), "exec")


async def serve_attach(exchange: Exchange) -> web.StreamResponse:
    with exchange.server.definitions.streams.held():
        return await stream_remote(exchange.server.actor, exchange.request, await _locate_container(exchange), "attach")


async def serve_port_forward(exchange: Exchange) -> web.StreamResponse:
    with exchange.server.definitions.streams.held():
        return await stream_ports(exchange.server.actor, exchange.request, await _locate_container(exchange))


async def serve_proxy(exchange: Exchange) -> web.StreamResponse:
    """Forward the request to a pod, a Service or a kubelet."""
    with exchange.server.definitions.streams.held():
        return await _forward_to_backend(exchange)


async def _locate_container(exchange: Exchange) -> Located:
    """Authorize the stream, find the pod's kubelet and container, and record the start in the audit log."""
    assert exchange.resource_path is not None
    request, api, target = exchange.request, exchange.server.api, exchange.resource_path.target
    verb = "create" if request.method == "POST" else "get"
    container = request.query.get("container", "")
    begin(api)
    options = connect_options(request.query, target.subresource)
    message = Locate(exchange.user, verb, target.namespace, target.name, target.subresource, container, options)
    location: Located = await api.ask(message, REQUEST_SECONDS)
    if location.status is not None:
        raise errors.from_status(location.status)
    start(api, request.headers)
    return location


async def _forward_to_backend(exchange: Exchange) -> web.StreamResponse:
    assert exchange.resource_path is not None
    request, server, target = exchange.request, exchange.server, exchange.resource_path.target
    path = resource_path(request.path)  # the backend's path must be percent-decoded only once
    if path is None:
        raise errors.method_not_served()
    begin(server.api)
    message = FindBackend(
        exchange.user, PROXIED[request.method], target.resource, target.namespace, target.name, path.rest
    )
    backend = await server.api.ask(message, REQUEST_SECONDS)
    if backend.status is not None:
        raise errors.from_status(backend.status)
    start(server.api, request.headers)
    namespace = f"/namespaces/{target.namespace}" if target.namespace else ""
    prefix = f"/api/v1{namespace}/{target.resource}/{target.name}/proxy"
    if not path.rest and request.method in ("GET", "HEAD") and not upgrade_of(request.headers):
        # Relative links of a page need the trailing slash.
        query = request.rel_url.raw_query_string
        location = f"{url_quote(prefix)}/{'?' if query else ''}{query}"
        return web.Response(status=301, headers={"Location": location})
    if backend.node:
        return await serve_kubelet(server.actor, server.api, request, backend, path.rest)
    return await forward(server.actor, request, backend, prefix, path.rest)


POD_PATH = "/api/v1/namespaces/{namespace}/pods/{name}"
SERVICE_PATH = "/api/v1/namespaces/{namespace}/services/{name}"
NODE_PATH = "/api/v1/nodes/{name}"
STREAMING_ROUTES = (
    Route(ANY_METHOD, POD_PATH + "/log", serve_log, Access.AUTHENTICATED),
    Route(ANY_METHOD, POD_PATH + "/exec", serve_exec, Access.AUTHENTICATED),
    Route(ANY_METHOD, POD_PATH + "/attach", serve_attach, Access.AUTHENTICATED),
    Route(ANY_METHOD, POD_PATH + "/portforward", serve_port_forward, Access.AUTHENTICATED),
    Route(tuple(PROXIED), POD_PATH + "/proxy/{path...}", serve_proxy, Access.AUTHENTICATED),
    Route(tuple(PROXIED), SERVICE_PATH + "/proxy/{path...}", serve_proxy, Access.AUTHENTICATED),
    Route(tuple(PROXIED), NODE_PATH + "/proxy/{path...}", serve_proxy, Access.AUTHENTICATED),
)
