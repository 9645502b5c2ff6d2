"""Allocates the address ranges of a member's pods and nodes through the store, so that no address is used twice.

Joined nodes take their ranges from the bottom of the same pool (``controllers.nodes.pod_ranges``). Members search from
the top, and each side avoids the ranges that the other has published on Node objects.
"""

import asyncio
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from ipaddress import IPv4Network, IPv6Network, ip_network

from actors import Ref
from orchestrator.client.client import Client
from orchestrator.client.kinds import NODES
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.errors import ConfigError
from orchestrator.cluster.members.roster import MemberRecord, Roster, replace_record_fields, update_roster
from orchestrator.cluster.network.dual_stack import NODES_SUBNET, PODS_SUBNET, derive_ipv6_subnet
from orchestrator.cluster.network.machine_ranges import MachineRanges, read_machine_ranges
from orchestrator.machine_network.ranges import NODE_POOLS, POD_POOLS, Pool, choose_range, find_conflict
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
        machine = self.machine
        if config.store and not config.nodes:  # The same ranges may be in use at a daemon that is no member yet.
            config, machine = replace(config, pod_cidr=""), machine if record.pod_ranges else MachineRanges()
        preferred_pods = [
            config.pod_ipv4,
            config.pod_ipv6,
            *self.own_ranges,
            machine.pods,
            *self._drop_conflicts(record.pod_ranges),
        ]
        pod_pools = [config.pod_pool] if config.pod_pool else POD_POOLS
        pod_ranges = self._choose_ranges(preferred_pods, used, pod_pools, PODS_SUBNET)
        preferred_nodes = [machine.nodes, *self._drop_conflicts(record.node_ranges)]
        node_ranges = (
            () if config.node_address else self._choose_ranges(preferred_nodes, used, NODE_POOLS, NODES_SUBNET)
        )
        return replace_record_fields(roster, config.member, pod_ranges=pod_ranges, node_ranges=node_ranges)

    def _choose_ranges(
        self, preferred: Iterable[Network | None], used: list[Network], pools: Sequence[Pool], ipv6_subnet: int
    ) -> tuple[str, ...]:
        """One range for each IP family. A preferred range wins unless another machine uses it."""
        config = self.config
        ipv6_defaults = [
            derive_ipv6_subnet(f"{config.data_dir}{suffix}", ipv6_subnet) for suffix in ("", f"#{config.member}")
        ]
        candidates: list[Network] = [
            *(network for network in preferred if network),
            *self._choose_new_range(pools, used),
            *ipv6_defaults,
        ]
        ranges = []
        for version in (4,) if config.service_ipv6 is None else (4, 6):
            free = (network for network in candidates if network.version == version and not _overlaps(network, used))
            if (network := next(free, None)) is None:
                raise ConfigError("podCIDR", f"expected a free IPv{version} range for this member, found all in use")
            ranges.append(str(network))
        return tuple(ranges)

    def _drop_conflicts(self, ranges: Iterable[str]) -> Iterator[Network]:
        for network in map(ip_network, ranges):
            if isinstance(network, IPv6Network) or not find_conflict([network], self.machine.used):
                yield network

    def _choose_new_range(self, pools: Sequence[Pool], used: list[Network]) -> Iterator[IPv4Network]:
        """A range that neither this machine nor another member uses, if there is one.

        The order depends on the member's number. A new member therefore does not take the range of the member that it
        replaces, whose pods may still run.
        """
        candidates = []
        for pool in pools:
            subnets = pool.list_ranges()[::-1]
            first = (self.config.member - 1) % (len(subnets) // 2)
            candidates += subnets[first:] + subnets[:first]
        with suppress(OSError):
            yield choose_range(candidates, self.machine.used, lambda candidate: not _overlaps(candidate, used))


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
