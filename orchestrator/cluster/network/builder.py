"""Creates the cluster's network: reachable Service addresses, the proxy and DNS.

Clusters of simulated nodes have none of these. Only a daemon with ``config.kernel`` changes the kernel's routes; any
other daemon on Docker puts the Service addresses into a container (``network_container``).
"""

from __future__ import annotations

import asyncio
import ipaddress
import os
import shutil
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import cached_property, partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

from actors import ActorError, Ref, System
from actors.log import Log
from orchestrator.apimachinery.addresses import parse_networks
from orchestrator.client.informers import Informers
from orchestrator.client.recorder import EventRecorder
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
    LOCAL_ADDRESSES,
    NO_SERVICES,
    RESTART_REMEDY,
    describe_shared_range,
    find_service_degradation,
)
from orchestrator.cluster.network.dual_stack import (
    check_dual_stack_support,
    enable_ipv6_forwarding,
    get_pod_ipv6_range,
)
from orchestrator.cluster.network.nftables_rules import (
    POLICY_RULES,
    SERVICE_RULES,
    LazyRulesWriter,
    RulesWriter,
    has_service_rules,
    list_table_steps,
    release_rules,
)
from orchestrator.cluster.network.service_range import reserve_range, uses_network_container
from orchestrator.cluster.nodes.engines import find_cluster_engine
from orchestrator.cluster.owner_labels import compute_owner_hash
from orchestrator.network.dns.resolv import MachineNameservers
from orchestrator.network.kernel_changes import KernelChanges
from orchestrator.network.proxy.addresses import DNS_HOST_NUMBER, LoopbackAddresses, RoutedAddresses, ServiceAddresses
from orchestrator.network.restorer import KernelRestorer, RestoreStep

if TYPE_CHECKING:
    from orchestrator.client.client import Client
    from orchestrator.client.kinds import Kind
    from orchestrator.cluster.network.network_container import ContainerServiceAddresses
    from orchestrator.network.dns.server import DnsServer
    from orchestrator.network.gateway_api.router import GatewayRouter
    from orchestrator.network.ingress.backends import ClusterNames
    from orchestrator.network.ingress.router import IngressRouter
    from orchestrator.network.port_forwarder import PortForwarder
    from orchestrator.network.proxy.actor import ServiceProxy
    from orchestrator.network.proxy.dnat_installer import NftablesDnatInstaller
    from orchestrator.network.proxy.entry_rules import PodOrigin
    from orchestrator.network.proxy.nftables.bridges import BridgeNetfilter
    from orchestrator.network.proxy.nftables.kernel import NftablesTable
    from orchestrator.network.proxy.policy.enforcer import NetworkPolicyEnforcer
    from orchestrator.network.proxy.policy.filter import PodFilter

LOOPBACK, IPV6_LOOPBACK = "127.0.0.1", "::1"
NAMED_LOOPBACK_POOL = ipaddress.IPv4Network("127.16.0.0/12")
"""The addresses for the nodes of named clusters that may not change the network."""
DNS_PORT = 53
UNPRIVILEGED_DNS_PORT = 5353
TRANSLATED_DNS_PORT = 10253
"""Where cluster DNS listens if the kernel forwards Services, so that port 53 stays free for the machine."""
PROXY_SECONDS = 2.0
MACHINE_NAME = "host.docker.internal"
OUTER_MACHINE_VARIABLE = "PODIUM_OUTER_MACHINE"
"""The address of the user's machine, which the entry point sets for a daemon in a container."""
RESOLV_CONF = Path("/etc/resolv.conf")

log = Log(name="orchestrator.network")


