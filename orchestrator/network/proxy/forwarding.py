"""Divides the service ports between the kernel and the daemon's sockets, on a machine with nftables.

| frontend | served by |
|---|---|
| at a loopback address, such as a NodePort at 127.0.0.1 | a socket at the frontend |
| with an endpoint at a loopback address, such as the API server | the kernel, which sends the traffic to a relay |
| any other | the kernel alone, except for the shared frontends of ``entry_rules`` |

A *relay* is a forwarder of the userspace dataplane that listens at a free port of the Service's ClusterIP. The kernel
could send packets from or to a loopback address only with ``route_localnet``, which would expose all programs that
listen there.
"""

import errno
import socket
from collections.abc import Callable, Collection, Mapping
from contextlib import suppress
from dataclasses import dataclass, field, replace
from typing import Protocol

from orchestrator.network.changes import replace_entries, select_entries
from orchestrator.network.proxy.candidates import Endpoint
from orchestrator.network.proxy.dataplane import ListenFailure
from orchestrator.network.proxy.entry_rules import DnatPlan, PlanScope
from orchestrator.network.proxy.errors import RulesError
from orchestrator.network.proxy.node_ports import PortReservations
from orchestrator.network.proxy.service_ports import FORWARDED_PROTOCOLS, Frontend, ServicePort, is_routable

ServicePorts = Mapping[Frontend, ServicePort]
PodsByNode = Mapping[str, Collection[str]]


class DnatInstaller(Protocol):
    """Installs the kernel rules (DNAT) of a plan. Raises ``RulesError``."""

    async def install_rules(self, plan: DnatPlan, pods: PodsByNode, /) -> None: ...

    async def check_rules(self, plan: DnatPlan, pods: PodsByNode, /) -> None:
        """As ``install_rules``, but without effect."""


@dataclass(slots=True)
class _Division:
    """The parts of a ``DnatPlan``, and the sockets that the plan needs."""

    rules: dict[Frontend, ServicePort] = field(default_factory=dict)
    sockets: dict[Frontend, ServicePort] = field(default_factory=dict)
    relays: dict[Frontend, ServicePort] = field(default_factory=dict)
    shared: list[Frontend] = field(default_factory=list)
    private: list[Frontend] = field(default_factory=list)
    local_relays: dict[Frontend, Frontend] = field(default_factory=dict)
    failures: list[ListenFailure] = field(default_factory=list)
    dependent: list[Frontend] = field(default_factory=list)
    """The frontends whose rules depend on a relay or on the addresses of pods."""

    def build_plan(self, virtual_addresses: Collection[str], scope: PlanScope | None = None) -> DnatPlan:
        ports = list(self.rules.values())
        return DnatPlan(ports, virtual_addresses, self.shared, self.local_relays, self.private, scope)


