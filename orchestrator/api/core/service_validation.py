"""Validation of Services and their updates."""

from __future__ import annotations

from ipaddress import ip_address
from typing import Any

from orchestrator.api.core.container_validation import PROTOCOLS, port_or_name
from orchestrator.apimachinery.addresses import address_errors, network_errors
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, duplicate, forbidden, invalid, not_supported, required
from orchestrator.apimachinery.meta import validate_labels
from orchestrator.apimachinery.names import dns_label, dns_subdomain, label_key, port_number

TYPES = ("ClusterIP", "ExternalName", "LoadBalancer", "NodePort")
AFFINITIES = ("ClientIP", "None")
_POLICIES = ("Cluster", "Local")
_DISTRIBUTIONS = ("PreferClose", "PreferSameZone", "PreferSameNode")
_ADDRESS_MODES = ("Proxy", "VIP")
_SPEC = Path("spec")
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
    _validate_balancer(spec, kind, errors)
    _validate_traffic(spec, errors)
    if kind == "ClusterIP":
        for position, port in enumerate(ports):
            if port.get("nodePort"):
                place = _SPEC.child("ports").index(position).child("nodePort")
                errors.append(forbidden(place, "may not be used when `type` is 'ClusterIP'"))
    return errors


def is_reachable(spec: Object) -> bool:
    """Whether the Service has addresses or ports outside of the cluster."""
    kind = spec.get("type")
    return kind in ("NodePort", "LoadBalancer") or (kind == "ClusterIP" and bool(spec.get("externalIPs")))


def _validate_affinity_seconds(spec: Object, errors: list[FieldError]) -> None:
    seconds = ((spec.get("sessionAffinityConfig") or {}).get("clientIP") or {}).get("timeoutSeconds")
    if spec.get("sessionAffinity") == "ClientIP" and seconds is not None and not 0 < seconds <= MAX_AFFINITY_SECONDS:
        path = _SPEC.child("sessionAffinityConfig", "clientIP", "timeoutSeconds")
        errors.append(invalid(path, seconds, f"must be greater than 0 and less than {MAX_AFFINITY_SECONDS}"))


def _validate_balancer(spec: Object, kind: str, errors: list[FieldError]) -> None:
    """Validates the fields that only Services of type LoadBalancer may set."""
    for key in ("loadBalancerSourceRanges", "allocateLoadBalancerNodePorts", "loadBalancerClass"):
        if kind != "LoadBalancer" and spec.get(key) not in (None, []):
            errors.append(forbidden(_SPEC.child(key), "may only be used when `type` is 'LoadBalancer'"))
    for position, text in enumerate(spec.get("loadBalancerSourceRanges") or ()):
        errors.extend(network_errors(_SPEC.child("loadBalancerSourceRanges").index(position), text.strip()))
    name = spec.get("loadBalancerClass")
    if name is not None:
        errors.extend(invalid(_SPEC.child("loadBalancerClass"), name, text) for text in label_key(name))


