"""Creates the cluster's network: reachable Service addresses, the proxy and DNS.

Clusters of simulated nodes have none of these. Only a daemon with ``config.kernel`` changes the kernel's routes; any
other daemon on Docker puts the Service addresses into a container (``contained``).
"""

from __future__ import annotations

import asyncio
import ipaddress
import os
import shutil
from collections.abc import Callable, Sequence
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any

from actors.log import Log
from orchestrator.apimachinery.addresses import networks_of
from orchestrator.client.informers import Informers
from orchestrator.client.recorder import Recorder
from orchestrator.composition.leftovers import Mark, remove_leftovers
from orchestrator.composition.membership import node_names
from orchestrator.composition.owners import owner
from orchestrator.composition.rules import POLICY_RULES, SERVICE_RULES, Late, release_rules
from orchestrator.composition.second_family import check_machine, forward_ipv6, node_range
from orchestrator.daemon import machine
from orchestrator.daemon.config import ClusterConfig
from orchestrator.daemon.errors import ConfigError
from orchestrator.daemon.service_range import is_contained
from orchestrator.dns.resolv import nameservers
from orchestrator.kubelet.runtime.docker.address import find_address
from orchestrator.proxy.addresses import LoopbackAddresses, RoutedAddresses, ServiceAddresses

if TYPE_CHECKING:
    from orchestrator.client.client import Client
    from orchestrator.client.kinds import Kind
    from orchestrator.composition.contained import ContainedAddresses
    from orchestrator.dns.server import DnsServer
    from orchestrator.gateway.router import GatewayRouter
    from orchestrator.ingress.router import Router
    from orchestrator.proxy.actor import Proxy
    from orchestrator.proxy.nftables.kernel import Table
    from orchestrator.proxy.policy.enforcer import Enforcer
    from orchestrator.proxy.policy.filter import PodFilter
    from orchestrator.proxy.translator import PodTranslator

LOOPBACK, IPV6_LOOPBACK = "127.0.0.1", "::1"
DNS_HOST_NUMBER = 10
"""Cluster DNS has the tenth address of the Service range, as with kubeadm."""
DNS_PORT = 53
UNPRIVILEGED_DNS_PORT = 5353
RESOLV_CONF = Path("/etc/resolv.conf")
FIRST_PORT = Path("/proc/sys/net/ipv4/ip_unprivileged_port_start")

log = Log(name="orchestrator.network")


