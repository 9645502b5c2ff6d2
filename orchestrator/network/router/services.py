"""Divides the service ports between the router and the daemon's sockets.

| frontend | for pods | for the machine |
|---|---|---|
| a ClusterIP | the router | the router |
| any other | the router | a socket on the machine |
| with an endpoint on the machine or in its other container networks | a socket | a socket |

A firewall or the engine may keep the router from the endpoints of the last row, which the daemon reaches. If such a
Service has ordinary pods too, the router leads pods from its other frontends to those pods, so that policies apply.
"""

from collections.abc import Collection, Iterable
from dataclasses import replace
from functools import partial
from ipaddress import IPv4Address, IPv4Network

from orchestrator.machine_network.usage import is_local_address
from orchestrator.network.changes import replace_entries, select_entries
from orchestrator.network.proxy.candidates import Endpoint
from orchestrator.network.proxy.dataplane import ListenFailure
from orchestrator.network.proxy.dnat_installer import NftablesDnatInstaller
from orchestrator.network.proxy.entry_rules import DnatPlan, PlanScope, PodOrigin
from orchestrator.network.proxy.forwarding import PodsByNode, ServicePorts
from orchestrator.network.proxy.nftables.bridges import find_interface, read_routes
from orchestrator.network.proxy.service_ports import ExternalPolicy, Frontend, ServicePort
from orchestrator.network.router.client import RouterClient
from orchestrator.network.router.flows import end_stale_flows
from orchestrator.network.router.program import LOAD
from orchestrator.network.router.table import RouterTable

CONTAINER_BRIDGES = ("br-", "docker", "pd", "podman", "cni", "virbr")


class RouterForwarding:
    """Takes the place of ``KernelForwarding``. While the router is inactive, sockets serve all ports."""

    def __init__(self, client: RouterClient) -> None:
        self._addresses = addresses = client.get_addresses()
        self._table = RouterTable("podium-services", client, LOAD)
        origin = PodOrigin([str(part) for part in addresses.pods.address_exclude(IPv4Network(addresses.gateway))])
        self._installer = NftablesDnatInstaller(self._table, None, partial(end_stale_flows, client), origin)
        self._rules: dict[Frontend, ServicePort] = {}
        """The installed ports as the router sees them, by the frontend to which pods connect."""
        self._sockets: dict[Frontend, ServicePort] = {}
        self._by_node: list[Frontend] = []

    @property
    def is_active(self) -> bool:
        return self._table.is_active

    @property
    def needs_retry(self) -> bool:
        return self._installer.has_unchecked_flows

    def follow_container(self) -> None:
        self._table.follow_router()

    def begin_sync(self, routed_addresses: Collection[str], open_sockets: Collection[Frontend]) -> set[str]:
        return set()

    def list_recurring_frontends(self) -> list[Frontend]:
        return self._by_node

    async def install_rules(self, ports: ServicePorts, pods: PodsByNode, scope: PlanScope | None) -> None:
        rules, sockets = self._divide_ports(ports)
        frontends = scope.frontends if scope else None
        affected = (*select_entries(self._rules, frontends).values(), *rules.values())
        plan = DnatPlan(list(rules.values()), scope=scope and PlanScope({port.frontend for port in affected}, ()))
        await self._installer.install_rules(plan, pods)
        replace_entries(self._rules, rules, frontends)
        replace_entries(self._sockets, sockets, frontends)
        self._by_node = [frontend for frontend, port in ports.items() if port.endpoints_by_node]

    async def check_rules(self, ports: ServicePorts, pods: PodsByNode) -> None:
        await self._installer.check_rules(DnatPlan(list(self._divide_ports(ports)[0].values())), pods)

    def list_sockets(self, scope: Collection[Frontend] | None = None) -> dict[Frontend, ServicePort]:
        return dict(select_entries(self._sockets, scope))

    def list_failures(self) -> list[ListenFailure]:
        return []

    async def fall_back(self, ports: ServicePorts) -> dict[Frontend, ServicePort]:
        """The rules that the router still has take precedence over these sockets."""
        return {frontend: replace(port, uses_dnat=False) for frontend, port in ports.items()}

    def may_bypass_policies(self, port: ServicePort) -> bool:
        """The clients of a socket on the machine count as the machine, because pods use the router instead."""
        is_in_router = self.is_active and IPv4Address(port.frontend.address) in self._addresses.services
        return is_in_router and any(self._is_in_pod_network(endpoint.address) for endpoint in port.endpoints)

    def close(self) -> None:
        """The rules stay, so that Services work without the daemon."""

    def _divide_ports(self, ports: ServicePorts) -> tuple[ServicePorts, ServicePorts]:
        rules, sockets = {}, {}
        for frontend, port in ports.items():
            endpoints = port.list_all_endpoints()
            seen = replace(frontend, address=self._addresses.translate_address(frontend.address))
            has_rule = self.is_active and all(self._is_reachable(endpoint.address) for endpoint in endpoints)
            is_on_machine = IPv4Address(frontend.address) not in self._addresses.services
            if not has_rule or is_on_machine:
                sockets[frontend] = replace(port, uses_dnat=False)
            routed = port if has_rule else self._select_pod_endpoints(port) if is_on_machine else None
            # The alias of a load balancer leads to its ClusterIP, which has the rule unless the port differs.
            is_duplicate = seen != frontend and port.external is not None and seen == port.external.cluster_frontend
            if routed is not None and seen.address and not is_duplicate:
                # A container that is no pod has no route to the router, so it must see the router as its client.
                is_foreign = port.external is None and not all(endpoint.pod for endpoint in endpoints)
                external = ExternalPolicy(frontend) if is_foreign else routed.external
                rules[frontend] = replace(routed, frontend=seen, external=external)
        return rules, sockets

    def _select_pod_endpoints(self, port: ServicePort) -> ServicePort | None:
        """The port with only its ordinary pods, which the socket on the machine would expose to every pod."""

        def select(endpoints: Iterable[Endpoint]) -> tuple[Endpoint, ...]:
            return tuple(endpoint for endpoint in endpoints if self._is_in_pod_network(endpoint.address))

        if not self.is_active or port.external is None or not select(port.list_all_endpoints()):
            return None
        return replace(
            port,
            endpoints=select(port.endpoints),
            endpoints_by_node=tuple((node, select(endpoints)) for node, endpoints in port.endpoints_by_node),
            external=replace(port.external, inside_endpoints=select(port.external.inside_endpoints)),
        )

    def _is_in_pod_network(self, text: str) -> bool:
        return (address := IPv4Address(text)) in self._addresses.pods and address != self._addresses.gateway

    def _is_reachable(self, address: str) -> bool:
        if self._is_in_pod_network(address):
            return True
        if IPv4Address(address) in self._addresses.services or is_local_address(address):
            return False
        return not find_interface(address, read_routes()).startswith(CONTAINER_BRIDGES)
