"""Which address ranges are behind which machine. Pure."""

from __future__ import annotations

import ipaddress
from collections.abc import Collection, Iterable
from typing import NamedTuple

from orchestrator.client.joining import NETWORKS, POD_POOL, SERVING
from orchestrator.client.view import View

Network = ipaddress.IPv4Network | ipaddress.IPv6Network
MIN_PREFIX = {4: 12, 6: 64}
"""The shortest accepted prefix length for each IP version. A larger range is implausible for a single machine."""


class Machine(NamedTuple):
    """A machine of the cluster. ``pods`` is the IPv4 range of its pods, which no other machine has."""

    address: str
    pods: str


Routes = dict[str, Machine]
"""The machine of each address range."""


def routes(nodes: Iterable[View], own: Collection[str], server: str) -> Routes:
    """The routes of the machine that runs the nodes ``own``.

    ``server`` is the API server's address; "" on its own machine. If several nodes claim the same range, the oldest
    node gets it.
    """
    found: Routes = {}
    taken: list[Network] = []
    for node in sorted(nodes, key=lambda node: (str(node.metadata.get("creationTimestamp")), node.name)):
        ranges = [one for one in _ranges(node) if not any(one.overlaps(other) for other in taken)]
        taken += ranges
        address = _address(node) if SERVING in node.annotations else server
        if ranges and ranges[0].version == 4 and address and node.name not in own:
            machine = Machine(address, str(ranges[0]))
            found.update(dict.fromkeys(map(str, ranges), machine))
    return found


def _address(node: View) -> str:
    """The node's IPv4 InternalIP, or "". Machines reach each other by IPv4 even if their pods have IPv6 addresses."""
    found = (one["address"] for one in node.status.get("addresses") or () if one["type"] == "InternalIP")
    return next((address for address in found if ":" not in address), "")


def _ranges(node: View) -> list[Network]:
    """The address ranges behind a node's machine.

    For a node with the ``SERVING`` annotation, only the pod CIDRs that the cluster assigned count. Other nodes list
    their ranges in the ``NETWORKS`` annotation.
    """
    if SERVING in node.annotations:
        assigned = _network(node.spec.get("podCIDR") or "")
        if not isinstance(assigned, ipaddress.IPv4Network) or not assigned.subnet_of(ipaddress.IPv4Network(POD_POOL)):
            return []
        second = (_network(text) for text in (node.spec.get("podCIDRs") or ())[1:])
        return [assigned, *(one for one in second if isinstance(one, ipaddress.IPv6Network))]
    named = map(_network, (node.annotations.get(NETWORKS) or "").split(","))
    return [one for one in named if one is not None]


def _network(text: str) -> Network | None:
    """The address range in ``text``; None unless it is a private range of a plausible size, because users can write the
    field."""
    try:
        found = ipaddress.ip_network(text)
    except ValueError:
        return None
    usual = found.is_private and not found.is_loopback and not found.is_link_local
    return found if usual and found.prefixlen >= MIN_PREFIX[found.version] else None


def hardware_address(pods: str) -> str:
    """The MAC address of the tunnel endpoint on the machine with this pod range.

    Every machine derives the same address, so no lookup is needed.
    """
    return "0a:7e:" + ":".join(f"{byte:02x}" for byte in ipaddress.IPv4Network(pods)[0].packed)


def link_address(pods: str) -> str:
    """The link-local IPv6 address of the tunnel endpoint, derived from the pod range. Routes point to it."""
    return str(ipaddress.IPv6Address((0xFE80 << 112) | int(ipaddress.IPv4Network(pods)[0])))
