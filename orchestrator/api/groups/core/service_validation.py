"""Validation of Services and their updates."""

from ipaddress import ip_address
from typing import Any

from orchestrator.api.pod.container_validation import PROTOCOLS, validate_port_number_or_name
from orchestrator.api.ratcheting import ratchet
from orchestrator.apimachinery.addresses import validate_cidr, validate_endpoint_ip, validate_ip
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, duplicate, forbidden, invalid, not_supported, required
from orchestrator.apimachinery.meta import validate_labels
from orchestrator.apimachinery.names import check_dns_label, check_dns_subdomain, check_label_key, check_port_number

TYPES = ("ClusterIP", "ExternalName", "LoadBalancer", "NodePort")
AFFINITIES = ("ClientIP", "None")
_POLICIES = ("Cluster", "Local")
_DISTRIBUTIONS = ("PreferClose", "PreferSameZone", "PreferSameNode")
_ADDRESS_MODES = ("Proxy", "VIP")
_SPEC = Path("spec")
_ANNOTATIONS = Path("metadata", "annotations")
_MODE = "service.kubernetes.io/topology-mode"
_HINTS = "service.kubernetes.io/topology-aware-hints"
_RANGES = "service.beta.kubernetes.io/load-balancer-source-ranges"
_RANGES_PATH = _SPEC.child("LoadBalancerSourceRanges")
"""The errors of Kubernetes spell this field with a capital letter."""
MAX_AFFINITY_SECONDS = 86_400


def validate_service(obj: Object) -> list[FieldError]:
    spec = obj.get("spec") or {}
    kind, ports = spec.get("type") or "", spec.get("ports") or []
    errors: list[FieldError] = []
    if not ports and kind != "ExternalName" and spec.get("clusterIP") != "None":
        errors.append(required(_SPEC.child("ports")))
    if kind in ("LoadBalancer", "NodePort") and spec.get("clusterIP") == "None":
        text = f"may not be set to 'None' for {kind} services"
        errors.append(invalid(_SPEC.child("clusterIPs").index(0), "None", text))
    _validate_external_name(spec, kind, errors)
    _validate_ports(ports, errors)
    errors.extend(validate_labels(spec.get("selector") or {}, _SPEC.child("selector")))
    if spec.get("sessionAffinity") not in AFFINITIES:
        path = _SPEC.child("sessionAffinity")
        errors.append(not_supported(path, spec.get("sessionAffinity"), AFFINITIES))
    _validate_affinity_seconds(spec, errors)
    _validate_addresses(spec, errors)
    if kind not in TYPES:
        errors.append(not_supported(_SPEC.child("type"), kind, TYPES))
    _validate_load_balancer_fields(spec, kind, errors)
    _validate_traffic_policies(spec, errors)
    if kind == "ClusterIP":
        for position, port in enumerate(ports):
            if port.get("nodePort"):
                place = _SPEC.child("ports").index(position).child("nodePort")
                errors.append(forbidden(place, "may not be used when `type` is 'ClusterIP'"))
    return errors


def is_externally_accessible(spec: Object) -> bool:
    """Whether the Service has addresses or ports outside of the cluster."""
    kind = spec.get("type")
    return kind in ("NodePort", "LoadBalancer") or (kind == "ClusterIP" and bool(spec.get("externalIPs")))


def _validate_affinity_seconds(spec: Object, errors: list[FieldError]) -> None:
    seconds = ((spec.get("sessionAffinityConfig") or {}).get("clientIP") or {}).get("timeoutSeconds")
    if spec.get("sessionAffinity") == "ClientIP" and seconds is not None and not 0 < seconds <= MAX_AFFINITY_SECONDS:
        path = _SPEC.child("sessionAffinityConfig", "clientIP", "timeoutSeconds")
        errors.append(invalid(path, seconds, f"must be greater than 0 and less than {MAX_AFFINITY_SECONDS}"))


def validate_service_annotations(obj: Object) -> list[FieldError]:
    annotations, spec, errors = obj["metadata"].get("annotations") or {}, obj.get("spec") or {}, []
    if _MODE in annotations and annotations.get(_HINTS, annotations[_MODE]) != annotations[_MODE]:
        errors.append(
            invalid(
                _ANNOTATIONS.key(_MODE), annotations[_MODE], f"must match annotations[{_HINTS}] when both are specified"
            )
        )
    if _RANGES in annotations and not spec.get("loadBalancerSourceRanges"):
        path, ranges = _ANNOTATIONS.key(_RANGES), annotations[_RANGES].strip()
        if spec.get("type") != "LoadBalancer":
            errors.append(forbidden(path, "may only be used when `type` is 'LoadBalancer'"))
        for text in ranges.split(",") if ranges else ():
            errors.extend(validate_cidr(path, text.strip()))
    return ratchet(errors)


