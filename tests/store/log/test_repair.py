import os
import sqlite3
from collections.abc import Awaitable, Callable
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

from actors import Ref, System, child
from orchestrator.store.errors import LogCorrupt
from orchestrator.store.log.repair import check_log, defragment, repair_log
from orchestrator.store.log.sqlite_log import SqliteLog
from orchestrator.store.protocol import Batch, Change, Range
from orchestrator.store.store import Store

pytestmark = pytest.mark.real_loop
APPENDS = 10


async def with_store(path: Path, work: Callable[[Ref[Any]], Awaitable[Any]]) -> Any:
    async with System() as system:
        return await work(await system.spawn(child(Store, SqliteLog(path), name="store")))


async def fill(store: Ref[Any]) -> None:
    for number in range(APPENDS):
        await store.ask(Batch([Change(f"k/{number}", (b"x" * 100,))]))


async def list_keys(store: Ref[Any]) -> list[str]:
    return [value.key for value in (await store.ask(Range(""))).values]


@pytest.fixture
async def path(tmp_path: Path) -> Path:
    path = tmp_path / "log.sqlite"
    await with_store(path, fill)
    return path


def execute_sql(path: Path, sql: str, *parameters: Any) -> None:
    with closing(sqlite3.connect(path, isolation_level=None)) as connection:
        connection.execute(sql, parameters)


def read_file(path: Path) -> bytes:
    return path.read_bytes()


async def test_a_sound_log_is_said_to_be_sound(path: Path) -> None:
    report = await check_log(str(path))
    assert report.damage == []
    assert (report.keys, report.revision) == (APPENDS, APPENDS)


async def test_damage_is_named_and_changes_nothing(path: Path) -> None:
    execute_sql(path, "UPDATE batches SET data = zeroblob(90) WHERE id = 6")
    before = read_file(path)
    report = await check_log(str(path))
    assert "row 6" in report.damage[0]
    assert read_file(path) == before


async def test_a_repaired_log_has_everything_before_the_damage(path: Path, open_umask) -> None:
    execute_sql(path, "UPDATE batches SET data = zeroblob(90) WHERE id = 6")
    repair = await repair_log(str(path))
    assert "checksum" in repair.reason
    assert repair.dropped_rows > 0
    assert (await check_log(str(path))).damage == []
    remaining = await with_store(path, list_keys)
    assert remaining == sorted(f"k/{number}" for number in range(len(remaining)))
    assert 0 < len(remaining) < APPENDS
    assert read_file(Path(repair.backup_path))
    assert os.stat(repair.backup_path).st_mode & 0o777 == 0o600


async def test_a_log_without_its_end_is_accepted_by_a_repair(path: Path) -> None:
    execute_sql(path, "DELETE FROM batches WHERE id > 8")
    with pytest.raises(LogCorrupt, match="which was acknowledged"):
        await SqliteLog(path).open()
    await repair_log(str(path))
    assert len(await with_store(path, list_keys)) > 0


async def test_a_repaired_log_keeps_its_snapshot(path: Path) -> None:
    async def snapshot(store: Ref[Any]) -> None:
        await fill(store)

    await with_store(path, snapshot)
    from orchestrator.store.replication.replica import Replica

    replica = Replica(SqliteLog(path))
    await replica.open()
    while await replica.process_ready(lambda ready, done: None, lambda: None):
        pass
    await replica.take_snapshot()
    await replica.close()
    await with_store(path, fill)
    execute_sql(path, "UPDATE batches SET data = zeroblob(90) WHERE id = (SELECT max(id) FROM batches)")
    await repair_log(str(path))
    assert len(await with_store(path, list_keys)) == APPENDS


async def test_entries_whose_snapshot_is_gone_cannot_be_repaired(path: Path) -> None:
    execute_sql(path, "DELETE FROM batches WHERE id < 6")
    with pytest.raises(LogCorrupt, match="the snapshot"):
        await repair_log(str(path))


async def test_a_defragmented_log_is_smaller_and_has_the_same(path: Path) -> None:
    execute_sql(path, "CREATE TABLE waste AS SELECT zeroblob(1000000)")
    execute_sql(path, "DROP TABLE waste")
    before, after = defragment(str(path))
    assert after < before - 900_000
    assert len(await with_store(path, list_keys)) == APPENDS
