"""The ``apiserver_request_*`` metrics of HTTP requests, with the names, labels and buckets of kube-apiserver."""

from collections import Counter
from collections.abc import Iterator
from http import HTTPStatus
from typing import NamedTuple

from aiohttp import web

from orchestrator.api.custom.catalog import ResourceCatalog
from orchestrator.apiserver.http.deprecations import find_removal_minor, get_deprecation_warning
from orchestrator.apiserver.http.paths import ResourcePath
from orchestrator.apiserver.http.routing import Exchange, Handler
from orchestrator.apiserver.http.verbs import derive_verb
from orchestrator.client.metrics.components import Histogram, Metric, Sample
from orchestrator.client.protocol import Target

BUCKET_SECONDS = (
    *(0.005, 0.025, 0.05, 0.1, 0.2, 0.4, 0.6, 0.8, 1.0, 1.25, 1.5, 2.0, 3.0),
    *(4.0, 5.0, 6.0, 8.0, 10.0, 15.0, 20.0, 30.0, 45.0, 60.0),
)
MAX_SERIES = 2000
"""Maximum number of label sets. Requests with further label sets count as ``other``."""
METHODS = frozenset(("GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS"))
READ_VERBS = frozenset(("GET", "HEAD", "LIST", "OPTIONS"))
CONNECT_SUBRESOURCES = frozenset(("exec", "attach", "portforward", "proxy", "log"))
LONG_RUNNING_VERBS = frozenset(("WATCH", "CONNECT"))
COUNTED_PATHS = frozenset(("/api", "/apis", "/healthz", "/livez", "/readyz", "/metrics", "/openapi/v2", "/version"))
"""The non-resource paths that appear in the label ``subresource``. Other paths share an empty label."""


class RequestLabels(NamedTuple):
    verb: str
    group: str = ""
    version: str = ""
    resource: str = ""
    subresource: str = ""
    scope: str = ""
    component: str = ""
    dry_run: str = ""


LABELS = RequestLabels._fields
REQUESTS = Metric("apiserver_request_total", "Number of API requests.", (*LABELS, "code"))
DURATION = Metric("apiserver_request_duration_seconds", "Duration of API requests.", LABELS)
SLI_DURATION = Metric(
    "apiserver_request_sli_duration_seconds",
    "Duration of requests for resources, without watches and streams. The time of webhooks is included.",
    LABELS[:-1],
)
LONG_RUNNING = Metric("apiserver_longrunning_requests", "Number of open watches and streams.", LABELS[:-1])
IN_FLIGHT = Metric("apiserver_current_inflight_requests", "Number of requests in progress.", ("request_kind",))
DEPRECATED_APIS = Metric(
    "apiserver_requested_deprecated_apis",
    "The deprecated APIs that clients have requested.",
    ("group", "version", "resource", "subresource", "removed_release"),
)


