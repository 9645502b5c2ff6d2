"""Which HTTPRoutes attach to which listeners of a Gateway, and whether their backends exist. Pure."""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from orchestrator.apimachinery.encoded import Object
from orchestrator.network.gateway_api.cluster_info import GROUP, ClusterInfo, ObjectReference, parse_reference
from orchestrator.network.gateway_api.listeners import ConditionError, GatewayListener, allows_namespace

SUPPORTED_FILTERS = frozenset(
    ("CORS", "RequestHeaderModifier", "RequestMirror", "RequestRedirect", "ResponseHeaderModifier", "URLRewrite")
)


class RouteAttachment(NamedTuple):
    """How one ``parentRef`` of a route relates to the Gateway that it names."""

    parent: Object
    listeners: tuple[tuple[GatewayListener, tuple[str, ...]], ...]
    """Each listener with the hostnames that it and the route have in common; "" is every host.

    A route that is rejected for a filter keeps its listeners, so that its requests fail."""
    rejection: ConditionError | None


def parent_gateway_key(parent: Object, namespace: str) -> tuple[str, str] | None:
    """Namespace and name of the Gateway that a ``parentRef`` names; None if it names something else."""
    if (parent.get("group") or GROUP, parent.get("kind") or "Gateway") != (GROUP, "Gateway"):
        return None
    return parent.get("namespace") or namespace, parent["name"]


def attach_route(
    route: Object, parent: Object, gateway: Object, listeners: Sequence[GatewayListener], info: ClusterInfo
) -> RouteAttachment:
    """Try to attach the route to the listeners that ``parent`` selects."""
    section, port = parent.get("sectionName"), parent.get("port")
    selected = [
        listener for listener in listeners if section in (None, "", listener.name) and port in (None, listener.port)
    ]
    if not selected:
        return RouteAttachment(
            parent, (), ConditionError("NoMatchingParent", "the Gateway has no listener with this name and port")
        )
    namespaces = gateway["metadata"]["namespace"], route["metadata"]["namespace"]
    allowed = [
        listener
        for listener in selected
        if route["kind"] in listener.kinds and allows_namespace(listener, *namespaces, info)
    ]
    if not allowed:
        text = "no listener allows routes of this kind from this namespace"
        return RouteAttachment(parent, (), ConditionError("NotAllowedByListeners", text))
    hostnames = [name.lower() for name in route["spec"].get("hostnames") or [""]]
    common = [
        (listener, names)
        for listener in allowed
        if (names := tuple(_intersect_hostnames(listener.hostname, hostnames)))
    ]
    if not common:
        text = "no listener has a hostname in common with the route"
        return RouteAttachment(parent, (), ConditionError("NoMatchingListenerHostname", text))
    unsupported = next(filter(None, map(find_unsupported_filter, route["spec"].get("rules") or ())), "")
    rejection = ConditionError("UnsupportedValue", f"filters of type {unsupported} are not supported")
    return RouteAttachment(parent, tuple(common), rejection if unsupported else None)


def _intersect_hostnames(listener: str, hostnames: Sequence[str]) -> Iterator[str]:
    """The intersection of a listener's hostname with the hostnames that a route states."""
    for name in hostnames:
        if hostname_covers(listener, name):
            yield name
        elif hostname_covers(name, listener):
            yield listener


def hostname_covers(pattern: str, name: str) -> bool:
    """Whether every host that ``name`` stands for matches ``pattern``: a host, ``*.`` and a domain, or "" for all."""
    if not pattern or pattern == name:
        return True
    return pattern.startswith("*.") and name.endswith(pattern[1:]) and len(name) > len(pattern) - 1


def find_unsupported_filter(rule: Object) -> str:
    """The type of the first filter of a rule or of its backends that the router cannot apply; "" if there is none."""
    owners = (rule, *(rule.get("backendRefs") or ()))
    types = (str(route_filter["type"]) for owner in owners for route_filter in owner.get("filters") or ())
    return next((name for name in types if name not in SUPPORTED_FILTERS), "")


def find_unresolved_backend(route: Object, info: ClusterInfo) -> ConditionError | None:
    """The error of the route's first unusable backend, including mirror backends; None if all are usable."""
    namespace = route["metadata"]["namespace"]
    for backend in iter_backends(route):
        error = check_backend(backend, route["kind"], namespace, info)
        if error is not None:
            return error
    return None


def iter_backends(route: Object) -> Iterator[Object]:
    for rule in route["spec"].get("rules") or ():
        yield from rule.get("backendRefs") or ()
        yield from list_mirror_backends(rule.get("filters") or ())


def list_mirror_backends(filters: Sequence[Object]) -> list[Object]:
    """The backends that get copies of requests."""
    return [
        route_filter["requestMirror"]["backendRef"]
        for route_filter in filters
        if route_filter["type"] == "RequestMirror"
    ]


def check_backend(backend: Object, kind: str, namespace: str, info: ClusterInfo) -> ConditionError | None:
    """Why a route of this kind and namespace cannot use a backend."""
    target: ObjectReference = parse_reference(backend, namespace, "Service")
    description = f"{target.kind} {target.namespace}/{target.name}"
    if (target.group, target.kind) != ("", "Service"):
        return ConditionError("InvalidKind", f"expected a Service, found {description}")
    if not info.grants.allows(kind, namespace, target):
        return ConditionError("RefNotPermitted", f"no ReferenceGrant allows {description}")
    return check_service_port(description, info.service(target.namespace, target.name), backend.get("port"))


def check_service_port(description: str, service: Object | None, number: int | None) -> ConditionError | None:
    if service is None:
        return ConditionError("BackendNotFound", f"{description} does not exist")
    if not any(port["port"] == number for port in service["spec"].get("ports") or ()):
        return ConditionError("BackendNotFound", f"{description} has no port {number}")
    return None
