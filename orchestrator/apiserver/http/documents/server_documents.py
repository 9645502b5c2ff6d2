"""The documents at non-resource paths: discovery, OpenAPI, version, health checks and process metrics."""

import hashlib
import platform
from collections.abc import Callable
from dataclasses import dataclass
from weakref import WeakKeyDictionary

import orjson
from aiohttp import web

from orchestrator.api import discovery
from orchestrator.api.custom.catalog import ResourceCatalog
from orchestrator.api.openapi import protobuf
from orchestrator.apimachinery.architectures import name_architecture
from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.config import ServerConfig
from orchestrator.apiserver.http.encoding.negotiation import parse_accept
from orchestrator.apiserver.http.encoding.responses import ResponseFormat, build_document_response
from orchestrator.client.metrics.exposition import METRICS_TEXT, MetricFamily, encode_metrics
from orchestrator.version import OLDEST_MINOR

AGGREGATED = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList"
CHECKS = ("ping", "log", "etcd", "poststarthook/rbac/bootstrap-roles")
"""The health checks that ``?verbose`` lists. All but ``ping`` report whether the store answers."""


@dataclass(frozen=True, slots=True, weakref_slot=True)
class Document:
    body: bytes
    content_type: str = "application/json"
    etag: str = ""
    code: int = 200
    vary: bool = False


def compute_etag(body: bytes) -> str:
    return hashlib.sha256(body).hexdigest().upper()


@dataclass(frozen=True, slots=True)
class DocumentCache:
    """The cached API documents, by name, for one generation of the catalog of resources."""

    generation: int
    documents: dict[str, Document]


_CACHES: WeakKeyDictionary[ResourceCatalog, DocumentCache] = WeakKeyDictionary()
"""With hundreds of definitions a document has megabytes, so those of earlier generations are not cached."""


def get_cached_document(catalog: ResourceCatalog, name: str, make: Callable[[], Document | None]) -> Document | None:
    """The document from ``make``, which is called once for each generation of the catalog."""
    cache = _CACHES.get(catalog)
    if cache is None or cache.generation != catalog.generation:
        cache = _CACHES[catalog] = DocumentCache(catalog.generation, {})
    document = cache.documents.get(name) or make()
    if document is not None:
        cache.documents[name] = document
    return document


def build_tagged_document(body: bytes, content_type: str = "application/json") -> Document:
    return Document(body, content_type, compute_etag(body), vary=True)


def find_api_document(
    path: str, accept: str, config: ServerConfig, address: str, catalog: ResourceCatalog
) -> Document | None:
    """The document at ``path``, or None."""
    path = path.rstrip("/") or "/"
    if path in ("/api", "/apis"):
        return discovery_document(path, accept, address, catalog)
    fixed = FIXED.get(path)
    if fixed is not None:
        return fixed(config, catalog)
    parts = path.strip("/").split("/")
    if parts[0] == "openapi":
        return openapi_document(parts, accept, catalog)
    return group_document(parts, catalog)


def discovery_document(path: str, accept: str, address: str, catalog: ResourceCatalog) -> Document | None:
    """Aggregated discovery if the client accepts it, else the legacy document."""
    if accepts_aggregated_discovery(accept):
        return get_cached_document(
            catalog, f"aggregated {path}", lambda: _build_aggregated_discovery(catalog, core=path == "/api")
        )
    legacy = discovery.build_api_versions(address) if path == "/api" else discovery.build_api_group_list(catalog.served)
    return Document(orjson.dumps(legacy), vary=True)


def accepts_aggregated_discovery(accept: str) -> bool:
    for clause in parse_accept(accept) if accept else ():
        if clause.as_kind == "APIGroupDiscoveryList":
            if clause.parameters.get("v") == "v2":
                return True
        elif clause.type in ("application/json", "*/*"):
            return False
    return False


def _build_aggregated_discovery(catalog: ResourceCatalog, *, core: bool) -> Document:
    return build_tagged_document(
        orjson.dumps(discovery.build_aggregated_discovery(catalog.served, core=core)), AGGREGATED
    )


def _select_group_of_path(catalog: ResourceCatalog, parts: list[str]) -> ResourceCatalog:
    return catalog.select_group(parts[1] if parts[0] == "apis" and len(parts) > 1 else "")


def group_document(parts: list[str], catalog: ResourceCatalog) -> Document | None:
    resources = _select_group_of_path(catalog, parts).served
    content: Object | None = None
    match parts:
        case ["api", version]:
            content = discovery.build_api_resource_list("", version, resources)
        case ["apis", group]:
            content = discovery.build_api_group(group, resources)
        case ["apis", group, version]:
            content = discovery.build_api_resource_list(group, version, resources)
    return None if content is None else Document(orjson.dumps(content))


def openapi_document(parts: list[str], accept: str, catalog: ResourceCatalog) -> Document | None:
    match parts:
        case ["openapi", "v2"] if wants_protobuf(accept):
            return get_cached_document(catalog, "v2 as protobuf", lambda: _build_openapi_v2_protobuf(catalog))
        case ["openapi", "v2"]:
            return get_cached_document(catalog, "v2", lambda: _build_openapi_v2(catalog))
        case ["openapi", "v3"]:
            return get_cached_document(catalog, "v3", lambda: _build_openapi_v3_root(catalog))
        case ["openapi", "v3", *rest]:
            name = "/".join(rest)
            document = get_cached_document(catalog, f"v3/{name}", lambda: _build_openapi_v3(catalog, name))
            return document or Document(b"", content_type="", code=404)
    return None


def wants_protobuf(accept: str) -> bool:
    """Whether the client prefers protobuf: it is the first type in ``Accept``."""
    first = accept.partition(",")[0].partition(";")[0].strip()
    return first in protobuf.CONTENT_TYPES


