from ipaddress import IPv4Network
from itertools import combinations

import pytest

from orchestrator.machine_network import ranges
from orchestrator.machine_network.ranges import POD_POOLS, choose_range, find_conflict, list_candidates
from orchestrator.machine_network.usage import Usage, UsedNetwork

CANDIDATES = list_candidates(POD_POOLS, "/data")
SUMMARY = UsedNetwork(IPv4Network("10.0.0.0/8"), Usage.SUMMARY)
FALLBACKS = [UsedNetwork(IPv4Network(pool.network)) for pool in POD_POOLS[1:]]


def test_the_pools_do_not_overlap():
    pools = (*ranges.SERVICE_POOLS, *POD_POOLS, *ranges.NODE_POOLS, *ranges.CONTAINER_POOLS)
    assert not any(first.overlaps(second) for first, second in combinations((IPv4Network(p.network) for p in pools), 2))


def test_a_range_lies_behind_a_summary_route_only_as_a_last_resort():
    assert not choose_range(CANDIDATES, [SUMMARY]).overlaps(SUMMARY.network)
    assert choose_range(CANDIDATES, [SUMMARY, *FALLBACKS]) == CANDIDATES[0]


def test_without_a_free_range_the_error_names_a_network():
    with pytest.raises(OSError, match=r"10\.128\.0\.0/9 on tun0"):
        choose_range(CANDIDATES, [UsedNetwork(IPv4Network("10.128.0.0/9"), interface="tun0"), *FALLBACKS])


@pytest.mark.parametrize("usage", Usage)
def test_every_used_network_is_avoided_but_only_a_reached_network_is_a_conflict(usage):
    used = [UsedNetwork(IPv4Network(CANDIDATES[0][7]), usage)]
    assert choose_range(CANDIDATES, used) == CANDIDATES[1]
    assert bool(find_conflict(CANDIDATES[:1], used)) is (usage is Usage.REACHED)
