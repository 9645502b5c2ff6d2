"""Prepares this machine's network for a cluster: reachable Service addresses and the addresses of nodes.

Only a daemon with ``config.kernel`` changes the kernel's routes; any other daemon on Docker puts the Service addresses
into a container (``network_container``), and one on the process runtime into a switch (``switch``) if it can.
"""

import asyncio
import ipaddress
import os
from collections.abc import Sequence
from contextlib import suppress
from typing import TYPE_CHECKING

import msgspec

from actors import ActorError, Ref, System
from actors.log import Log
from orchestrator.apimachinery.addresses import parse_networks
from orchestrator.client.client import Client
from orchestrator.client.kinds import NETWORKPOLICIES
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.degradation import Degradation
from orchestrator.cluster.errors import ConfigError
from orchestrator.cluster.host import addresses
from orchestrator.cluster.host.privileges import read_lowest_bindable_port
from orchestrator.cluster.membership import list_node_names
from orchestrator.cluster.network.cleanup import DaemonMarker, remove_orphaned_networks
from orchestrator.cluster.network.degradations import (
    CONTAINER_DOWN,
    EMBEDDED_REMEDY,
    NO_SERVICES,
    RESTART_REMEDY,
    describe_shared_range,
    find_service_degradation,
)
from orchestrator.cluster.network.dual_stack import (
    check_dual_stack_support,
    enable_ipv6_forwarding,
)
from orchestrator.cluster.network.nftables_rules import (
    has_service_rules,
    release_rules,
)
from orchestrator.cluster.network.service_range import reserve_range, uses_network_container
from orchestrator.cluster.network.switch.choice import find_switch_range
from orchestrator.cluster.nodes.engines import find_cluster_engine
from orchestrator.cluster.owner_labels import SWITCH_DIRECTORY
from orchestrator.network.proxy.addresses import (
    API_HOST_NUMBER,
    DNS_HOST_NUMBER,
    LoopbackAddresses,
    RoutedAddresses,
    ServiceAddresses,
)
from orchestrator.network.restorer import RestoreStep

if TYPE_CHECKING:
    from orchestrator.cluster.network.network_container import ContainerServiceAddresses
    from orchestrator.network.routes.connection_redirect import ConnectionHook
    from orchestrator.network.routes.sockets import ContainerSockets

PROXY_SECONDS = 2.0

log = Log(name="orchestrator.network")


class NetworkLayout(msgspec.Struct, frozen=True):
    """The result of ``ClusterNetwork.prepare``. Without a range, all nodes share one address of that IP family."""

    reaches_services: bool
    node_range: str = ""
    node_ipv6_range: str = ""
    has_node_alias: bool = False
    """Whether the nodes have a loopback address that pods reach. Their ports then answer at 127.0.0.1 too."""


class PodLayout(msgspec.Struct, frozen=True):
    """The result of ``NodeFactory.prepare``."""

    runtime: str
    has_interfaces: bool = True
    """Whether each pod has a network interface of its own."""
    ranges: tuple[str, ...] = ()
    """The networks of this machine's pods, if they are known."""


class MachineLayout(msgspec.Struct, frozen=True):
    """All that components need to know about the prepared machine. Worker processes get it from their daemon."""

    network: NetworkLayout
    pods: PodLayout
    kubelet_ports: dict[str, int] = {}


