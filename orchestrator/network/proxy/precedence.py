"""Decides which Service gets an address and port that several Services name. Pure.

The cluster assigns ClusterIPs, NodePorts and the addresses of its load balancer. The author of a Service merely
*claims* an external IP, so a claim never takes traffic from what the cluster has assigned.
"""

from collections.abc import Collection, Container, Iterable, Mapping
from typing import NamedTuple

from orchestrator.network.changes import Relation, replace_entries
from orchestrator.network.proxy.service_ports import Frontend, ServicePort


class MergedPorts(NamedTuple):
    served: dict[Frontend, ServicePort]
    refused: list[ServicePort]


class PortIndex:
    """The service ports that the Services ask for, by frontend and by address."""

    def __init__(self) -> None:
        self._ports: dict[str, Mapping[Frontend, ServicePort]] = {}
        self._frontends = Relation[str, Frontend]()
        self._addresses = Relation[str, str]()

    def replace_ports(
        self, ports: Mapping[str, Mapping[Frontend, ServicePort]], keys: Collection[str] | None
    ) -> list[Frontend]:
        """Replace the ports of the Services with ``keys``, or of all Services. Returns the affected frontends."""
        affected: list[Frontend] = []
        for key in [*self._ports.keys() - ports.keys(), *ports] if keys is None else keys:
            frontends = ports.get(key, {})
            if frontends is self._ports.get(key):
                affected += frontends
            else:
                affected += self._frontends.set_values(key, frontends)
                self._addresses.set_values(key, (frontend.address for frontend in frontends))
        replace_entries(self._ports, ports, keys)
        return affected

    def list_frontends(self, addresses: Iterable[str]) -> list[Frontend]:
        """All frontends of the Services that use one of the addresses."""
        return [
            frontend
            for address in addresses
            for key in self._addresses.get_keys(address)
            for frontend in self._ports[key]
        ]

    def list_ports(self, frontends: Iterable[Frontend] | None) -> list[ServicePort]:
        """The ports at these frontends, or all ports. At each frontend, the port that was replaced last comes last."""
        return [
            self._ports[key][frontend]
            for frontend in (self._frontends.values if frontends is None else frontends)
            for key in self._frontends.get_keys(frontend)
        ]


def merge_service_ports(
    ports: Iterable[ServicePort], cluster_ips: Container[str], balancer_addresses: Mapping[str, Container[str]]
) -> MergedPorts:
    """Of two ports with equal rights, the later port wins. ``balancer_addresses`` are the assigned ones, by Service."""
    assigned: dict[Frontend, ServicePort] = {}
    claims = []
    for port in ports:
        external, address = port.external, port.frontend.address
        if (
            external is None
            or external.is_node_port
            or address == external.cluster_frontend.address
            or address in balancer_addresses.get(port.service, ())
        ):
            assigned[port.frontend] = port
        else:
            claims.append(port)
    granted: dict[Frontend, ServicePort] = {}
    refused = []
    for port in claims:
        if port.frontend in assigned or port.frontend.address in cluster_ips:
            refused.append(port)
        else:
            granted[port.frontend] = port
    return MergedPorts(assigned | granted, refused)
