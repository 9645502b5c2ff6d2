"""Assigns cluster addresses and node ports to a Service before it is stored."""

import ipaddress
from collections.abc import Callable

from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, invalid
from orchestrator.apiserver.registry.allocator import (
    AllocationError,
    ServiceAllocator,
    list_cluster_ips,
    list_node_ports,
)
from orchestrator.apiserver.registry.families import resolve_ip_families

SPEC = Path("spec")
WITH_PORTS = ("NodePort", "LoadBalancer")
HEALTH = "healthCheckNodePort"


def reserve_addresses_and_ports(
    allocator: ServiceAllocator, key: str, obj: Object, old: Object | None
) -> Callable[[], None] | None:
    """Set the cluster addresses, IP families and node ports of a Service.

    Returns a function that releases the newly reserved addresses and ports, or None if there are none.
    """
    spec = obj["spec"] = dict(obj.get("spec") or {})
    reservations = _Reservations(allocator, key, old)
    field_errors = _assign_cluster_ips(reservations, spec, old) + _assign_node_ports(reservations, spec, old)
    field_errors += _assign_health_check_port(reservations, spec, old)
    if field_errors:
        reservations.release()
        raise errors.invalid("", "Service", obj["metadata"].get("name", ""), field_errors)
    return reservations.release if reservations.addresses or reservations.ports else None


class _Reservations:
    """The addresses and node ports that one write of a Service has reserved and the stored Service does not have."""

    def __init__(self, allocator: ServiceAllocator, key: str, old: Object | None) -> None:
        self._allocator = allocator
        self._key = key
        self._old = old
        self.families = allocator.families
        self.addresses: list[str] = []
        self.ports: list[int] = []

    def take_address(self, wanted: str, family: str) -> str:
        address = self._allocator.reserve_address(self._key, wanted, family, fresh=self._old is None)
        if address not in list_cluster_ips(self._old or {}):
            self.addresses.append(address)
        return address

    def take_port(self, wanted: int) -> int:
        port = self._allocator.reserve_port(self._key, wanted, fresh=self._old is None)
        if port not in list_node_ports(self._old or {}):
            self.ports.append(port)
        return port

    def release(self) -> None:
        for address in self.addresses:
            self._allocator.release_address(address, self._key)
        for port in self.ports:
            self._allocator.release_port(port, self._key)


def _assign_cluster_ips(reservations: _Reservations, spec: Object, old: Object | None) -> list[FieldError]:
    if spec.get("type") == "ExternalName":
        return []  # validation refuses addresses
    if old is not None and (old.get("spec") or {}).get("type") != "ExternalName":
        for name in ("clusterIP", "clusterIPs"):
            if name in old["spec"] and not spec.get(name):
                spec[name] = old["spec"][name]
        if spec.get("clusterIP") != old["spec"].get("clusterIP") and spec.get("clusterIPs") == old["spec"].get(
            "clusterIPs"
        ):
            spec["clusterIPs"] = [spec["clusterIP"]]  # The client knows only the older field.
    if not all(map(_is_address, list_cluster_ips({"spec": spec}))):
        return []  # validation reports the invalid address later
    first, cluster_ips = spec.get("clusterIP") or "", spec.get("clusterIPs") or []
    if cluster_ips and (not first or cluster_ips[0] != first):
        text = "first value must match `clusterIP`" if first else "must be empty when `clusterIP` is not specified"
        return [invalid(SPEC.child("clusterIPs"), cluster_ips, text)]
    field_errors = resolve_ip_families(spec, (old or {}).get("spec") or {}, reservations.families)
    return field_errors or _reserve_cluster_ips(reservations, spec)


def _reserve_cluster_ips(reservations: _Reservations, spec: Object) -> list[FieldError]:
    """Reserve a cluster IP for each IP family of the Service: the address that its spec names, else a free one."""
    addresses = list(spec.get("clusterIPs") or filter(None, [spec.get("clusterIP")]))
    if addresses != ["None"]:
        for position, family in enumerate(spec["ipFamilies"]):
            wanted = addresses[position] if position < len(addresses) else ""
            try:
                addresses[position:] = [
                    reservations.take_address(wanted, family),
                    *addresses[position + 1 :],
                ]
            except AllocationError as error:
                return [invalid(SPEC.child("clusterIPs"), addresses, f"failed to allocate IP {wanted}: {error}")]
    spec["clusterIP"], spec["clusterIPs"] = addresses[0], addresses
    return []


def _is_address(text: str) -> bool:
    try:
        return bool(ipaddress.ip_address(text))
    except ValueError:
        return False


def _assign_node_ports(reservations: _Reservations, spec: Object, old: Object | None) -> list[FieldError]:
    if spec.get("type") not in WITH_PORTS:
        return []
    old_ports = _index_inherited_node_ports(spec, (old or {}).get("spec") or {})
    needed = _needs_node_ports(spec)
    ports = []
    shared: dict[int, int] = {}
    # In a new Service, the protocols of one port number share the first node port that is named or allocated for it.
    by_number = {
        port.get("port"): port["nodePort"] for port in reversed(spec.get("ports") or ()) if port.get("nodePort")
    }
    for position, port in enumerate(spec.get("ports") or ()):
        port = dict(port)
        ports.append(port)
        wanted = port.get("nodePort") or old_ports.get(port.get("name") or "", 0)
        if not wanted and needed and old is None:
            wanted = by_number.get(port.get("port"), 0)
        if wanted in shared.values() and wanted:
            port["nodePort"] = wanted
            continue
        if not wanted and not needed:
            continue
        try:
            port["nodePort"] = reservations.take_port(wanted)
        except AllocationError as error:
            return [invalid(SPEC.child("ports").index(position).child("nodePort"), wanted, str(error))]
        shared[position] = port["nodePort"]
        by_number.setdefault(port.get("port"), port["nodePort"])
    spec["ports"] = ports
    return []


def _assign_health_check_port(reservations: _Reservations, spec: Object, old: Object | None) -> list[FieldError]:
    """The port at which load balancers ask whether a node has endpoints."""
    before = (old or {}).get("spec") or {}
    if not _needs_health_check_port(spec):
        if _needs_health_check_port(before) and spec.get(HEALTH) == before.get(HEALTH):
            spec.pop(HEALTH, None)
        return []
    wanted = spec.get(HEALTH) or (before.get(HEALTH) if _needs_health_check_port(before) else 0) or 0
    try:
        spec[HEALTH] = reservations.take_port(wanted)
    except AllocationError as error:
        return [invalid(SPEC.child(HEALTH), wanted, str(error))]
    return []


def _needs_health_check_port(spec: Object) -> bool:
    return spec.get("type") == "LoadBalancer" and spec.get("externalTrafficPolicy") == "Local"


def _needs_node_ports(spec: Object) -> bool:
    allocates = spec.get("type") == "LoadBalancer" and spec.get("allocateLoadBalancerNodePorts", True)
    return spec.get("type") == "NodePort" or bool(allocates)


def _index_inherited_node_ports(spec: Object, before: Object) -> dict[str, int]:
    """The node ports that an update keeps if it omits them, by port name. One that it gives to a port is not kept."""
    if not (_needs_node_ports(spec) and _needs_node_ports(before)):
        return {}
    named = {port.get("nodePort") for port in spec.get("ports") or ()}
    ports = (port for port in before.get("ports") or () if port.get("nodePort"))
    return {port.get("name") or "": port["nodePort"] for port in ports if port["nodePort"] not in named}
