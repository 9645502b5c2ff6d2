"""Logs of older formats can be read, and are upgraded completely or not at all."""

import sqlite3
from collections.abc import Iterable
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

from orchestrator.store.commands import WriteCommand, decode_command, encode_command
from orchestrator.store.errors import LogCorrupt, LogFailed
from orchestrator.store.log import upgrade
from orchestrator.store.log.batch import BatchDamaged
from orchestrator.store.log.connection import SqliteConnection, connect
from orchestrator.store.log.repair import check_log, repair_log
from orchestrator.store.log.schema import FORMAT
from orchestrator.store.log.sqlite_log import SqliteLog
from orchestrator.store.mvcc.machine import StateMachine
from orchestrator.store.mvcc.snapshot import dump_snapshot
from orchestrator.store.protocol import Change
from orchestrator.store.raft.entry import HardState, LogEntry, LogPosition
from tests.store.older import Append, encode_batch_2, write_log

pytestmark = pytest.mark.real_loop
OLDER_FORMATS = [1, 2]
ROWS = 2 * upgrade.UPGRADED_ROWS + 5


def entry(index: int, term: int = 1) -> LogEntry:
    return LogEntry(index, term, encode_command(WriteCommand(0, [Change(f"k/{index}", (b"v%d" % index,))])))


APPENDS: list[Append] = [
    (HardState(1, 1, 0), [entry(1), entry(2), entry(3)]),
    (HardState(2, 0, 2), []),
    (HardState(2, 2, 2), [entry(3, 2), entry(4, 2)]),
]
ENTRIES = [entry(1), entry(2), entry(3, 2), entry(4, 2)]


def snapshot_chunks() -> list[bytes]:
    """The chunks of a snapshot after the first entry."""
    machine = StateMachine()
    machine.apply(decode_command(entry(1).payload))
    return list(dump_snapshot(machine))


SNAPSHOT = (1, 1, snapshot_chunks())


def user_version(path: Path) -> int:
    with closing(sqlite3.connect(path)) as connection:
        return int(connection.execute("PRAGMA user_version").fetchone()[0])


def execute(path: Path, sql: str, *parameters: Any) -> None:
    with closing(sqlite3.connect(path, isolation_level=None)) as connection:
        connection.execute(sql, parameters)


@pytest.fixture
def path(tmp_path: Path) -> Path:
    return tmp_path / "log.sqlite"


@pytest.mark.parametrize("older", OLDER_FORMATS)
async def test_a_log_of_an_older_format_is_read_and_brought_to_this_one(path: Path, older: int) -> None:
    write_log(path, older, APPENDS, SNAPSHOT)
    for expected in (older, FORMAT):
        log = SqliteLog(path)
        recovered = await log.open()
        assert (recovered.state, recovered.snapshot, recovered.entries) == (
            HardState(2, 2, 2),
            LogPosition(1, 1),
            ENTRIES,
        )
        assert [chunk async for chunk in log.read_snapshot()] == SNAPSHOT[2]
        assert log.format == expected
        await log.close()
    assert user_version(path) == FORMAT


async def test_what_is_appended_after_an_upgrade_follows_it(path: Path) -> None:
    write_log(path, 2, APPENDS)
    log = SqliteLog(path)
    await log.open()
    await log.append(HardState(2, 2, 4), [entry(5, 2)])
    await log.close()
    recovered = await log.open()
    await log.close()
    assert recovered.entries == [*ENTRIES, entry(5, 2)]


async def test_more_rows_than_one_statement_rewrites_are_all_rewritten(path: Path) -> None:
    write_log(path, 2, [(HardState(1, 1, 0), [entry(index)]) for index in range(1, ROWS + 1)])
    log = SqliteLog(path)
    assert (await log.open()).entries == [entry(index) for index in range(1, ROWS + 1)]
    await log.close()


class FailingConnection:
    """A connection that fails after this number of statements, as on a full disk."""

    def __init__(self, connection: SqliteConnection, statements: int) -> None:
        self._connection = connection
        self._statements_left = statements

    async def execute_fetchall(self, sql: str, parameters: Iterable[Any] | None = None) -> Iterable[Any]:
        self._statements_left -= 1
        if self._statements_left < 0:
            raise sqlite3.OperationalError("database or disk is full")
        return await self._connection.execute_fetchall(sql, parameters or ())

    async def close(self) -> None:
        await self._connection.close()


