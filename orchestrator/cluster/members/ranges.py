"""Allocates the address ranges of a member's pods and nodes through the store, so that no address is used twice.

Joined nodes take their ranges from the bottom of the same pool (``controllers.nodes.pod_ranges``). Members search from
the top, and each side avoids the ranges that the other has published on Node objects.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from ipaddress import IPv4Network, IPv6Network, ip_network

from actors import Ref
from orchestrator.client.client import Client
from orchestrator.client.kinds import NODES
from orchestrator.client.nodes.joining import POD_POOL, POD_PREFIX
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.errors import ConfigError
from orchestrator.cluster.members.roster import MemberRecord, Roster, replace_record_fields, update_roster
from orchestrator.cluster.network import node_addresses
from orchestrator.cluster.network.dual_stack import NODES_SUBNET, PODS_SUBNET, derive_ipv6_subnet
from orchestrator.cluster.network.machine_ranges import MachineRanges, read_machine_ranges
from orchestrator.store.protocol import StoreRequest

Network = IPv4Network | IPv6Network


@dataclass(frozen=True, slots=True)
class RangePlanner:
    """Chooses the ranges of the member ``config.member``. Pure.

    ``joined_ranges`` are the pod ranges of joined nodes.
    """

    config: ClusterConfig
    machine: MachineRanges
    joined_ranges: Sequence[Network] = ()
    own_ranges: Sequence[Network] = ()
    """The pod ranges that this member's node got when it was a joined node. A Node's ranges cannot change."""

    def add_ranges(self, roster: Roster) -> Roster:
        """The roster with this member's ranges. Raises ``ConfigError`` if a pool is used up."""
        config = self.config
        record = roster.get(config.member, MemberRecord())
        others = [other for member, other in roster.items() if member != config.member]
        used = [
            *self.joined_ranges,
            *(ip_network(text) for other in others for text in other.pod_ranges + other.node_ranges),
        ]
        preferred_pods = [
            config.pod_ipv4,
            config.pod_ipv6,
            *self.own_ranges,
            self.machine.pods,
            *map(ip_network, record.pod_ranges),
        ]
        pod_ranges = self._choose_ranges(preferred_pods, used, IPv4Network(POD_POOL), PODS_SUBNET)
        preferred_nodes = [self.machine.nodes, *map(ip_network, record.node_ranges)]
        node_ranges = (
            () if config.node_address else self._choose_ranges(preferred_nodes, used, node_addresses.POOL, NODES_SUBNET)
        )
        return replace_record_fields(roster, config.member, pod_ranges=pod_ranges, node_ranges=node_ranges)

    def _choose_ranges(
        self, preferred: Iterable[Network | None], used: list[Network], pool: IPv4Network, ipv6_subnet: int
    ) -> tuple[str, ...]:
        """One range for each IP family. A preferred range wins unless another machine uses it."""
        config = self.config
        ipv6_defaults = [
            derive_ipv6_subnet(f"{config.data_dir}{suffix}", ipv6_subnet) for suffix in ("", f"#{config.member}")
        ]
        candidates: list[Network] = [
            *(network for network in preferred if network),
            *self._list_unrouted_subnets(pool),
            *ipv6_defaults,
        ]
        ranges = []
        for version in (4,) if config.service_ipv6 is None else (4, 6):
            free = (network for network in candidates if network.version == version and not _overlaps(network, used))
            if (network := next(free, None)) is None:
                raise ConfigError("podCIDR", f"expected a free IPv{version} range for this member, found all in use")
            ranges.append(str(network))
        return tuple(ranges)

    def _list_unrouted_subnets(self, pool: IPv4Network) -> list[IPv4Network]:
        """The subnets to which this machine has no route.

        The order depends on the member's number. A new member therefore does not take the range of the member that it
        replaces, whose pods may still run.
        """
        subnets = list(pool.subnets(new_prefix=POD_PREFIX))[::-1]
        first = (self.config.member - 1) % (len(subnets) // 2)
        return [subnet for subnet in subnets[first:] + subnets[:first] if not _overlaps(subnet, self.machine.routed)]


def _overlaps(network: Network, others: Iterable[Network]) -> bool:
    return any(other.version == network.version and other.overlaps(network) for other in others)


def needs_ranges(config: ClusterConfig) -> bool:
    """Whether this is a member whose pods have addresses that other machines can reach."""
    has_loopback_pods = config.pod_ipv4 is not None and config.pod_ipv4.is_loopback
    return bool(config.member) and config.kernel and config.runtime != "simulated" and not has_loopback_pods


async def allocate_ranges(store: Ref[StoreRequest], client: Client, config: ClusterConfig) -> MemberRecord:
    """Record this member's ranges in the roster, and return its record. Raises ``ConfigError`` and ``ActorError``."""
    assert config.data_dir is not None
    machine = await asyncio.to_thread(read_machine_ranges, config.data_dir)
    ranges_by_node = {
        node["metadata"]["name"]: [
            ip_network(text, strict=False) for text in node.get("spec", {}).get("podCIDRs") or ()
        ]
        for node in (await client.list(NODES)).objects()
    }
    own_ranges = ranges_by_node.pop(config.node_name, [])
    planner = RangePlanner(
        config, machine, [network for ranges in ranges_by_node.values() for network in ranges], own_ranges
    )
    return (await update_roster(store, planner.add_ranges))[config.member]
