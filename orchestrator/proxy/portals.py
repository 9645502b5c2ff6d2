"""The portals of a Service: addresses and ports that clients connect to, each with its endpoints. Pure."""

from __future__ import annotations

import ipaddress
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import lru_cache
from types import MappingProxyType

from orchestrator.apimachinery.encoded import Object
from orchestrator.proxy.candidates import Endpoint as Endpoint
from orchestrator.proxy.candidates import candidates, usable
from orchestrator.proxy.nearness import Place as Place
from orchestrator.proxy.nearness import inner, outer
from orchestrator.proxy.sources import own_addresses, sources

SERVICE_LABEL = "kubernetes.io/service-name"
HEADLESS = "None"
FOREIGN = frozenset(("service.kubernetes.io/service-proxy-name", "service.kubernetes.io/headless"))
"""kube-proxy ignores Services with one of these labels, whatever its value."""
AFFINITY_SECONDS = 10_800
"""Kubernetes' default timeout of ``sessionAffinity: ClientIP``."""
REMEMBERED = 16_384
"""The number of results that ``_is_routable`` caches."""
FORWARDED = ("TCP", "UDP")
"""The protocols that have a forwarder. SCTP has none: only kernel rules forward it, and only for pods."""


@dataclass(frozen=True, slots=True, order=True)
class Front:
    """The address and port that clients connect to."""

    protocol: str
    address: str
    port: int


@dataclass(frozen=True, slots=True)
class Portal:
    """An address and port of a Service, with the endpoints behind it.

    ``service`` is namespace/name. ``affinity_seconds`` is 0 without session affinity.
    """

    front: Front
    service: str
    endpoints: tuple[Endpoint, ...]
    affinity_seconds: int = 0
    near: tuple[tuple[str, tuple[Endpoint, ...]], ...] = ()
    """For each node, the endpoints that its pods use, sorted.

    Empty if the endpoints do not depend on the client's node.
    """
    translated: bool = False
    """Whether kernel rules (DNAT) send the traffic of pods to the endpoints.

    If so, the userspace listener serves only programs of this machine, and pods that the rules would send to
    themselves.
    """
    sources: tuple[str, ...] = ()
    """The networks whose clients may connect. Empty: all clients may."""


def portals(
    service: Object, slices: Sequence[Object], place: Place, zones: Mapping[str, str] = MappingProxyType({})
) -> dict[Front, Portal]:
    """The portals of one Service. Headless and ExternalName Services have none: clients connect to what DNS returns.

    ``zones`` has the zone of each node, for Services that prefer endpoints nearby.
    """
    spec, metadata = service.get("spec") or {}, service["metadata"]
    addresses = [a for a in spec.get("clusterIPs") or [spec.get("clusterIP", "")] if a and a != HEADLESS]
    if spec.get("type") == "ExternalName" or not addresses or _is_foreign(metadata):
        return {}
    slices = [one for one in slices if not _is_foreign(one.get("metadata") or {})]
    key = f"{metadata['namespace']}/{metadata['name']}"
    affinity = _affinity_seconds(spec)
    made: dict[Front, Portal] = {}
    for address in addresses:
        six = ":" in address
        own = [one for one in slices if (one.get("addressType") == "IPv6") is six]
        for port in spec.get("ports") or ():
            protocol = port.get("protocol", "TCP")
            found = candidates(own, port.get("name", ""))
            inside = inner(found, spec.get("internalTrafficPolicy") == "Local", place, zones)
            front = Front(protocol, address, port["port"])
            made[front] = Portal(front, key, inside.endpoints, affinity, inside.near)
            for outside, number in _outside(service, port, place):
                if (":" in outside) is six:
                    front = Front(protocol, outside, number)
                    allowed = sources(service, outside, place) if number == port["port"] else ()
                    behind = outer(found, spec, outside, place)
                    made[front] = Portal(front, key, behind, affinity, sources=allowed)
    return made


def _is_foreign(metadata: Object) -> bool:
    """Whether a label says that another proxy, or none, serves a Service or the endpoints of an EndpointSlice."""
    return not FOREIGN.isdisjoint(metadata.get("labels") or ())


def _outside(service: Object, port: Object, place: Place) -> Iterator[tuple[str, int]]:
    """The external addresses and ports of a Service port: external IPs, load balancer addresses and NodePorts."""
    spec = service["spec"]
    replaced = _replaced(service, port) if spec.get("type") == "LoadBalancer" else {}
    yield from replaced.items()
    for address in (*(spec.get("externalIPs") or ()), *own_addresses(service)):
        if address not in replaced:
            yield address, port["port"]
    if port.get("nodePort") and spec.get("type") in ("NodePort", "LoadBalancer"):
        for address in place.node_addresses:
            yield address, port["nodePort"]


def _replaced(service: Object, port: Object) -> dict[str, int]:
    """For each loopback address of Podium's load balancer, the port that the status gives instead of ``port``."""
    spec = service["spec"]
    if spec.get("loadBalancerClass"):
        return {}
    found = {}
    for one in ((service.get("status") or {}).get("loadBalancer") or {}).get("ingress") or ():
        if one.get("ip", "").startswith("127.") and len(one.get("ports") or ()) == len(spec["ports"]):
            found[one["ip"]] = one["ports"][spec["ports"].index(port)]["port"]
    return {address: number for address, number in found.items() if number != port["port"]}


def _affinity_seconds(spec: Object) -> int:
    if spec.get("sessionAffinity") != "ClientIP":
        return 0
    client = (spec.get("sessionAffinityConfig") or {}).get("clientIP") or {}
    return int(client.get("timeoutSeconds") or AFFINITY_SECONDS)


def endpoints(slices: Sequence[Object], port_name: str) -> tuple[Endpoint, ...]:
    """The ready endpoints of a named port, sorted. If none is ready: terminating ones that still serve."""
    return usable(candidates(slices, port_name))


def is_translatable(portal: Portal) -> bool:
    """Whether kernel rules can forward pod traffic to the endpoints: none of the addresses is a loopback address."""
    return bool(portal.endpoints) and all(
        _is_routable(address) for address in (portal.front.address, *(one.address for one in portal.endpoints))
    )


@lru_cache(REMEMBERED)
def _is_routable(text: str) -> bool:
    return not ipaddress.ip_address(text).is_loopback
