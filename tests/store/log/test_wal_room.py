"""The disk space that a log holds for its appends."""

import os

import pytest

from orchestrator.store.log.sqlite_log import SqliteLog
from orchestrator.store.log.wal import has_wal_room
from orchestrator.store.raft.entry import HardState, LogEntry


@pytest.mark.slow
@pytest.mark.real_loop
@pytest.mark.skipif(not hasattr(os, "posix_fallocate"), reason="this system cannot allocate disk space")
async def test_the_room_ends_before_the_file_has_to_grow(tmp_path):
    log, wal = SqliteLog(tmp_path / "log", room_bytes=1 << 20, checkpoint_idle_bytes=0), tmp_path / "log-wal"
    await log.open()
    index = 0
    while has_wal_room(str(wal)):
        index += 1
        await log.append(HardState(1, 1, 0), [LogEntry(index, 1, bytes(50_000))])
    assert (index > 10, wal.stat().st_size) == (True, 1 << 20)
    await log.checkpoint()
    await log.append(HardState(1, 1, 0), [LogEntry(index + 1, 1)])
    assert has_wal_room(str(wal))
    await log.close()


@pytest.mark.parametrize("size", [0, 8, 1 << 16])
def test_a_file_without_a_header_has_room_unless_it_is_empty(tmp_path, size):
    (tmp_path / "log-wal").write_bytes(bytes(size))
    assert has_wal_room(str(tmp_path / "log-wal")) == bool(size)
