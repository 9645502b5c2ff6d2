"""Follows the changes that other programs, such as VPNs and firewalls, make to this machine's network."""

import asyncio
from ipaddress import IPv4Network

from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.degradation import Degradation
from orchestrator.cluster.host.addresses import find_source_address
from orchestrator.cluster.network.conflicts import find_address_conflicts, find_pod_conflict
from orchestrator.cluster.network.foreign_firewall import find_blocking_chains
from orchestrator.cluster.network.machine_ranges import find_interface_network
from orchestrator.health import BackgroundWork
from orchestrator.machine_network.netlink import PODS_PROTOCOL
from orchestrator.machine_network.ranges import derive_owner_number
from orchestrator.machine_network.usage import read_used_networks
from orchestrator.network.proxy.addresses import replace_routes

NETWORK_CHECK = BackgroundWork(
    "network-check",
    "conflicts with this machine's networks and firewall are not noticed",
    "check that `ip route` and `nft list ruleset` work",
)


class NetworkMonitor:
    """``bridge`` is the interface to the pods; "" if it is not known."""

    def __init__(self, config: ClusterConfig, bridge: str) -> None:
        self._config = config
        self._bridge = bridge
        self.degradations: list[Degradation] = []

    async def refresh(self) -> None:
        """Update ``degradations`` and the route to the pods. Raises ``OSError``."""
        self.degradations = await asyncio.to_thread(self._check_network)

    def _check_network(self) -> list[Degradation]:
        config, used = self._config, read_used_networks()
        degradations = list(find_address_conflicts(config, used))
        if (pods := find_interface_network(self._bridge)) is None:
            return degradations
        if conflict := find_pod_conflict(config, self._bridge, pods, used):
            degradations.append(conflict)
        if config.kernel:
            degradations += find_blocking_chains(self._bridge, pods)
            if conflict is None:
                self._keep_pods_out_of_tunnels(pods)
        return degradations

    def _keep_pods_out_of_tunnels(self, pods: IPv4Network) -> None:
        """A VPN's rule can put its default route before the main table, and so before the route to the pods.

        Only the local table precedes all rules, so it gets a copy of that route.
        """
        source = find_source_address(str(pods[-2]))
        if not source or not IPv4Network(source).subnet_of(pods):
            metric = derive_owner_number(str(self._config.data_dir))
            replace_routes(PODS_PROTOCOL, metric, [str(pods)], interface=self._bridge)


def remove_pod_route(owner: str) -> None:
    """Remove the route that a ``NetworkMonitor`` may have added. Blocking. Raises ``OSError``."""
    replace_routes(PODS_PROTOCOL, derive_owner_number(owner), ())
