"""Defaults of Service and Endpoints. The API server allocates addresses and node ports before validation."""

from orchestrator.api.groups.core.endpoints_validation import validate_endpoints
from orchestrator.api.groups.core.service_table import (
    ENDPOINTS_COLUMNS,
    SERVICE_COLUMNS,
    build_endpoints_row,
    build_service_row,
)
from orchestrator.api.groups.core.service_validation import (
    is_externally_accessible,
    validate_service,
    validate_service_annotations,
    validate_service_status,
    validate_service_update,
)
from orchestrator.api.groups.core.warnings import service_warnings
from orchestrator.api.kind_warnings import (
    collect_load_balancer_warnings,
    warn_noncanonical_address,
    warn_noncanonical_addresses,
)
from orchestrator.api.strategy import Rules
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import Path
from orchestrator.apimachinery.names import check_dns_label

AFFINITY_SECONDS = 10_800
_OLD_HINTS = "service.kubernetes.io/topology-aware-hints"


def default_service(service: Object) -> None:
    spec = service.setdefault("spec", {})
    _default_session_affinity(spec)
    kind = spec.setdefault("type", "ClusterIP") or "ClusterIP"
    spec["type"] = kind
    for port in spec.get("ports") or ():
        if not port.get("protocol"):
            port["protocol"] = "TCP"
        if port.get("targetPort") in (None, 0, ""):
            port["targetPort"] = port.get("port", 0)
    if is_externally_accessible(spec) and not spec.get("externalTrafficPolicy"):
        spec["externalTrafficPolicy"] = "Cluster"
    if spec.get("internalTrafficPolicy") is None and kind in ("NodePort", "LoadBalancer", "ClusterIP"):
        spec["internalTrafficPolicy"] = "Cluster"
    if kind == "LoadBalancer":
        spec.setdefault("allocateLoadBalancerNodePorts", True)
        _default_ip_mode(service)


def _default_ip_mode(service: Object) -> None:
    for ingress in ((service.get("status") or {}).get("loadBalancer") or {}).get("ingress") or ():
        if ingress.get("ip"):
            ingress.setdefault("ipMode", "VIP")


def _default_session_affinity(spec: Object) -> None:
    if not spec.get("sessionAffinity"):
        spec["sessionAffinity"] = "None"
    if spec["sessionAffinity"] == "None":
        spec.pop("sessionAffinityConfig", None)
    elif spec["sessionAffinity"] == "ClientIP":
        client = (spec.get("sessionAffinityConfig") or {}).get("clientIP") or {}
        if client.get("timeoutSeconds") is None:
            spec["sessionAffinityConfig"] = {"clientIP": {"timeoutSeconds": AFFINITY_SECONDS}}


def _drop_traffic_policy(service: Object) -> None:
    """Drops ``internalTrafficPolicy`` from an ExternalName Service, which has no internal traffic.

    An unknown policy stays, so that validation refuses it.
    """
    spec = service.get("spec") or {}
    if spec.get("type") == "ExternalName" and spec.get("internalTrafficPolicy") in ("Cluster", "Local"):
        del spec["internalTrafficPolicy"]


def _collect_service_warnings(service: Object) -> list[str]:
    spec, warnings = service.get("spec") or {}, []
    if _OLD_HINTS in (service["metadata"].get("annotations") or ()):
        warnings.append(
            f"annotation {_OLD_HINTS} is deprecated, please use service.kubernetes.io/topology-mode instead"
        )
    for key in ("clusterIPs", "externalIPs", "loadBalancerSourceRanges"):
        warnings.extend(warn_noncanonical_addresses(spec.get(key), Path("spec", key)))
    warnings.extend(warn_noncanonical_address(spec.get("loadBalancerIP") or "", Path("spec", "loadBalancerIP")))
    return warnings + service_warnings(service)


