"""Which address ranges are behind which machine. Pure."""

import ipaddress
from collections.abc import Collection, Iterable
from typing import NamedTuple

from orchestrator.client.nodes.joining import (
    KUBELET_AUTHORITY_ANNOTATION,
    MACHINE_ADDRESS_ANNOTATION,
    NETWORKS_ANNOTATION,
    POD_POOL,
)
from orchestrator.client.view import View

Network = ipaddress.IPv4Network | ipaddress.IPv6Network
MIN_PREFIX = {4: 12, 6: 64}
"""The shortest accepted prefix length for each IP version. A larger range is implausible for a single machine."""


class Machine(NamedTuple):
    """A machine of the cluster. ``pod_cidr`` is the IPv4 range of its pods, which no other machine has."""

    address: str
    pod_cidr: str


Routes = dict[str, Machine]
"""The machine of each address range."""


def plan_routes(
    nodes: Iterable[View], own_nodes: Collection[str], server: str, own_address: str = "", pool: str = POD_POOL
) -> Routes:
    """The routes of the machine that runs the nodes ``own_nodes``.

    ``server`` is the API server's address; "" on its own machine. ``own_address`` is that of this machine, on which
    other members may run too. If several nodes claim the same range, the oldest node gets it. ``pool`` contains
    the ranges of joined nodes.
    """
    routes: Routes = {}
    taken: list[Network] = []
    for node in sorted(nodes, key=lambda node: (str(node.metadata.get("creationTimestamp")), node.name)):
        claimed = _read_node_ranges(node, ipaddress.IPv4Network(pool))
        ranges = [network for network in claimed if not any(network.overlaps(other) for other in taken)]
        taken += ranges
        address = _find_machine_address(node, server)
        if ranges and ranges[0].version == 4 and address not in ("", own_address) and node.name not in own_nodes:
            machine = Machine(address, str(ranges[0]))
            routes.update(dict.fromkeys(map(str, ranges), machine))
    return routes


def _find_machine_address(node: View, server: str) -> str:
    """The IPv4 address of the machine that runs the node; "" if it has none."""
    if KUBELET_AUTHORITY_ANNOTATION in node.annotations:
        return _internal_ip(node)
    try:
        return str(ipaddress.IPv4Address(node.annotations.get(MACHINE_ADDRESS_ANNOTATION, "")))
    except ValueError:
        return server


def _internal_ip(node: View) -> str:
    """The node's IPv4 InternalIP, or "". Machines reach each other by IPv4 even if their pods have IPv6 addresses."""
    internal_ips = (entry["address"] for entry in node.status.get("addresses") or () if entry["type"] == "InternalIP")
    return next((address for address in internal_ips if ":" not in address), "")


def _read_node_ranges(node: View, pool: ipaddress.IPv4Network) -> list[Network]:
    """The address ranges behind a node's machine.

    For a node with the ``KUBELET_AUTHORITY_ANNOTATION`` annotation, only the pod CIDRs that the cluster assigned count.
    Other nodes list their ranges in the ``NETWORKS_ANNOTATION`` annotation.
    """
    if KUBELET_AUTHORITY_ANNOTATION in node.annotations:
        assigned = _parse_private_range(node.spec.get("podCIDR") or "", pool)
        if not isinstance(assigned, ipaddress.IPv4Network) or not assigned.subnet_of(pool):
            return []
        extra_ranges = (_parse_private_range(text, pool) for text in (node.spec.get("podCIDRs") or ())[1:])
        return [assigned, *(network for network in extra_ranges if isinstance(network, ipaddress.IPv6Network))]
    annotated = (
        _parse_private_range(text, pool) for text in (node.annotations.get(NETWORKS_ANNOTATION) or "").split(",")
    )
    return [network for network in annotated if network is not None]


def _parse_private_range(text: str, pool: ipaddress.IPv4Network) -> Network | None:
    """The address range in ``text``; None unless it is a private range of a plausible size, because users can write the
    field. The pool counts as private."""
    try:
        network = ipaddress.ip_network(text)
    except ValueError:
        return None
    is_private = network.is_private and not network.is_loopback and not network.is_link_local
    is_private |= isinstance(network, ipaddress.IPv4Network) and network.subnet_of(pool)
    return network if is_private and network.prefixlen >= MIN_PREFIX[network.version] else None


def tunnel_mac_address(pods: str) -> str:
    """The MAC address of the tunnel endpoint on the machine with this pod range.

    Every machine derives the same address, so no lookup is needed.
    """
    return "0a:7e:" + ":".join(f"{byte:02x}" for byte in ipaddress.IPv4Network(pods)[0].packed)


def tunnel_link_local_address(pods: str) -> str:
    """The link-local IPv6 address of the tunnel endpoint, derived from the pod range. Routes point to it."""
    return str(ipaddress.IPv6Address((0xFE80 << 112) | int(ipaddress.IPv4Network(pods)[0])))