class Network:
    """The cluster's network on this machine.

    Call ``prepare`` before the proxy starts and ``release`` after it has stopped.
    """

    def __init__(self, config: ClusterConfig) -> None:
        self._config = config
        self._real = config.runtime != "simulated"
        first = networks_of(config.service_cidr)[0]
        self._dns_address = str(first[DNS_HOST_NUMBER])
        loopback = first[0].is_loopback
        routed = config.kernel and self._real and not loopback
        if self._real:
            check_machine(config, routed=routed)
            host = config.listen[0] if config.listen else ""
            if ":" in host and host != "::":
                text = f"pods reach the API by IPv4: expected an IPv4 address, or [::] for both families, found {host}"
                raise ConfigError("listen", text)
            if config.load_balancer_addresses and not routed:
                raise ConfigError("loadBalancerAddresses", "expected a daemon that runs as root and may change routes")
        self.contained = _contained(config) if self._real and not config.kernel else None
        """The network container, if the cluster has one."""
        self._sockets = self.contained.sockets if self.contained else None
        self._addresses: ServiceAddresses = self.contained or (
            RoutedAddresses(config.service_cidr, str(config.data_dir))
            if routed
            else LoopbackAddresses(config.service_cidr)
        )
        self._mark = Mark(config.data_dir) if routed and config.data_dir is not None else None
        self._reachable = routed or loopback or self.contained is not None
        self._several_addresses = routed
        self.node_network: ipaddress.IPv4Network | None = None
        """The range of this machine's node addresses, or None if all nodes use 127.0.0.1. ``prepare`` sets it."""
        self.node_ipv6_network: ipaddress.IPv6Network | None = None
        """The IPv6 addresses of this machine's nodes, in dual-stack clusters."""
        self.pod_interfaces = True
        """Whether each pod has a network interface of its own. Known once the nodes are prepared."""

    @property
    def nameservers(self) -> tuple[str, ...]:
        """The name servers of containers: cluster DNS, if it listens on port 53 and containers reach it."""
        # Containers cannot reach a name server at a loopback address: each has its own loopback interface.
        routed = self._several_addresses and self._reachable
        return (self._dns_address,) if self.contained or (routed and self._privileged) else ()

    @property
    def _privileged(self) -> bool:
        return os.geteuid() == 0

    async def prepare(self) -> None:
        if self._mark is not None:
            await self._find_leftovers(self._mark)
        try:
            await self._addresses.prepare()
        except OSError as error:
            self._reachable = False
            log.warning("cluster addresses are not reachable from this machine", reason=str(error))
        if self._real and not self._config.kernel and self.contained is None:
            _warn_of_missing_container(self._config, reachable=self._reachable)
        if self._several_addresses and not self._config.node_address:
            await self._prepare_nodes()
        if self._real and self._config.service_ipv6 is not None:
            try:
                await asyncio.to_thread(forward_ipv6)
            except OSError as error:
                raise ConfigError("serviceCIDR", f"IPv6 packets cannot be forwarded: {error}") from error

    async def _find_leftovers(self, mark: Mark) -> None:
        await remove_leftovers()
        try:
            mark.take()
        except OSError as error:
            log.warning("after a crash the routes of this cluster may remain", reason=str(error))

    async def _prepare_nodes(self) -> None:
        from orchestrator.composition.node_addresses import NodeAddresses

        try:
            made = NodeAddresses(str(self._config.data_dir))
            self.node_network = await made.prepare()
            second = node_range(self._config)
            if second is not None:
                await made.prepare_ipv6([str(second[at + 1]) for at in range(len(node_names(self._config)))])
                self.node_ipv6_network = second
        except OSError as error:
            log.warning("all nodes have the address 127.0.0.1", reason=str(error))

    def node_address(self, name: str) -> str:
        """The address of a node of this machine. Call it after ``prepare``."""
        if self.node_network is None:
            gateway = self.contained.gateway if self.contained else ""
            return self._config.node_address or gateway or LOOPBACK
        return str(self.node_network[node_names(self._config).index(name) + 1])

    def node_ipv6(self, name: str) -> str:
        """The IPv6 address of a node of this machine; "" in a cluster with one IP family."""
        if self._config.service_ipv6 is None:
            return ""
        if self._config.node_address and self._config.pod_ipv6 is not None:
            return str(self._config.pod_ipv6[1])  # the bridge's address, to which other machines have a route
        if self.node_ipv6_network is None:
            return IPV6_LOOPBACK
        return str(self.node_ipv6_network[node_names(self._config).index(name) + 1])

    @property
    def reachable(self) -> bool:
        """Whether programs and pods on this machine reach Service addresses. Known after ``prepare``."""
        return self._reachable

    @property
    def balancers_on_loopback(self) -> bool:
        """Whether load balancers need loopback addresses, because only pods can reach the ClusterIPs."""
        return self.contained is not None and not self.contained.gateway

    def first_port(self) -> int:
        """The lowest port at which this process may listen."""
        if not self._real or self._privileged:
            return 0
        try:
            return int(FIRST_PORT.read_text())
        except OSError:
            return 1024

    def assume(
        self, reachable: bool, node_network: str, pod_interfaces: bool = True, node_ipv6_network: str = ""
    ) -> None:
        """Used in a worker process: adopts the network settings that the daemon's process has determined."""
        self.pod_interfaces = pod_interfaces
        self._reachable = reachable
        if self.contained is not None:
            self.contained.reach_pods()
        self.node_network = ipaddress.IPv4Network(node_network) if node_network else None
        self.node_ipv6_network = ipaddress.IPv6Network(node_ipv6_network) if node_ipv6_network else None

    async def release(self, *, keep: bool = False) -> None:
        """Undo the changes to the machine's network. ``keep`` leaves the NetworkPolicy rules for running pods."""
        if self._config.kernel and self._config.data_dir is not None:
            await release_rules(self._config.data_dir, keep=keep)
        if self._reachable:
            await self._addresses.release()
        if self.node_network is not None:
            from orchestrator.composition.node_addresses import NodeAddresses

            await NodeAddresses(str(self._config.data_dir)).release()
        if self._mark is not None and not keep:
            self._mark.remove()

    def proxy(self, informers: Informers, recorder: Recorder) -> Callable[[], Proxy] | None:
        """The factory of the proxy. One proxy serves all nodes, because their addresses are this machine's."""
        if not self._real:
            return None
        from orchestrator.proxy.actor import Proxy  # imported late, because simulated clusters need none of it
        from orchestrator.proxy.portals import Place
        from orchestrator.proxy.userspace import UserspaceDataplane

        names = node_names(self._config)
        nodes = [(name, self.node_address(name)) for name in names]
        if self._config.service_ipv6 is not None:
            nodes += [(name, self.node_ipv6(name)) for name in names]
        place = Place(node_addresses=self.outside_addresses() + self.outside_ipv6(), nodes=tuple(nodes))

        def make() -> Proxy:
            return Proxy(
                informers,
                recorder,
                place,
                lambda random, clock: UserspaceDataplane(random, clock.monotonic, self._sockets),
                self._rules(SERVICE_RULES, _translator),
                self._addresses,
                self._config.balancer_pool,
                self._sockets,
            )

        return make

    def _rules(self, name: str, make: Callable[[Table], Any]) -> Late | None:
        """A lazily created writer for an nftables table; None if nftables cannot be used, or pods have no interface."""
        data_dir = self._config.data_dir
        allowed = self._real and self._config.kernel and self.pod_interfaces
        if not allowed or data_dir is None or shutil.which("nft") is None:
            return None

        def make_with_table() -> Any:
            from orchestrator.proxy.nftables.kernel import Table

            return make(Table(f"{name}{owner(data_dir)}", data_dir))

        return Late(data_dir, make_with_table)

    def policies(self, informers: Informers, recorder: Recorder) -> Callable[[], Enforcer] | None:
        """The factory of the actor that enforces NetworkPolicies, where this daemon may and can do that."""
        filter_ = self._rules(POLICY_RULES, _filter)
        if filter_ is None:
            return None

        def make() -> Enforcer:
            from orchestrator.proxy.policy.enforcer import Enforcer

            return Enforcer(informers, recorder, filter_)

        return make

    def ingress(
        self, client: Client, informers: Informers, recorder: Recorder, default_pair: Callable[[], tuple[bytes, bytes]]
    ) -> Callable[[], Router] | None:
        """The factory of the Ingress router, which listens at the same addresses as NodePorts."""
        if not self._real:
            return None
        addresses = self.outside_addresses() + self.outside_ipv6()

        def make() -> Router:
            from orchestrator.ingress.router import Router

            return Router(client, informers, recorder, addresses, default_pair)

        return make

    def gateways(
        self,
        client: Client,
        informers: Informers,
        default_pair: Callable[[], tuple[bytes, bytes]],
        kinds: Sequence[Kind],
    ) -> Callable[[], GatewayRouter] | None:
        """The factory of the router for Gateway API; None while its kinds are not defined."""
        if not self._real:
            return None
        from orchestrator.gateway.router import GatewayRouter, needed

        found = needed(kinds)
        if found is None:
            return None
        # If nodes have their own addresses, the last outside address is a node's, which pods can reach.
        address, ipv6 = self.outside_addresses()[-1], next(reversed(self.outside_ipv6()), "")
        return lambda: GatewayRouter(client, informers, found, address, default_pair, ipv6)

    def outside_addresses(self) -> tuple[str, ...]:
        """The addresses at which NodePorts and Ingresses listen: loopback, the API server's, and each node's."""
        nodes = (self.node_address(name) for name in node_names(self._config))
        return tuple(dict.fromkeys((LOOPBACK, advertised(self._config), *nodes)))

    def outside_ipv6(self) -> tuple[str, ...]:
        """The IPv6 counterpart of ``outside_addresses``, for dual-stack clusters."""
        if self._config.service_ipv6 is None:
            return ()
        others = machine.ipv6_address() if is_everywhere(self._config) else ""
        nodes = (self.node_ipv6(name) for name in node_names(self._config))
        return tuple(dict.fromkeys(filter(None, (IPV6_LOOPBACK, others, *nodes))))

    def dns(self, informers: Informers) -> Callable[[], DnsServer] | None:
        if not self._real or not self._reachable:
            return None
        from orchestrator.dns.server import DnsServer

        upstream = _upstream(self._dns_address)
        port = DNS_PORT if self._privileged or self.contained else UNPRIVILEGED_DNS_PORT
        domain, host, sockets = self._config.cluster_domain, self._dns_address, self._sockets
        return lambda: DnsServer(informers, domain=domain, host=host, port=port, upstream=upstream, sockets=sockets)