class ClusterNetwork:
    """The cluster's network on this machine.

    Call ``prepare`` before the proxy starts and ``release`` after it has stopped.
    """

    def __init__(self, config: ClusterConfig) -> None:
        self._config = config
        self._has_real_nodes = config.runtime != "simulated"
        first = parse_networks(config.service_cidr)[0]
        self.dns_address = str(first[DNS_HOST_NUMBER])
        self.resolver_address = str(first[API_HOST_NUMBER])
        """The address of the node resolver. Port 53 of the API server's ClusterIP can belong to no other Service."""
        loopback = first[0].is_loopback
        routed = config.kernel and self._has_real_nodes and not loopback
        if self._has_real_nodes:
            check_dual_stack_support(config, routed=routed)
            host = config.listen[0] if config.listen else ""
            if ":" in host and host != "::":
                text = f"pods reach the API by IPv4: expected an IPv4 address, or [::] for both families, found {host}"
                raise ConfigError("listen", text)
            if config.node_address and not config.node_name:
                _check_node_ip(config.node_address, config.nodes)
            if config.balancer_pool and not routed:
                raise ConfigError("loadBalancerAddresses", "expected a daemon that runs as root and may change routes")
        self.contained = _create_container_addresses(config) if self._has_real_nodes and not config.kernel else None
        """The network container, if the cluster has one."""
        self._sockets = self.contained.sockets if self.contained else None
        self.switch_range = find_switch_range(config)
        """The Service range, if process pods have a switch."""
        self.sockets = self._sockets or _create_switch_sockets(config, self.switch_range)
        """The source of sockets at the ClusterIPs, if this machine does not have those addresses."""
        self._hook: ConnectionHook | None = None
        self.addresses: ServiceAddresses = self.contained or (
            RoutedAddresses(config.service_cidr, str(config.data_dir))
            if routed
            else LoopbackAddresses(config.service_cidr)
        )
        self._marker = DaemonMarker(config.data_dir) if routed and config.data_dir is not None else None
        self._reachable = routed or loopback or self.sockets is not None
        self.is_routed = routed
        self._node_network: ipaddress.IPv4Network | None = None
        self._node_ipv6_network: ipaddress.IPv6Network | None = None
        self._node_ranges: Sequence[str] = ()
        self._degradations: list[Degradation] = []
        self.router_step: RestoreStep | None = None
        """Restores the routes to other machines, once there is a router."""

    @property
    def nameservers(self) -> tuple[str, ...]:
        """The name servers of containers: cluster DNS, if containers reach it at port 53."""
        # Containers cannot reach a name server at a loopback address: each has its own loopback interface.
        routed = self.is_routed and self._reachable
        return (self.dns_address,) if self.sockets or (routed and self.is_root) else ()

    @property
    def is_root(self) -> bool:
        return hasattr(os, "geteuid") and os.geteuid() == 0

    async def prepare(self, system: System, node_ranges: Sequence[str] = ()) -> NetworkLayout:
        """``node_ranges`` are those that the cluster has allocated to this member."""
        self._node_ranges = node_ranges
        if self._marker is not None:
            await self._clean_orphans_and_mark(self._marker)
        try:
            await self.addresses.prepare()
        except OSError as error:
            self._reachable = False
            self._report_degradation(f"{NO_SERVICES}, because their route cannot be added ({error})", RESTART_REMEDY)
        if self.contained is not None:
            await self.contained.start_container(system, self.dns_address)
        if self.is_routed and not self._config.node_address:
            await self._prepare_node_addresses()
        if self._has_real_nodes and self._config.service_ipv6 is not None:
            try:
                await asyncio.to_thread(enable_ipv6_forwarding)
            except OSError as error:
                raise ConfigError("serviceCIDR", f"IPv6 packets cannot be forwarded: {error}") from error
        has_alias = self.contained is not None and await self.contained.choose_node_alias()
        ranges = str(self._node_network or ""), str(self._node_ipv6_network or "")
        return NetworkLayout(self._reachable, *ranges, has_alias)

    async def _clean_orphans_and_mark(self, marker: DaemonMarker) -> None:
        await remove_orphaned_networks()
        try:
            marker.acquire()
        except OSError as error:
            log.warning("after a crash the routes of this cluster may remain", reason=str(error))

    async def _prepare_node_addresses(self) -> None:
        try:
            await self._add_node_addresses(self._node_ranges)
        except OSError as error:
            problem = f"all nodes share a loopback address, because their route cannot be added ({error})"
            self._report_degradation(problem, RESTART_REMEDY)

    async def _add_node_addresses(self, ranges: Sequence[str]) -> None:
        from orchestrator.cluster.network.node_addresses import NodeAddresses

        node_addresses = NodeAddresses(str(self._config.data_dir), ranges)
        self._node_network = await node_addresses.prepare(len(list_node_names(self._config)))
        if self._config.service_ipv6 is not None:
            ipv6_range = node_addresses.ipv6
            await node_addresses.prepare_ipv6(
                [str(ipv6_range[index + 1]) for index in range(len(list_node_names(self._config)))]
            )
            self._node_ipv6_network = ipv6_range

    def hook_process_pods(self, pods: PodLayout) -> None:
        """Let the connections of this process reach the pods behind a switch, and no other server in place of a pod
        that shares the machine's network."""
        config = self._config
        if pods.runtime != "process" or config.data_dir is None:
            return
        from orchestrator.kubelet.runtime.process.addresses import LOOPBACK
        from orchestrator.kubelet.runtime.process.machine_servers import PodServerCheck
        from orchestrator.network.routes.connection_redirect import ConnectionGuard, ConnectionRedirector

        loop = asyncio.get_running_loop()
        if self.switch_range is not None and self.sockets is not None:
            self._hook = ConnectionRedirector(loop, self.switch_range.supernet(), self.sockets)
        elif not pods.has_interfaces:
            servers = PodServerCheck(config.data_dir, ipaddress.IPv4Network(parse_networks(config.service_cidr)[0]))
            pod_range = config.pod_ipv4 if config.pod_ipv4 and config.pod_ipv4.is_loopback else LOOPBACK
            self._hook = ConnectionGuard(loop, pod_range, servers.check)

    def check_pod_access(self, runtime: str, *, is_embedded: bool = False) -> None:
        """Record what keeps the pods of a daemon from Services. ``runtime`` is the runtime in use."""
        config = self._config
        if not self._has_real_nodes or config.data_dir is None or (config.listen is None and not config.node_name):
            return
        if degradation := find_service_degradation(config, runtime, has_container=self.sockets is not None):
            self._report_degradation(degradation.problem, EMBEDDED_REMEDY if is_embedded else degradation.remedy)
        elif (
            config.kubelet_ports and not (config.member or config.node_name) and not reserve_range(config.service_cidr)
        ):
            self._report_degradation(*describe_shared_range(config))

    def _report_degradation(self, problem: str, remedy: str) -> None:
        log.warning(problem, remedy=remedy)
        self._degradations.append(Degradation(problem, remedy))

    def list_degradations(self, *, is_starting: bool = False) -> list[Degradation]:
        """What does not work now. The network container starts in the background, so ``is_starting`` ignores it."""
        is_container_down = not is_starting and self._sockets is not None and not self._sockets.is_running()
        return [*self._degradations, *([CONTAINER_DOWN] if is_container_down else [])]

    async def describe_new_enforcement(self, client: Client) -> str:
        """A note for the first start after which the router enforces the stored policies; otherwise ""."""
        if self.contained is None or self.contained.setup.was_active or not (await client.list(NETWORKPOLICIES)).items:
            return ""
        await self.contained.wait_for_container()
        if self.contained.setup.checked.is_set() and not self.contained.setup.state.routes_pods:
            return ""
        note = "the stored NetworkPolicies now take effect; `podium get networkpolicies -A` lists them"
        log.warning(note)
        return note

    async def wait_for_proxy(self, system: System, home: str) -> None:
        """Wait briefly until the proxy has finished its current update, and has reported the ports that it lacks."""
        if self._has_real_nodes:
            from orchestrator.network.proxy.actor import GetProxyStatistics

            proxy: Ref[GetProxyStatistics] = system.ref("network/proxy", home)
            with suppress(ActorError):
                await proxy.ask(GetProxyStatistics(), PROXY_SECONDS)

    @property
    def balancers_on_loopback(self) -> bool:
        """Whether load balancers need loopback addresses, because only pods can reach the ClusterIPs."""
        return self.switch_range is not None or (self.contained is not None and not self.contained.gateway)

    def read_lowest_bindable_port(self) -> int:
        """The lowest port at which this process may listen."""
        return read_lowest_bindable_port() if self._has_real_nodes else 0

    async def release(self, *, keep: bool = False) -> None:
        """Undo the changes to the machine's network. ``keep`` leaves the rules for the pods that still run,
        and the addresses at which the rules of Services apply."""
        if self._hook is not None:
            self._hook.close()
        if self._config.kernel and self._config.data_dir is not None:
            if not keep:
                await release_rules(self._config.data_dir)
            elif has_service_rules(self._config.data_dir):
                return
        if self.contained is not None:
            self.contained.keeps_container = keep
        if self._reachable:
            await self.addresses.release()
        if self._node_network is not None:
            from orchestrator.cluster.network.node_addresses import NodeAddresses

            await NodeAddresses(str(self._config.data_dir), self._node_ranges).release()
        if self._marker is not None and not keep:
            self._marker.remove()

    async def restore_node_settings(self) -> None:
        if self._node_network is not None:
            await self._add_node_addresses([str(self._node_network), *self._node_ranges[1:]])
        if self._config.service_ipv6 is not None:
            await asyncio.to_thread(enable_ipv6_forwarding)

    def find_service_problem(self) -> str:
        """Why pods reach neither Services nor cluster DNS; "" if they do."""
        if not self._reachable:
            return NO_SERVICES
        return CONTAINER_DOWN.problem if self._sockets is not None and not self._sockets.is_running() else ""


