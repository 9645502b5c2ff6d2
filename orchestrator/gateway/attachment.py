"""Which HTTPRoutes attach to which listeners of a Gateway, and whether their backends exist. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from orchestrator.apimachinery.encoded import Object
from orchestrator.gateway.facts import GROUP, Facts, Reference, reference
from orchestrator.gateway.listeners import Fault, Listener, allows_namespace

FILTERS = frozenset(
    ("CORS", "RequestHeaderModifier", "RequestMirror", "RequestRedirect", "ResponseHeaderModifier", "URLRewrite")
)


class Attached(NamedTuple):
    """How one ``parentRef`` of a route relates to the Gateway that it names."""

    parent: Object
    listeners: tuple[tuple[Listener, tuple[str, ...]], ...]
    """Each listener with the hostnames that it and the route have in common; "" is every host."""
    unaccepted: Fault | None


def gateway_of(parent: Object, namespace: str) -> tuple[str, str] | None:
    """Namespace and name of the Gateway that a ``parentRef`` names; None if it names something else."""
    if (parent.get("group") or GROUP, parent.get("kind") or "Gateway") != (GROUP, "Gateway"):
        return None
    return parent.get("namespace") or namespace, parent["name"]


def attach(route: Object, parent: Object, gateway: Object, listeners: Sequence[Listener], facts: Facts) -> Attached:
    """Try to attach the route to the listeners that ``parent`` selects."""
    section, port = parent.get("sectionName"), parent.get("port")
    chosen = [one for one in listeners if section in (None, "", one.name) and port in (None, one.port)]
    if not chosen:
        return Attached(parent, (), Fault("NoMatchingParent", "the Gateway has no listener with this name and port"))
    home = gateway["metadata"]["namespace"], route["metadata"]["namespace"]
    allowed = [one for one in chosen if route["kind"] in one.kinds and allows_namespace(one, *home, facts)]
    if not allowed:
        text = "no listener allows routes of this kind from this namespace"
        return Attached(parent, (), Fault("NotAllowedByListeners", text))
    stated = [name.lower() for name in route["spec"].get("hostnames") or [""]]
    common = [(one, names) for one in allowed if (names := tuple(_common(one.hostname, stated)))]
    if not common:
        text = "no listener has a hostname in common with the route"
        return Attached(parent, (), Fault("NoMatchingListenerHostname", text))
    unsupported = next((name for name in _filters(route) if name not in FILTERS), None)
    if unsupported is not None:
        return Attached(parent, (), Fault("UnsupportedValue", f"filters of type {unsupported} are not supported"))
    return Attached(parent, tuple(common), None)


def _common(listener: str, stated: Sequence[str]) -> Iterator[str]:
    """The intersection of a listener's hostname with the hostnames that a route states."""
    for name in stated:
        if covers(listener, name):
            yield name
        elif covers(name, listener):
            yield listener


def covers(pattern: str, name: str) -> bool:
    """Whether every host that ``name`` stands for matches ``pattern``: a host, ``*.`` and a domain, or "" for all."""
    if not pattern or pattern == name:
        return True
    return pattern.startswith("*.") and name.endswith(pattern[1:]) and len(name) > len(pattern) - 1


def _filters(route: Object) -> Iterator[str]:
    for rule in route["spec"].get("rules") or ():
        yield from (one["type"] for one in rule.get("filters") or ())
        for backend in rule.get("backendRefs") or ():
            yield from (one["type"] for one in backend.get("filters") or ())


def unresolved(route: Object, facts: Facts) -> Fault | None:
    """The error of the route's first unusable backend, including mirror backends; None if all are usable."""
    namespace = route["metadata"]["namespace"]
    for rule in route["spec"].get("rules") or ():
        for backend in (*(rule.get("backendRefs") or ()), *mirrored(rule.get("filters") or ())):
            fault = backend_fault(backend, route["kind"], namespace, facts)
            if fault is not None:
                return fault
    return None


def mirrored(filters: Sequence[Object]) -> list[Object]:
    """The backends that get copies of requests."""
    return [one["requestMirror"]["backendRef"] for one in filters if one["type"] == "RequestMirror"]


def backend_fault(backend: Object, kind: str, namespace: str, facts: Facts) -> Fault | None:
    """Why a route of this kind and namespace cannot use a backend."""
    named: Reference = reference(backend, namespace, "Service")
    where = f"{named.kind} {named.namespace}/{named.name}"
    if (named.group, named.kind) != ("", "Service"):
        return Fault("InvalidKind", f"expected a Service, found {where}")
    if not facts.grants.allow(kind, namespace, named):
        return Fault("RefNotPermitted", f"no ReferenceGrant allows {where}")
    service = facts.service(named.namespace, named.name)
    if service is None:
        return Fault("BackendNotFound", f"{where} does not exist")
    if not any(port["port"] == backend.get("port") for port in service["spec"].get("ports") or ()):
        return Fault("BackendNotFound", f"{where} has no port {backend.get('port')}")
    return None