def _prepare_for_update(new: Object, old: Object) -> None:
    """Keeps the allocated addresses if the client leaves them out."""
    spec, before = new.get("spec") or {}, old.get("spec") or {}
    _drop_old_type_fields(spec, before)
    _drop_traffic_policy(new)
    if spec.get("type") != "LoadBalancer" and (new.get("status") or {}).get("loadBalancer"):
        new["status"] = new["status"] | {"loadBalancer": {}}
    if "ExternalName" in (spec.get("type"), before.get("type")):
        return
    if before.get("clusterIP") and not spec.get("clusterIP") and not spec.get("clusterIPs"):
        for key in ("clusterIP", "clusterIPs"):
            if key in before:
                spec[key] = before[key]
    changed = spec.get("clusterIP") and before.get("clusterIP") != spec["clusterIP"]
    if changed and spec.get("clusterIPs") == before.get("clusterIPs"):
        spec["clusterIPs"] = [spec["clusterIP"]]
    for key in ("ipFamilies", "ipFamilyPolicy"):
        if key in before:
            spec.setdefault(key, before[key])


def _drop_old_type_fields(spec: Object, before: Object) -> None:
    """After a change of type, removes fields of the old type that the client did not change."""
    kind, old_type = spec.get("type"), before.get("type")
    same_policy = spec.get("externalTrafficPolicy") == before.get("externalTrafficPolicy")
    if same_policy and not is_externally_accessible(spec):
        spec.pop("externalTrafficPolicy", None)
    if kind == old_type:
        return
    if kind == "ExternalName":
        for key in ("clusterIP", "clusterIPs", "ipFamilies", "ipFamilyPolicy", "internalTrafficPolicy"):
            if spec.get(key) == before.get(key):
                spec.pop(key, None)
    if old_type in ("NodePort", "LoadBalancer") and kind not in ("NodePort", "LoadBalancer"):
        _drop_node_ports(spec, before)
    if kind != "LoadBalancer":
        for key in ("allocateLoadBalancerNodePorts", "loadBalancerClass"):
            if spec.get(key) == before.get(key):
                spec.pop(key, None)


def _drop_node_ports(spec: Object, before: Object) -> None:
    ports = {port.get("nodePort") for port in spec.get("ports") or ()}
    if ports - {None} <= {port.get("nodePort") for port in before.get("ports") or ()}:
        for port in spec.get("ports") or ():
            port.pop("nodePort", None)


def _default_endpoints(obj: Object) -> None:
    for subset in obj.get("subsets") or ():
        for port in subset.get("ports") or ():
            if not port.get("protocol"):
                port["protocol"] = "TCP"


def _collect_endpoints_warnings(obj: Object) -> list[str]:
    path = Path("subsets")
    return [
        warning
        for position, subset in enumerate(obj.get("subsets") or ())
        for key in ("addresses", "notReadyAddresses")
        for number, address in enumerate(subset.get(key) or ())
        if ":" in (ip := address.get("ip") or "")
        for warning in warn_noncanonical_address(ip, path.index(position).child(key).index(number).child("ip"))
    ]


def _get_selectable_fields(obj: Object) -> dict[str, str]:
    spec = obj.get("spec") or {}
    return {"spec.clusterIP": spec.get("clusterIP") or "", "spec.type": spec.get("type") or ""}


RULES = (
    Rules(
        group="",
        kind="Service",
        name_rule=check_dns_label,
        has_status=True,
        create_on_update=True,
        default=default_service,
        on_create=_drop_traffic_policy,
        on_update=_prepare_for_update,
        on_status_update=lambda new, old: _default_ip_mode(new),
        check=validate_service,
        check_new=validate_service_annotations,
        check_update=lambda new, old: validate_service_update(new, old) + validate_service_annotations(new),
        check_status=validate_service_status,
        warn=_collect_service_warnings,
        warn_status=collect_load_balancer_warnings,
        selectable_fields=_get_selectable_fields,
        columns=SERVICE_COLUMNS,
        row=build_service_row,
    ),
    Rules(
        group="",
        kind="Endpoints",
        create_on_update=True,
        default=_default_endpoints,
        check=validate_endpoints,
        warn=_collect_endpoints_warnings,
        columns=ENDPOINTS_COLUMNS,
        row=build_endpoints_row,
    ),
)
