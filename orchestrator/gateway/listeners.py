"""The listeners of a Gateway: which are valid, and which routes they allow. Pure."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from typing import NamedTuple

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.selectors import from_label_selector
from orchestrator.gateway.facts import GROUP, Facts, reference

HTTP_ROUTES = ("HTTPRoute", "GRPCRoute")
ROUTES = {"HTTP": HTTP_ROUTES, "HTTPS": HTTP_ROUTES, "TLS": ("TLSRoute",), "TCP": ("TCPRoute",)}
"""The kinds of routes that a protocol can have."""
TERMINATE, PASSTHROUGH = "Terminate", "Passthrough"
"""Whether the Gateway or the backend terminates TLS."""


class Fault(NamedTuple):
    """The reason and message of a status condition that reports a problem."""

    reason: str
    message: str


class Listener(NamedTuple):
    """A listener and its validation errors. Each ``Fault`` field is None if there is no such error."""

    spec: Object
    kinds: tuple[str, ...]
    """The kinds of routes that may attach."""
    unaccepted: Fault | None
    conflict: Fault | None
    unresolved: Fault | None
    certificates: tuple[tuple[str, str], ...] = ()
    """The namespace and name of each Secret with a TLS certificate of the listener."""

    @property
    def name(self) -> str:
        return str(self.spec["name"])

    @property
    def port(self) -> int:
        return int(self.spec["port"])

    @property
    def is_http(self) -> bool:
        return str(self.spec["protocol"]) in ("HTTP", "HTTPS")

    @property
    def is_secure(self) -> bool:
        """Whether the Gateway terminates TLS."""
        return self.spec["protocol"] == "HTTPS" or mode_of(self.spec) == TERMINATE

    @property
    def passes_tls(self) -> bool:
        return mode_of(self.spec) == PASSTHROUGH

    @property
    def hostname(self) -> str:
        """The listener's hostname in lower case; "" matches every host."""
        return str(self.spec.get("hostname") or "").lower()

    @property
    def serves(self) -> bool:
        return self.unaccepted is None and self.conflict is None and self.unresolved is None


def mode_of(spec: Object) -> str:
    """``tls.mode`` of a listener with the protocol TLS; "" for others."""
    return str((spec.get("tls") or {}).get("mode") or TERMINATE) if spec["protocol"] == "TLS" else ""


def listeners_of(gateway: Object, facts: Facts) -> list[Listener]:
    specs: Sequence[Object] = gateway["spec"].get("listeners") or ()
    places = Counter((one["port"], (one.get("hostname") or "").lower()) for one in specs)
    namespace = gateway["metadata"]["namespace"]
    return [_listener(spec, specs, places, namespace, facts) for spec in specs]


def _listener(
    spec: Object, specs: Sequence[Object], places: Counter[tuple[int, str]], namespace: str, facts: Facts
) -> Listener:
    protocol = spec["protocol"]
    supported = [kind for kind in ROUTES.get(protocol, ()) if kind in facts.kinds]
    if not supported:
        text = f"expected protocol {', '.join(ROUTES)} with the definition of its routes, found {protocol}"
        return Listener(spec, (), Fault("UnsupportedProtocol", text), None, None)
    if any(other["port"] == spec["port"] and mode_of(other) != mode_of(spec) for other in specs if protocol == "TLS"):
        text = f"another listener of port {spec['port']} has another TLS mode"
        return Listener(spec, (), Fault("ProtocolConflict", text), None, None)
    conflict = None
    if any(other["port"] == spec["port"] and other["protocol"] != protocol for other in specs):
        conflict = Fault("ProtocolConflict", f"another listener uses port {spec['port']} with another protocol")
    elif places[spec["port"], (spec.get("hostname") or "").lower()] > 1:
        conflict = Fault("HostnameConflict", f"another listener has the same port {spec['port']} and hostname")
    named = (spec.get("allowedRoutes") or {}).get("kinds") or [{"kind": kind} for kind in supported]
    allowed = [one["kind"] for one in named if (one.get("group") or GROUP) == GROUP and one["kind"] in supported]
    unresolved = None
    if len(allowed) < len(named):
        text = f"expected {' or '.join(supported)}, found {', '.join(one['kind'] for one in named)}"
        unresolved = Fault("InvalidRouteKinds", text)
    certificates: tuple[tuple[str, str], ...] = ()
    if protocol == "HTTPS" or mode_of(spec) == TERMINATE:
        found, certificates = _certificates(spec, namespace, facts)
        unresolved = unresolved or found
    return Listener(spec, tuple(allowed), None, conflict, unresolved, certificates)


def _certificates(spec: Object, namespace: str, facts: Facts) -> tuple[Fault | None, tuple[tuple[str, str], ...]]:
    tls = spec.get("tls") or {}
    if tls.get("mode", "Terminate") != "Terminate" or not tls.get("certificateRefs"):
        return Fault("InvalidCertificateRef", "expected mode Terminate with a certificate"), ()
    good: list[tuple[str, str]] = []
    for source in tls["certificateRefs"]:
        named = reference(source, namespace, "Secret")
        where = f"{named.kind} {named.namespace}/{named.name}"
        if (named.group, named.kind) != ("", "Secret"):
            return Fault("InvalidCertificateRef", f"expected a Secret, found {where}"), ()
        if not facts.grants.allow("Gateway", namespace, named):
            return Fault("RefNotPermitted", f"no ReferenceGrant allows {where}"), ()
        wrong = facts.secret(named.namespace, named.name)
        if wrong:
            return Fault("InvalidCertificateRef", f"{where}: {wrong}"), ()
        good.append((named.namespace, named.name))
    return None, tuple(good)


def allows_namespace(listener: Listener, gateway: str, route: str, facts: Facts) -> bool:
    """Whether routes of the namespace ``route`` may attach to a listener of a Gateway in the namespace ``gateway``."""
    allowed = (listener.spec.get("allowedRoutes") or {}).get("namespaces") or {}
    match allowed.get("from", "Same"):
        case "All":
            return True
        case "Selector":
            return from_label_selector(allowed.get("selector")).matches(facts.labels(route))
        case "Same":
            return gateway == route
    return False
