"""The status of GatewayClasses, Gateways and HTTPRoutes. Pure."""

from collections.abc import Iterable, Mapping, Sequence

from orchestrator.apimachinery import conditions
from orchestrator.apimachinery.encoded import Object
from orchestrator.network.gateway_api.attachment import RouteAttachment
from orchestrator.network.gateway_api.cluster_info import GROUP
from orchestrator.network.gateway_api.listeners import ConditionError, GatewayListener

CONTROLLER = "podium.dev/gateway"
FEATURES = (
    "GRPCRoute",
    "GRPCRouteNamedRouteRule",
    "Gateway",
    "GatewayHTTPListenerIsolation",
    "GatewayInfrastructurePropagation",
    "GatewayPort8080",
    "HTTPRoute",
    "HTTPRoute303RedirectStatusCode",
    "HTTPRoute307RedirectStatusCode",
    "HTTPRoute308RedirectStatusCode",
    "HTTPRouteBackendProtocolH2C",
    "HTTPRouteBackendProtocolWebSocket",
    "HTTPRouteBackendRequestHeaderModification",
    "HTTPRouteBackendTimeout",
    "HTTPRouteCORS",
    "HTTPRouteDestinationPortMatching",
    "HTTPRouteHostRewrite",
    "HTTPRouteMethodMatching",
    "HTTPRouteNamedRouteRule",
    "HTTPRouteParentRefPort",
    "HTTPRoutePathRedirect",
    "HTTPRoutePathRewrite",
    "HTTPRoutePortRedirect",
    "HTTPRouteQueryParamMatching",
    "HTTPRouteRequestMirror",
    "HTTPRouteRequestMultipleMirrors",
    "HTTPRouteRequestPercentageMirror",
    "HTTPRouteRequestTimeout",
    "HTTPRouteResponseHeaderModification",
    "HTTPRouteSchemeRedirect",
    "ReferenceGrant",
    "TCPRoute",
    "TLSRoute",
    "TLSRouteModeTerminate",
)
"""The supported features, sorted, under the names that the Gateway API conformance suite uses."""

ConditionFields = tuple[str, bool, str, str]
"""The type, status, reason and message of a condition."""


def build_class_status(current: Object, generation: int, now: float) -> Object:
    accepted = [("Accepted", True, "Accepted", "served by the built-in router")]
    return {
        "conditions": _merge_conditions(current.get("conditions"), accepted, generation, now),
        "supportedFeatures": [{"name": name} for name in FEATURES],
    }


def check_gateway(gateway: Object) -> ConditionError | None:
    """The error that keeps the whole Gateway from being served, if there is one."""
    spec = gateway["spec"]
    if (spec.get("infrastructure") or {}).get("parametersRef"):
        return ConditionError("InvalidParameters", "parametersRef is not supported")
    if spec.get("addresses"):
        return ConditionError("UnsupportedAddress", "the address is assigned; it cannot be chosen")
    return None


def build_gateway_status(
    gateway: Object,
    listeners: Sequence[GatewayListener],
    attached: Mapping[str, int],
    addresses: Sequence[str],
    now: float,
) -> Object:
    """The new status of a Gateway.

    ``attached`` has the number of routes of each listener. ``addresses`` are those of the Service, if it has some yet.
    """
    current, generation = gateway.get("status") or {}, gateway["metadata"]["generation"]
    before = {
        listener_status["name"]: listener_status.get("conditions") for listener_status in current.get("listeners") or ()
    }
    status: Object = {
        "conditions": _merge_conditions(
            current.get("conditions"), _gateway_conditions(gateway, listeners, addresses), generation, now
        ),
        "listeners": [
            {
                "name": listener.name,
                "supportedKinds": [{"group": GROUP, "kind": kind} for kind in listener.kinds],
                "attachedRoutes": attached.get(listener.name, 0),
                "conditions": _merge_conditions(
                    before.get(listener.name), _listener_conditions(listener), generation, now
                ),
            }
            for listener in listeners
        ],
    }
    if addresses:
        status["addresses"] = [{"type": "IPAddress", "value": address} for address in addresses]
    elif current.get("addresses") and not any(listener.is_served for listener in listeners):
        status["addresses"] = None
    return status


def _gateway_conditions(
    gateway: Object, listeners: Sequence[GatewayListener], addresses: Sequence[str]
) -> Iterable[ConditionFields]:
    error = check_gateway(gateway)
    if error is not None:
        return [("Accepted", False, *error), ("Programmed", False, "Invalid", error.message)]
    valid = [listener for listener in listeners if listener.rejection is None and listener.conflict is None]
    accepted: ConditionFields = ("Accepted", True, "Accepted", "all listeners are accepted")
    if len(valid) < len(listeners):
        accepted = ("Accepted", bool(valid), "ListenersNotValid", "a listener is not accepted; its conditions say why")
    if not any(listener.is_served for listener in listeners):
        return [accepted, ("Programmed", False, "Invalid", "no listener is served; their conditions say why")]
    if not addresses:
        return [accepted, ("Programmed", False, "AddressNotAssigned", "the Service has no address yet")]
    return [accepted, ("Programmed", True, "Programmed", f"served at {' and '.join(addresses)}")]


def _listener_conditions(listener: GatewayListener) -> Iterable[ConditionFields]:
    error = listener.rejection or listener.conflict
    yield ("Accepted", False, *error) if error else ("Accepted", True, "Accepted", "")
    yield ("Conflicted", True, *listener.conflict) if listener.conflict else ("Conflicted", False, "NoConflicts", "")
    unresolved = listener.unresolved
    yield ("ResolvedRefs", False, *unresolved) if unresolved else ("ResolvedRefs", True, "ResolvedRefs", "")
    cause = error or unresolved
    yield ("Programmed", False, "Invalid", cause.message) if cause else ("Programmed", True, "Programmed", "")


def build_route_status(
    route: Object, attached: Sequence[RouteAttachment], unresolved: ConditionError | None, now: float
) -> Object:
    """The new status of a route. It keeps the ``parents`` entries of other controllers unchanged."""
    generation = route["metadata"]["generation"]
    current = (route.get("status") or {}).get("parents") or []
    parents = [parent for parent in current if parent["controllerName"] != CONTROLLER]
    own = [parent for parent in current if parent["controllerName"] == CONTROLLER]
    resolved: ConditionFields = (
        ("ResolvedRefs", False, *unresolved) if unresolved else ("ResolvedRefs", True, "ResolvedRefs", "")
    )
    for attachment in attached:
        error = attachment.rejection
        accepted: ConditionFields = ("Accepted", False, *error) if error else ("Accepted", True, "Accepted", "")
        before = next((parent.get("conditions") for parent in own if parent["parentRef"] == attachment.parent), None)
        parents.append(
            {
                "parentRef": attachment.parent,
                "controllerName": CONTROLLER,
                "conditions": _merge_conditions(before, [accepted, resolved], generation, now),
            }
        )
    return {"parents": parents}


def _merge_conditions(
    current: Sequence[Object] | None, updates: Iterable[ConditionFields], generation: int, now: float
) -> list[Object]:
    merged = list(current or ())
    for type, status, reason, message in updates:
        condition = conditions.make(type, status, reason, message, now) | {"observedGeneration": generation}
        merged = conditions.put(merged, condition)
    return merged
