"""The addresses of load balancers, and to which clients they are open: ``loadBalancerSourceRanges``. Pure.

A ClusterIP is open to all clients, even if it is also the load balancer's address.
"""

import ipaddress
from collections.abc import Iterable

from orchestrator.apimachinery.bounded_cache import PART_BYTES, bounded_cache
from orchestrator.apimachinery.encoded import Object
from orchestrator.network.proxy.topology import ProxyLocation

Address = ipaddress.IPv4Address | ipaddress.IPv6Address
Network = ipaddress.IPv4Network | ipaddress.IPv6Network
CACHE_SIZE = 1024
"""The number of results that ``_parse_networks`` caches."""


def allowed_source_ranges(service: Object, address: str, location: ProxyLocation) -> tuple[str, ...]:
    """The networks whose clients may connect to ``address`` at the Service's own ports. Empty: all clients may.

    As with kube-proxy, ranges of one IP family do not limit the addresses of the other.
    """
    spec = service["spec"]
    if not spec.get("loadBalancerSourceRanges"):
        return ()
    destination = ipaddress.ip_address(address)
    balancers = [balancer for balancer in _read_ingress_ips(service) if balancer.version == destination.version]
    if destination not in balancers or destination in _parse_addresses(spec.get("clusterIPs") or [spec["clusterIP"]]):
        return ()
    ranges = _parse_networks(tuple(text.strip() for text in spec["loadBalancerSourceRanges"]))
    allowed = [network for network in ranges if network.version == destination.version]
    if any(network.prefixlen == 0 for network in allowed):
        return ()
    node_ips = _parse_addresses(
        (*location.node_addresses, *(node_address for _, node_address in location.nodes if node_address))
    )
    if any(node_ip in network for node_ip in node_ips for network in allowed):
        # When a program on the node connects to the load balancer's address, that is also its source address.
        allowed += [ipaddress.ip_network(balancer) for balancer in balancers]
    return tuple(str(network) for network in ipaddress.collapse_addresses(allowed))  # type: ignore[type-var]


def load_balancer_addresses(service: Object) -> list[str]:
    """The Service's load balancer addresses, except those that are also its ClusterIPs."""
    spec = service["spec"]
    if spec.get("type") != "LoadBalancer":
        return []
    cluster_ips = _parse_addresses(spec.get("clusterIPs") or [spec["clusterIP"]])
    return [str(address) for address in _read_ingress_ips(service) if address not in cluster_ips]


def is_client_allowed(allowed: tuple[str, ...], client: str) -> bool:
    """Whether a client's address is in one of these networks. Without networks, all clients are admitted."""
    return not allowed or (
        bool(client) and any(ipaddress.ip_address(client) in network for network in _parse_networks(allowed))
    )


def _read_ingress_ips(service: Object) -> list[Address]:
    """The Service's load balancer addresses, except those that forward to a NodePort (``ipMode: Proxy``)."""
    ingresses = ((service.get("status") or {}).get("loadBalancer") or {}).get("ingress") or ()
    return _parse_addresses(
        ingress["ip"] for ingress in ingresses if ingress.get("ip") and ingress.get("ipMode", "VIP") == "VIP"
    )


def _parse_addresses(texts: Iterable[str]) -> list[Address]:
    return [ipaddress.ip_address(text) for text in texts]


@bounded_cache(CACHE_SIZE, PART_BYTES)
def _parse_networks(texts: tuple[str, ...]) -> tuple[Network, ...]:
    return tuple(ipaddress.ip_network(text, strict=False) for text in texts)
