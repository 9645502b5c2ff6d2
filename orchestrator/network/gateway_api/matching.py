"""Finds the route rule that serves a request, by the precedence that Gateway API defines. Pure."""

import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any, NamedTuple

from orchestrator.apimachinery.durations import parse_go_duration
from orchestrator.apimachinery.encoded import Object
from orchestrator.network.gateway_api.attachment import check_backend, find_unsupported_filter
from orchestrator.network.gateway_api.cluster_info import ClusterInfo, parse_reference
from orchestrator.network.ingress.path_index import PathIndex
from orchestrator.network.ingress.table import ServiceBackend, normalize_path

GRPC = "GRPCRoute"
MAX_HOSTNAME_LENGTH = 253
ANY_NAME = "[^/]+"
ANY_PATH: Object = {"type": "PathPrefix", "value": "/"}
GATEWAY_DURATION = re.compile(r"([0-9]+(h|ms|m|s))+")
"""The durations of Gateway API: Go's format without signs, fractions and units below a millisecond."""


class WeightedBackend(NamedTuple):
    """A backend with its weight. If ``backend`` is None, it cannot be used, and its share of the requests fails."""

    weight: int
    backend: ServiceBackend | None
    filters: Sequence[Object]


class MirrorRule(NamedTuple):
    """A rule that copies ``fraction`` of the requests, from 0 to 1, to ``backend``."""

    fraction: float
    backend: ServiceBackend


class RouteRule(NamedTuple):
    backends: tuple[WeightedBackend, ...]
    filters: Sequence[Object]
    timeout_seconds: float | None
    """The timeout of a request; None means no timeout."""
    mirrors: tuple[MirrorRule, ...] = ()
    is_denied: bool = False
    """Whether the rule has a filter that the router lacks. That may be access control, so the requests fail."""

    def choose_backend(self, point: float) -> WeightedBackend | None:
        """Choose a backend by weight, given a random ``point`` in [0, 1). Returns None if no backend has a weight."""
        remaining = point * sum(share.weight for share in self.backends)
        for share in self.backends:
            if remaining < share.weight:
                return share
            remaining -= share.weight
        return None


class RequestAttributes(NamedTuple):
    """The parts of a request that rules match on. ``host`` is in lower case, without port."""

    host: str
    path: str
    method: str
    headers: Mapping[str, str]
    query: Mapping[str, str]


RequestPredicate = Callable[[RequestAttributes], bool]


class RouteEntry(NamedTuple):
    """One match of a rule for one hostname. Among the entries of a hostname, the lowest ``order`` wins."""

    order: tuple[Any, ...]
    hostname: str
    predicates: tuple[RequestPredicate, ...]
    prefix: str
    """The path prefix that matched, for rewriting it; "" for other kinds of matches."""
    rule: RouteRule
    path: str
    """Every matching path is this path or lies below it."""

    def matches(self, request: RequestAttributes) -> bool:
        return all(predicate(request) for predicate in self.predicates)


class ListenerTable:
    """The entries of one listener, by hostname and path."""

    def __init__(self) -> None:
        self.route_count = 0
        self.accepted_count = 0
        self._hosts: dict[str, PathIndex[RouteEntry]] = {}

    def add_route(self, entries: Iterable[RouteEntry], *, is_accepted: bool = True) -> None:
        self.route_count += 1
        self.accepted_count += is_accepted
        for entry in entries:
            self._hosts.setdefault(entry.hostname, PathIndex()).add(entry.path, entry)

    def remove_route(self, entries: Iterable[RouteEntry], *, is_accepted: bool = True) -> None:
        self.route_count -= 1
        self.accepted_count -= is_accepted
        for entry in entries:
            self._hosts[entry.hostname].remove(entry.path, entry)
            if not self._hosts[entry.hostname]:
                del self._hosts[entry.hostname]

    def find(self, request: RequestAttributes) -> RouteEntry | None:
        """A denied rule also gets the other spellings of its paths, which a backend may resolve."""
        if (path := normalize_path(request.path)) != request.path:
            entry = self._find_first(request._replace(path=path))
            if entry is not None and entry.rule.is_denied:
                return entry
        return self._find_first(request)

    def _find_first(self, request: RequestAttributes) -> RouteEntry | None:
        for hostname in _list_covering_hostnames(request.host):
            if hostname in self._hosts:
                for entry in sorted(self._hosts[hostname].list_candidates(request.path), key=lambda entry: entry.order):
                    if entry.matches(request):
                        return entry
        return None


class RouteTable:
    """The routing table of one Gateway port: the tables of its listeners, by their hostnames."""

    def __init__(self, listeners: Mapping[str, ListenerTable]) -> None:
        self._listeners = listeners

    def find(self, request: RequestAttributes) -> RouteEntry | None:
        """The first matching entry. Only the matching listener with the most specific hostname is searched."""
        for hostname in _list_covering_hostnames(request.host):
            if hostname in self._listeners:
                return self._listeners[hostname].find(request)
        return None


def _list_covering_hostnames(host: str) -> list[str]:
    """The hostnames of listeners and routes that match a host, most specific first."""
    hostnames, rest = [host], host[1:][-MAX_HOSTNAME_LENGTH:]
    while rest := rest.partition(".")[2]:
        hostnames.append(f"*.{rest}")
    return [*hostnames, ""]


