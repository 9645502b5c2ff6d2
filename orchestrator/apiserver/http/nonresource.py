"""The handlers of non-resource paths: health checks, metrics, the token issuer, discovery and OpenAPI."""

from collections.abc import Awaitable, Callable
from typing import TYPE_CHECKING

import orjson
from aiohttp import web

from actors import ActorError
from orchestrator.api.releases import sends_status_for_unknown_paths
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.timestamps import rfc3339
from orchestrator.apiserver.frontend_messages import FetchServerInfo
from orchestrator.apiserver.http.aggregated import forward_if_aggregated
from orchestrator.apiserver.http.deadline import REQUEST_SECONDS
from orchestrator.apiserver.http.documents.server_documents import (
    Document,
    collect_process_metrics,
    find_api_document,
    health_document,
    health_metrics,
    respond_with_document,
)
from orchestrator.apiserver.http.encoding.metrics_protobuf import (
    METRICS_PROTOBUF,
    encode_protobuf_metrics,
    prefers_protobuf,
)
from orchestrator.apiserver.http.encoding.negotiation import JSON, MediaType
from orchestrator.apiserver.http.encoding.responses import ResponseFormat, build_document_response
from orchestrator.apiserver.http.metrics import (
    DegradationMetrics,
    collect_actor_metrics,
    collect_certificate_metrics,
    collect_issuer_metrics,
    group_samples,
    list_component_samples,
    list_flow_control_samples,
)
from orchestrator.apiserver.http.middleware import DEFAULT_VIEW
from orchestrator.apiserver.http.query import parse_boolean
from orchestrator.apiserver.http.request_metrics import RequestMetrics
from orchestrator.apiserver.http.routing import Exchange, ServerState
from orchestrator.client.metrics.components import ComponentMetrics, collect_local_metrics
from orchestrator.client.metrics.exposition import METRICS_TEXT, encode_metrics, list_process_families

if TYPE_CHECKING:
    from orchestrator.apiserver.aggregation.openapi import OpenApiAggregator

BROWSERS = ("curl", "Wget", "Mozilla")
"""The prefixes of the user agents that get indented JSON by default."""
DIAGNOSTIC_PATHS = ("/flagz", "/healthz", "/livez", "/metrics", "/readyz", "/statusz", "/version")
STATUS_TEXT = """apiserver statusz

Started: {startTime}
Up: {uptimeSeconds} s
Binary version: {binaryVersion}
Emulation version: {emulationVersion}
Paths: {paths}
"""


async def serve_health(exchange: Exchange) -> web.Response:
    request = exchange.request
    ready = request.path.startswith("/livez") or await _check_readiness(exchange.server)
    return _respond_with_document(
        request, health_document(request.path, verbose="verbose" in request.query, ready=ready)
    )


async def serve_health_metrics(exchange: Exchange) -> web.Response:
    return _respond_with_document(exchange.request, health_metrics(ready=await _check_readiness(exchange.server)))


async def serve_metrics(
    requests: RequestMetrics,
    fetch_components: Callable[[], Awaitable[list[ComponentMetrics]]] | None,
    degradations: DegradationMetrics,
    exchange: Exchange,
) -> web.Response:
    """Serve the metrics of the process, the requests, the components, the priority levels and the actors."""
    context = exchange.server.actor.context
    components = collect_local_metrics(context.system) if fetch_components is None else await fetch_components()
    levels = (await exchange.server.api.ask(FetchServerInfo("flows"), REQUEST_SECONDS)).body or {}
    catalog = await exchange.server.definitions.refresh_catalog()
    requests.drop_deleted_resources(catalog)
    deprecated_apis = requests.collect_deprecated_apis(catalog)
    families = [
        *group_samples([*requests.collect_samples(), *deprecated_apis, *list_component_samples(components)]),
        *group_samples(list_flow_control_samples(levels)),
        *collect_certificate_metrics(exchange.server.config.keys),
        *collect_actor_metrics(context.system.tree()),
        *await degradations.collect_families(exchange),
    ]
    if (config := exchange.server.config).authentication is not None:
        fetches = (await exchange.server.api.ask(FetchServerInfo("issuers"), REQUEST_SECONDS)).body or {}
        families += collect_issuer_metrics(fetches.get("issuers", ()), config.identity)
    if prefers_protobuf(exchange.request.headers.get("Accept", "")):
        families += list_process_families()
        body = await context.blocking(encode_protobuf_metrics, families, "NativeHistograms" in config.features.gates)
        return _respond_with_document(exchange.request, Document(body, METRICS_PROTOBUF))
    body = await context.blocking(encode_metrics, families)  # thousands of samples would block the event loop
    return _respond_with_document(exchange.request, Document(collect_process_metrics() + body, METRICS_TEXT))


async def serve_component_status(started_at: float, exchange: Exchange) -> web.Response:
    """Serve ``/statusz`` as text, or as JSON if the caller accepts the kind ``Statusz``."""
    config = exchange.server.config
    if "ComponentStatusz" not in config.features.gates:
        return make_not_found_response(exchange)
    status: Object = {
        "startTime": rfc3339(started_at),
        "uptimeSeconds": max(0, int(exchange.server.actor.context.clock.time() - started_at)),
        "binaryVersion": config.git_version.removeprefix("v"),
        "emulationVersion": f"1.{config.features.minor}",
        "paths": DIAGNOSTIC_PATHS,
    }
    text = STATUS_TEXT.format_map(status | {"paths": " ".join(DIAGNOSTIC_PATHS)})
    return _respond_with_diagnostics(exchange.request, "Statusz", status, text)


