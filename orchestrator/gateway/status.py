"""The status of GatewayClasses, Gateways and HTTPRoutes. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence

from orchestrator.apimachinery import conditions
from orchestrator.apimachinery.encoded import Object
from orchestrator.gateway.attachment import Attached
from orchestrator.gateway.facts import GROUP
from orchestrator.gateway.listeners import Fault, Listener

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

Said = tuple[str, bool, str, str]
"""The type, status, reason and message of a condition."""


def class_status(held: Object, generation: int, now: float) -> Object:
    said = [("Accepted", True, "Accepted", "served by the built-in router")]
    return {
        "conditions": _put(held.get("conditions"), said, generation, now),
        "supportedFeatures": [{"name": name} for name in FEATURES],
    }


def gateway_fault(gateway: Object) -> Fault | None:
    """The error that keeps the whole Gateway from being served, if there is one."""
    spec = gateway["spec"]
    if (spec.get("infrastructure") or {}).get("parametersRef"):
        return Fault("InvalidParameters", "parametersRef is not supported")
    if spec.get("addresses"):
        return Fault("UnsupportedAddress", "the address is assigned; it cannot be chosen")
    return None


def gateway_status(
    gateway: Object, listeners: Sequence[Listener], attached: Mapping[str, int], addresses: Sequence[str], now: float
) -> Object:
    """``attached``: the number of routes of each listener. ``addresses``: those of the Service, if it has some yet."""
    held, generation = gateway.get("status") or {}, gateway["metadata"]["generation"]
    before = {one["name"]: one.get("conditions") for one in held.get("listeners") or ()}
    status: Object = {
        "conditions": _put(held.get("conditions"), _gateway(gateway, listeners, addresses), generation, now),
        "listeners": [
            {
                "name": one.name,
                "supportedKinds": [{"group": GROUP, "kind": kind} for kind in one.kinds],
                "attachedRoutes": attached.get(one.name, 0),
                "conditions": _put(before.get(one.name), _listener(one), generation, now),
            }
            for one in listeners
        ],
    }
    if addresses:
        status["addresses"] = [{"type": "IPAddress", "value": address} for address in addresses]
    return status


def _gateway(gateway: Object, listeners: Sequence[Listener], addresses: Sequence[str]) -> Iterable[Said]:
    fault = gateway_fault(gateway)
    if fault is not None:
        return [("Accepted", False, *fault), ("Programmed", False, "Invalid", fault.message)]
    good = [one for one in listeners if one.unaccepted is None and one.conflict is None]
    accepted: Said = ("Accepted", True, "Accepted", "all listeners are accepted")
    if len(good) < len(listeners):
        accepted = ("Accepted", bool(good), "ListenersNotValid", "a listener is not accepted; its conditions say why")
    if not any(one.serves for one in listeners):
        return [accepted, ("Programmed", False, "Invalid", "no listener is served; their conditions say why")]
    if not addresses:
        return [accepted, ("Programmed", False, "AddressNotAssigned", "the Service has no address yet")]
    return [accepted, ("Programmed", True, "Programmed", f"served at {' and '.join(addresses)}")]


def _listener(one: Listener) -> Iterable[Said]:
    fault = one.unaccepted or one.conflict
    yield ("Accepted", False, *fault) if fault else ("Accepted", True, "Accepted", "")
    yield ("Conflicted", True, *one.conflict) if one.conflict else ("Conflicted", False, "NoConflicts", "")
    unresolved = one.unresolved
    yield ("ResolvedRefs", False, *unresolved) if unresolved else ("ResolvedRefs", True, "ResolvedRefs", "")
    why = fault or unresolved
    yield ("Programmed", False, "Invalid", why.message) if why else ("Programmed", True, "Programmed", "")


def route_status(route: Object, attached: Sequence[Attached], unresolved: Fault | None, now: float) -> Object:
    """The new status of a route. It keeps the ``parents`` entries of other controllers unchanged."""
    generation = route["metadata"]["generation"]
    held = (route.get("status") or {}).get("parents") or []
    parents = [one for one in held if one["controllerName"] != CONTROLLER]
    own = [one for one in held if one["controllerName"] == CONTROLLER]
    resolved: Said = ("ResolvedRefs", False, *unresolved) if unresolved else ("ResolvedRefs", True, "ResolvedRefs", "")
    for each in attached:
        fault = each.unaccepted
        accepted: Said = ("Accepted", False, *fault) if fault else ("Accepted", True, "Accepted", "")
        before = next((one.get("conditions") for one in own if one["parentRef"] == each.parent), None)
        parents.append(
            {
                "parentRef": each.parent,
                "controllerName": CONTROLLER,
                "conditions": _put(before, [accepted, resolved], generation, now),
            }
        )
    return {"parents": parents}


def _put(held: Sequence[Object] | None, said: Iterable[Said], generation: int, now: float) -> list[Object]:
    found = list(held or ())
    for type, status, reason, message in said:
        made = conditions.make(type, status, reason, message, now) | {"observedGeneration": generation}
        found = conditions.put(found, made)
    return found