def build_route_entries(route: Object, hostnames: Sequence[str], info: ClusterInfo) -> list[RouteEntry]:
    """The entries of a route for the hostnames that it has in common with a listener.

    A route with an unsupported filter is not accepted, and only its denied rules have entries.
    """
    metadata = route["metadata"]
    age = metadata.get("creationTimestamp") or "", metadata["namespace"], metadata["name"]
    route_entries = []
    for number, rule in enumerate(route["spec"].get("rules") or ()):
        route_rule = _parse_rule(rule, route["kind"], metadata["namespace"], info)
        matches = rule.get("matches") or [{}]
        for position, match in enumerate(map(grpc_match_to_http, matches) if route["kind"] == GRPC else matches):
            path = match.get("path") or ANY_PATH
            kind, value = path.get("type", "PathPrefix"), path.get("value", "/")
            headers, query = match.get("headers") or (), match.get("queryParams") or ()
            rank = (kind != "Exact", -len(value), "method" not in match, -len(headers), -len(query))
            predicates = tuple(_build_predicates(kind, value, match, headers, query))
            prefix = value if kind == "PathPrefix" else ""
            base_path = "" if kind == "RegularExpression" else value
            order = (*rank, *age, number, position)
            for hostname in hostnames:
                route_entries.append(RouteEntry(order, hostname, predicates, prefix, route_rule, base_path))
    return [entry for entry in route_entries if entry.rule.is_denied] or route_entries


def _parse_rule(rule: Object, kind: str, namespace: str, info: ClusterInfo) -> RouteRule:
    def resolve_backend(backend: Object) -> ServiceBackend | None:
        if check_backend(backend, kind, namespace, info) is not None:
            return None
        target = parse_reference(backend, namespace, "Service")
        return ServiceBackend(target.namespace, target.name, backend["port"], http2=kind == GRPC)

    if find_unsupported_filter(rule):
        return RouteRule((), (), None, is_denied=True)
    shares = (
        WeightedBackend(backend_ref.get("weight", 1), resolve_backend(backend_ref), backend_ref.get("filters") or ())
        for backend_ref in rule.get("backendRefs") or ()
    )
    filters, limits = rule.get("filters") or (), rule.get("timeouts") or {}
    timeouts = [seconds for name in ("request", "backendRequest") if (seconds := _parse_duration(limits.get(name)))]
    mirrors = (
        MirrorRule(_mirror_fraction(route_filter["requestMirror"]), mirror_backend)
        for route_filter in filters
        if route_filter["type"] == "RequestMirror"
        and (mirror_backend := resolve_backend(route_filter["requestMirror"]["backendRef"])) is not None
    )
    return RouteRule(tuple(shares), filters, min(timeouts, default=None), tuple(mirrors))


def _mirror_fraction(mirror: Object) -> float:
    """The part of the requests that is copied, from 0 to 1."""
    if mirror.get("fraction"):
        return float(mirror["fraction"]["numerator"] / (mirror["fraction"].get("denominator") or 100))
    return float(mirror.get("percent", 100) / 100)


def grpc_match_to_http(match: Object) -> Object:
    """A match of a GRPCRoute as one of an HTTPRoute: the path of a call is its service and method."""
    method_match = match.get("method") or {}
    service, method = method_match.get("service") or "", method_match.get("method") or ""
    path = {"type": "Exact", "value": f"/{service}/{method}"}
    if not service and not method:
        path = ANY_PATH
    elif method_match.get("type") == "RegularExpression":
        path = {"type": "RegularExpression", "value": f"/{service or ANY_NAME}/{method or ANY_NAME}"}
    elif not method:
        path = {"type": "PathPrefix", "value": f"/{service}"}
    elif not service:
        path = {"type": "RegularExpression", "value": f"/{ANY_NAME}/{re.escape(method)}"}
    return {"path": path, "headers": match.get("headers") or []}


def _parse_duration(text: str | None) -> float:
    """The seconds of a duration such as ``1m30s``; 0 if the duration is absent or not valid in Gateway API."""
    return parse_go_duration(text) if text and GATEWAY_DURATION.fullmatch(text) else 0.0


def _build_predicates(
    kind: str, value: str, match: Object, headers: Sequence[Object], query: Sequence[Object]
) -> Iterable[RequestPredicate]:
    if kind == "Exact":
        yield lambda request: request.path == value
    elif kind == "RegularExpression":
        matches = _compile_matcher(value)
        yield lambda request: matches(request.path)
    elif prefix := value.rstrip("/"):
        yield lambda request: request.path == prefix or request.path.startswith(f"{prefix}/")
    if "method" in match:
        yield lambda request: request.method == match["method"]
    for matcher in headers:
        yield _value_predicate(lambda request: request.headers, matcher)
    for matcher in query:
        yield _value_predicate(lambda request: request.query, matcher)


def _value_predicate(get_values: Callable[[RequestAttributes], Mapping[str, str]], matcher: Object) -> RequestPredicate:
    name, value = matcher["name"], matcher["value"]
    if matcher.get("type") == "RegularExpression":
        matches = _compile_matcher(value)
        return lambda request: (actual := get_values(request).get(name)) is not None and matches(actual)
    return lambda request: get_values(request).get(name) == value


def _compile_matcher(text: str) -> Callable[[str], bool]:
    """Matches whole texts in linear time. An invalid expression matches nothing."""
    from orchestrator.api.cel.errors import EvaluationError
    from orchestrator.api.cel.library.patterns import (
        compile_regex,  # Imported late: few routes use regular expressions.
    )

    try:
        expression = compile_regex(text)
    except EvaluationError:
        return lambda _: False
    return lambda value: expression.fullmatch(value) is not None
