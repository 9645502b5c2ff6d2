"""Loads the DNAT rules of Services into the kernel. The rules stay when the daemon ends."""

import asyncio
from collections.abc import Awaitable, Callable, Collection, Hashable, Mapping
from dataclasses import replace
from pathlib import Path

from orchestrator.health import BackgroundWork
from orchestrator.network.changes import replace_entries
from orchestrator.network.proxy.candidates import Endpoint
from orchestrator.network.proxy.dnat_rules import build_dnat_ruleset
from orchestrator.network.proxy.entry_rules import DnatPlan, PodOrigin, build_address_fragment, build_service_ruleset
from orchestrator.network.proxy.nftables.bridges import BridgeNetfilter
from orchestrator.network.proxy.nftables.flows import AllowedDestinations, end_stale_flows, find_allowed_destinations
from orchestrator.network.proxy.nftables.kernel import NftablesTable
from orchestrator.network.proxy.nftables.ruleset import Ruleset
from orchestrator.network.proxy.nftables.timeouts import extend_close_wait_timeout
from orchestrator.network.proxy.nftables.union import RulesUpdate
from orchestrator.network.proxy.service_ports import Frontend, ServicePort

FLOW_REMOVAL = BackgroundWork(
    "udp-flows",
    "UDP clients may go on sending to endpoints that are gone",
    "load the kernel module nf_conntrack_netlink",
)

SAMPLE_PORT = ServicePort(Frontend("TCP", "192.0.2.1", 1), "sample/sample", (Endpoint("192.0.2.2", 1),))
"""Stands in for an empty list in a check, so that no Service is blamed if the kernel refuses all DNAT rules."""

EndFlows = Callable[[Mapping[Frontend, AllowedDestinations]], Awaitable[None]]


class NftablesDnatInstaller:
    def __init__(
        self,
        table: NftablesTable,
        bridges: BridgeNetfilter | None,
        end_flows: EndFlows = end_stale_flows,
        origin: PodOrigin | None = None,
        close_wait_sysctl: Path | None = None,
    ) -> None:
        self._close_wait_sysctl = close_wait_sysctl
        self._origin = origin or PodOrigin()
        self._table = table
        self._bridges = bridges
        self._end_flows = end_flows
        self._allowed: dict[Frontend, AllowedDestinations] = {}
        """The destinations of each UDP frontend in the installed rules."""
        self._unchecked: set[Frontend] = set()
        """The UDP frontends that may have stale flows."""
        self._fragments: dict[Frontend, tuple[ServicePort, Ruleset]] = {}
        self._checked_replacements = 0
        self._lock = asyncio.Lock()
        """Keeps the rules and ``_allowed`` from changing while flows are checked."""

    async def install_rules(self, plan: DnatPlan, pods: Mapping[str, Collection[str]]) -> None:
        """Install the rules of this plan.

        ``pods``: the addresses of each node's pods, for ``ServicePort.endpoints_by_node``.

        Raises ``RulesError``; the previous rules then stay.
        """
        # Replies from a pod on the same bridge must pass the rules too, or they arrive with the wrong source address.
        # Other endpoints may be behind a bridge of the user, which stays as it is.
        if self._bridges is not None:
            self._bridges.enable_for_pods(
                endpoint.address for port in plan.service_ports for endpoint in port.endpoints if endpoint.pod
            )
        async with self._lock:
            await self._table.update_rules(self._build_update(plan, pods))
            self._record_destinations(plan, pods)
        if self._close_wait_sysctl is not None:  # The sysctl exists once the first rules have loaded its module.
            extend_close_wait_timeout(self._close_wait_sysctl)
            self._close_wait_sysctl = None
        try:
            await self.end_stale_flows()
        except OSError as error:
            FLOW_REMOVAL.report_failure(error)  # The restorer notices the new rules, and tries again.
        else:
            FLOW_REMOVAL.report_success()

    @property
    def has_unchecked_flows(self) -> bool:
        return bool(self._unchecked)

    async def end_stale_flows(self) -> None:
        """End the flows that began under other rules, or while the table was missing. Raises ``OSError``."""
        async with self._lock:
            if self._checked_replacements != self._table.replacements:
                self._checked_replacements = self._table.replacements
                self._unchecked.update(self._allowed)
            if self._unchecked:
                await self._end_flows({key: self._allowed.get(key, AllowedDestinations()) for key in self._unchecked})
                self._unchecked.clear()

    def _build_update(self, plan: DnatPlan, pods: Mapping[str, Collection[str]]) -> RulesUpdate:
        """Each virtual address has a fragment, and so has each service port that does not depend on ``pods``."""
        scope = plan.scope
        built = {
            port.frontend: (port, self._build_fragment(port))
            for port in plan.service_ports
            if not port.endpoints_by_node
        }
        replace_entries(self._fragments, built, scope.frontends if scope else None)
        fragments: dict[Hashable, Ruleset | None] = dict.fromkeys((*scope.frontends, *scope.addresses) if scope else ())
        fragments.update((frontend, fragment) for frontend, (_, fragment) in built.items())
        fragments.update((address, build_address_fragment(address)) for address in plan.virtual_addresses)
        other_ports = [port for port in plan.service_ports if port.endpoints_by_node]
        base_plan = replace(plan, service_ports=other_ports, virtual_addresses=())
        fragments["base"] = build_service_ruleset(base_plan, pods, self._origin)
        return RulesUpdate(fragments, is_complete=scope is None)

    def _build_fragment(self, port: ServicePort) -> Ruleset:
        known = self._fragments.get(port.frontend)
        return known[1] if known and known[0] == port else build_dnat_ruleset([port], pod_ranges=self._origin.ranges)

    async def check_rules(self, plan: DnatPlan, pods: Mapping[str, Collection[str]]) -> None:
        """Raises ``RulesError`` if the kernel would refuse the rules. Changes nothing."""
        plan = replace(plan, service_ports=plan.service_ports or [SAMPLE_PORT])
        await self._table.check_rules(build_service_ruleset(plan, pods, self._origin))

    def _record_destinations(self, plan: DnatPlan, pods: Mapping[str, Collection[str]]) -> None:
        """Mark each UDP frontend that is new, has changed or is gone as unchecked."""
        allowed = {
            service_port.frontend: find_allowed_destinations(service_port, pods, self._origin.ranges)
            for service_port in plan.service_ports
            if service_port.frontend.protocol == "UDP"
        }
        scope = plan.scope.frontends if plan.scope else self._allowed.keys() | allowed.keys()
        self._unchecked.update(frontend for frontend in scope if self._allowed.get(frontend) != allowed.get(frontend))
        replace_entries(self._allowed, allowed, scope)
