"""Finds the route rule that serves a request, by the precedence that Gateway API defines. Pure."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any, NamedTuple

from orchestrator.apimachinery.durations import go_duration
from orchestrator.apimachinery.encoded import Object
from orchestrator.gateway.attachment import backend_fault, covers
from orchestrator.gateway.facts import Facts, reference
from orchestrator.ingress.table import Backend

GRPC = "GRPCRoute"
ANY_NAME = "[^/]+"
ANY_PATH: Object = {"type": "PathPrefix", "value": "/"}
GATEWAY_DURATION = re.compile(r"([0-9]+(h|ms|m|s))+")
"""The durations of Gateway API: Go's format without signs, fractions and units below a millisecond."""


class Share(NamedTuple):
    """A backend with its weight; ``backend`` None: it cannot be used, and its share of the requests fails."""

    weight: int
    backend: Backend | None
    filters: Sequence[Object]


class Mirror(NamedTuple):
    """``portion`` of the requests, from 0 to 1, is copied to ``backend``."""

    portion: float
    backend: Backend


class Rule(NamedTuple):
    shares: tuple[Share, ...]
    filters: Sequence[Object]
    seconds: float | None
    """The timeout of a request; None means no timeout."""
    mirrors: tuple[Mirror, ...] = ()

    def choose(self, point: float) -> Share | None:
        """Choose a backend by weight, given a random ``point`` in [0, 1). Returns None if no backend has a weight."""
        place = point * sum(share.weight for share in self.shares)
        for share in self.shares:
            if place < share.weight:
                return share
            place -= share.weight
        return None


class Asked(NamedTuple):
    """The parts of a request that rules match on. ``host`` is in lower case, without port."""

    host: str
    path: str
    method: str
    headers: Mapping[str, str]
    query: Mapping[str, str]


Test = Callable[[Asked], bool]


class Entry(NamedTuple):
    """One match of a rule for one hostname. If two entries have the same ``order``, the first one wins."""

    order: tuple[Any, ...]
    hostname: str
    tests: tuple[Test, ...]
    prefix: str
    """The path prefix that matched, for rewriting it; "" for other kinds of matches."""
    rule: Rule

    def serves(self, asked: Asked) -> bool:
        return covers(self.hostname, asked.host) and all(test(asked) for test in self.tests)


class Table:
    """The routing table of one Gateway port: the route matches, grouped by the hostname of their listener."""

    def __init__(self, listeners: Mapping[str, Iterable[Entry]]) -> None:
        ordered = sorted(listeners, key=_precedence)
        self._listeners = [(name, sorted(listeners[name], key=lambda one: one.order)) for name in ordered]

    def find(self, asked: Asked) -> Entry | None:
        """The first matching entry. Only the matching listener with the most specific hostname is searched."""
        for hostname, entries in self._listeners:
            if covers(hostname, asked.host):
                return next((one for one in entries if one.serves(asked)), None)
        return None


def entries(route: Object, hostnames: Sequence[str], facts: Facts) -> list[Entry]:
    """The entries of a route for the hostnames that it has in common with a listener."""
    metadata = route["metadata"]
    age = metadata.get("creationTimestamp") or "", metadata["namespace"], metadata["name"]
    found = []
    for number, rule in enumerate(route["spec"].get("rules") or ()):
        made = _rule(rule, route["kind"], metadata["namespace"], facts)
        matches = rule.get("matches") or [{}]
        for position, match in enumerate(map(as_http, matches) if route["kind"] == GRPC else matches):
            path = match.get("path") or ANY_PATH
            kind, value = path.get("type", "PathPrefix"), path.get("value", "/")
            headers, query = match.get("headers") or (), match.get("queryParams") or ()
            rank = (kind != "Exact", -len(value), "method" not in match, -len(headers), -len(query))
            tests = tuple(_tests(kind, value, match, headers, query))
            prefix = value if kind == "PathPrefix" else ""
            for hostname in hostnames:
                order = (*_precedence(hostname), *rank, *age, number, position)
                found.append(Entry(order, hostname, tests, prefix, made))
    return found


