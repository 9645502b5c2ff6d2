"""Creates the proxy, DNS and the routers of a cluster. Clusters of simulated nodes have none of these."""

import ipaddress
import os
import shutil
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from functools import cached_property, partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

from orchestrator.client.informers import Informers
from orchestrator.client.recorder import EventRecorder
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.errors import ConfigError
from orchestrator.cluster.host import addresses
from orchestrator.cluster.membership import list_node_names
from orchestrator.cluster.network.degradations import (
    LOCAL_ADDRESSES,
)
from orchestrator.cluster.network.dual_stack import (
    get_pod_ipv6_range,
)
from orchestrator.cluster.network.machine import ClusterNetwork, MachineLayout
from orchestrator.cluster.network.machine_name import CurrentExternalAddress
from orchestrator.cluster.network.nftables_rules import (
    POLICY_RULES,
    SERVICE_RULES,
    LazyRulesWriter,
    RulesWriter,
    list_table_steps,
)
from orchestrator.cluster.network.service_range import derive_loopback_address
from orchestrator.cluster.nodes.metrics_addresses import split_address
from orchestrator.cluster.owner_labels import compute_owner_hash
from orchestrator.network.dns.resolv import MachineNameservers
from orchestrator.network.kernel_changes import KernelChanges
from orchestrator.network.proxy.addresses import RoutedAddresses
from orchestrator.network.restorer import KernelRestorer, RestoreStep

if TYPE_CHECKING:
    from orchestrator.client.client import Client
    from orchestrator.client.kinds import Kind
    from orchestrator.network.dns.server import DnsServer
    from orchestrator.network.gateway_api.router import GatewayRouter
    from orchestrator.network.ingress.backends import ClusterNames
    from orchestrator.network.ingress.router import IngressRouter
    from orchestrator.network.port_forwarder import PortForwarder
    from orchestrator.network.proxy.actor import ServiceProxy
    from orchestrator.network.proxy.dnat_installer import NftablesDnatInstaller
    from orchestrator.network.proxy.entry_rules import PodOrigin
    from orchestrator.network.proxy.forwarding import KernelForwarding
    from orchestrator.network.proxy.nftables.bridges import BridgeNetfilter
    from orchestrator.network.proxy.nftables.kernel import NftablesTable
    from orchestrator.network.proxy.policy.enforcer import NetworkPolicyEnforcer
    from orchestrator.network.proxy.policy.filter import PodFilter

LOOPBACK, IPV6_LOOPBACK = "127.0.0.1", "::1"
DNS_PORT = 53
UNPRIVILEGED_DNS_PORT = 5353
TRANSLATED_DNS_PORT = 10253
"""Where cluster DNS listens if the kernel forwards Services, so that port 53 stays free for the machine."""
MACHINE_NAME = "host.docker.internal"
OUTER_MACHINE_VARIABLE = "PODIUM_OUTER_MACHINE"
"""The address of the user's machine, which the entry point sets for a daemon in a container."""
RESOLV_CONF, HOSTS_FILE = Path("/etc/resolv.conf"), Path("/etc/hosts")