def _validate_load_balancer_fields(spec: Object, kind: str, errors: list[FieldError]) -> None:
    """Validates the fields that only Services of type LoadBalancer may set."""
    for key in ("loadBalancerSourceRanges", "allocateLoadBalancerNodePorts", "loadBalancerClass"):
        if kind != "LoadBalancer" and spec.get(key) not in (None, []):
            errors.append(
                forbidden(
                    _RANGES_PATH if key == "loadBalancerSourceRanges" else _SPEC.child(key),
                    "may only be used when `type` is 'LoadBalancer'",
                )
            )
    for position, text in enumerate(spec.get("loadBalancerSourceRanges") or ()):
        errors.extend(validate_cidr(_RANGES_PATH.index(position), text.strip()))
    name = spec.get("loadBalancerClass")
    if name is not None and kind == "LoadBalancer":
        errors.extend(invalid(_SPEC.child("loadBalancerClass"), name, text) for text in check_label_key(name))


def _validate_traffic_policies(spec: Object, errors: list[FieldError]) -> None:
    external_policy = spec.get("externalTrafficPolicy")
    if external_policy and not is_externally_accessible(spec):
        text = "may only be set for externally-accessible services"
        errors.append(invalid(_SPEC.child("externalTrafficPolicy"), external_policy, text))
    elif external_policy and external_policy not in _POLICIES:
        errors.append(not_supported(_SPEC.child("externalTrafficPolicy"), external_policy, _POLICIES))
    if (internal_policy := spec.get("internalTrafficPolicy")) is not None and internal_policy not in _POLICIES:
        errors.append(not_supported(_SPEC.child("internalTrafficPolicy"), internal_policy, _POLICIES))
    if (distribution := spec.get("trafficDistribution")) is not None and distribution not in _DISTRIBUTIONS:
        errors.append(not_supported(_SPEC.child("trafficDistribution"), distribution, _DISTRIBUTIONS))
    if spec.get("healthCheckNodePort") and (spec.get("type"), external_policy) != ("LoadBalancer", "Local"):
        text = "may only be set when `type` is 'LoadBalancer' and `externalTrafficPolicy` is 'Local'"
        errors.append(invalid(_SPEC.child("healthCheckNodePort"), spec["healthCheckNodePort"], text))


def _validate_external_name(spec: Object, kind: str, errors: list[FieldError]) -> None:
    if kind != "ExternalName":
        return
    for key in ("clusterIPs", "ipFamilies", "ipFamilyPolicy"):
        if spec.get(key) or (key == "clusterIPs" and spec.get("clusterIP")):
            errors.append(forbidden(_SPEC.child(key), "may not be set for ExternalName services"))
    name = (spec.get("externalName") or "").removesuffix(".")
    if name:
        errors.extend(invalid(_SPEC.child("externalName"), name, text) for text in check_dns_subdomain(name))
    else:
        errors.append(required(_SPEC.child("externalName")))


def _validate_ports(ports: list[Object], errors: list[FieldError]) -> None:
    names: set[str] = set()
    for position, port in enumerate(ports):
        path = _SPEC.child("ports").index(position)
        name = port.get("name") or ""
        if not name and len(ports) > 1:
            errors.append(required(path.child("name")))
        elif name:
            errors.extend(invalid(path.child("name"), name, text) for text in check_dns_label(name))
            if name in names:
                errors.append(duplicate(path.child("name"), name))
            names.add(name)
        number = port.get("port") or 0
        errors.extend(invalid(path.child("port"), number, text) for text in check_port_number(number))
        if port.get("protocol") not in PROTOCOLS:
            errors.append(not_supported(path.child("protocol"), port.get("protocol"), PROTOCOLS))
        errors.extend(validate_port_number_or_name(port.get("targetPort"), path.child("targetPort")))
        if (protocol := port.get("appProtocol")) is not None:
            errors.extend(invalid(path.child("appProtocol"), protocol, text) for text in check_label_key(protocol))
    _validate_unique_ports(ports, "port", errors)
    _validate_unique_ports(ports, "nodePort", errors)


def _validate_unique_ports(ports: list[Object], key: str, errors: list[FieldError]) -> None:
    seen: set[tuple[Any, Any]] = set()
    for position, port in enumerate(ports):
        if not port.get(key):
            continue
        pair = (port.get("protocol"), port[key])
        if pair in seen:
            path = _SPEC.child("ports").index(position)
            value = {"port": port.get("port"), "protocol": port.get("protocol")}
            errors.append(duplicate(path if key == "port" else path.child(key), value if key == "port" else port[key]))
        seen.add(pair)


