"""Assigns cluster addresses and node ports to a Service before it is stored."""

from __future__ import annotations

import ipaddress
from collections.abc import Callable

from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, invalid
from orchestrator.apiserver.special.allocator import Allocator, Taken, addresses_of, ports_of
from orchestrator.apiserver.special.families import settle_families

SPEC = Path("spec")
WITH_PORTS = ("NodePort", "LoadBalancer")
HEALTH = "healthCheckNodePort"


def reserve_service(allocator: Allocator, key: str, obj: Object, old: Object | None) -> Callable[[], None] | None:
    """Set the cluster addresses, IP families and node ports of a Service.

    Returns a function that releases the newly reserved addresses and ports, or None if there are none.
    """
    spec = obj["spec"] = dict(obj.get("spec") or {})
    before = set(addresses_of(old or {})), set(ports_of(old or {}))

    def taken() -> tuple[set[str], set[int]]:
        return set(addresses_of(obj)) - before[0], set(ports_of(obj)) - before[1]

    def undo() -> None:
        addresses, ports = taken()
        for address in addresses:
            allocator.release_address(address, key)
        for port in ports:
            allocator.release_port(port, key)

    wrong = _address(allocator, key, spec, old) + _ports(allocator, key, spec, old)
    wrong += _health_port(allocator, key, spec, old)
    if wrong:
        undo()
        raise errors.invalid("", "Service", obj["metadata"].get("name", ""), wrong)
    return undo if any(taken()) else None


def _address(allocator: Allocator, key: str, spec: Object, old: Object | None) -> list[FieldError]:
    if spec.get("type") == "ExternalName":
        return []  # validation refuses addresses
    if old is not None and (old.get("spec") or {}).get("type") != "ExternalName":
        for name in ("clusterIP", "clusterIPs"):
            if name in old["spec"] and not spec.get(name):
                spec[name] = old["spec"][name]
    if not all(map(_is_address, addresses_of({"spec": spec}))):
        return []  # validation reports the invalid address later
    first, listed = spec.get("clusterIP") or "", spec.get("clusterIPs") or []
    if listed and listed[0] != first:
        text = "first value must match `clusterIP`" if first else "must be empty when `clusterIP` is not specified"
        return [invalid(SPEC.child("clusterIPs"), listed, text)]
    wrong = settle_families(spec, (old or {}).get("spec") or {}, allocator.families)
    return wrong or _take_addresses(allocator, key, spec, fresh=old is None)


def _take_addresses(allocator: Allocator, key: str, spec: Object, *, fresh: bool) -> list[FieldError]:
    """Reserve a cluster IP for each IP family of the Service: the address that its spec names, else a free one."""
    named = list(spec.get("clusterIPs") or filter(None, [spec.get("clusterIP")]))
    if named != ["None"]:
        for position, family in enumerate(spec["ipFamilies"]):
            wanted = named[position] if position < len(named) else ""
            try:
                named[position:] = [allocator.take_address(key, wanted, family, fresh=fresh), *named[position + 1 :]]
            except Taken as why:
                spec["clusterIPs"] = named  # lets the caller release the addresses reserved so far
                return [invalid(SPEC.child("clusterIPs"), named, f"failed to allocate IP {wanted}: {why}")]
    spec["clusterIP"], spec["clusterIPs"] = named[0], named
    return []


def _is_address(text: str) -> bool:
    try:
        return bool(ipaddress.ip_address(text))
    except ValueError:
        return False


def _ports(allocator: Allocator, key: str, spec: Object, old: Object | None) -> list[FieldError]:
    if spec.get("type") not in WITH_PORTS:
        if old is not None and (old.get("spec") or {}).get("type") in WITH_PORTS:
            _forget_ports(spec, ports_of(old))
        return []
    known = _known_ports(old)
    needed = spec.get("type") == "NodePort" or spec.get("allocateLoadBalancerNodePorts", True)
    ports = []
    shared: dict[int, int] = {}
    for position, port in enumerate(spec.get("ports") or ()):
        port = dict(port)
        ports.append(port)
        wanted = port.get("nodePort") or known.get(_identity(port), 0)
        if wanted in shared.values() and wanted:
            port["nodePort"] = wanted
            continue
        if not wanted and not needed:
            continue
        try:
            port["nodePort"] = allocator.take_port(key, wanted, fresh=old is None)
        except Taken as why:
            return [invalid(SPEC.child("ports").index(position).child("nodePort"), wanted, str(why))]
        shared[position] = port["nodePort"]
    spec["ports"] = ports
    return []


def _health_port(allocator: Allocator, key: str, spec: Object, old: Object | None) -> list[FieldError]:
    """The port at which load balancers ask whether a node has endpoints."""
    before = (old or {}).get("spec") or {}
    if not _is_checked(spec):
        if _is_checked(before) and spec.get(HEALTH) == before.get(HEALTH):
            spec.pop(HEALTH, None)
        return []
    wanted = spec.get(HEALTH) or (before.get(HEALTH) if _is_checked(before) else 0) or 0
    try:
        spec[HEALTH] = allocator.take_port(key, wanted, fresh=old is None)
    except Taken as why:
        return [invalid(SPEC.child(HEALTH), wanted, str(why))]
    return []


def _is_checked(spec: Object) -> bool:
    return spec.get("type") == "LoadBalancer" and spec.get("externalTrafficPolicy") == "Local"


def _identity(port: Object) -> tuple[str, str, int]:
    return port.get("name") or "", port.get("protocol") or "TCP", port.get("port") or 0


def _known_ports(old: Object | None) -> dict[tuple[str, str, int], int]:
    """The current node ports, which an update keeps if it names none."""
    ports = ((old or {}).get("spec") or {}).get("ports") or ()
    return {_identity(port): port["nodePort"] for port in ports if port.get("nodePort")}


def _forget_ports(spec: Object, before: list[int]) -> None:
    """Remove the node ports of a Service whose type no longer has them."""
    spec["ports"] = [
        {name: value for name, value in port.items() if name != "nodePort" or value not in before}
        for port in spec.get("ports") or ()
    ]