def _validate_traffic(spec: Object, errors: list[FieldError]) -> None:
    outer = spec.get("externalTrafficPolicy")
    if outer and not is_reachable(spec):
        text = "may only be set for externally-accessible services"
        errors.append(invalid(_SPEC.child("externalTrafficPolicy"), outer, text))
    elif outer and outer not in _POLICIES:
        errors.append(not_supported(_SPEC.child("externalTrafficPolicy"), outer, _POLICIES))
    if (inner := spec.get("internalTrafficPolicy")) is not None and inner not in _POLICIES:
        errors.append(not_supported(_SPEC.child("internalTrafficPolicy"), inner, _POLICIES))
    if (distribution := spec.get("trafficDistribution")) is not None and distribution not in _DISTRIBUTIONS:
        errors.append(not_supported(_SPEC.child("trafficDistribution"), distribution, _DISTRIBUTIONS))
    if spec.get("healthCheckNodePort") and (spec.get("type"), outer) != ("LoadBalancer", "Local"):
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
        errors.extend(invalid(_SPEC.child("externalName"), name, text) for text in dns_subdomain(name))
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
            errors.extend(invalid(path.child("name"), name, text) for text in dns_label(name))
            if name in names:
                errors.append(duplicate(path.child("name"), name))
            names.add(name)
        number = port.get("port") or 0
        errors.extend(invalid(path.child("port"), number, text) for text in port_number(number))
        if port.get("protocol") not in PROTOCOLS:
            errors.append(not_supported(path.child("protocol"), port.get("protocol"), PROTOCOLS))
        errors.extend(port_or_name(port.get("targetPort"), path.child("targetPort")))
        if (protocol := port.get("appProtocol")) is not None:
            errors.extend(invalid(path.child("appProtocol"), protocol, text) for text in label_key(protocol))
    _validate_unique(ports, "port", errors)
    _validate_unique(ports, "nodePort", errors)


def _validate_unique(ports: list[Object], key: str, errors: list[FieldError]) -> None:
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
            errors.extend(address_errors(path, address))
    for position, address in enumerate(spec.get("externalIPs") or ()):
        path = _SPEC.child("externalIPs").index(position)
        found = address_errors(path, address)
        errors.extend(found)
        if not found and _is_special(address):
            errors.append(invalid(path, address, "may not be in the loopback range (127.0.0.0/8, ::1/128)"))


def _is_special(address: str) -> bool:
    return ip_address(address).is_loopback


def validate_service_update(new: Object, old: Object) -> list[FieldError]:
    after, before = new.get("spec") or {}, old.get("spec") or {}
    errors = _address_changes(after, before)
    name = after.get("loadBalancerClass")
    if after.get("type") == before.get("type") == "LoadBalancer" and name != before.get("loadBalancerClass"):
        errors.append(invalid(_SPEC.child("loadBalancerClass"), name, "may not change once set"))
    return errors


def _address_changes(after: Object, before: Object) -> list[FieldError]:
    if "ExternalName" in (after.get("type"), before.get("type")):
        return []
    had, has = _addresses(before), _addresses(after)
    if had == has == ["None"]:
        return []  # endpoints of a headless Service can change their families
    if had and not has:
        return [invalid(_SPEC.child("clusterIPs").index(0), has, "primary clusterIP can not be unset")]
    errors = _changed("clusterIPs", had, has, has)
    if "None" in (*had, *has):
        return errors
    families, listed = before.get("ipFamilies") or [], after.get("ipFamilies") or []
    return errors + _changed("ipFamilies", families, listed, listed if len(families) == len(listed) else has)


def _changed(name: str, had: list[str], has: list[str], shown: list[str]) -> list[FieldError]:
    """A secondary cluster IP or IP family may be added or removed, but existing entries must not change. ``shown`` is
    the value for the error message."""
    pairs = list(enumerate(zip(had, has, strict=False)))
    path = _SPEC.child(name)
    return [
        invalid(path.index(at if name == "clusterIPs" else 0), shown, "may not change once set")
        for at, (was, now) in (pairs if len(had) == len(has) else pairs[:1])
        if was != now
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
            errors.extend(address_errors(place.child("ip"), address))
        elif mode is not None:
            errors.append(forbidden(place.child("ipMode"), "may not be specified when `ip` is not set"))
        if address and mode not in _ADDRESS_MODES:
            errors.append(not_supported(place.child("ipMode"), mode, _ADDRESS_MODES))
        if name:
            errors.extend(invalid(place.child("hostname"), name, text) for text in dns_subdomain(name))
            if not address_errors(place, name):
                errors.append(invalid(place.child("hostname"), name, "must be a DNS name, not an IP address"))
    return errors


def _addresses(spec: Object) -> list[str]:
    return spec.get("clusterIPs") or ([spec["clusterIP"]] if spec.get("clusterIP") else [])