class RequestMetrics:
    """Counts requests and their durations."""

    def __init__(self) -> None:
        self._series: dict[tuple[RequestLabels, int], Histogram] = {}
        self._open_exchanges: dict[int, Exchange] = {}
        self._pruned_generation: int | None = None

    async def measure_request(self, call_next: Handler, exchange: Exchange) -> web.StreamResponse:
        """The middleware that counts a request when it ends. A stream that the client closes counts as successful."""
        clock = exchange.server.actor.context.clock
        started_at, code = clock.monotonic(), 200
        self._open_exchanges[id(exchange)] = exchange
        try:
            response = await call_next(exchange)
            code = response.status
            return response
        finally:
            del self._open_exchanges[id(exchange)]
            if len(self._series) >= MAX_SERIES:
                self.drop_deleted_resources(exchange.server.definitions.catalog)
            self.observe(label_request(exchange), code, clock.monotonic() - started_at)

    def drop_deleted_resources(self, catalog: ResourceCatalog) -> None:
        """Forget the series of custom resources and versions that are no longer served."""
        if self._pruned_generation != catalog.generation:
            self._pruned_generation = catalog.generation
            self._series = {
                (labels, code): durations
                for (labels, code), durations in self._series.items()
                if not labels.resource or catalog.resource(labels.group, labels.version, labels.resource)
            }

    def observe(self, labels: RequestLabels, code: int, seconds: float) -> None:
        durations = self._series.get((labels, code))
        if durations is None:
            key = (labels, code) if len(self._series) < MAX_SERIES else (RequestLabels("other"), 0)
            durations = self._series.setdefault(key, _create_histogram())
        durations.observe(seconds)

    def collect_samples(self) -> Iterator[Sample]:
        durations: dict[tuple[Metric, tuple[str, ...]], Histogram] = {}
        for (labels, code), histogram in self._series.items():
            yield Sample(REQUESTS, (*labels, str(code)), sum(histogram.counts))
            durations.setdefault((DURATION, tuple(labels)), _create_histogram()).add(histogram)
            if labels.resource and labels.verb not in LONG_RUNNING_VERBS:
                durations.setdefault((SLI_DURATION, labels[:-1]), _create_histogram()).add(histogram)
        for (metric, label_values), histogram in durations.items():
            yield Sample(metric, label_values, histogram)
        yield from self._collect_gauges()

    def collect_deprecated_apis(self, catalog: ResourceCatalog) -> Iterator[Sample]:
        """One sample for each deprecated resource that has had an authorized request or has an open watch."""
        requests = [labels for labels, code in self._series if code != HTTPStatus.FORBIDDEN]
        requests += map(label_request, self._open_exchanges.values())
        apis = {(labels.group, labels.version, labels.resource, labels.subresource) for labels in requests}
        for api in sorted(apis):
            resource = catalog.resource(*api[:3])
            if resource is not None and get_deprecation_warning(resource):
                minor = find_removal_minor(resource)
                yield Sample(DEPRECATED_APIS, (*api, f"1.{minor}" if minor else ""), 1)

    def _collect_gauges(self) -> Iterator[Sample]:
        # A series whose streams have all ended reports zero instead of disappearing.
        streams = Counter({labels[:-1]: 0 for labels, _ in self._series if labels.verb in LONG_RUNNING_VERBS})
        # One series always exists, because a family without samples would be left out of the response.
        streams[RequestLabels("WATCH", "", "v1", "pods", "", "cluster", "apiserver")[:-1]] = 0
        in_flight = {"mutating": 0, "readOnly": 0}
        for labels in map(label_request, self._open_exchanges.values()):
            if labels.verb in LONG_RUNNING_VERBS:
                streams[labels[:-1]] += 1
            else:
                in_flight["readOnly" if labels.verb in READ_VERBS else "mutating"] += 1
        yield from (Sample(LONG_RUNNING, label_values, count) for label_values, count in streams.items())
        yield from (Sample(IN_FLIGHT, (kind,), count) for kind, count in in_flight.items())


def label_request(exchange: Exchange) -> RequestLabels:
    """The labels of a request. Only names that the server knows become labels, so callers cannot add series."""
    request, path = exchange.request, exchange.resource_path
    method = request.method if request.method in METHODS else "other"
    if path is None:
        return RequestLabels(method, subresource=request.path if request.path in COUNTED_PATHS else "")
    target = path.target
    if exchange.identity is None or not _is_served(exchange, target):
        return RequestLabels(method)
    is_creation = method == "POST"  # A creation is about one object, although its path has no name.
    scope = "resource" if target.name or is_creation else "namespace" if target.namespace else "cluster"
    dry_run = "All" if method not in READ_VERBS and "dryRun" in request.query else ""
    verb = _find_verb(method, request, path)
    return RequestLabels(
        verb, target.group, target.version, target.resource, target.subresource, scope, "apiserver", dry_run
    )


def _is_served(exchange: Exchange, target: Target) -> bool:
    resource = exchange.server.definitions.catalog.resource(target.group, target.version, target.resource)
    return resource is not None and (
        not target.subresource
        or target.subresource in resource.subresources
        or target.subresource in CONNECT_SUBRESOURCES
    )


def _find_verb(method: str, request: web.BaseRequest, path: ResourcePath) -> str:
    if path.target.subresource in CONNECT_SUBRESOURCES:
        return "CONNECT"
    if method == "GET":
        if path.target.name and not path.watch:
            return "GET"
        return "WATCH" if derive_verb(request, path) == "watch" else "LIST"
    if method == "PATCH" and request.headers.get("Content-Type", "").startswith("application/apply-patch"):
        return "APPLY"
    return method


def _create_histogram() -> Histogram:
    return Histogram(BUCKET_SECONDS, [0] * (len(BUCKET_SECONDS) + 1))
