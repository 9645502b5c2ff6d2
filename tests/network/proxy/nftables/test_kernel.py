"""A table in the kernel: what it loads, when a command fails, and after a killed daemon."""

from __future__ import annotations

import os
from pathlib import Path

import pytest

from orchestrator.network.proxy.errors import RulesError
from orchestrator.network.proxy.nftables.kernel import NftablesTable
from orchestrator.network.proxy.nftables.ruleset import Ruleset

ONE, TWO = Ruleset(chains={"a": ("drop",)}), Ruleset(chains={"a": ("accept",)})


class Loads:
    """Records commands, and refuses as many as ``refuse`` says."""

    def __init__(self) -> None:
        self.commands: list[str] = []
        self.refuse = 0

    async def __call__(self, commands: str) -> None:
        self.commands.append(commands)
        if self.refuse:
            self.refuse -= 1
            raise RulesError("refused")


async def test_a_cluster_without_rules_never_calls_the_program(tmp_path: Path) -> None:
    loads = Loads()
    await NftablesTable("t", tmp_path, loads).set_rules(Ruleset())
    assert loads.commands == []
    assert os.listdir(tmp_path) == []


async def test_a_table_is_replaced_once_and_then_changed(tmp_path: Path) -> None:
    loads = Loads()
    table = NftablesTable("t", tmp_path, loads)
    for rules in (ONE, ONE, TWO):
        await table.set_rules(rules)
    assert [text.startswith("add table inet t\ndelete table inet t\n") for text in loads.commands] == [True, False]


async def test_a_table_that_somebody_else_changed_is_replaced(tmp_path: Path) -> None:
    loads = Loads()
    table = NftablesTable("t", tmp_path, loads)
    await table.set_rules(ONE)
    loads.refuse = 1
    await table.set_rules(TWO)
    assert "delete table" in loads.commands[-1]


async def test_refused_rules_are_tried_again(tmp_path: Path) -> None:
    loads = Loads()
    table = NftablesTable("t", tmp_path, loads)
    loads.refuse = 1
    with pytest.raises(RulesError, match="refused"):
        await table.set_rules(ONE)
    await table.set_rules(ONE)
    assert len(loads.commands) == 2


async def test_the_table_of_a_killed_daemon_is_removed_when_nothing_needs_it(tmp_path: Path) -> None:
    await NftablesTable("t", tmp_path, Loads()).set_rules(ONE)
    loads = Loads()
    later = NftablesTable("t", tmp_path, loads)
    await later.set_rules(Ruleset())
    await later.set_rules(Ruleset())
    assert loads.commands == ["add table inet t\ndelete table inet t\n"]
