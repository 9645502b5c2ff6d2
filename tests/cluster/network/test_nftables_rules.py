"""What executes rules is created only for a cluster that has some."""

from pathlib import Path

from orchestrator.cluster.network.nftables_rules import RULES_DIRECTORY, LazyRulesWriter


class RecordingRulesWriter:
    def __init__(self) -> None:
        self.every: list[list[str]] = []

    async def install_rules(self, wanted: list[str], pods: list[str]) -> None:
        self.every.append(wanted)


async def test_it_is_created_with_the_first_rule(tmp_path: Path) -> None:
    writers: list[RecordingRulesWriter] = []
    lazy_writer = LazyRulesWriter(tmp_path, lambda: writers.append(RecordingRulesWriter()) or writers[0])
    await lazy_writer.install_rules([], [])
    assert writers == []
    for wanted in (["rule"], []):
        await lazy_writer.install_rules(wanted, [])
    assert writers[0].every == [["rule"], []]


async def test_it_is_created_for_what_a_killed_daemon_has_left(tmp_path: Path) -> None:
    (tmp_path / RULES_DIRECTORY).mkdir()
    recorded = RecordingRulesWriter()
    await LazyRulesWriter(tmp_path, lambda: recorded).install_rules([], [])
    assert recorded.every == [[]]
