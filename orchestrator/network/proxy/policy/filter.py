"""Executes the rules of policies in the kernel."""

from __future__ import annotations

from collections.abc import Iterable

from orchestrator.network.proxy.errors import RulesError
from orchestrator.network.proxy.nftables.bridges import BridgeNetfilter
from orchestrator.network.proxy.nftables.kernel import NftablesTable
from orchestrator.network.proxy.nftables.ruleset import Ruleset
from orchestrator.network.proxy.nftables.union import RulesUpdate


class PodFilter:
    def __init__(self, table: NftablesTable, bridges: BridgeNetfilter) -> None:
        self._table = table
        self._bridges = bridges

    async def install_rules(self, update: RulesUpdate | None, pods: Iterable[str]) -> None:
        await self._table.update_rules(update or RulesUpdate({}))
        missing = self._bridges.enable_for_pods(pods)
        if missing:
            raise RulesError(f"no network of this machine has the pod at {missing[0]}")

    async def check_rules(self, rules: Ruleset | None, pods: Iterable[str]) -> None:
        await self._table.check_rules(rules or Ruleset())