def _build_openapi_v2_protobuf(catalog: ResourceCatalog) -> Document:
    return build_tagged_document(protobuf.encode_document(_build_openapi_v2_content(catalog)), protobuf.CONTENT_TYPE)


def _build_openapi_v2(catalog: ResourceCatalog) -> Document:
    return build_tagged_document(_encode_in_pieces(_build_openapi_v2_content(catalog)))


def _build_openapi_v2_content(catalog: ResourceCatalog) -> Object:
    from orchestrator.api.openapi import documents
    from orchestrator.apiserver.http.documents.field_descriptions import describe_built_in_types

    content = documents.build_openapi_v2(catalog.resources, catalog.schemas)
    describe_built_in_types(content["definitions"], 2)
    return content


def _build_openapi_v3_root(catalog: ResourceCatalog) -> Document:
    from orchestrator.api.openapi import documents

    return build_tagged_document(
        orjson.dumps(documents.build_openapi_v3_index(catalog.resources, catalog.fingerprints))
    )


def _build_openapi_v3(catalog: ResourceCatalog, name: str) -> Document | None:
    from orchestrator.api.openapi import documents
    from orchestrator.apiserver.http.documents.field_descriptions import describe_built_in_types

    catalog = _select_group_of_path(catalog, name.split("/"))
    content = documents.build_openapi_v3(name, catalog.resources, catalog.schemas)
    if content is None:
        return None
    describe_built_in_types(content["components"]["schemas"], 3)
    return build_tagged_document(_encode_in_pieces(content))


def _encode_in_pieces(value: object, levels: int = 3) -> bytes:
    """The JSON of an OpenAPI document, with one call of the encoder for each schema. No thread runs during a call."""
    if not levels or not isinstance(value, dict):
        return orjson.dumps(value)
    return b"{%b}" % b",".join(
        [orjson.dumps(key) + b":" + _encode_in_pieces(item, levels - 1) for key, item in value.items()]
    )


def version_document(config: ServerConfig, catalog: ResourceCatalog) -> Document:
    info = {
        "major": config.major,
        "minor": config.minor,
        "emulationMajor": config.major,
        "emulationMinor": str(config.features.minor),
        "minCompatibilityMajor": config.major,
        "minCompatibilityMinor": str(max(config.features.minor - 1, OLDEST_MINOR)),
        "gitVersion": config.git_version,
        "gitCommit": config.git_commit,
        "gitTreeState": "clean",
        "buildDate": config.build_date,
        "goVersion": f"python{platform.python_version()}",
        "compiler": platform.python_implementation().lower(),
        "platform": f"linux/{name_architecture(platform.machine())}",
    }
    return Document(orjson.dumps(info, option=orjson.OPT_INDENT_2))


def collect_process_metrics() -> bytes:
    from prometheus_client import REGISTRY, generate_latest  # deferred: the import takes 25 ms

    return generate_latest(REGISTRY)


def root_document(config: ServerConfig, catalog: ResourceCatalog) -> Document:
    groups = {resource.root for resource in catalog.served}
    names = ["/api", "/apis", "/healthz", "/livez", "/metrics", "/openapi/v2", "/openapi/v3", "/readyz", "/version"]
    return Document(orjson.dumps({"paths": sorted([*names, *groups])}))


FIXED: dict[str, Callable[[ServerConfig, ResourceCatalog], Document]] = {
    "/": root_document,
    "/version": version_document,
}


def health_document(path: str, *, verbose: bool, ready: bool) -> Document:
    """The document of a health endpoint: ``ok``, or with ``verbose`` or after a failure the result of each check. 404
    for an unknown check."""
    name, _, check = path.strip("/").partition("/")
    if check and check not in CHECKS:
        return Document(b"404 page not found\n", "text/plain; charset=utf-8", code=404)
    code = 200 if ready else 500
    if not verbose and ready:
        return Document(b"ok", "text/plain; charset=utf-8")
    checks = [check] if check else list(CHECKS)
    lines = [
        f"[+]{check_name} ok" if ready or check_name == "ping" else f"[-]{check_name} failed: reason withheld"
        for check_name in checks
    ]
    lines.append(f"{name} check {'passed' if ready else 'failed'}")
    return Document("\n".join([*lines, ""]).encode(), "text/plain; charset=utf-8", code=code)


def health_metrics(*, ready: bool) -> Document:
    """The document ``/metrics/slis``: the result of each health check, 1 or 0."""
    rows = [
        ((check, endpoint), ready or endpoint == "livez" or check == "ping")
        for endpoint in ("healthz", "livez", "readyz")
        for check in CHECKS
    ]
    description = "[STABLE] This metric records the result of all healthchecks."
    return Document(
        encode_metrics([MetricFamily("kubernetes_healthcheck", description, ("name", "type"), rows)]), METRICS_TEXT
    )


def respond_with_document(document: Document, view: ResponseFormat, if_none_match: str) -> web.Response:
    """The HTTP response, or 304 if the client's ``If-None-Match`` has the current ETag."""
    if not document.body:
        return web.Response(status=document.code)
    headers = {"Content-Type": document.content_type}
    if document.etag:
        headers["ETag"] = f'"{document.etag}"'
        if if_none_match.strip('W/"') == document.etag:
            return web.Response(status=304, headers={"ETag": headers["ETag"]})
    if document.vary:
        headers["Vary"] = "Accept"
    if not document.content_type.startswith("application/json"):
        return web.Response(status=document.code, body=document.body, headers=headers)
    response = build_document_response(document.code, document.body, view, {})
    response.headers.update(headers)
    return response