class NetworkBuilder:
    """Creates the network's components for a machine that is prepared."""

    def __init__(self, config: ClusterConfig, network: ClusterNetwork, layout: MachineLayout) -> None:
        self._config = config
        self._network = network
        self._pods = layout.pods
        self._has_real_nodes = config.runtime != "simulated"
        self._reachable = layout.network.reaches_services
        self._node_network = ipaddress.IPv4Network(text) if (text := layout.network.node_range) else None
        self._node_ipv6_network = ipaddress.IPv6Network(text) if (text := layout.network.node_ipv6_range) else None
        self._has_node_alias = layout.network.has_node_alias
        self._contained = network.contained
        self._sockets = network.sockets
        self._table_steps: dict[str, list[RestoreStep]] = {}

    def get_node_address(self, name: str) -> str:
        """The address of a node of this machine."""
        if self._has_node_alias:
            return derive_loopback_address(self._config)
        if self._node_network is None:
            gateway = self._contained.gateway if self._contained else ""
            return self._config.node_address or gateway or _choose_loopback_address(self._config)
        return str(self._node_network[list_node_names(self._config).index(name) + 1])

    def get_node_ipv6(self, name: str) -> str:
        """The IPv6 address of a node of this machine; "" in a cluster with one IP family."""
        if self._config.service_ipv6 is None:
            return ""
        if self._config.node_address and (pods := get_pod_ipv6_range(self._config)):
            return str(pods[1])  # the bridge's address, to which other machines have a route
        if self._node_ipv6_network is None:
            return IPV6_LOOPBACK
        return str(self._node_ipv6_network[list_node_names(self._config).index(name) + 1])

    def create_proxy_factory(self, informers: Informers, recorder: EventRecorder) -> Callable[[], ServiceProxy] | None:
        """The factory of the proxy. One proxy serves all nodes, because their addresses are this machine's."""
        if not self._has_real_nodes:
            return None
        from orchestrator.cluster.network.kernel_forwarding import create_kernel_forwarding, describe_pod_origin
        from orchestrator.machine_network.address_changes import watch_machine_addresses
        from orchestrator.network.proxy.actor import (
            ServiceProxy,  # imported late, because simulated clusters need none of it
        )
        from orchestrator.network.proxy.status import StatusPorts
        from orchestrator.network.proxy.topology import ProxyLocation
        from orchestrator.network.proxy.userspace.dataplane import UserspaceDataplane
        from orchestrator.network.router.services import RouterForwarding

        names, recorder = list_node_names(self._config), self._name_machine(recorder)
        nodes = [(name, self.get_node_address(name)) for name in names]
        if self._config.service_ipv6 is not None:
            nodes += [(name, self.get_node_ipv6(name)) for name in names]
        place = ProxyLocation(
            node_addresses=self.list_external_addresses() + self.list_external_ipv6(),
            nodes=tuple(nodes),
            pod_ranges=self._pods.ranges,
            dns_listener=(self._network.dns_address, TRANSLATED_DNS_PORT if self._translates_dns else DNS_PORT),
            resolver_address=self._network.resolver_address,
            pods_translate_balancers=self._network.switch_range is not None,
        )
        create_installer = partial(_create_dnat_installer, describe_pod_origin(self._pods.runtime, place.pod_ranges))
        metrics_host, metrics_port = split_address(self._config.metrics_addresses.get("kube-proxy", "127.0.0.1:10249"))

        def create_forwarding() -> KernelForwarding | RouterForwarding | None:
            if self._contained is not None:
                return RouterForwarding(self._contained.router)
            installer = self._create_rules_writer(SERVICE_RULES, create_installer)
            return None if installer is None else create_kernel_forwarding(installer, place.node_addresses)

        def create_proxy() -> ServiceProxy:
            return ServiceProxy(
                informers,
                recorder,
                place,
                lambda random, clock: UserspaceDataplane(random, clock.monotonic, self._sockets),
                create_forwarding(),
                self._network.addresses,
                self._config.balancer_pool,
                self._sockets,
                StatusPorts(mode=metrics_port, mode_host=metrics_host)
                if self._config.kubelet_ports or self._config.node_name
                else None,
                watch_machine_addresses,
            )

        return create_proxy

    @cached_property
    def _has_nftables(self) -> bool:
        """Whether this daemon installs rules."""
        allowed = self._has_real_nodes and self._config.kernel and self._pods.has_interfaces
        return allowed and self._config.data_dir is not None and shutil.which("nft") is not None

    @property
    def _translates_dns(self) -> bool:
        return self._has_nftables and self._network.is_routed and self._reachable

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
        router = None
        if self._contained is not None:
            from orchestrator.network.router.policies import RouterPodFilter

            router = RouterPodFilter(self._contained.router, self._contained.list_hardware_addresses)
        filter_ = router or self._create_rules_writer(POLICY_RULES, _create_pod_filter)
        if filter_ is None:
            return None
        from orchestrator.network.proxy.policy.announcements import Announcements
        from orchestrator.network.proxy.policy.enforcer import NetworkPolicyEnforcer

        recorder, data_dir = self._name_machine(recorder), self._config.data_dir
        return partial(NetworkPolicyEnforcer, informers, recorder, filter_, Announcements(), router, data_dir)

    def _name_machine(self, recorder: EventRecorder) -> EventRecorder:
        """Each machine has a proxy and an enforcer, whose Events name the machine's first node."""
        return recorder.with_source(host=next(iter(list_node_names(self._config)), ""))

    def find_policy_gap(self) -> str:
        """Why NetworkPolicies have no effect on the real pods of this machine; "" if they have."""
        if self._contained is not None:
            return self._contained.find_policy_gap()
        if self._has_nftables or not self._has_real_nodes or not self._config.nodes:
            return ""
        if self._config.kernel and self._pods.has_interfaces:
            return "the program nft is not installed"
        return "the daemon may not change the machine's network, and the cluster has no network container"

    def create_restorer_factory(
        self, list_pod_steps: Callable[[], Iterable[RestoreStep]] | None
    ) -> Callable[[], KernelRestorer] | None:
        """The factory of the actor that puts back what other programs remove from the kernel.

        A worker process passes no ``list_pod_steps``, and restores only what its proxy has added.
        """
        if not self._has_real_nodes or not (self._config.kernel or self._contained):
            return None
        from orchestrator.cluster.network.pod_rules import EGRESS_FLOWS, end_stale_egress_flows

        def list_steps() -> Iterator[RestoreStep]:
            for steps in list(self._table_steps.values()):
                yield from steps
            if isinstance(self._network.addresses, RoutedAddresses) and self._reachable:
                yield RestoreStep(LOCAL_ADDRESSES, self._network.addresses.restore, "Services")
            if list_pod_steps is not None:
                yield RestoreStep(LOCAL_ADDRESSES, self._network.restore_node_settings, "nodes")
                yield from list_pod_steps()
                yield from filter(None, [self._network.router_step])
                yield RestoreStep(EGRESS_FLOWS, end_stale_egress_flows)

        return lambda: KernelRestorer(list_steps, KernelChanges())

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
        addresses = self._list_ingress_addresses()

        def create_router() -> IngressRouter:
            from orchestrator.network.ingress.router import IngressRouter
            from orchestrator.network.router.entrance import RouterEntrance

            config, contained = self._config, self._contained
            return IngressRouter(
                client,
                informers,
                recorder,
                addresses,
                default_pair,
                config.ingress_allowed_networks,
                keeps_ports=not config.member,
                ports=config.ingress.ports,
                is_fallback=config.ingress.fallback,
                names=self._build_cluster_names(),
                entrance=RouterEntrance(contained.router) if contained and self._pods_reach_alias else None,
            )

        return create_router

    def _list_ingress_addresses(self) -> tuple[str, ...]:
        """The status of an Ingress shows the first address of each IP family."""
        addresses = (*list_network_addresses(self._config), *self.list_external_addresses(), *self.list_external_ipv6())
        return tuple(dict.fromkeys(addresses))

    def _find_ingress_address_for_pods(self) -> str:
        """Empty if the router is off, or listens only where a pod has its own loopback."""
        node = next(map(self.get_node_address, list_node_names(self._config)), LOOPBACK)
        if self._contained is not None and self._pods_reach_alias:
            router = self._contained.router.get_addresses()
            node = router.translate_address(router.node_alias)
        elif self._network.switch_range is not None:
            from orchestrator.cluster.network.switch.processes import MACHINE_ADDRESS

            node = MACHINE_ADDRESS
        return node if self._config.ingress.enabled and not addresses.is_loopback_host(node) else ""

    @property
    def _pods_reach_alias(self) -> bool:
        """Whether pods translate the address of the nodes. A named cluster has that address from the beginning."""
        alias = self._contained.router.get_addresses().node_alias if self._contained else ""
        return alias in self.list_external_addresses()

    def create_port_forwarder_factory(self) -> Callable[[], PortForwarder] | None:
        """The factory of the actor for ``portMappings``. Raises ``ConfigError``."""
        if not self._config.port_mappings:
            return None
        from orchestrator.network.port_forwarder import ForwardedPort, PortForwarder
        from orchestrator.network.proxy.candidates import Endpoint
        from orchestrator.network.proxy.service_ports import Frontend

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
            container_port = self._contained.published_ports.get(mapping, 0) if self._contained else 0
            ports.append(ForwardedPort(frontend, target, container_port))
        return partial(PortForwarder, ports, self._sockets)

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
        if self._has_node_alias:
            address = get_advertise_address(self._config)
        allowed, names = self._config.ingress_allowed_networks, self._build_cluster_names()
        return partial(
            GatewayRouter,
            client,
            informers,
            kinds=gateway_kinds,
            address=address,
            default_pair=default_pair,
            ipv6=ipv6,
            allowed_networks=allowed,
            names=names,
            recorder=recorder,
            has_address_pool=bool(self._config.balancer_pool),
        )

    def _build_cluster_names(self) -> ClusterNames:
        from orchestrator.network.ingress.backends import ClusterNames

        zones = tuple(self._config.dns.get("forward", ()))
        return ClusterNames(self._config.cluster_domain, self._list_custom_hosts(), zones)

    def _list_custom_hosts(self) -> dict[str, Sequence[str]]:
        return {MACHINE_NAME: self._list_machine_addresses(), **self._config.dns.get("hosts", {})}

    def _list_hosts_of_pods(self) -> dict[str, Sequence[str]]:
        """Behind a switch, pods reach the machine at another address than the daemon does."""
        if self._network.switch_range is None:
            return self._list_custom_hosts()
        from orchestrator.cluster.network.switch.processes import MACHINE_ADDRESS

        return {**self._list_custom_hosts(), MACHINE_NAME: [MACHINE_ADDRESS], **self._config.dns.get("hosts", {})}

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
        from orchestrator.network.dns.entry_names import EntryNames, IngressAddresses
        from orchestrator.network.dns.hosts_file import HostsFile
        from orchestrator.network.dns.server import DnsServer

        ingress = IngressAddresses(self._list_ingress_addresses(), self._find_ingress_address_for_pods())
        upstream = MachineNameservers(RESOLV_CONF, self._network.dns_address, time.monotonic)
        port = DNS_PORT if self._network.is_root or self._sockets else UNPRIVILEGED_DNS_PORT
        return partial(
            DnsServer,
            informers,
            domain=self._config.cluster_domain,
            host=self._network.dns_address,
            resolver_host=self._network.resolver_address if self._network.nameservers else "",
            port=TRANSLATED_DNS_PORT if self._translates_dns else port,
            upstream=upstream,
            sockets=self._sockets,
            hosts=self._list_hosts_of_pods(),
            servers_by_zone=self._config.dns.get("forward", {}),
            recorder=recorder,
            entry_names=EntryNames(HostsFile(HOSTS_FILE), ingress),
        )

    def _list_machine_addresses(self) -> Sequence[str]:
        """The address at which pods reach the programs of this machine; empty if there is none."""
        if outer := os.environ.get(OUTER_MACHINE_VARIABLE):
            return [outer]
        if self._contained is not None:
            gateway = self._contained.gateway
            return [gateway] if gateway else CurrentExternalAddress(self._network.dns_address)
        return [self.get_node_address(name) for name in list_node_names(self._config)[:1]]


def _choose_loopback_address(config: ClusterConfig) -> str:
    """The nodes' loopback address. Each named cluster has its own address, so that NodePorts do not collide."""
    if not config.name:
        return LOOPBACK
    return derive_loopback_address(config)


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


def list_exposed_addresses(config: ClusterConfig) -> tuple[str, ...]:
    """The machine's addresses at which host ports answer."""
    return list_network_addresses(config) if config.expose_host_ports else ()


def list_network_addresses(config: ClusterConfig) -> tuple[str, ...]:
    """The addresses at which other machines reach a server that listens on the network. Ingresses show them."""
    # The user of a daemon in a container reaches its ports only at 127.0.0.1.
    if OUTER_MACHINE_VARIABLE in os.environ:
        return ()
    has_ipv6 = config.service_ipv6 is not None and listens_on_all_addresses(config)
    candidates = get_advertise_address(config), addresses.find_external_ipv6_address() if has_ipv6 else ""
    return tuple(address for address in candidates if address and not addresses.is_loopback_host(address))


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
    from orchestrator.network.proxy.nftables.timeouts import CLOSE_WAIT_SYSCTL

    return NftablesDnatInstaller(table, bridges, origin=origin, close_wait_sysctl=CLOSE_WAIT_SYSCTL)