@pytest.mark.parametrize("older", OLDER_FORMATS)
async def test_an_upgrade_that_ends_early_has_changed_nothing(path: Path, older: int) -> None:
    write_log(path, older, APPENDS, SNAPSHOT)
    failures = 0
    for statements in range(100):

        async def connect_failing(path: str, after: int = statements) -> SqliteConnection:
            return FailingConnection(await connect(path), after)

        log = SqliteLog(path, connect=connect_failing)
        try:
            await log.open()
            break
        except LogFailed:
            failures += 1
            if user_version(path) == FORMAT:
                break  # the upgrade was complete; a later statement failed
            assert user_version(path) == older
            assert (await check_log(str(path))).damage == []
        finally:
            await log.close()
    assert failures > 15
    assert (await check_log(str(path))).revision == 4


@pytest.mark.parametrize("older", OLDER_FORMATS)
async def test_a_check_says_the_format_and_leaves_it(path: Path, older: int) -> None:
    write_log(path, older, APPENDS)
    report = await check_log(str(path))
    assert (report.format, report.damage, report.entries, report.revision) == (older, [], 4, 4)
    assert user_version(path) == older


@pytest.mark.parametrize("older", OLDER_FORMATS)
async def test_damage_in_an_older_log_is_named_and_nothing_is_upgraded(path: Path, older: int) -> None:
    write_log(path, older, APPENDS)
    data = encode_batch_2(*APPENDS[2])
    execute(path, "UPDATE batches SET data = ? WHERE id = 3", data[:-1] + b"x")
    with pytest.raises(LogCorrupt, match="row 3, entry 4: expected checksum"):
        await SqliteLog(path).open()
    assert user_version(path) == older
    assert "entry 4" in (await check_log(str(path))).damage[0]


@pytest.mark.parametrize("older", OLDER_FORMATS)
async def test_an_older_log_is_repaired_into_this_format(path: Path, older: int) -> None:
    write_log(path, older, APPENDS, SNAPSHOT)
    execute(path, "UPDATE batches SET data = zeroblob(90) WHERE id = 3")
    repair = await repair_log(str(path))
    assert (repair.kept_entries, repair.last_index, repair.dropped_rows) == (3, 3, 1)
    log = SqliteLog(path)
    recovered = await log.open()
    await log.close()
    assert (recovered.snapshot, recovered.entries) == (LogPosition(1, 1), [entry(1), entry(2), entry(3)])
    assert user_version(path) == FORMAT


async def test_a_row_from_another_time_of_the_log_is_refused(path: Path) -> None:
    """This happens if a backup of the file is restored beside a newer ``-wal``. Each row is valid by itself."""
    log = SqliteLog(path)
    await log.open()
    for index in (1, 2, 3):
        await log.append(HardState(1, 1, index - 1), [entry(index)])
    await log.close()
    other = SqliteLog(path.parent / "other.sqlite")
    await other.open()
    await other.append(HardState(1, 1, 0), [LogEntry(1, 1, b"another one")])
    await other.append(HardState(1, 1, 1), [entry(2)])
    await other.close()
    with closing(sqlite3.connect(other.path)) as connection:
        ((data,),) = connection.execute("SELECT data FROM batches WHERE id = 2").fetchall()
    execute(path, "UPDATE batches SET data = ? WHERE id = 2", data)
    with pytest.raises(LogCorrupt, match="row 2, the batch's header: expected one that follows the checksum"):
        await log.open()


async def test_a_log_that_is_open_to_be_read_takes_nothing(path: Path) -> None:
    write_log(path, 2, APPENDS)
    log = SqliteLog(path, read_only=True)
    assert (await log.open()).entries == ENTRIES
    with pytest.raises(LogFailed, match="read only"):
        await log.append(HardState(2, 2, 4), [entry(5, 2)])
    await log.close()
    assert user_version(path) == 2


LEGACY_BATCH = encode_batch_2(HardState(), [entry(1)])


@pytest.mark.parametrize(
    ("data", "reason"),
    [
        (LEGACY_BATCH[:39], "expected 40 bytes"),
        (LEGACY_BATCH[:50], "24 bytes of header"),
        (LEGACY_BATCH[:-1], "a payload of"),
        (LEGACY_BATCH + b"x", "the batch's end"),
        (encode_batch_2(HardState(), [entry(1), entry(3)]), "expected index 2"),
    ],
    ids=["header", "entry", "payload", "end", "index"],
)
def test_a_malformed_batch_of_an_older_format_is_refused(data, reason) -> None:
    with pytest.raises(BatchDamaged, match=reason):
        upgrade.decode_legacy_batch(data)


async def test_a_damaged_snapshot_of_format_1_is_refused(path: Path) -> None:
    write_log(path, 1, APPENDS, SNAPSHOT)
    execute(path, "UPDATE snapshots SET term = 'text'")
    assert "expected three numbers" in (await check_log(str(path))).damage[0]


async def test_a_database_without_a_write_ahead_log_is_refused(path: Path) -> None:
    with pytest.raises(LogFailed, match="reads back as memory"):
        await SqliteLog(path, connect=lambda path: connect(":memory:")).open()