def _validate_addresses(spec: Object, errors: list[FieldError]) -> None:
    addresses = spec.get("clusterIPs") or ([spec["clusterIP"]] if spec.get("clusterIP") else [])
    for position, address in enumerate(addresses):
        path = _SPEC.child("clusterIPs").index(position)
        if address != "None":
            errors.extend(validate_ip(path, address))
    for position, address in enumerate(spec.get("externalIPs") or ()):
        path = _SPEC.child("externalIPs").index(position)
        ip_errors = validate_ip(path, address)
        errors.extend(ip_errors)
        if not ip_errors and _is_loopback(address):
            errors.append(invalid(path, address, "may not be in the loopback range (127.0.0.0/8, ::1/128)"))
        elif not ip_errors:
            errors.extend(ratchet(validate_endpoint_ip(path, address)))


def _is_loopback(address: str) -> bool:
    return ip_address(address).is_loopback


def validate_service_update(new: Object, old: Object) -> list[FieldError]:
    after, before = new.get("spec") or {}, old.get("spec") or {}
    errors = _validate_cluster_ip_update(after, before)
    name = after.get("loadBalancerClass")
    if after.get("type") == before.get("type") == "LoadBalancer" and name != before.get("loadBalancerClass"):
        errors.append(invalid(_SPEC.child("loadBalancerClass"), name, "may not change once set"))
    port, old_port = (spec.get("healthCheckNodePort") for spec in (after, before))
    is_local = (after.get("type"), after.get("externalTrafficPolicy")) == ("LoadBalancer", "Local")
    if is_local and port and old_port and port != old_port:
        errors.append(forbidden(_SPEC.child("healthCheckNodePort"), "field is immutable"))
    return errors


def _validate_cluster_ip_update(after: Object, before: Object) -> list[FieldError]:
    if "ExternalName" in (after.get("type"), before.get("type")):
        return []
    old_ips, new_ips = _get_cluster_ips(before), _get_cluster_ips(after)
    if old_ips == new_ips == ["None"]:
        return []  # endpoints of a headless Service can change their families
    if old_ips and not new_ips:
        return [invalid(_SPEC.child("clusterIPs").index(0), new_ips, "primary clusterIP can not be unset")]
    errors = _validate_entries_unchanged("clusterIPs", old_ips, new_ips, new_ips)
    if "None" in (*old_ips, *new_ips):
        return errors
    families, new_families = before.get("ipFamilies") or [], after.get("ipFamilies") or []
    return errors + _validate_entries_unchanged(
        "ipFamilies", families, new_families, new_families if len(families) == len(new_families) else new_ips
    )


def _validate_entries_unchanged(
    name: str, old_entries: list[str], new_entries: list[str], reported_value: list[str]
) -> list[FieldError]:
    """Validates that existing cluster IPs or IP families do not change. A secondary entry may be added or removed.

    ``reported_value`` is the value for the error message.
    """
    pairs = list(enumerate(zip(old_entries, new_entries, strict=False)))
    path = _SPEC.child(name)
    return [
        invalid(path.index(position if name == "clusterIPs" else 0), reported_value, "may not change once set")
        for position, (old_entry, new_entry) in (pairs if len(old_entries) == len(new_entries) else pairs[:1])
        if old_entry != new_entry
    ]


def validate_service_status(new: Object, old: Object) -> list[FieldError]:
    path = Path("status", "loadBalancer", "ingress")
    ingresses = ((new.get("status") or {}).get("loadBalancer") or {}).get("ingress") or []
    if ingresses and (new.get("spec") or {}).get("type") != "LoadBalancer":
        return [forbidden(path, "may only be used when `spec.type` is 'LoadBalancer'")]
    errors: list[FieldError] = []
    for position, ingress in enumerate(ingresses):
        place, address, name = path.index(position), ingress.get("ip"), ingress.get("hostname")
        mode = ingress.get("ipMode")
        if address:
            errors.extend(validate_ip(place.child("ip"), address))
        elif mode is not None:
            errors.append(forbidden(place.child("ipMode"), "may not be specified when `ip` is not set"))
        if address and mode not in _ADDRESS_MODES:
            errors.append(not_supported(place.child("ipMode"), mode, _ADDRESS_MODES))
        if name:
            errors.extend(invalid(place.child("hostname"), name, text) for text in check_dns_subdomain(name))
            if not validate_ip(place, name):
                errors.append(invalid(place.child("hostname"), name, "must be a DNS name, not an IP address"))
    return errors


def _get_cluster_ips(spec: Object) -> list[str]:
    return spec.get("clusterIPs") or ([spec["clusterIP"]] if spec.get("clusterIP") else [])
