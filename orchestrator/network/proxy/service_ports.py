"""The service ports of a Service: addresses and ports that clients connect to, each with its endpoints. Pure."""

import ipaddress
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import lru_cache
from types import MappingProxyType

from orchestrator.api.load_balancers import has_foreign_balancer
from orchestrator.apimachinery.encoded import Object
from orchestrator.network.proxy.candidates import (
    PORT_NUMBERS,
    CandidateEndpoint,
    Endpoint,
    list_candidates,
    select_ip_slices,
    select_usable_endpoints,
)
from orchestrator.network.proxy.source_ranges import allowed_source_ranges, load_balancer_addresses
from orchestrator.network.proxy.topology import ProxyLocation, filter_by_node_address, select_internal_endpoints

SERVICE_LABEL = "kubernetes.io/service-name"
HEADLESS = "None"
DNS_SERVICE, DNS_PORT = "kube-system/kube-dns", 53
FOREIGN_PROXY_LABELS = frozenset(("service.kubernetes.io/service-proxy-name", "service.kubernetes.io/headless"))
"""kube-proxy ignores Services with one of these labels, whatever its value."""
AFFINITY_SECONDS = 10_800
"""Kubernetes' default timeout of ``sessionAffinity: ClientIP``."""
CACHE_SIZE = 16_384
"""The number of results that ``is_routable`` caches."""
FORWARDED_PROTOCOLS = ("TCP", "UDP")
"""The protocols that have a forwarder. SCTP has none: only kernel rules forward it."""


@dataclass(frozen=True, slots=True, order=True)
class Frontend:
    """The address and port that clients connect to."""

    protocol: str
    address: str
    port: int


@dataclass(frozen=True, slots=True)
class ExternalPolicy:
    """How a NodePort, an external IP or a load balancer's address treats its clients: ``externalTrafficPolicy``."""

    cluster_frontend: Frontend
    """The same port of the Service at its ClusterIP."""
    masquerade: bool = True
    """Whether the endpoint sees an address of this machine, so that its replies return through this machine."""
    inside_endpoints: tuple[Endpoint, ...] = ()
    """With the policy Local, the endpoints of all nodes. As in kube-proxy, the pods of this machine use them."""
    host_is_inside: bool = False
    """Whether the programs of this machine also use ``inside_endpoints``."""
    is_node_port: bool = False


@dataclass(frozen=True, slots=True)
class ServicePort:
    """An address and port of a Service, with the endpoints behind it.

    ``service`` is namespace/name. ``affinity_seconds`` is 0 without session affinity.
    """

    frontend: Frontend
    service: str
    endpoints: tuple[Endpoint, ...]
    affinity_seconds: int = 0
    endpoints_by_node: tuple[tuple[str, tuple[Endpoint, ...]], ...] = ()
    """For each node, the endpoints that its pods use, sorted.

    Empty if the endpoints do not depend on the client's node.
    """
    uses_dnat: bool = False
    """Whether kernel rules (DNAT) can send the traffic to the endpoints.

    If so, a listener is a relay that serves only programs of this machine.
    """
    source_ranges: tuple[str, ...] = ()
    """The networks whose clients may connect. Empty: all clients may."""
    external: ExternalPolicy | None = None
    """None for a ClusterIP."""
    guards_policies: bool = False
    """Whether the listener leads only the programs of this machine to other pods.

    A forwarded connection comes from the node, to which no NetworkPolicy applies.
    """

    def list_all_endpoints(self) -> list[Endpoint]:
        """The endpoints of any client, sorted."""
        by_node = (endpoint for _, endpoints in self.endpoints_by_node for endpoint in endpoints)
        return sorted({*self.endpoints, *by_node, *(self.external.inside_endpoints if self.external else ())})


def build_service_ports(
    service: Object, slices: Sequence[Object], location: ProxyLocation, zones: Mapping[str, str] = MappingProxyType({})
) -> dict[Frontend, ServicePort]:
    """The service ports of one Service. Headless and ExternalName Services have none: clients connect to what DNS
    returns.

    ``zones`` has the zone of each node, for Services that prefer endpoints nearby.
    """
    spec, metadata = service.get("spec") or {}, service["metadata"]
    addresses = [a for a in spec.get("clusterIPs") or [spec.get("clusterIP", "")] if a and a != HEADLESS]
    if spec.get("type") == "ExternalName" or not addresses or _is_foreign(metadata):
        return {}
    slices = [
        endpoint_slice
        for endpoint_slice in select_ip_slices(slices)
        if not _is_foreign(endpoint_slice.get("metadata") or {})
    ]
    key = f"{metadata['namespace']}/{metadata['name']}"
    affinity = _read_affinity_seconds(spec)
    service_ports: dict[Frontend, ServicePort] = {}
    for address in addresses:
        is_ipv6 = ":" in address
        family_slices = [
            endpoint_slice for endpoint_slice in slices if (endpoint_slice.get("addressType") == "IPv6") is is_ipv6
        ]
        for port in spec.get("ports") or ():
            protocol = port.get("protocol", "TCP")
            port_candidates = list_candidates(family_slices, port.get("name", ""))
            internal = select_internal_endpoints(
                port_candidates, spec.get("internalTrafficPolicy") == "Local", location, zones
            )
            frontend = Frontend(protocol, address, port["port"])
            service_ports[frontend] = ServicePort(frontend, key, internal.endpoints, affinity, internal.by_node)
            for external_address, number in _iter_external_addresses(service, port, location):
                if (":" in external_address) is is_ipv6:
                    external = Frontend(protocol, external_address, number)
                    allowed = (
                        allowed_source_ranges(service, external_address, location) if number == port["port"] else ()
                    )
                    endpoints, policy = _apply_external_policy(service, port_candidates, external, frontend, location)
                    service_ports[external] = ServicePort(
                        external, key, endpoints, affinity, source_ranges=allowed, external=policy
                    )
    return service_ports