def _contained(config: ClusterConfig) -> ContainedAddresses | None:
    if not is_contained(config) or not _has_docker(config):
        return None
    from orchestrator.composition.contained import ContainedAddresses

    return ContainedAddresses(config)


def _has_docker(config: ClusterConfig) -> bool:
    """Whether pods run on an engine that has a socket on this machine."""
    with suppress(ValueError):
        return config.runtime in ("auto", "docker") and find_address().is_usable()
    return False


def _warn_of_missing_container(config: ClusterConfig, *, reachable: bool) -> None:
    if config.listen is None and not config.node_name:
        return  # an embedded cluster
    if _has_docker(config):
        remedy = "run the daemon as root"
        if not config.member and not config.node_name:
            remedy += ", or reset the cluster; it needs an engine of this machine and a free range"
        log.warning("pods reach neither Services nor DNS", range=config.service_cidr, remedy=remedy)
    elif not reachable and is_contained(config):
        log.warning("the addresses of Services need Docker, with which they were chosen", range=config.service_cidr)


def advertised(config: ClusterConfig) -> str:
    """The address that other programs use for the API server.

    This is its listening address. If it listens on all addresses, it is the machine's first external address.
    """
    with suppress(ValueError):
        address = ipaddress.ip_address(config.listen[0] if config.listen else "")
        return str(address) if not address.is_unspecified else machine.address() or LOOPBACK
    return LOOPBACK


def is_everywhere(config: ClusterConfig) -> bool:
    """Whether the API server listens at all addresses of the machine."""
    with suppress(ValueError):
        return ipaddress.ip_address(config.listen[0] if config.listen else "").is_unspecified
    return False


def _filter(table: Table) -> PodFilter:
    from orchestrator.proxy.nftables.bridges import Bridges
    from orchestrator.proxy.policy.filter import PodFilter

    return PodFilter(table, Bridges())


def _translator(table: Table) -> PodTranslator:
    from orchestrator.proxy.nftables.bridges import Bridges
    from orchestrator.proxy.translator import PodTranslator

    return PodTranslator(table, Bridges())


def _upstream(own: str) -> list[str]:
    """The name servers of this machine, without the cluster's own."""
    try:
        return [server for server in nameservers(RESOLV_CONF.read_text()) if server != own]
    except OSError:
        return []
