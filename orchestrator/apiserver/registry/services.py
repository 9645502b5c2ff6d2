"""Assigns cluster addresses and node ports to a Service before it is stored."""

from __future__ import annotations

import ipaddress
from collections.abc import Callable

from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, invalid
from orchestrator.apiserver.registry.allocator import AllocationError, ServiceAllocator, addresses_of, ports_of
from orchestrator.apiserver.registry.families import resolve_ip_families

SPEC = Path("spec")
WITH_PORTS = ("NodePort", "LoadBalancer")
HEALTH = "healthCheckNodePort"


def reserve_service(
    allocator: ServiceAllocator, key: str, obj: Object, old: Object | None
) -> Callable[[], None] | None:
    """Set the cluster addresses, IP families and node ports of a Service.

    Returns a function that releases the newly reserved addresses and ports, or None if there are none.
    """
    spec = obj["spec"] = dict(obj.get("spec") or {})
    before = set(addresses_of(old or {})), set(ports_of(old or {}))

    def list_new_reservations() -> tuple[set[str], set[int]]:
        return set(addresses_of(obj)) - before[0], set(ports_of(obj)) - before[1]

    def release_reservations() -> None:
        addresses, ports = list_new_reservations()
        for address in addresses:
            allocator.release_address(address, key)
        for port in ports:
            allocator.release_port(port, key)

    field_errors = _assign_cluster_ips(allocator, key, spec, old) + _assign_node_ports(allocator, key, spec, old)
    field_errors += _assign_health_check_port(allocator, key, spec, old)
    if field_errors:
        release_reservations()
        raise errors.invalid("", "Service", obj["metadata"].get("name", ""), field_errors)
    return release_reservations if any(list_new_reservations()) else None


def _assign_cluster_ips(allocator: ServiceAllocator, key: str, spec: Object, old: Object | None) -> list[FieldError]:
    if spec.get("type") == "ExternalName":
        return []  # validation refuses addresses
    if old is not None and (old.get("spec") or {}).get("type") != "ExternalName":
        for name in ("clusterIP", "clusterIPs"):
            if name in old["spec"] and not spec.get(name):
                spec[name] = old["spec"][name]
    if not all(map(_is_address, addresses_of({"spec": spec}))):
        return []  # validation reports the invalid address later
    first, cluster_ips = spec.get("clusterIP") or "", spec.get("clusterIPs") or []
    if cluster_ips and cluster_ips[0] != first:
        text = "first value must match `clusterIP`" if first else "must be empty when `clusterIP` is not specified"
        return [invalid(SPEC.child("clusterIPs"), cluster_ips, text)]
    field_errors = resolve_ip_families(spec, (old or {}).get("spec") or {}, allocator.families)
    return field_errors or _take_addresses(allocator, key, spec, fresh=old is None)


def _take_addresses(allocator: ServiceAllocator, key: str, spec: Object, *, fresh: bool) -> list[FieldError]:
    """Reserve a cluster IP for each IP family of the Service: the address that its spec names, else a free one."""
    addresses = list(spec.get("clusterIPs") or filter(None, [spec.get("clusterIP")]))
    if addresses != ["None"]:
        for position, family in enumerate(spec["ipFamilies"]):
            wanted = addresses[position] if position < len(addresses) else ""
            try:
                addresses[position:] = [
                    allocator.take_address(key, wanted, family, fresh=fresh),
                    *addresses[position + 1 :],
                ]
            except AllocationError as error:
                spec["clusterIPs"] = addresses  # lets the caller release the addresses reserved so far
                return [invalid(SPEC.child("clusterIPs"), addresses, f"failed to allocate IP {wanted}: {error}")]
    spec["clusterIP"], spec["clusterIPs"] = addresses[0], addresses
    return []


def _is_address(text: str) -> bool:
    try:
        return bool(ipaddress.ip_address(text))
    except ValueError:
        return False


def _assign_node_ports(allocator: ServiceAllocator, key: str, spec: Object, old: Object | None) -> list[FieldError]:
    if spec.get("type") not in WITH_PORTS:
        if old is not None and (old.get("spec") or {}).get("type") in WITH_PORTS:
            _drop_old_node_ports(spec, ports_of(old))
        return []
    old_ports = _index_old_node_ports(old)
    needed = spec.get("type") == "NodePort" or spec.get("allocateLoadBalancerNodePorts", True)
    ports = []
    shared: dict[int, int] = {}
    for position, port in enumerate(spec.get("ports") or ()):
        port = dict(port)
        ports.append(port)
        wanted = port.get("nodePort") or old_ports.get(_get_port_key(port), 0)
        if wanted in shared.values() and wanted:
            port["nodePort"] = wanted
            continue
        if not wanted and not needed:
            continue
        try:
            port["nodePort"] = allocator.take_port(key, wanted, fresh=old is None)
        except AllocationError as error:
            return [invalid(SPEC.child("ports").index(position).child("nodePort"), wanted, str(error))]
        shared[position] = port["nodePort"]
    spec["ports"] = ports
    return []


def _assign_health_check_port(
    allocator: ServiceAllocator, key: str, spec: Object, old: Object | None
) -> list[FieldError]:
    """The port at which load balancers ask whether a node has endpoints."""
    before = (old or {}).get("spec") or {}
    if not _needs_health_check_port(spec):
        if _needs_health_check_port(before) and spec.get(HEALTH) == before.get(HEALTH):
            spec.pop(HEALTH, None)
        return []
    wanted = spec.get(HEALTH) or (before.get(HEALTH) if _needs_health_check_port(before) else 0) or 0
    try:
        spec[HEALTH] = allocator.take_port(key, wanted, fresh=old is None)
    except AllocationError as error:
        return [invalid(SPEC.child(HEALTH), wanted, str(error))]
    return []


def _needs_health_check_port(spec: Object) -> bool:
    return spec.get("type") == "LoadBalancer" and spec.get("externalTrafficPolicy") == "Local"


def _get_port_key(port: Object) -> tuple[str, str, int]:
    return port.get("name") or "", port.get("protocol") or "TCP", port.get("port") or 0


def _index_old_node_ports(old: Object | None) -> dict[tuple[str, str, int], int]:
    """The current node ports, which an update keeps if it names none."""
    ports = ((old or {}).get("spec") or {}).get("ports") or ()
    return {_get_port_key(port): port["nodePort"] for port in ports if port.get("nodePort")}


def _drop_old_node_ports(spec: Object, before: list[int]) -> None:
    """Remove the node ports of a Service whose type no longer has them."""
    spec["ports"] = [
        {name: value for name, value in port.items() if name != "nodePort" or value not in before}
        for port in spec.get("ports") or ()
    ]