class KernelForwarding:
    """Installs the rules of Services, and says which sockets the rules need.

    ``read_machine_addresses`` returns the addresses of this machine that are not those of Services.
    """

    is_active = True

    def __init__(
        self,
        installer: DnatInstaller,
        read_machine_addresses: Callable[[], Collection[str]],
        reservations: PortReservations,
    ) -> None:
        self._installer = installer
        self._read_machine_addresses = read_machine_addresses
        self._reservations = reservations
        self._machine_addresses: Collection[str] = ()
        self._routed_addresses: Collection[str] = ()
        self._relays: dict[tuple[Frontend, Frontend], Frontend] = {}
        """The address and port of each relay, by the frontend that it serves and the frontend at the ClusterIP."""
        self._installed = _Division()
        self._installed_pods: PodsByNode = {}

    def begin_sync(self, routed_addresses: Collection[str], open_sockets: Collection[Frontend]) -> set[str]:
        """``routed_addresses`` are the addresses that Podium makes local. A relay that is not open gets a new port.

        Returns the addresses that the machine has gained or lost.
        """
        previous, self._machine_addresses = self._machine_addresses, self._read_machine_addresses()
        self._routed_addresses = routed_addresses
        self._relays = {key: relay for key, relay in self._relays.items() if relay in open_sockets}
        return set(previous).symmetric_difference(self._machine_addresses)

    def list_recurring_frontends(self) -> list[Frontend]:
        """The frontends that the next scope must include, even if their Services have not changed."""
        failed = (failure.service_port.frontend for failure in self._installed.failures)
        return [*self._installed.shared, *self._installed.dependent, *self._installed.relays, *failed]

    async def install_rules(self, ports: ServicePorts, pods: PodsByNode, scope: PlanScope | None) -> None:
        """``ports`` are the service ports in ``scope``. Raises ``RulesError``; the previous rules then stay."""
        division, frontends = self._divide_ports(ports), scope.frontends if scope else None
        await self._installer.install_rules(self._build_plan(division, scope), pods)
        rules, sockets = self._installed.rules, self._installed.sockets
        replace_entries(rules, division.rules, frontends)
        replace_entries(sockets, division.sockets, frontends)
        self._installed, self._installed_pods = replace(division, rules=rules, sockets=sockets), pods
        self._reservations.release_others(rules, frontends)

    async def check_rules(self, ports: ServicePorts, pods: PodsByNode) -> None:
        await self._installer.check_rules(self._build_plan(self._divide_ports(ports), None), pods)

    def _build_plan(self, division: _Division, scope: PlanScope | None) -> DnatPlan:
        addresses = scope.addresses if scope else self._routed_addresses
        return division.build_plan(set(filter(self._is_virtual, addresses)), scope)

    def _is_virtual(self, address: str) -> bool:
        return address in self._routed_addresses and address not in self._machine_addresses and is_routable(address)

    def list_sockets(self, scope: Collection[Frontend] | None = None) -> dict[Frontend, ServicePort]:
        """The service ports in ``scope`` that the installed rules leave to the userspace dataplane, and all relays."""
        return {**select_entries(self._installed.sockets, scope), **self._installed.relays}

    def list_failures(self) -> list[ListenFailure]:
        """The service ports that have no rules, because their ports could not be reserved."""
        return self._installed.failures

    @property
    def needs_retry(self) -> bool:
        """Whether an external address belongs to another machine, from which it may move to this one."""
        return any(frontend.address not in self._machine_addresses for frontend in self._installed.shared)

    async def fall_back(self, ports: ServicePorts) -> dict[Frontend, ServicePort]:
        """After the kernel has refused the rules for ``ports``: the sockets that serve what the previous rules lack."""
        installed = self._installed
        self._reservations.release_others(installed.rules)
        # The rules in the kernel refuse the clients of such sockets, and those of an earlier daemon lead to its relays.
        with suppress(RulesError):
            await self._installer.install_rules(installed.build_plan(()), self._installed_pods)
        missing = (port for frontend, port in ports.items() if frontend not in installed.rules)
        return self.list_sockets() | {port.frontend: replace(port, uses_dnat=False) for port in missing}

    def may_bypass_policies(self, port: ServicePort) -> bool:
        """Whether a pod could use the listener of ``port`` to reach another pod as the node."""
        return True

    def follow_container(self) -> None:
        """A daemon that installs rules on its machine has no network container."""

    def close(self) -> None:
        """The rules stay, so that Services work without the daemon."""
        self._reservations.release_others(())

    def _divide_ports(self, ports: ServicePorts) -> _Division:
        division = _Division()
        for frontend, port in ports.items():
            if port.endpoints_by_node:
                division.dependent.append(frontend)
            if port.uses_dnat and port.external is None and self._is_virtual(frontend.address):
                division.rules[frontend] = port
            elif not is_routable(frontend.address) or not (port.uses_dnat or _can_have_relay(port)):
                division.sockets[frontend] = port
            else:
                try:
                    self._add_port(division, port)
                except OSError as error:
                    reason, code = error.strerror or str(error), error.errno or errno.EINVAL
                    division.failures.append(ListenFailure(port, reason, code))
        return division

    def _add_port(self, division: _Division, port: ServicePort) -> None:
        """Raises ``OSError`` if the port cannot be reserved."""
        frontend = port.frontend
        if port.external is not None and port.external.is_node_port:
            self._reservations.reserve(frontend)
        elif not self._is_virtual(frontend.address):
            division.shared.append(frontend)
            if frontend.address in self._machine_addresses and _can_have_relay(port):
                division.local_relays[frontend] = self._add_relay(division, port)
        if not port.uses_dnat:
            relay = self._add_relay(division, port)
            if port.external is None:
                division.private.append(frontend)
            port = ServicePort(frontend, port.service, (Endpoint(relay.address, relay.port),))
        division.rules[frontend] = port

    def _add_relay(self, division: _Division, port: ServicePort) -> Frontend:
        key = port.frontend, _get_cluster_frontend(port)
        while key not in self._relays:
            candidate = replace(_get_cluster_frontend(port), port=_find_free_port(port.frontend))
            if candidate not in self._relays.values():
                self._relays[key] = candidate
        relay = self._relays[key]
        division.relays[relay] = replace(port, frontend=relay)
        division.dependent.append(port.frontend)
        return relay


def _get_cluster_frontend(port: ServicePort) -> Frontend:
    return port.frontend if port.external is None else port.external.cluster_frontend


def _can_have_relay(port: ServicePort) -> bool:
    return port.frontend.protocol in FORWARDED_PROTOCOLS and is_routable(_get_cluster_frontend(port).address)


def _find_free_port(frontend: Frontend) -> int:
    """A port of the frontend's protocol and IP family that is free at all addresses. Raises ``OSError``."""
    family = socket.AF_INET6 if ":" in frontend.address else socket.AF_INET
    with socket.socket(family, socket.SOCK_STREAM if frontend.protocol == "TCP" else socket.SOCK_DGRAM) as probe:
        probe.bind(("", 0))
        return int(probe.getsockname()[1])
