"""The only connection to an SQLite file. It has its own thread, but may make small writes on the caller's thread.

Switching to a thread and back takes as long as the fsync of a fast disk. A process that answers one client at a time is
therefore faster if it blocks on the disk itself (``InlineWriteConnection``). A process with other work on its event
loop should use the thread.
"""

import time
from collections.abc import Awaitable, Callable, Iterable
from typing import Any, Protocol

import aiosqlite

MAX_INLINE_BYTES = 16 << 10
"""The largest write on the caller's thread. A larger one would keep the loop from reading other requests."""
SLOW_SECONDS = 0.01
"""The duration above which a write counts as slow: on the caller's thread it blocks the event loop for too long."""
BACKOFF_WRITES = 64
"""After a slow write on the event loop, this many writes use the connection's thread instead. Each further slow write
doubles the number."""
MAX_BACKOFF_WRITES = 65_536
"""The limit for doubling ``BACKOFF_WRITES``: on a slow disk, one write in this many blocks the event loop."""


class SqliteConnection(Protocol):
    """The part of an aiosqlite connection in autocommit mode that the log uses. Raises ``sqlite3.Error``."""

    async def execute_fetchall(self, sql: str, parameters: Iterable[Any] | None = None) -> Iterable[Any]: ...

    async def close(self) -> None: ...


Connect = Callable[[str], Awaitable[SqliteConnection]]


async def connect(path: str) -> SqliteConnection:
    return await _create_connection(path)


async def connect_inline(path: str) -> SqliteConnection:
    """Open a connection for a process that does little besides serving the log."""
    return InlineWriteConnection(await _create_connection(path, check_same_thread=False))


def _create_connection(path: str, **options: Any) -> aiosqlite.Connection:
    """A connection with a daemon thread, so that the process can exit with the log open, as after a stop timed out."""
    connection = aiosqlite.connect(path, isolation_level=None, **options)
    thread: Any = getattr(connection, "_thread", connection)  # before aiosqlite 0.22 the connection is the thread
    thread.daemon = True
    return connection


class InlineWriteConnection:
    """A connection that can write on the caller's thread, but only while no call of ``execute_fetchall`` is running."""

    def __init__(self, connection: aiosqlite.Connection, monotonic: Callable[[], float] = time.monotonic) -> None:
        self._connection = connection
        self._monotonic = monotonic
        self._backoff_writes = 0
        self._next_backoff_writes = BACKOFF_WRITES
        self.execute_fetchall = connection.execute_fetchall
        self.close = connection.close

    def should_write_inline(self, size: int) -> bool:
        """Whether a write of ``size`` bytes should run on the caller's thread. To be called once for each write."""
        if self._backoff_writes:
            self._backoff_writes -= 1
            return False
        return size <= MAX_INLINE_BYTES

    def execute_inline(self, sql: str, parameters: tuple[Any, ...]) -> None:
        """Executes a statement on the caller's thread. Raises ``sqlite3.Error``."""
        start = self._monotonic()
        self._connection._conn.execute(sql, parameters).close()
        if self._monotonic() - start > SLOW_SECONDS:
            self._backoff_writes = self._next_backoff_writes
            self._next_backoff_writes = min(2 * self._next_backoff_writes, MAX_BACKOFF_WRITES)
        else:
            self._next_backoff_writes = BACKOFF_WRITES