def _check_node_ip(address: str, nodes: int) -> None:
    if nodes > 1:
        raise ConfigError("nodeIP", f"expected one node for this address, found {nodes}")
    if ":" in address or addresses.resolve_local_address(address) != address:
        raise ConfigError("nodeIP", f"expected an IPv4 address of this machine, found {address!r}")


def _create_container_addresses(config: ClusterConfig) -> ContainerServiceAddresses | None:
    if not uses_network_container(config) or not _has_docker(config):
        return None
    from orchestrator.cluster.network.network_container import ContainerServiceAddresses

    return ContainerServiceAddresses(config)


def _create_switch_sockets(config: ClusterConfig, services: ipaddress.IPv4Network | None) -> ContainerSockets | None:
    if services is None or config.data_dir is None:
        return None
    from orchestrator.cluster.network.switch.processes import SOCKET_FILE
    from orchestrator.network.routes.sockets import ContainerSockets

    return ContainerSockets(config.data_dir / SWITCH_DIRECTORY / SOCKET_FILE, services)


def _has_docker(config: ClusterConfig) -> bool:
    """Whether pods run on an engine that has a socket on this machine."""
    with suppress(ValueError):
        return config.runtime in ("auto", "docker") and find_cluster_engine(config.data_dir).is_usable()
    return False
