"""The addresses of load balancers, and to which clients they are open: ``loadBalancerSourceRanges``. Pure.

A ClusterIP is open to all clients, even if it is also the load balancer's address.
"""

from __future__ import annotations

import ipaddress
from collections.abc import Iterable
from functools import lru_cache

from orchestrator.apimachinery.encoded import Object
from orchestrator.proxy.nearness import Place

Address = ipaddress.IPv4Address | ipaddress.IPv6Address
Network = ipaddress.IPv4Network | ipaddress.IPv6Network
REMEMBERED = 1024
"""The number of results that ``_networks`` caches."""


def sources(service: Object, address: str, place: Place) -> tuple[str, ...]:
    """The networks whose clients may connect to ``address`` at the Service's own ports. Empty: all clients may.

    As with kube-proxy, ranges of one IP family do not limit the addresses of the other.
    """
    spec = service["spec"]
    if not spec.get("loadBalancerSourceRanges"):
        return ()
    to = ipaddress.ip_address(address)
    balancers = [one for one in _balancers(service) if one.version == to.version]
    if to not in balancers or to in _addresses(spec.get("clusterIPs") or [spec["clusterIP"]]):
        return ()
    ranges = _networks(tuple(text.strip() for text in spec["loadBalancerSourceRanges"]))
    allowed = [one for one in ranges if one.version == to.version]
    if any(one.prefixlen == 0 for one in allowed):
        return ()
    own = _addresses((*place.node_addresses, *(held for _, held in place.nodes if held)))
    if any(one in network for one in own for network in allowed):
        # When a program on the node connects to the load balancer's address, that is also its source address.
        allowed += [ipaddress.ip_network(one) for one in balancers]
    return tuple(str(one) for one in ipaddress.collapse_addresses(allowed))  # type: ignore[type-var]


def own_addresses(service: Object) -> list[str]:
    """The Service's load balancer addresses, except those that are also its ClusterIPs."""
    spec = service["spec"]
    if spec.get("type") != "LoadBalancer":
        return []
    cluster = _addresses(spec.get("clusterIPs") or [spec["clusterIP"]])
    return [str(one) for one in _balancers(service) if one not in cluster]


def admits(allowed: tuple[str, ...], client: str) -> bool:
    """Whether a client's address is in one of these networks. Without networks, all clients are admitted."""
    return not allowed or (bool(client) and any(ipaddress.ip_address(client) in one for one in _networks(allowed)))


def _balancers(service: Object) -> list[Address]:
    """The Service's load balancer addresses, except those that forward to a NodePort (``ipMode: Proxy``)."""
    held = ((service.get("status") or {}).get("loadBalancer") or {}).get("ingress") or ()
    return _addresses(one["ip"] for one in held if one.get("ip") and one.get("ipMode", "VIP") == "VIP")


def _addresses(texts: Iterable[str]) -> list[Address]:
    return [ipaddress.ip_address(text) for text in texts]


@lru_cache(REMEMBERED)
def _networks(texts: tuple[str, ...]) -> tuple[Network, ...]:
    return tuple(ipaddress.ip_network(text, strict=False) for text in texts)
