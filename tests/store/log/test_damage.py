"""Logs with gaps or a damaged snapshot, as the store, the check, the repair and a backup see them."""

import sqlite3
from contextlib import closing

import pytest

from orchestrator.store.backup import find_latest_log, load_log_state
from orchestrator.store.commands import WriteCommand, encode_command
from orchestrator.store.errors import ForeignLog, LogCorrupt
from orchestrator.store.log.repair import check_log, repair_log
from orchestrator.store.log.sqlite_log import SqliteLog
from orchestrator.store.mvcc.machine import StateMachine
from orchestrator.store.mvcc.snapshot import dump_snapshot
from orchestrator.store.protocol import Change
from orchestrator.store.raft.config import Membership, encode_config
from orchestrator.store.raft.entry import HardState, LogEntry, LogPosition

pytestmark = pytest.mark.real_loop


def puts(*indices, term=1):
    return [LogEntry(index, term, encode_command(WriteCommand(0, [Change(str(index), (b"",))]))) for index in indices]


async def write_log(path, batches, *, snapshot=0, commit=0, damage=""):
    """The snapshot is of term 1 and has no keys. ``damage`` is an SQL statement."""
    log = SqliteLog(path)
    await log.open()
    if snapshot:
        await log.save_snapshot(LogPosition(snapshot, 1), dump_snapshot(StateMachine()))
    for entries in batches:
        await log.append(HardState(2, 0, commit), entries)
    await log.close()
    with closing(sqlite3.connect(path, isolation_level=None)) as connection:
        connection.execute(damage)


@pytest.fixture
def path(tmp_path):
    return str(tmp_path / "log.sqlite")


@pytest.mark.parametrize(
    ("batches", "keys"),
    [
        pytest.param([puts(4, 5, 6)], ["6"], id="overlap"),
        pytest.param([puts(1, 2), puts(6)], ["6"], id="gap that the snapshot covers"),
        pytest.param([puts(6, 7, 8), puts(7, term=2)], ["6", "7"], id="replaced end"),
        pytest.param([[LogEntry(6, 1, encode_config(Membership((1,)))), *puts(7)]], ["7"], id="membership"),
        pytest.param([[]], [], id="no entries"),
        pytest.param([puts(1, 2), []], [], id="crash before the entries that a received snapshot covers are removed"),
    ],
)
async def test_the_entries_after_the_snapshot_count_also_after_a_repair(path, batches, keys):
    await write_log(path, batches, snapshot=5, commit=5)
    report = await check_log(path)
    assert (report.damage, report.keys) == ([], len(keys))
    assert (await repair_log(path)).dropped_rows == 0
    assert list((await load_log_state(path)).live) == keys


@pytest.mark.parametrize(
    ("second", "damage", "reason"),
    [
        (4, "", "expected entry 3, found entry 4"),
        (3, "UPDATE batches SET id = 3 WHERE id = 2", "expected row 2, found row 3"),
        (3, "UPDATE batches SET data = 7 WHERE id = 2", "expected bytes, found int"),
        (3, "UPDATE batches SET data = CAST(data || 'x' AS BLOB) WHERE id = 2", "the batch's end"),
    ],
)
async def test_a_damaged_row_is_reported_and_a_repair_keeps_the_earlier_rows(path, second, damage, reason):
    await write_log(path, [puts(1, 2), puts(second)], damage=damage)
    assert reason in (await check_log(path)).damage[0]
    report = await repair_log(path)
    assert (report.kept_entries, report.last_index, report.dropped_rows) == (2, 2, 1)


@pytest.mark.parametrize(
    ("entries", "damage", "reason"),
    [
        (puts(6), "DELETE FROM snapshots", "expected entry 1 or an older one"),
        (puts(6), "UPDATE snapshots SET term = 2", "the checksum of its row"),
        (puts(6), "DELETE FROM chunks", "expected a row, found none"),
        (puts(6), "UPDATE chunks SET data = 7", "expected bytes, found int"),
        (puts(6), "UPDATE chunks SET data = x'00'", "expected checksum"),
        ([], "UPDATE chunks SET data = x'00'", "expected checksum"),
    ],
)
async def test_a_damaged_snapshot_is_reported_and_cannot_be_repaired(path, entries, damage, reason):
    await write_log(path, [entries], snapshot=5, commit=5, damage=damage)
    assert reason in (await check_log(path)).damage[0]
    with pytest.raises(LogCorrupt, match="reaches entry 5"):
        await repair_log(path)


async def test_a_backup_omits_entries_that_contradict_the_snapshot(path):
    await write_log(path, [puts(5, term=2), puts(6, term=2)], snapshot=5)
    assert (await load_log_state(path)).live == {}


async def test_the_latest_log_is_the_readable_log_with_the_highest_term(tmp_path):
    longer, newer, foreign = (str(tmp_path / name) for name in "abc")
    await write_log(longer, [puts(1, 2)])
    await write_log(newer, [puts(1, term=2)])
    (tmp_path / "c").write_text("no database" * 100)
    latest, errors = await find_latest_log([longer, foreign, newer])
    assert (latest, [type(error) for error in errors]) == (newer, [ForeignLog])
    with pytest.raises(ForeignLog):
        await find_latest_log([foreign, foreign])


async def test_a_repair_ignores_the_files_of_an_interrupted_repair(path):
    await write_log(path, [puts(1)])
    await write_log(f"{path}.repaired", [], snapshot=5)
    await repair_log(path)
    assert list((await load_log_state(path)).live) == ["1"]
