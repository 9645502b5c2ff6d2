"""Executes the rules of policies in the kernel."""

from collections.abc import Iterable

from orchestrator.network.proxy.errors import CannotEnforceError, RulesError
from orchestrator.network.proxy.nftables.bridges import BridgeNetfilter
from orchestrator.network.proxy.nftables.kernel import NftablesTable
from orchestrator.network.proxy.nftables.ruleset import Ruleset
from orchestrator.network.proxy.nftables.union import RulesUpdate
from orchestrator.network.proxy.policy.rules import build_bridge_fragment


class PodFilter:
    def __init__(self, table: NftablesTable, bridges: BridgeNetfilter) -> None:
        self._table = table
        self._bridges = bridges

    async def install_rules(self, update: RulesUpdate | None, pods: Iterable[str]) -> None:
        try:
            missing = self._bridges.enable_for_pods(pods)
            problem = f"no network of this machine has the pod at {missing[0]}" if missing else ""
        except RulesError as error:
            problem = str(error)
        if update is not None and (bridges := self._bridges.pod_bridges):
            update = update._replace(fragments={**update.fragments, "bridges": build_bridge_fragment(bridges)})
        await self._table.update_rules(update or RulesUpdate({}))
        if problem:
            raise CannotEnforceError(problem)

    async def check_rules(self, rules: Ruleset | None, pods: Iterable[str]) -> None:
        await self._table.check_rules(rules or Ruleset())
