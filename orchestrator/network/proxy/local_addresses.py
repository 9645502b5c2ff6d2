"""Chooses the addresses of Services at which this machine answers, and makes them local."""

from collections.abc import Callable, Sequence
from functools import cache
from ipaddress import IPv4Address, IPv4Network

from actors import Clock
from orchestrator.health import BackgroundWork
from orchestrator.network.proxy.addresses import (
    ServiceAddresses,
    list_fixed_addresses,
)
from orchestrator.network.proxy.balancer_addresses import BalancerRole, choose_balancer_role
from orchestrator.network.proxy.nftables.bridges import find_interface, read_routes
from orchestrator.network.proxy.service_table import ServiceTable

ROUTE_WAIT_SECONDS = 15.0
"""How long a missing route to a pod may take to appear, after a start or after another program has removed it."""
SERVICE_ROUTES = BackgroundWork(
    "service-routes",
    "this machine does not answer at the addresses of some Services",
    "give the daemon the capability CAP_NET_ADMIN",
)


class LocalAddresses:
    def __init__(
        self,
        table: ServiceTable,
        routes: ServiceAddresses,
        pool: Sequence[IPv4Network],
        clock: Clock,
        schedule_retry: Callable[[], None],
    ) -> None:
        self._table = table
        self._routes = routes
        self._pool = pool
        self._clock = clock
        self._schedule_retry = schedule_retry
        self.hiding_services: set[str] = set()
        """The Services whose load balancers hide the addresses of clients."""
        self._route_deadlines: dict[str, float] = {}
        """When this machine stops waiting for routes and takes the address, by address of a load balancer."""
        self._fixed_addresses = list_fixed_addresses(self._routes.cidr)
        self._balancer_addresses: set[str] = set()
        self.addresses = set(self._fixed_addresses)
        """The ClusterIPs, the chosen addresses of load balancers, and the fixed addresses."""
        self._routed_addresses: set[str] = set()
        self._has_outdated_routes = False

    def update_addresses(self, changed_cluster_ips: set[str]) -> set[str]:
        """Follow a change of the table. Returns the addresses that the change may affect."""
        previous, self._balancer_addresses = self._balancer_addresses, self._choose_balancer_addresses()
        changed_addresses = changed_cluster_ips | (previous ^ self._balancer_addresses)
        for address in changed_addresses:
            is_used = address in self._table.cluster_ips.values or address in self._balancer_addresses
            self._has_outdated_routes |= is_used != (address in self._routed_addresses)
            if is_used:
                self.addresses.add(address)
            elif address not in self._fixed_addresses:
                self.addresses.discard(address)
        return changed_addresses

    async def route_addresses(self) -> None:
        if not self._has_outdated_routes:
            SERVICE_ROUTES.report_success()
            return
        desired = self._balancer_addresses.union(self._table.cluster_ips.values)
        try:
            await self._routes.set_addresses(desired)
        except OSError as error:
            SERVICE_ROUTES.report_failure(error)
            self._schedule_retry()
        else:
            self._routed_addresses, self._has_outdated_routes = desired, False
            SERVICE_ROUTES.report_success()

    def _choose_balancer_addresses(self) -> set[str]:
        """The addresses of load balancers for which this machine answers. Updates ``hiding_services``.

        The machine does not take an address from a neighbour just because a route is missing for a moment. Clients
        would stay with this machine after it has given the address back, for as long as it forwards their traffic.
        """
        get_routes, chosen, self.hiding_services = cache(read_routes), set(), set()
        now, deadlines, self._route_deadlines = self._clock.monotonic(), self._route_deadlines, {}
        for key, ports_by_address in self._table.balancer_ports.items():
            for address, ports in ports_by_address.items():
                is_in_pool = any(_is_in_network(address, network) for network in self._pool)
                role = choose_balancer_role(ports, lambda ip: find_interface(ip, get_routes()), is_in_pool=is_in_pool)
                if role is BalancerRole.AWAITS_ROUTES:
                    deadline = self._route_deadlines[address] = deadlines.get(address, now + ROUTE_WAIT_SECONDS)
                    if now < deadline and address not in self._routed_addresses:
                        self._schedule_retry()
                        continue
                    role = BalancerRole.HIDES_CLIENTS
                if role is not BalancerRole.SILENT:
                    chosen.add(address)
                if role is BalancerRole.HIDES_CLIENTS:
                    self.hiding_services.add(key)
                    self._schedule_retry()
        return chosen


def _is_in_network(address: str, network: IPv4Network) -> bool:
    return ":" not in address and IPv4Address(address) in network
