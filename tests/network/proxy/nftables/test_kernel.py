"""A table in the kernel: what it loads, when a command fails, and after a killed daemon."""

import os
from pathlib import Path

import pytest

from orchestrator.network.proxy.errors import RulesError
from orchestrator.network.proxy.nftables.kernel import NftablesTable, TableSummary
from orchestrator.network.proxy.nftables.ruleset import Ruleset

DROP_RULES, ACCEPT_RULES = Ruleset(chains={"a": ("drop",)}), Ruleset(chains={"a": ("accept",)})


class RecordingLoader:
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
    loader = RecordingLoader()
    await NftablesTable("t", tmp_path, loader).set_rules(Ruleset())
    assert loader.commands == []
    assert os.listdir(tmp_path) == []


async def test_a_table_is_replaced_once_and_then_changed(tmp_path: Path) -> None:
    loader = RecordingLoader()
    table = NftablesTable("t", tmp_path, loader)
    for rules in (DROP_RULES, DROP_RULES, ACCEPT_RULES):
        await table.set_rules(rules)
    assert [text.startswith("add table inet t\ndelete table inet t\n") for text in loader.commands] == [True, False]


async def test_a_table_that_somebody_else_changed_is_replaced(tmp_path: Path) -> None:
    loader = RecordingLoader()
    table = NftablesTable("t", tmp_path, loader)
    await table.set_rules(DROP_RULES)
    loader.refuse = 1
    await table.set_rules(ACCEPT_RULES)
    assert "delete table" in loader.commands[-1]


async def test_refused_rules_are_tried_again(tmp_path: Path) -> None:
    loader = RecordingLoader()
    table = NftablesTable("t", tmp_path, loader)
    loader.refuse = 1
    with pytest.raises(RulesError, match="refused"):
        await table.set_rules(DROP_RULES)
    await table.set_rules(DROP_RULES)
    assert len(loader.commands) == 2


async def test_the_table_of_a_killed_daemon_is_removed_when_nothing_needs_it(tmp_path: Path) -> None:
    await NftablesTable("t", tmp_path, RecordingLoader()).set_rules(DROP_RULES)
    loader = RecordingLoader()
    later = NftablesTable("t", tmp_path, loader)
    await later.set_rules(Ruleset())
    await later.set_rules(Ruleset())
    assert loader.commands == ["add table inet t\ndelete table inet t\n"]


async def test_a_table_is_restored_only_if_it_lost_rules_or_was_created_again(tmp_path: Path) -> None:
    async def inspect(name: str) -> TableSummary:
        return found

    loader = RecordingLoader()
    table = NftablesTable("t", tmp_path, loader, inspect)
    assert not await table.restore_if_removed()
    await table.set_rules(DROP_RULES)
    for handle, rules, is_restored in (("7", 1, False), ("7", 0, True), ("8", 1, False), ("9", 1, True)):
        found = TableSummary(handle, rules)
        assert await table.restore_if_removed() is is_restored
    assert loader.commands == loader.commands[:1] * 3


async def test_a_refusal_does_not_make_the_next_change_replace_the_table(tmp_path: Path) -> None:
    loader = RecordingLoader()
    table = NftablesTable("t", tmp_path, loader)
    await table.set_rules(DROP_RULES)
    loader.refuse = 2
    with pytest.raises(RulesError, match="refused"):
        await table.set_rules(Ruleset(chains={"a": ("nonsense",)}))
    await table.set_rules(ACCEPT_RULES)
    assert "delete table" not in loader.commands[-1]


async def test_a_failed_load_is_undone_because_it_may_have_taken_effect(tmp_path: Path) -> None:
    async def inspect(name: str) -> TableSummary:
        return TableSummary("7", 1)

    loader = RecordingLoader()
    table = NftablesTable("t", tmp_path, loader, inspect)
    await table.set_rules(DROP_RULES)
    loader.refuse = 2
    with pytest.raises(RulesError, match="refused"):
        await table.set_rules(ACCEPT_RULES)
    assert await table.restore_if_removed()
    assert loader.commands[-1] == loader.commands[0]
