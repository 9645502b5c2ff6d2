"""Which endpoints serve the clients of which node: traffic policies and the hints of EndpointSlices. Pure."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from orchestrator.network.proxy.candidates import CandidateEndpoint, Endpoint, select_usable_endpoints

EndpointsByNode = tuple[tuple[str, tuple[Endpoint, ...]], ...]


@dataclass(frozen=True, slots=True)
class ProxyLocation:
    """The node that the proxy serves ("": all nodes) and the addresses that NodePorts listen on."""

    node: str = ""
    node_addresses: tuple[str, ...] = ("127.0.0.1",)
    nodes: tuple[tuple[str, str], ...] = ()
    """Name and address of each node of this machine, where the proxy serves several. A node may have two."""
    pod_ranges: tuple[str, ...] = ()
    """The networks of this machine's pods. Empty if they are unknown; pods then count as clients outside."""
    dns_listener: tuple[str, int] | None = None
    """Where cluster DNS listens. At port 53, it forwards to the endpoints of a Service at its address itself. If it has
    another port, the proxy leads port 53 to cluster DNS, unless such a Service has endpoints."""
    resolver_address: str = ""
    """The address at which the node resolver listens, at the port of ``dns_listener``."""
    pods_translate_balancers: bool = False
    """Whether a pod's connections to the loopback address of a load balancer arrive at the Service's ClusterIP."""

    def is_address_of_one_node(self, address: str) -> bool:
        """Whether the machine has several nodes, and ``address`` is not that of all of them."""
        owners = {name for name, node_address in self.nodes if node_address == address}
        return 0 < len(owners) < len(dict(self.nodes))


class InternalEndpoints(NamedTuple):
    """The endpoints behind a ClusterIP. ``by_node`` overrides ``endpoints`` for the client pods on particular nodes."""

    endpoints: tuple[Endpoint, ...]
    by_node: EndpointsByNode = ()


def select_internal_endpoints(
    candidates: Sequence[CandidateEndpoint], local: bool, location: ProxyLocation, zones: Mapping[str, str]
) -> InternalEndpoints:
    """The endpoints behind a ClusterIP. With ``local``, a client uses only the endpoints on its own node."""
    names = list(dict.fromkeys(name for name, _ in location.nodes)) or [location.node]
    if local:
        by_node = tuple((name, _select_node_endpoints(candidates, name)) for name in names)
        default_endpoints = select_usable_endpoints(
            candidate for candidate in candidates if candidate.node in names or names == [""]
        )
    elif any(candidate.hints for candidate in candidates):
        by_node = tuple((name, _select_hinted_endpoints(candidates, name, zones.get(name, ""))) for name in names)
        default_endpoints = select_usable_endpoints(candidates)
    else:
        return InternalEndpoints(select_usable_endpoints(candidates))
    return (
        InternalEndpoints(by_node[0][1])
        if len(by_node) == 1
        else InternalEndpoints(
            default_endpoints, by_node if {endpoints for _, endpoints in by_node} != {default_endpoints} else ()
        )
    )


def filter_by_node_address(
    candidates: Sequence[CandidateEndpoint], address: str, location: ProxyLocation
) -> list[CandidateEndpoint]:
    """The endpoints on the node with this address, or on all nodes of this machine if the address is the machine's
    own."""
    names = (
        [name for name, node_address in location.nodes if node_address == address]
        or [name for name, _ in location.nodes]
        or [location.node]
    )
    return [candidate for candidate in candidates if candidate.node in names or names == [""]]


def _select_node_endpoints(candidates: Sequence[CandidateEndpoint], node: str) -> tuple[Endpoint, ...]:
    return select_usable_endpoints(candidate for candidate in candidates if node in ("", candidate.node))


def _select_hinted_endpoints(candidates: Sequence[CandidateEndpoint], node: str, zone: str) -> tuple[Endpoint, ...]:
    """The endpoints whose hints name the node, or else its zone. Hints count only if all ready endpoints have them."""
    ready = [candidate for candidate in candidates if candidate.ready]
    for field, name in (("forNodes", node), ("forZones", zone)):
        hinted = [
            candidate for candidate in ready if any(hint["name"] == name for hint in candidate.hints.get(field) or ())
        ]
        if hinted and all(candidate.hints.get(field) for candidate in ready):
            return select_usable_endpoints(hinted)
    return select_usable_endpoints(candidates)
