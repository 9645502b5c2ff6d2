"""The only connection to an SQLite file. It has its own thread, but may make small writes on the caller's thread.

Switching to a thread and back takes as long as the fsync of a fast disk. A process that answers one client at a time is
therefore faster if it blocks on the disk itself (``Prompt``). A process with other work on its event loop should use
the thread.
"""

from __future__ import annotations

import time
from collections.abc import Awaitable, Callable, Iterable
from typing import Any, Protocol

import aiosqlite

PROMPT_BYTES = 16 << 10
"""The largest write on the caller's thread. A larger one would keep the loop from reading other requests."""
SLOW_SECONDS = 0.01
"""The duration above which a write counts as slow: on the caller's thread it blocks the event loop for too long."""
REST_WRITES = 64
"""After a slow write on the event loop, this many writes use the connection's thread instead. Each further slow write
doubles the number."""
MAX_REST_WRITES = 65_536
"""The limit for doubling ``REST_WRITES``: on a slow disk, one write in this many blocks the event loop."""


class Connection(Protocol):
    """The part of an aiosqlite connection in autocommit mode that the log uses. Raises ``sqlite3.Error``."""

    async def execute_fetchall(self, sql: str, parameters: Iterable[Any] | None = None) -> Iterable[Any]: ...

    async def close(self) -> None: ...


Connect = Callable[[str], Awaitable[Connection]]


async def connect(path: str) -> Connection:
    return await _unopened(path)


async def connect_prompt(path: str) -> Connection:
    """Open a connection for a process that does little besides serving the log."""
    return Prompt(await _unopened(path, check_same_thread=False))


def _unopened(path: str, **options: Any) -> aiosqlite.Connection:
    """A connection with a daemon thread, so that the process can exit with the log open, as after a stop timed out."""
    connection = aiosqlite.connect(path, isolation_level=None, **options)
    thread: Any = getattr(connection, "_thread", connection)  # before aiosqlite 0.22 the connection is the thread
    thread.daemon = True
    return connection


class Prompt:
    """A connection that can write on the caller's thread, but only while no call of ``execute_fetchall`` is running."""

    def __init__(self, connection: aiosqlite.Connection, monotonic: Callable[[], float] = time.monotonic) -> None:
        self._connection = connection
        self._monotonic = monotonic
        self._rest = 0
        self._next_rest = REST_WRITES
        self.execute_fetchall = connection.execute_fetchall
        self.close = connection.close

    def willing(self, size: int) -> bool:
        """Whether a write of ``size`` bytes should run on the caller's thread. To be called once for each write."""
        if self._rest:
            self._rest -= 1
            return False
        return size <= PROMPT_BYTES

    def execute_here(self, sql: str, parameters: tuple[Any, ...]) -> None:
        """Raises ``sqlite3.Error``."""
        begun = self._monotonic()
        self._connection._conn.execute(sql, parameters).close()
        if self._monotonic() - begun > SLOW_SECONDS:
            self._rest = self._next_rest
            self._next_rest = min(2 * self._next_rest, MAX_REST_WRITES)
        else:
            self._next_rest = REST_WRITES