class ClusterNetwork:
    """The cluster's network on this machine.

    Call ``prepare`` before the proxy starts and ``release`` after it has stopped.
    """

    def __init__(self, config: ClusterConfig) -> None:
        self._config = config
        self._has_real_nodes = config.runtime != "simulated"
        first = parse_networks(config.service_cidr)[0]
        self.dns_address = str(first[DNS_HOST_NUMBER])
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
            if config.load_balancer_addresses and not routed:
                raise ConfigError("loadBalancerAddresses", "expected a daemon that runs as root and may change routes")
        self.contained = _create_container_addresses(config) if self._has_real_nodes and not config.kernel else None
        """The network container, if the cluster has one."""
        self._sockets = self.contained.sockets if self.contained else None
        self._addresses: ServiceAddresses = self.contained or (
            RoutedAddresses(config.service_cidr, str(config.data_dir))
            if routed
            else LoopbackAddresses(config.service_cidr)
        )
        self._marker = DaemonMarker(config.data_dir) if routed and config.data_dir is not None else None
        self._reachable = routed or loopback or self.contained is not None
        self._is_routed = routed
        self._runtime = config.runtime
        self.node_network: ipaddress.IPv4Network | None = None
        """The range of this machine's node addresses, or None if all nodes share one address. ``prepare`` sets it."""
        self.node_ipv6_network: ipaddress.IPv6Network | None = None
        """The IPv6 addresses of this machine's nodes, in dual-stack clusters."""
        self._node_ranges: Sequence[str] = ()
        self.pod_interfaces = True
        """Whether each pod has a network interface of its own. Known once the nodes are prepared."""
        self._degradations: list[Degradation] = []
        self.pod_ranges: Sequence[str] = ()
        """The networks of this machine's pods, if they are known. Known once the nodes are prepared."""
        self.router_step: RestoreStep | None = None
        """Restores the routes to other machines, once there is a router."""
        self._table_steps: dict[str, list[RestoreStep]] = {}

    @property
    def nameservers(self) -> tuple[str, ...]:
        """The name servers of containers: cluster DNS, if containers reach it at port 53."""
        # Containers cannot reach a name server at a loopback address: each has its own loopback interface.
        routed = self._is_routed and self._reachable
        return (self.dns_address,) if self.contained or (routed and self._is_root) else ()

    @property
    def _is_root(self) -> bool:
        return hasattr(os, "geteuid") and os.geteuid() == 0

    def adopt_ranges(self, pod_cidr: str, node_ranges: Sequence[str]) -> None:
        """Use the address ranges that the cluster has allocated to this member. Call it before ``prepare``."""
        self._config, self._node_ranges = replace(self._config, pod_cidr=pod_cidr), node_ranges

    async def prepare(self, system: System) -> None:
        if self._marker is not None:
            await self._clean_orphans_and_mark(self._marker)
        try:
            await self._addresses.prepare()
        except OSError as error:
            self._reachable = False
            self._report_degradation(f"{NO_SERVICES}, because their route cannot be added ({error})", RESTART_REMEDY)
        if self.contained is not None:
            await self.contained.start_container(system)
        if self._is_routed and not self._config.node_address:
            await self._prepare_node_addresses()
        if self._has_real_nodes and self._config.service_ipv6 is not None:
            try:
                await asyncio.to_thread(enable_ipv6_forwarding)
            except OSError as error:
                raise ConfigError("serviceCIDR", f"IPv6 packets cannot be forwarded: {error}") from error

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
        self.node_network = await node_addresses.prepare(len(list_node_names(self._config)))
        if self._config.service_ipv6 is not None:
            ipv6_range = node_addresses.ipv6
            await node_addresses.prepare_ipv6(
                [str(ipv6_range[index + 1]) for index in range(len(list_node_names(self._config)))]
            )
            self.node_ipv6_network = ipv6_range

    def check_pod_access(self, runtime: str, *, is_embedded: bool = False) -> None:
        """Record what keeps the pods of a daemon from Services. Call it after ``prepare``, with the runtime in use."""
        config, self._runtime = self._config, runtime
        if not self._has_real_nodes or config.data_dir is None or (config.listen is None and not config.node_name):
            return
        if degradation := find_service_degradation(config, runtime, has_container=self.contained is not None):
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

    async def wait_for_proxy(self, system: System, home: str) -> None:
        """Wait briefly until the proxy has finished its current update, and has reported the ports that it lacks."""
        if self._has_real_nodes:
            from orchestrator.network.proxy.actor import GetProxyStatistics

            proxy: Ref[GetProxyStatistics] = system.ref("network/proxy", home)
            with suppress(ActorError):
                await proxy.ask(GetProxyStatistics(), PROXY_SECONDS)

    def get_node_address(self, name: str) -> str:
        """The address of a node of this machine. Call it after ``prepare``."""
        if self.node_network is None:
            gateway = self.contained.gateway if self.contained else ""
            return self._config.node_address or gateway or _choose_loopback_address(self._config)
        return str(self.node_network[list_node_names(self._config).index(name) + 1])

    def get_node_ipv6(self, name: str) -> str:
        """The IPv6 address of a node of this machine; "" in a cluster with one IP family."""
        if self._config.service_ipv6 is None:
            return ""
        if self._config.node_address and (pods := get_pod_ipv6_range(self._config)):
            return str(pods[1])  # the bridge's address, to which other machines have a route
        if self.node_ipv6_network is None:
            return IPV6_LOOPBACK
        return str(self.node_ipv6_network[list_node_names(self._config).index(name) + 1])

    @property
    def services_reachable(self) -> bool:
        """Whether programs and pods on this machine reach Service addresses. Known after ``prepare``."""
        return self._reachable

    @property
    def balancers_on_loopback(self) -> bool:
        """Whether load balancers need loopback addresses, because only pods can reach the ClusterIPs."""
        return self.contained is not None and not self.contained.gateway

    def read_lowest_bindable_port(self) -> int:
        """The lowest port at which this process may listen."""
        return read_lowest_bindable_port() if self._has_real_nodes else 0

    def adopt_settings(
        self, reachable: bool, node_network: str, pod_interfaces: bool = True, node_ipv6_network: str = ""
    ) -> None:
        """Used in a worker process: adopts the network settings that the daemon's process has determined."""
        self.pod_interfaces = pod_interfaces
        self._reachable = reachable
        if self.contained is not None:
            self.contained.enable_pod_access()
        self.node_network = ipaddress.IPv4Network(node_network) if node_network else None
        self.node_ipv6_network = ipaddress.IPv6Network(node_ipv6_network) if node_ipv6_network else None

    async def release(self, *, keep: bool = False) -> None:
        """Undo the changes to the machine's network. ``keep`` leaves the rules for the pods that still run,
        and the addresses at which the rules of Services apply."""
        if self._config.kernel and self._config.data_dir is not None:
            if not keep:
                await release_rules(self._config.data_dir)
            elif has_service_rules(self._config.data_dir):
                return
        if self._reachable:
            await self._addresses.release()
        if self.node_network is not None:
            from orchestrator.cluster.network.node_addresses import NodeAddresses

            await NodeAddresses(str(self._config.data_dir), self._node_ranges).release()
        if self._marker is not None and not keep:
            self._marker.remove()

    def create_proxy_factory(self, informers: Informers, recorder: EventRecorder) -> Callable[[], ServiceProxy] | None:
        """The factory of the proxy. One proxy serves all nodes, because their addresses are this machine's."""
        if not self._has_real_nodes:
            return None
        from orchestrator.cluster.network.kernel_forwarding import create_kernel_forwarding, describe_pod_origin
        from orchestrator.network.proxy.actor import (
            ServiceProxy,  # imported late, because simulated clusters need none of it
        )
        from orchestrator.network.proxy.service_ports import ProxyLocation
        from orchestrator.network.proxy.status import StatusPorts
        from orchestrator.network.proxy.userspace import UserspaceDataplane

        names = list_node_names(self._config)
        nodes = [(name, self.get_node_address(name)) for name in names]
        if self._config.service_ipv6 is not None:
            nodes += [(name, self.get_node_ipv6(name)) for name in names]
        place = ProxyLocation(
            node_addresses=self.list_external_addresses() + self.list_external_ipv6(),
            nodes=tuple(nodes),
            pod_ranges=tuple(self.pod_ranges),
            dns_listener=(self.dns_address, TRANSLATED_DNS_PORT if self._translates_dns else DNS_PORT),
        )
        create_installer = partial(_create_dnat_installer, describe_pod_origin(self._runtime, place.pod_ranges))

        def create_proxy() -> ServiceProxy:
            installer = self._create_rules_writer(SERVICE_RULES, create_installer)
            return ServiceProxy(
                informers,
                recorder,
                place,
                lambda random, clock: UserspaceDataplane(random, clock.monotonic, self._sockets),
                None if installer is None else create_kernel_forwarding(installer, place.node_addresses),
                self._addresses,
                self._config.balancer_pool,
                self._sockets,
                StatusPorts() if self._config.kubelet_ports or self._config.node_name else None,
            )

        return create_proxy

    @cached_property
    def _has_nftables(self) -> bool:
        """Whether this daemon installs rules. Known once the nodes are prepared."""
        allowed = self._has_real_nodes and self._config.kernel and self.pod_interfaces
        return allowed and self._config.data_dir is not None and shutil.which("nft") is not None

    @property
    def _translates_dns(self) -> bool:
        return self._has_nftables and self._is_routed and self._reachable

    def _create_rules_writer(
        self, name: str, make: Callable[[NftablesTable, BridgeNetfilter], RulesWriter]
    ) -> LazyRulesWriter | None:
        """A lazily created writer for an nftables table; None if nftables cannot be used, or pods have no interface."""
        data_dir = self._config.data_dir
        if not self._has_nftables or data_dir is None:
            return None

        def create_writer() -> Any:
            from orchestrator.network.proxy.nftables.bridges import BridgeNetfilter
            from orchestrator.network.proxy.nftables.kernel import NftablesTable

            table, bridges = NftablesTable(f"{name}{compute_owner_hash(data_dir)}", data_dir), BridgeNetfilter()
            writer = make(table, bridges)
            self._table_steps[name] = list_table_steps(table, bridges, writer)
            return writer

        return LazyRulesWriter(data_dir, create_writer)

    def create_enforcer_factory(
        self, informers: Informers, recorder: EventRecorder
    ) -> Callable[[], NetworkPolicyEnforcer] | None:
        """The factory of the actor that enforces NetworkPolicies, where this daemon may and can do that."""
        filter_ = self._create_rules_writer(POLICY_RULES, _create_pod_filter)
        if filter_ is None:
            return None
        from orchestrator.network.proxy.policy.announcements import Announcements
        from orchestrator.network.proxy.policy.enforcer import NetworkPolicyEnforcer

        return partial(NetworkPolicyEnforcer, informers, recorder, filter_, Announcements())

    def create_restorer_factory(
        self, list_pod_steps: Callable[[], Iterable[RestoreStep]] | None
    ) -> Callable[[], KernelRestorer] | None:
        """The factory of the actor that puts back what other programs remove from the kernel.

        A worker process passes no ``list_pod_steps``, and restores only what its proxy has added.
        """
        if not self._has_real_nodes or not (self._config.kernel or self.contained):
            return None
        from orchestrator.cluster.network.pod_rules import EGRESS_FLOWS, end_stale_egress_flows

        def list_steps() -> Iterator[RestoreStep]:
            for steps in list(self._table_steps.values()):
                yield from steps
            if isinstance(self._addresses, RoutedAddresses) and self._reachable:
                yield RestoreStep(LOCAL_ADDRESSES, self._addresses.restore, "Services")
            if list_pod_steps is not None:
                yield RestoreStep(LOCAL_ADDRESSES, self._restore_node_settings, "nodes")
                yield from list_pod_steps()
                yield from filter(None, [self.router_step])
                yield RestoreStep(EGRESS_FLOWS, end_stale_egress_flows)

        return lambda: KernelRestorer(list_steps, KernelChanges())

    async def _restore_node_settings(self) -> None:
        if self.node_network is not None:
            await self._add_node_addresses([str(self.node_network), *self._node_ranges[1:]])
        if self._config.service_ipv6 is not None:
            await asyncio.to_thread(enable_ipv6_forwarding)

    def create_ingress_factory(
        self,
        client: Client,
        informers: Informers,
        recorder: EventRecorder,
        default_pair: Callable[[], tuple[bytes, bytes]],
    ) -> Callable[[], IngressRouter] | None:
        """The factory of the Ingress router, which listens at the same addresses as NodePorts."""
        if not self._has_real_nodes or not self._config.ingress.enabled:
            return None
        # The status of an Ingress shows the first address of each IP family.
        addresses = (*self.list_network_addresses(), *self.list_external_addresses(), *self.list_external_ipv6())
        addresses = tuple(dict.fromkeys(addresses))

        def create_router() -> IngressRouter:
            from orchestrator.network.ingress.router import IngressRouter

            config = self._config
            return IngressRouter(
                client,
                informers,
                recorder,
                addresses,
                default_pair,
                config.ingress_allowed_networks,
                keeps_ports=not config.member,
                ports=config.ingress.ports,
                names=self._build_cluster_names(),
            )

        return create_router

    def create_port_forwarder_factory(self) -> Callable[[], PortForwarder] | None:
        """The factory of the actor for ``portMappings``. Raises ``ConfigError``."""
        if not self._config.port_mappings:
            return None
        from orchestrator.network.port_forwarder import ForwardedPort, PortForwarder
        from orchestrator.network.proxy.service_ports import Endpoint, Frontend

        names, ports = list_node_names(self._config) if self._has_real_nodes else [], []
        for mapping in self._config.port_mappings:
            if mapping.node not in names:
                text = f"expected a node of this machine with real containers, found {mapping.node!r}"
                raise ConfigError("portMappings", text)
            target = Endpoint(self.get_node_address(mapping.node), mapping.node_port)
            if mapping.host_port == target.port and mapping.listen_address in (target.address, "0.0.0.0", "::"):
                text = f"port {target.port} of {mapping.listen_address} includes the node's port, and leads to itself"
                raise ConfigError("portMappings", text)
            frontend = Frontend(mapping.protocol, mapping.listen_address, mapping.host_port)
            container_port = self.contained.published_ports.get(mapping, 0) if self.contained else 0
            ports.append(ForwardedPort(frontend, target, container_port))
        return partial(PortForwarder, ports, self._sockets)

    def find_service_problem(self) -> str:
        """Why pods reach neither Services nor cluster DNS; "" if they do."""
        if not self._reachable:
            return NO_SERVICES
        return CONTAINER_DOWN.problem if self._sockets is not None and not self._sockets.is_running() else ""

    def create_gateway_factory(
        self,
        client: Client,
        informers: Informers,
        recorder: EventRecorder,
        default_pair: Callable[[], tuple[bytes, bytes]],
        kinds: Sequence[Kind],
    ) -> Callable[[], GatewayRouter] | None:
        """The factory of the router for Gateway API; None while its kinds are not defined."""
        if not self._has_real_nodes:
            return None
        from orchestrator.network.gateway_api.router import GatewayRouter, find_required_kinds

        gateway_kinds = find_required_kinds(kinds)
        if gateway_kinds is None:
            return None
        # If nodes have their own addresses, the last outside address is a node's, which pods can reach.
        address, ipv6 = self.list_external_addresses()[-1], next(reversed(self.list_external_ipv6()), "")
        allowed, names = self._config.ingress_allowed_networks, self._build_cluster_names()
        arguments = client, informers, gateway_kinds, address, default_pair, ipv6, allowed, names
        return partial(GatewayRouter, *arguments, recorder=recorder, has_address_pool=bool(self._config.balancer_pool))

    def _build_cluster_names(self) -> ClusterNames:
        from orchestrator.network.ingress.backends import ClusterNames

        zones = tuple(self._config.dns.get("forward", ()))
        return ClusterNames(self._config.cluster_domain, self._list_custom_hosts(), zones)

    def _list_custom_hosts(self) -> dict[str, list[str]]:
        return {MACHINE_NAME: self._list_machine_addresses(), **self._config.dns.get("hosts", {})}

    def list_exposed_addresses(self) -> tuple[str, ...]:
        """The machine's addresses at which host ports answer."""
        return self.list_network_addresses() if self._config.expose_host_ports else ()

    def list_network_addresses(self) -> tuple[str, ...]:
        """The addresses at which other machines reach a server that listens on the network. Ingresses show them."""
        config = self._config
        # The user of a daemon in a container reaches its ports only at 127.0.0.1.
        if OUTER_MACHINE_VARIABLE in os.environ:
            return ()
        has_ipv6 = config.service_ipv6 is not None and listens_on_all_addresses(config)
        candidates = get_advertise_address(config), addresses.find_external_ipv6_address() if has_ipv6 else ""
        return tuple(address for address in candidates if address and not addresses.is_loopback_host(address))

    def list_external_addresses(self) -> tuple[str, ...]:
        """The addresses at which NodePorts and Ingresses listen: loopback, the API server's, and each node's."""
        nodes = (self.get_node_address(name) for name in list_node_names(self._config))
        return tuple(dict.fromkeys((LOOPBACK, get_advertise_address(self._config), *nodes)))

    def list_external_ipv6(self) -> tuple[str, ...]:
        """The IPv6 counterpart of ``list_external_addresses``, for dual-stack clusters."""
        if self._config.service_ipv6 is None:
            return ()
        is_exposed = listens_on_all_addresses(self._config) or self._config.node_name
        machine_address = addresses.find_external_ipv6_address() if is_exposed else ""
        nodes = (self.get_node_ipv6(name) for name in list_node_names(self._config))
        return tuple(dict.fromkeys(filter(None, (IPV6_LOOPBACK, machine_address, *nodes))))

    def create_dns_factory(self, informers: Informers, recorder: EventRecorder) -> Callable[[], DnsServer] | None:
        if not self._has_real_nodes or not self._reachable:
            return None
        from orchestrator.network.dns.server import DnsServer

        upstream = MachineNameservers(RESOLV_CONF, self.dns_address, time.monotonic)
        port = DNS_PORT if self._is_root or self.contained else UNPRIVILEGED_DNS_PORT
        return partial(
            DnsServer,
            informers,
            domain=self._config.cluster_domain,
            host=self.dns_address,
            port=TRANSLATED_DNS_PORT if self._translates_dns else port,
            upstream=upstream,
            sockets=self._sockets,
            hosts=self._list_custom_hosts(),
            servers_by_zone=self._config.dns.get("forward", {}),
            recorder=recorder,
        )

    def _list_machine_addresses(self) -> list[str]:
        """The address at which pods reach the programs of this machine; empty if there is none."""
        if self.contained is not None:  # A rootless engine has no gateway, but connects to the machine as a client.
            address = self.contained.gateway or addresses.external_address()
        else:
            address = next(map(self.get_node_address, list_node_names(self._config)), "")
        return list(filter(None, [os.environ.get(OUTER_MACHINE_VARIABLE) or address]))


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


