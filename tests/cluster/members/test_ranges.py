"""The address ranges of members."""

import asyncio
from ipaddress import ip_network
from itertools import combinations
from pathlib import Path

from actors import System
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.members.ranges import RangePlanner
from orchestrator.cluster.members.roster import read_roster, update_roster
from orchestrator.cluster.network.machine_ranges import MachineRanges
from orchestrator.machine_network.usage import Usage, UsedNetwork
from orchestrator.store.log.memory_log import MemoryLog
from orchestrator.store.store import Store

DUAL_STACK = "10.96.0.0/12,fd00:10:96::/112"


def build_planner(member, machine=None, joined_ranges=(), **settings):
    config = ClusterConfig(data_dir=Path("/data"), member=member, members={member: "tcp://a:1"}, **settings)
    return RangePlanner(config, machine or MachineRanges(), joined_ranges)


async def test_members_with_equal_settings_that_start_together_get_different_ranges():
    planners = [build_planner(member, service_cidr=DUAL_STACK, pod_cidr="10.50.0.0/20") for member in (1, 2, 3)]
    async with System() as system:
        store = await system.spawn(Store, MemoryLog(), name="store")
        await asyncio.gather(*(update_roster(store, planner.add_ranges) for planner in planners))
        roster = await read_roster(store)
    ranges = [ip_network(text) for record in roster.values() for text in record.pod_ranges + record.node_ranges]
    assert len(ranges) == 3 * 4
    assert not any(first.overlaps(second) for first, second in combinations(ranges, 2))
    assert all(planner.add_ranges(roster) == roster for planner in planners), "a restart changes nothing"


def test_a_member_keeps_the_range_in_which_its_pods_run():
    running_pods = ip_network("10.243.16.0/20")
    roster = build_planner(
        1, MachineRanges((UsedNetwork(running_pods, Usage.RESERVED),), pods=running_pods)
    ).add_ranges({})
    assert roster[1].pod_ranges == (str(running_pods),)


def test_ranges_of_joined_nodes_and_routes_of_the_machine_are_avoided():
    machine = MachineRanges(used=(UsedNetwork(ip_network("10.255.240.0/24")),))
    roster = build_planner(1, machine, [ip_network("10.255.224.0/20")]).add_ranges({})
    assert roster[1].pod_ranges == ("10.255.208.0/20",)


def test_a_successor_does_not_take_the_range_of_a_removed_member():
    roster = {}
    for member in (1, 2, 3):
        roster = build_planner(member).add_ranges(roster)
    removed = roster.pop(1)
    assert build_planner(4).add_ranges(roster)[4].pod_ranges != removed.pod_ranges


def test_a_stopped_member_gives_up_a_range_that_its_machine_now_reaches():
    roster = build_planner(1).add_ranges({})
    machine = MachineRanges(used=(UsedNetwork(ip_network(roster[1].pod_ranges[0])),))
    moved = build_planner(1, machine).add_ranges(roster)[1]
    assert moved.pod_ranges != roster[1].pod_ranges
    assert moved.node_ranges == roster[1].node_ranges
