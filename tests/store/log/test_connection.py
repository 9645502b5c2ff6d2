"""Small writes run on the caller's thread while the disk is fast, and on the connection's thread after a slow write."""

import subprocess
import sys
from pathlib import Path

import aiosqlite
import pytest

from orchestrator.store.errors import LogFailed
from orchestrator.store.log.connection import (
    BACKOFF_WRITES,
    MAX_INLINE_BYTES,
    SLOW_SECONDS,
    InlineWriteConnection,
    connect_inline,
)
from orchestrator.store.log.sqlite_log import SqliteLog
from orchestrator.store.raft.entry import HardState, LogEntry

pytestmark = pytest.mark.real_loop


class SteppingClock:
    """A clock that advances by ``seconds`` each time it is read."""

    def __init__(self) -> None:
        self.now = 0.0
        self.seconds = 0.0

    def monotonic(self) -> float:
        self.now += self.seconds
        return self.now


async def test_after_a_slow_write_the_thread_has_the_next_ones() -> None:
    clock = SteppingClock()
    connection = await aiosqlite.connect(":memory:", isolation_level=None, check_same_thread=False)
    inline = InlineWriteConnection(connection, clock.monotonic)
    try:
        assert inline.should_write_inline(MAX_INLINE_BYTES)
        assert not inline.should_write_inline(MAX_INLINE_BYTES + 1)
        clock.seconds = 2 * SLOW_SECONDS
        inline.execute_inline("CREATE TABLE rows (data)", ())
        assert [inline.should_write_inline(1) for _ in range(BACKOFF_WRITES + 1)] == [False] * BACKOFF_WRITES + [True]
        inline.execute_inline("INSERT INTO rows VALUES (1)", ())
        assert [inline.should_write_inline(1) for _ in range(2 * BACKOFF_WRITES + 1)] == [
            False
        ] * 2 * BACKOFF_WRITES + [True]
        clock.seconds = 0.0
        inline.execute_inline("INSERT INTO rows VALUES (1)", ())
        assert inline.should_write_inline(1)
    finally:
        await inline.close()


async def test_a_log_with_inline_writes_stores_all_appends_and_fails_as_any_other(tmp_path: Path) -> None:
    log = SqliteLog(tmp_path / "store.db", connect=connect_inline)
    await log.open()
    written = [LogEntry(index, 1, b"x" * (MAX_INLINE_BYTES if index % 3 == 0 else 100)) for index in range(1, 20)]
    for entry in written:
        await log.append(HardState(1, 1, 0), [entry])
    await log.close()
    assert (await log.open()).entries == written
    await log._run_query("DROP TABLE batches")
    with pytest.raises(LogFailed, match="no such table"):
        await log.append(HardState(1, 1, 0), [LogEntry(20, 1, b"")])
    with pytest.raises(LogFailed, match="no such table"):
        await log.append(HardState(1, 1, 0), [LogEntry(20, 1, b"")])
    await log.close()


def test_a_process_ends_although_nobody_has_closed_the_log(tmp_path: Path) -> None:
    program = (
        "import asyncio, sys; from orchestrator.store.log.connection import connect;"
        "connection = asyncio.run(connect(sys.argv[1]))"
    )
    result = subprocess.run(
        [sys.executable, "-c", program, str(tmp_path / "store.db")], capture_output=True, timeout=20
    )
    assert result.returncode == 0