def _has_docker(config: ClusterConfig) -> bool:
    """Whether pods run on an engine that has a socket on this machine."""
    with suppress(ValueError):
        return config.runtime in ("auto", "docker") and find_cluster_engine(config.data_dir).is_usable()
    return False


def _choose_loopback_address(config: ClusterConfig) -> str:
    """The nodes' loopback address. Each named cluster has its own address, so that NodePorts do not collide."""
    if not config.name:
        return LOOPBACK
    return str(NAMED_LOOPBACK_POOL[int(compute_owner_hash(config.data_dir), 16) % NAMED_LOOPBACK_POOL.num_addresses])


def get_advertise_address(config: ClusterConfig) -> str:
    """The address that other programs use for the API server.

    This is its listening address. If it listens on all addresses, it is the address at which other members
    reach the machine, or else ``nodeIP`` or the machine's first external address.
    """
    with suppress(ValueError):
        address = ipaddress.ip_address(config.listen[0] if config.listen else "")
        if not address.is_unspecified:
            return str(address)
        return config.machine_address or config.node_address or addresses.external_address() or LOOPBACK
    return LOOPBACK


def listens_on_all_addresses(config: ClusterConfig) -> bool:
    """Whether the API server listens at all addresses of the machine."""
    with suppress(ValueError):
        return ipaddress.ip_address(config.listen[0] if config.listen else "").is_unspecified
    return False


def _create_pod_filter(table: NftablesTable, bridges: BridgeNetfilter) -> PodFilter:
    from orchestrator.network.proxy.policy.filter import PodFilter

    return PodFilter(table, bridges)


def _create_dnat_installer(origin: PodOrigin, table: NftablesTable, bridges: BridgeNetfilter) -> NftablesDnatInstaller:
    from orchestrator.network.proxy.dnat_installer import NftablesDnatInstaller

    return NftablesDnatInstaller(table, bridges, origin=origin)
