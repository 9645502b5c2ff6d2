"""The listeners of a Gateway: which are valid, and which routes they allow. Pure."""

from collections import Counter
from collections.abc import Sequence
from contextlib import suppress
from typing import NamedTuple

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.selectors import SelectorError, from_label_selector
from orchestrator.network.gateway_api.cluster_info import GROUP, ClusterInfo, parse_reference

HTTP_ROUTES = ("HTTPRoute", "GRPCRoute")
ROUTE_KINDS_BY_PROTOCOL = {"HTTP": HTTP_ROUTES, "HTTPS": HTTP_ROUTES, "TLS": ("TLSRoute",), "TCP": ("TCPRoute",)}
"""The kinds of routes that a protocol can have."""
TERMINATE, PASSTHROUGH = "Terminate", "Passthrough"
"""Whether the Gateway or the backend terminates TLS."""


class ConditionError(NamedTuple):
    """The reason and message of a status condition that reports a problem."""

    reason: str
    message: str


class GatewayListener(NamedTuple):
    """A listener and its validation errors. Each ``ConditionError`` field is None if there is no such error."""

    spec: Object
    kinds: tuple[str, ...]
    """The kinds of routes that may attach."""
    rejection: ConditionError | None
    conflict: ConditionError | None
    unresolved: ConditionError | None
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
        return self.spec["protocol"] == "HTTPS" or tls_mode(self.spec) == TERMINATE

    @property
    def is_tls_passthrough(self) -> bool:
        return tls_mode(self.spec) == PASSTHROUGH

    @property
    def hostname(self) -> str:
        """The listener's hostname in lower case; "" matches every host."""
        return str(self.spec.get("hostname") or "").lower()

    @property
    def is_served(self) -> bool:
        return self.rejection is None and self.conflict is None and self.unresolved is None


def tls_mode(spec: Object) -> str:
    """The ``tls.mode`` of a listener with the protocol TLS; "" for others."""
    return str((spec.get("tls") or {}).get("mode") or TERMINATE) if spec["protocol"] == "TLS" else ""


def validate_listeners(gateway: Object, info: ClusterInfo) -> list[GatewayListener]:
    specs: Sequence[Object] = gateway["spec"].get("listeners") or ()
    port_host_counts = Counter((spec["port"], (spec.get("hostname") or "").lower()) for spec in specs)
    namespace = gateway["metadata"]["namespace"]
    listeners = (_validate_listener(spec, specs, port_host_counts, namespace, info) for spec in specs)
    rejection = ConditionError("UnsupportedValue", "the validation of client certificates is not supported")
    return [
        listener._replace(rejection=rejection) if _requires_client_certificates(gateway, listener) else listener
        for listener in listeners
    ]


def _requires_client_certificates(gateway: Object, listener: GatewayListener) -> bool:
    """Gateway API 1.4 has moved the setting from the listener to the Gateway."""
    frontend = (gateway["spec"].get("tls") or {}).get("frontend") or {}
    own_settings = (entry.get("tls") for entry in frontend.get("perPort") or () if entry.get("port") == listener.port)
    settings = next(own_settings, frontend.get("default")) or {}
    validation = (listener.spec.get("tls") or {}).get("frontendValidation") or settings.get("validation") or {}
    return listener.is_secure and bool(validation) and validation.get("mode") != "AllowInsecureFallback"


def _validate_listener(
    spec: Object, specs: Sequence[Object], port_host_counts: Counter[tuple[int, str]], namespace: str, info: ClusterInfo
) -> GatewayListener:
    protocol = spec["protocol"]
    supported = [kind for kind in ROUTE_KINDS_BY_PROTOCOL.get(protocol, ()) if kind in info.kinds]
    if not supported:
        text = (
            f"expected protocol {', '.join(ROUTE_KINDS_BY_PROTOCOL)} with the definition of its routes, "
            f"found {protocol}"
        )
        return GatewayListener(spec, (), ConditionError("UnsupportedProtocol", text), None, None)
    if any(other["port"] == spec["port"] and tls_mode(other) != tls_mode(spec) for other in specs if protocol == "TLS"):
        text = f"another listener of port {spec['port']} has another TLS mode"
        return GatewayListener(spec, (), ConditionError("ProtocolConflict", text), None, None)
    conflict = None
    if any(other["port"] == spec["port"] and other["protocol"] != protocol for other in specs):
        conflict = ConditionError(
            "ProtocolConflict", f"another listener uses port {spec['port']} with another protocol"
        )
    elif port_host_counts[spec["port"], (spec.get("hostname") or "").lower()] > 1:
        conflict = ConditionError("HostnameConflict", f"another listener has the same port {spec['port']} and hostname")
    declared_kinds = (spec.get("allowedRoutes") or {}).get("kinds") or [{"kind": kind} for kind in supported]
    allowed = [
        route_kind["kind"]
        for route_kind in declared_kinds
        if (route_kind.get("group") or GROUP) == GROUP and route_kind["kind"] in supported
    ]
    unresolved = None
    if len(allowed) < len(declared_kinds):
        text = (
            f"expected {' or '.join(supported)}, found {', '.join(route_kind['kind'] for route_kind in declared_kinds)}"
        )
        unresolved = ConditionError("InvalidRouteKinds", text)
    certificates: tuple[tuple[str, str], ...] = ()
    if protocol == "HTTPS" or tls_mode(spec) == TERMINATE:
        certificate_error, certificates = _resolve_certificate_refs(spec, namespace, info)
        unresolved = unresolved or certificate_error
    return GatewayListener(spec, tuple(allowed), None, conflict, unresolved, certificates)


def _resolve_certificate_refs(
    spec: Object, namespace: str, info: ClusterInfo
) -> tuple[ConditionError | None, tuple[tuple[str, str], ...]]:
    tls = spec.get("tls") or {}
    if tls.get("mode", "Terminate") != "Terminate" or not tls.get("certificateRefs"):
        return ConditionError("InvalidCertificateRef", "expected mode Terminate with a certificate"), ()
    secrets: list[tuple[str, str]] = []
    for source in tls["certificateRefs"]:
        target = parse_reference(source, namespace, "Secret")
        description = f"{target.kind} {target.namespace}/{target.name}"
        if (target.group, target.kind) != ("", "Secret"):
            return ConditionError("InvalidCertificateRef", f"expected a Secret, found {description}"), ()
        if not info.grants.allows("Gateway", namespace, target):
            return ConditionError("RefNotPermitted", f"no ReferenceGrant allows {description}"), ()
        error = info.secret(target.namespace, target.name)
        if error:
            return ConditionError("InvalidCertificateRef", f"{description}: {error}"), ()
        secrets.append((target.namespace, target.name))
    return None, tuple(secrets)


def allows_namespace(listener: GatewayListener, gateway: str, route: str, info: ClusterInfo) -> bool:
    """Whether routes of the namespace ``route`` may attach to a listener of a Gateway in the namespace ``gateway``."""
    allowed = (listener.spec.get("allowedRoutes") or {}).get("namespaces") or {}
    match allowed.get("from", "Same"):
        case "All":
            return True
        case "Selector":
            with suppress(SelectorError):  # The schema of Gateways accepts any operator.
                return from_label_selector(allowed.get("selector")).matches(info.labels(route))
        case "Same":
            return gateway == route
    return False