def _apply_external_policy(
    service: Object,
    candidates: Sequence[CandidateEndpoint],
    frontend: Frontend,
    cluster_frontend: Frontend,
    location: ProxyLocation,
) -> tuple[tuple[Endpoint, ...], ExternalPolicy]:
    """The endpoints for clients outside the cluster, and the policy of ``frontend``."""
    everywhere = select_usable_endpoints(candidates)
    is_node_port = frontend.address in location.node_addresses and any(
        (port.get("protocol", "TCP"), port.get("nodePort")) == (frontend.protocol, frontend.port)
        for port in service["spec"]["ports"]
    )
    if service["spec"].get("externalTrafficPolicy") != "Local":
        return everywhere, ExternalPolicy(cluster_frontend, is_node_port=is_node_port)
    local = select_usable_endpoints(filter_by_node_address(candidates, frontend.address, location))
    # Podium's load balancer has no health checks that would keep clients from a machine without endpoints.
    forwards = not local and frontend.address in list_own_balancer_addresses(service)
    # The host is as much on each of its nodes as on any other, so it has no privilege at the address of one node.
    host_is_inside = not location.is_address_of_one_node(frontend.address)
    policy = ExternalPolicy(cluster_frontend, forwards, everywhere, host_is_inside, is_node_port)
    return everywhere if forwards else local, policy


def build_dns_ports(location: ProxyLocation) -> dict[Frontend, ServicePort]:
    """The service ports that lead from port 53 to cluster DNS; none if cluster DNS listens at that port itself."""
    if location.dns_listener is None or location.dns_listener[1] == DNS_PORT:
        return {}
    dns_address, port = location.dns_listener
    addresses = filter(None, (dns_address, location.resolver_address))
    frontends = (Frontend(protocol, address, DNS_PORT) for address in addresses for protocol in FORWARDED_PROTOCOLS)
    return {
        frontend: ServicePort(frontend, DNS_SERVICE, (Endpoint(frontend.address, port),), uses_dnat=True)
        for frontend in frontends
    }


def list_own_balancer_addresses(service: Object) -> list[str]:
    """The addresses that Podium's load balancer has given to a Service, except ClusterIPs."""
    addresses = load_balancer_addresses(service)
    return [] if addresses and has_foreign_balancer(service["metadata"], service["spec"]) else addresses


def _is_foreign(metadata: Object) -> bool:
    """Whether a label says that another proxy, or none, serves a Service or the endpoints of an EndpointSlice."""
    return not FOREIGN_PROXY_LABELS.isdisjoint(metadata.get("labels") or ())


def _iter_external_addresses(service: Object, port: Object, location: ProxyLocation) -> Iterator[tuple[str, int]]:
    """The external addresses and ports of a Service port: external IPs, load balancer addresses and NodePorts."""
    spec = service["spec"]
    remapped = _find_remapped_ports(service, port) if spec.get("type") == "LoadBalancer" else {}
    yield from remapped.items()
    if location.pods_translate_balancers:
        yield from ((spec["clusterIP"], number) for number in remapped.values())
    for address in (*(spec.get("externalIPs") or ()), *load_balancer_addresses(service)):
        if address not in remapped:
            yield address, port["port"]
    if port.get("nodePort") and spec.get("type") in ("NodePort", "LoadBalancer"):
        for address in location.node_addresses:
            yield address, port["nodePort"]


def _find_remapped_ports(service: Object, port: Object) -> dict[str, int]:
    """For each loopback address of Podium's load balancer, the port that the status gives instead of ``port``."""
    spec = service["spec"]
    if has_foreign_balancer(service["metadata"], spec):
        return {}
    port_by_address = {}
    for ingress in ((service.get("status") or {}).get("loadBalancer") or {}).get("ingress") or ():
        if ingress.get("ip", "").startswith("127.") and len(ingress.get("ports") or ()) == len(spec["ports"]):
            port_by_address[ingress["ip"]] = ingress["ports"][spec["ports"].index(port)].get("port", 0)
    return {
        address: number
        for address, number in port_by_address.items()
        if number != port["port"] and number in PORT_NUMBERS
    }


def _read_affinity_seconds(spec: Object) -> int:
    if spec.get("sessionAffinity") != "ClientIP":
        return 0
    client = (spec.get("sessionAffinityConfig") or {}).get("clientIP") or {}
    return int(client.get("timeoutSeconds") or AFFINITY_SECONDS)


def list_port_endpoints(slices: Sequence[Object], port_name: str) -> tuple[Endpoint, ...]:
    """The ready endpoints of a named port, sorted. If none is ready: terminating ones that still serve."""
    return select_usable_endpoints(list_candidates(slices, port_name))


def supports_dnat(service_port: ServicePort) -> bool:
    """Whether kernel rules can forward traffic to the endpoints: none of the addresses is a loopback address."""
    addresses = [endpoint.address for endpoint in service_port.list_all_endpoints()]
    return bool(addresses) and all(map(is_routable, (service_port.frontend.address, *addresses)))


@lru_cache(CACHE_SIZE)
def is_routable(text: str) -> bool:
    """Whether an address is not a loopback address."""
    return not ipaddress.ip_address(text).is_loopback
