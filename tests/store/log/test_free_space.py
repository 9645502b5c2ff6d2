"""A log on a disk with little free space."""

import pytest

from orchestrator.store.errors import LogFull
from orchestrator.store.log import sqlite_log
from orchestrator.store.log.repair import check_log
from orchestrator.store.log.sqlite_log import SPARE_BYTES, SqliteLog
from orchestrator.store.raft.entry import HardState, LogEntry, LogPosition

pytestmark = [pytest.mark.slow, pytest.mark.real_loop]


def leave_free(monkeypatch, size):
    monkeypatch.setattr(sqlite_log, "measure_free_bytes", lambda directory: size)


async def test_a_snapshot_that_runs_out_of_room_leaves_the_old_one_and_no_chunk(tmp_path, monkeypatch):
    def fill_meanwhile():
        yield bytes(100_000)
        leave_free(monkeypatch, SPARE_BYTES)
        yield bytes(100_000)

    log = SqliteLog(tmp_path / "log")
    await log.open()
    await log.save_snapshot(LogPosition(1, 1), [b"old"])
    with pytest.raises(LogFull):
        await log.save_snapshot(LogPosition(2, 1), fill_meanwhile())
    assert await log._run_query("SELECT data FROM chunks") == [(b"old",)]
    assert await log.count_missing_bytes(50 << 20) > 50 << 20
    await log.append(HardState(1, 1, 1), [LogEntry(2, 1)])
    await log.close()


async def test_a_checkpoint_that_does_not_fit_is_not_begun_and_readers_need_no_space(tmp_path, monkeypatch):
    path, entry = tmp_path / "log", LogEntry(1, 1)
    log = SqliteLog(path, checkpoint_idle_bytes=0)
    await log.open()
    await log.append(HardState(1, 1, 0), [entry])
    size = path.stat().st_size
    leave_free(monkeypatch, 0)
    await log.checkpoint()
    assert path.stat().st_size == size
    await log.close()
    (tmp_path / "log-shm").unlink(missing_ok=True)
    (tmp_path / "log-shm").mkdir()  # The file cannot be created.
    report = await check_log(str(path))
    assert (report.entries, report.damage) == (1, [])
