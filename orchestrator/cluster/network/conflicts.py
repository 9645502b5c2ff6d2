"""Finds the networks of this machine in which the cluster has addresses, as after the machine has joined a VPN."""

from collections.abc import Iterator, Sequence
from ipaddress import IPv4Network

from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.degradation import Degradation
from orchestrator.cluster.network.service_range import uses_network_container
from orchestrator.machine_network.netlink import NODES_PROTOCOL, SERVICES_PROTOCOL, read_marked_routes
from orchestrator.machine_network.ranges import derive_owner_number, find_conflict
from orchestrator.machine_network.usage import PODIUM_INTERFACE_PATTERN, UsedNetwork, read_used_networks
from orchestrator.network.proxy.addresses import is_outside_range, list_fixed_addresses
from orchestrator.network.routes.kernel import KernelRoutes

MAX_NAMED_ADDRESSES = 5
RESTART = "stop the cluster with `podium down` and start it again"
MOVE_MACHINE = (
    "leave that network, or give that machine another range: restart a server with another podCIDR; for a joined node, "
    "restart this machine's daemon, delete that Node and join it again"
)
REPLACE_CLUSTER = (
    "leave that network, or stop this cluster with `podium down` and create another with `podium up NAME`, "
    "which avoids the network"
)


def find_address_conflicts(config: ClusterConfig, used: Sequence[UsedNetwork]) -> Iterator[Degradation]:
    """The conflicts of the addresses that Services and nodes have now. Blocking. Raises ``OSError``."""
    metric = derive_owner_number(str(config.data_dir))
    nodes = list(map(IPv4Network, read_marked_routes(NODES_PROTOCOL, metric)))
    if conflict := find_conflict(nodes, used):
        problem = f"the node addresses conflict with this machine's network {conflict}"
        yield Degradation(problem, f"{RESTART}, which chooses other addresses")
    yield from _find_machine_conflicts(str(config.data_dir), used)
    cluster_ips = [
        IPv4Network(text)
        for text in read_marked_routes(SERVICES_PROTOCOL, metric)
        if text.endswith("/32") and not is_outside_range(text.removesuffix("/32"), config.service_cidr)
    ]
    if conflict := find_conflict(cluster_ips, used):
        hidden = [str(address[0]) for address in sorted(cluster_ips) if address.overlaps(conflict.network)]
        yield _describe_service_conflict(config.service_cidr, hidden, conflict)


def _find_machine_conflicts(owner: str, used: Sequence[UsedNetwork]) -> Iterator[Degradation]:
    for text in KernelRoutes(owner).read_installed_routes():
        if ":" not in text and (conflict := find_conflict([IPv4Network(text)], used)):
            problem = f"the range {text} of another machine conflicts with this machine's network {conflict}"
            yield Degradation(problem, MOVE_MACHINE)
            return


def _describe_service_conflict(service_range: str, addresses: Sequence[str], conflict: UsedNetwork) -> Degradation:
    others = f" and {len(addresses) - MAX_NAMED_ADDRESSES} more" if len(addresses) > MAX_NAMED_ADDRESSES else ""
    problem = (
        f"the Service range {service_range} conflicts with this machine's network {conflict}, "
        f"where ClusterIPs hide the hosts at {', '.join(addresses[:MAX_NAMED_ADDRESSES])}{others}"
    )
    if set(addresses).intersection(list_fixed_addresses(service_range)):
        return Degradation(problem, REPLACE_CLUSTER)
    remedy = "find these Services with `podium get services -A`, delete them, and create them with another clusterIP"
    return Degradation(problem, remedy)


def explain_join_conflict(service_range: str) -> str:
    """Why this machine must not join a cluster with this Service range; "" if it may. Blocking."""
    fixed = [address for address in list_fixed_addresses(service_range) if ":" not in address]
    if conflict := find_conflict(list(map(IPv4Network, fixed)), read_used_networks()):
        return (
            f"the cluster's API and DNS at {' and '.join(fixed)} would hide hosts of this machine's network "
            f"{conflict}; leave that network, or create the cluster with another serviceCIDR"
        )
    return ""


def find_pod_conflict(
    config: ClusterConfig, bridge: str, pods: IPv4Network, used: Sequence[UsedNetwork]
) -> Degradation | None:
    conflict = find_conflict([pods], (entry for entry in used if entry.interface != bridge))
    if conflict is None:
        return None
    problem = f"the pod range {pods} conflicts with this machine's network {conflict}"
    return Degradation(problem, _choose_pod_remedy(config, bridge))


def _choose_pod_remedy(config: ClusterConfig, bridge: str) -> str:
    if not PODIUM_INTERFACE_PATTERN.fullmatch(bridge):
        return 'set "bip" in the daemon.json of Docker to an address in a free network, then restart Docker'
    if not config.kernel and uses_network_container(config):
        return REPLACE_CLUSTER
    if config.node_name:
        return "leave that network, or delete this Node and join again with a new token, which assigns another range"
    if config.pod_cidr:
        return f"{RESTART} without this range in podCIDR"
    return f"{RESTART}, which chooses another range"