def _precedence(hostname: str) -> tuple[bool, int]:
    """Sorts the most specific hostname first."""
    return hostname.startswith("*") or not hostname, -len(hostname)


def _rule(rule: Object, kind: str, namespace: str, facts: Facts) -> Rule:
    def place(backend: Object) -> Backend | None:
        if backend_fault(backend, kind, namespace, facts) is not None:
            return None
        named = reference(backend, namespace, "Service")
        return Backend(named.namespace, named.name, backend["port"], http2=kind == GRPC)

    shares = (
        Share(one.get("weight", 1), place(one), one.get("filters") or ()) for one in rule.get("backendRefs") or ()
    )
    filters, limits = rule.get("filters") or (), rule.get("timeouts") or {}
    given = [seconds for name in ("request", "backendRequest") if (seconds := _seconds(limits.get(name)))]
    mirrors = (
        Mirror(_portion(one["requestMirror"]), to)
        for one in filters
        if one["type"] == "RequestMirror" and (to := place(one["requestMirror"]["backendRef"])) is not None
    )
    return Rule(tuple(shares), filters, min(given, default=None), tuple(mirrors))


def _portion(mirror: Object) -> float:
    """The part of the requests that is copied, from 0 to 1."""
    if mirror.get("fraction"):
        return float(mirror["fraction"]["numerator"] / (mirror["fraction"].get("denominator") or 100))
    return float(mirror.get("percent", 100) / 100)


def as_http(match: Object) -> Object:
    """A match of a GRPCRoute as one of an HTTPRoute: the path of a call is its service and method."""
    called = match.get("method") or {}
    service, method = called.get("service") or "", called.get("method") or ""
    path = {"type": "Exact", "value": f"/{service}/{method}"}
    if not service and not method:
        path = ANY_PATH
    elif called.get("type") == "RegularExpression":
        path = {"type": "RegularExpression", "value": f"/{service or ANY_NAME}/{method or ANY_NAME}"}
    elif not method:
        path = {"type": "PathPrefix", "value": f"/{service}"}
    elif not service:
        path = {"type": "RegularExpression", "value": f"/{ANY_NAME}/{re.escape(method)}"}
    return {"path": path, "headers": match.get("headers") or []}


def _seconds(text: str | None) -> float:
    """The seconds of a duration such as ``1m30s``; 0 if the duration is absent or not valid in Gateway API."""
    return go_duration(text) if text and GATEWAY_DURATION.fullmatch(text) else 0.0


def _tests(kind: str, value: str, match: Object, headers: Sequence[Object], query: Sequence[Object]) -> Iterable[Test]:
    if kind == "Exact":
        yield lambda asked: asked.path == value
    elif kind == "RegularExpression":
        matches = _pattern(value)
        yield lambda asked: matches(asked.path)
    elif prefix := value.rstrip("/"):
        yield lambda asked: asked.path == prefix or asked.path.startswith(f"{prefix}/")
    if "method" in match:
        yield lambda asked: asked.method == match["method"]
    for each in headers:
        yield _text_test(lambda asked: asked.headers, each)
    for each in query:
        yield _text_test(lambda asked: asked.query, each)


def _text_test(texts: Callable[[Asked], Mapping[str, str]], wanted: Object) -> Test:
    name, value = wanted["name"], wanted["value"]
    if wanted.get("type") == "RegularExpression":
        matches = _pattern(value)
        return lambda asked: (found := texts(asked).get(name)) is not None and matches(found)
    return lambda asked: texts(asked).get(name) == value


def _pattern(text: str) -> Callable[[str], bool]:
    """Matches whole texts in linear time. An invalid expression matches nothing."""
    from orchestrator.api.cel.errors import EvaluationError
    from orchestrator.api.cel.library.patterns import compiled  # Imported late: few routes use regular expressions.

    try:
        expression = compiled(text)
    except EvaluationError:
        return lambda _: False
    return lambda found: expression.fullmatch(found) is not None
