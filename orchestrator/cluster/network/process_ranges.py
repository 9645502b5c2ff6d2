"""Gives each daemon of a cluster its own addresses for process pods that have no bridge on the machine. Pure.

If two daemons gave out the same address, a Service would deliver to a local pod in place of the other daemon's. The
range follows from what the cluster has assigned uniquely: a member's number, or a joined node's ``podCIDR``.
"""

from ipaddress import IPv4Network

from orchestrator.client.nodes.joining import POD_POOL, POD_PREFIX
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.errors import StartError
from orchestrator.kubelet.runtime.process.addresses import LOOPBACK
from orchestrator.machine_network.ranges import Pool, derive_owner_number

FIRST_LOOPBACK = IPv4Network("127.64.0.0/11")
FURTHER_LOOPBACKS = Pool("127.112.0.0/12", 21)
"""The loopback ranges of Services lie between the two."""
FURTHER_PREFIX = 25
"""The size of a further daemon's range behind a switch, which has room for the 110 pods of a node."""


def choose_loopback_range(config: ClusterConfig, cluster: str) -> IPv4Network:
    """The range of pods that share the machine's network. ``cluster`` is the same text at all daemons of a cluster."""
    if config.pod_ipv4 is not None and config.pod_ipv4.is_loopback and config.pod_ipv4 != LOOPBACK:
        return config.pod_ipv4
    if (position := _find_join_position(config)) is None and config.member <= 1:
        return FIRST_LOOPBACK
    ranges = FURTHER_LOOPBACKS.list_ranges()
    number = 2 * config.member if position is None else 2 * position + 1
    return ranges[(derive_owner_number(cluster) + number) % len(ranges)]  # Other clusters may use this machine too.


def divide_pod_range(pods: IPv4Network) -> tuple[IPv4Network, IPv4Network, IPv4Network]:
    """The first daemon has a quarter, further members share the next, and joined nodes the second half."""
    lower, joined = pods.subnets()
    first, members = lower.subnets()
    return first, members, joined


def choose_switched_range(config: ClusterConfig, pods: IPv4Network) -> IPv4Network:
    """This daemon's part of the cluster's range ``pods``. Raises ``StartError`` if there is none."""
    first, members, joined = divide_pod_range(pods)
    if (position := _find_join_position(config)) is not None:
        ranges = list(joined.subnets(new_prefix=FURTHER_PREFIX))
        if 0 <= position < len(ranges):
            return ranges[position]
        raise StartError(
            f"without root, process pods have addresses only on the nodes with the first {len(ranges)} ranges of the "
            f"cluster, but this node has {config.pod_ipv4}; run it as root, or join again after you have deleted "
            "unused nodes or set clusterCIDR on the server to an unused network"
        )
    ranges = [first, *members.subnets(new_prefix=FURTHER_PREFIX)]
    if config.member > len(ranges):
        raise StartError(
            f"without root, process pods have addresses only on the members 1 to {len(ranges)}, but this is member "
            f"{config.member}; run it as root"
        )
    return ranges[max(config.member - 1, 0)]


def _find_join_position(config: ClusterConfig) -> int | None:
    """The position of a joined node's ``podCIDR`` among the ranges of its cluster; None for other daemons."""
    if config.member or not config.node_name or config.pod_ipv4 is None:
        return None
    pool = config.pod_pool or Pool(POD_POOL, POD_PREFIX)
    return (int(config.pod_ipv4[0]) - int(IPv4Network(pool.network)[0])) >> (32 - pool.prefix_length)