async def serve_flags(exchange: Exchange) -> web.Response:
    """Serve ``/flagz``: the flags of kube-apiserver that were given, and those that other settings stand for."""
    config = exchange.server.config
    if "ComponentFlagz" not in config.features.gates:
        return make_not_found_response(exchange)
    settings = {
        "advertise-address": config.advertise_address,
        "api-audiences": ",".join(config.audiences),
        "service-account-issuer": config.issuer,
        "service-cluster-ip-range": config.service_cidr,
        "service-node-port-range": f"{config.node_port_first}-{config.node_port_last}",
        **config.flags,
    }
    flags = {
        name: str(value).lower() if isinstance(value, bool) else str(value) for name, value in sorted(settings.items())
    }
    text = "apiserver flagz\n\n" + "".join(f"{name}={value}\n" for name, value in flags.items())
    return _respond_with_diagnostics(exchange.request, "Flagz", {"flags": flags}, text)


def _respond_with_diagnostics(request: web.BaseRequest, kind: str, fields: Object, text: str) -> web.Response:
    """Respond with the text, or with the fields as JSON if the caller accepts the kind."""
    for media_range in request.headers.get("Accept", "").replace(" ", "").split(","):
        media_type, *parameters = media_range.split(";")
        if media_type == JSON and {f"as={kind}", "g=config.k8s.io", "v=v1beta1"} <= set(parameters):
            header = {"kind": kind, "apiVersion": "config.k8s.io/v1beta1", "metadata": {"name": "apiserver"}}
            return _respond_with_document(request, Document(orjson.dumps(header | fields)))
        if media_type in ("", "*/*", "text/*", "text/plain"):
            return web.Response(text=text)
    raise errors.not_acceptable(("text/plain", f"{JSON};as={kind};g=config.k8s.io;v=v1beta1"))


async def serve_status_report(make_report: Callable[[], Awaitable[Object]], exchange: Exchange) -> web.Response:
    return _respond_with_document(exchange.request, Document(orjson.dumps(await make_report())))


async def serve_openid_configuration(exchange: Exchange) -> web.Response:
    return await _fetch_issuer_document(exchange.server, "openid")


async def serve_key_set(exchange: Exchange) -> web.Response:
    """Serve the public keys that verify service account tokens."""
    response = await _fetch_issuer_document(exchange.server, "jwks")
    response.headers["Content-Type"] = "application/jwk-set+json"
    return response


class ApiDocuments:
    """Serves the version, discovery and OpenAPI, including the documents of aggregated APIs.

    ``get_address`` returns the server's host and port, which discovery publishes.
    """

    def __init__(self, get_address: Callable[[], str]) -> None:
        self._get_address = get_address
        self._descriptions: OpenApiAggregator | None = None

    async def serve_document(self, exchange: Exchange) -> web.StreamResponse:
        request = exchange.request
        if (response := await forward_if_aggregated(exchange)) is not None:
            return response
        document = await self._build_document(exchange.server, request.path, request.headers.get("Accept", ""))
        if document is None:
            return make_not_found_response(exchange)
        return await exchange.server.offloader.run(_respond_with_document, request, document)

    async def _build_document(self, server: ServerState, path: str, accept: str) -> Document | None:
        """The document at a path. OpenAPI documents are built in a thread, because they would block the event loop."""
        context, config, definitions = server.actor.context, server.config, server.definitions
        catalog, address = await definitions.refresh_catalog(), self._get_address()
        if path.startswith("/openapi"):
            document = await server.offloader.run_in_thread(find_api_document, path, accept, config, address, catalog)
        else:
            document = find_api_document(path, accept, config, address, catalog)
        if not definitions.apis:
            return document
        from orchestrator.apiserver.aggregation import documents, openapi

        if path.rstrip("/") != openapi.PATH:
            return documents.add_aggregated_apis(path, document, list(definitions.apis.values()))
        if self._descriptions is None:
            self._descriptions = openapi.OpenApiAggregator(context, server.api, config.front_proxy)
        json_document = await server.offloader.run_in_thread(find_api_document, path, "", config, address, catalog)
        assert json_document is not None
        return await self._descriptions.get_merged_document(json_document, accept, definitions.apis.values())


def make_not_found_response(exchange: Exchange) -> web.Response:
    """404 for an unknown path, with the text of Go's HTTP server."""
    if sends_status_for_unknown_paths(exchange.server.config.features.minor):
        status = {"kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Failure"}
        details = {"message": "404 page not found", "reason": "NotFound", "code": 404}
        return web.Response(status=404, body=orjson.dumps(status | details), content_type=JSON)
    return web.Response(status=404, text="404 page not found\n")


def wants_indented_json(request: web.BaseRequest) -> bool:
    pretty = request.query.get("pretty")
    return parse_boolean(pretty) if pretty is not None else request.headers.get("User-Agent", "").startswith(BROWSERS)


def _respond_with_document(request: web.BaseRequest, document: Document) -> web.Response:
    view = ResponseFormat(
        MediaType(JSON), wants_indented_json(request), "gzip" in request.headers.get("Accept-Encoding", "")
    )
    return respond_with_document(document, view, request.headers.get("If-None-Match", ""))


async def _check_readiness(server: ServerState) -> bool:
    try:
        return (await server.api.ask(FetchServerInfo("ready"))).body is not None
    except ActorError:
        return False


async def _fetch_issuer_document(server: ServerState, name: str) -> web.Response:
    body: Object | None = (await server.api.ask(FetchServerInfo(name), REQUEST_SECONDS)).body
    if body is None:
        raise errors.no_such_route()
    return build_document_response(200, orjson.dumps(body), DEFAULT_VIEW, {})
