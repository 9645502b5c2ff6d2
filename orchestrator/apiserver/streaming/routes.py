"""The HTTP routes of the subresources that stream: logs, exec, attach, port-forward and proxy.

The protocols are imported at their first request, so that the server starts sooner.
"""

from urllib.parse import quote as url_quote

from aiohttp import web

from orchestrator.apimachinery import errors
from orchestrator.apiserver.frontend_messages import FindBackend, LocatePod, PodLocation
from orchestrator.apiserver.http.audit import audit_request_received, audit_response_started
from orchestrator.apiserver.http.deadline import REQUEST_SECONDS
from orchestrator.apiserver.http.paths import ResourcePath
from orchestrator.apiserver.http.resolution import authorize_request, resolve_verb
from orchestrator.apiserver.http.routing import ANY_METHOD, Access, Exchange, Route
from orchestrator.apiserver.streaming.control import STREAM_CONTROL
from orchestrator.apiserver.streaming.exec_attach import parse_connect_options
from orchestrator.http.headers import get_upgrade_protocol


async def serve_log(exchange: Exchange) -> web.StreamResponse:
    from orchestrator.apiserver.streaming.logs import stream_log

    with exchange.server.definitions.streams.track():
        return await stream_log(exchange.server.actor, exchange.request, await _locate_container(exchange))


async def serve_exec(exchange: Exchange) -> web.StreamResponse:
    from orchestrator.apiserver.streaming.remote import stream_remote_command

    with exchange.server.definitions.streams.track():
        return await stream_remote_command(
            exchange.server.actor, exchange.request, await _locate_container(exchange), "exec"
        )


async def serve_attach(exchange: Exchange) -> web.StreamResponse:
    from orchestrator.apiserver.streaming.remote import stream_remote_command

    with exchange.server.definitions.streams.track():
        return await stream_remote_command(
            exchange.server.actor, exchange.request, await _locate_container(exchange), "attach"
        )


async def serve_port_forward(exchange: Exchange) -> web.StreamResponse:
    from orchestrator.apiserver.streaming.ports import stream_port_forward

    with exchange.server.definitions.streams.track():
        return await stream_port_forward(exchange.server.actor, exchange.request, await _locate_container(exchange))


async def serve_proxy(exchange: Exchange) -> web.StreamResponse:
    """Forward the request to a pod, a Service or a kubelet."""
    with exchange.server.definitions.streams.track():
        return await _forward_to_backend(exchange)


async def _resolve_and_authorize(exchange: Exchange) -> tuple[ResourcePath, str]:
    """The path and the verb of a permitted request. Raises ``StatusError``."""
    path = exchange.resource_path
    assert path is not None
    audit_request_received(exchange.server.api)
    await authorize_request(exchange, path)
    return path, resolve_verb(exchange, path, await exchange.server.definitions.find_resource(path.target))


async def _locate_container(exchange: Exchange) -> PodLocation:
    """Authorize the stream, find the pod's kubelet and container, and record the start in the audit log."""
    path, verb = await _resolve_and_authorize(exchange)
    request, api, target = exchange.request, exchange.server.api, path.target
    container = request.query.get("container", "")
    options = parse_connect_options(request.query, target.subresource)
    message = LocatePod(exchange.user, verb, target.namespace, target.name, target.subresource, container, options)
    location: PodLocation = await api.ask(message, REQUEST_SECONDS)
    if location.status is not None:
        raise errors.from_status(location.status)
    _connect_node(location.node_name)
    audit_response_started(api, request.headers)
    return location


def _connect_node(name: str) -> None:
    if (control := STREAM_CONTROL.get()) is not None:
        control.connect_node(name)


async def _forward_to_backend(exchange: Exchange) -> web.StreamResponse:
    from orchestrator.apiserver.kubelets.paths import serve_kubelet
    from orchestrator.apiserver.streaming.forward import forward_to_backend

    path, verb = await _resolve_and_authorize(exchange)
    request, server, target = exchange.request, exchange.server, path.target
    message = FindBackend(exchange.user, verb, target.resource, target.namespace, target.name, path.rest)
    backend = await server.api.ask(message, REQUEST_SECONDS)
    if backend.status is not None:
        raise errors.from_status(backend.status)
    _connect_node(backend.node or backend.pod_node)
    audit_response_started(server.api, request.headers)
    namespace = f"/namespaces/{target.namespace}" if target.namespace else ""
    prefix = f"/api/v1{namespace}/{target.resource}/{target.name}/proxy"
    if not path.rest and request.method in ("GET", "HEAD") and not get_upgrade_protocol(request.headers):
        # Relative links of a page need the trailing slash.
        query = request.rel_url.raw_query_string
        location = f"{url_quote(prefix)}/{'?' if query else ''}{query}"
        return web.Response(status=301, headers={"Location": location})
    if backend.node:
        return await serve_kubelet(server.actor, server.api, request, backend, path.rest)
    return await forward_to_backend(server.actor, request, backend, prefix, path.rest)


POD_PATH = "/api/v1/namespaces/{namespace}/pods/{name}"
SERVICE_PATH = "/api/v1/namespaces/{namespace}/services/{name}"
NODE_PATH = "/api/v1/nodes/{name}"
STREAMING_ROUTES = (
    Route(ANY_METHOD, POD_PATH + "/log", serve_log, Access.AUTHENTICATED),
    Route(ANY_METHOD, POD_PATH + "/exec", serve_exec, Access.AUTHENTICATED),
    Route(ANY_METHOD, POD_PATH + "/attach", serve_attach, Access.AUTHENTICATED),
    Route(ANY_METHOD, POD_PATH + "/portforward", serve_port_forward, Access.AUTHENTICATED),
    Route(ANY_METHOD, POD_PATH + "/proxy/{path...}", serve_proxy, Access.AUTHENTICATED),
    Route(ANY_METHOD, SERVICE_PATH + "/proxy/{path...}", serve_proxy, Access.AUTHENTICATED),
    Route(ANY_METHOD, NODE_PATH + "/proxy/{path...}", serve_proxy, Access.AUTHENTICATED),
)
