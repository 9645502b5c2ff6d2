"""Keeps the state of actors in an SQLite file.

The layout has a version, ``PRAGMA user_version``. To change it, raise ``VERSION`` and add a migration from the version
before to ``MIGRATIONS``; files of all earlier versions must open.
"""

import asyncio
import os
import sqlite3
import tempfile
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from pathlib import Path
from typing import Any

from actors.durable.sqlite_lock import SqliteLock, describe_holder, replace_unless_open
from actors.durable.store import Change, Stored, compute_prefix_end
from actors.errors import StoreFailed

APPLICATION = 0x41435452
"""``PRAGMA application_id`` of the files: "ACTR"."""
VERSION = 1
MIGRATIONS: dict[int, str] = {
    0: """
    CREATE TABLE states (key TEXT PRIMARY KEY, state BLOB NOT NULL);
    CREATE TABLE events (key TEXT, number INTEGER, event BLOB NOT NULL, PRIMARY KEY (key, number)) WITHOUT ROWID;
    """
}
"""The statements that lead from each version to the next. A new file has version 0."""
BLOB_BYTES = 1 << 20
"""A larger state is no argument of a statement, which would be copied while no other thread can run."""
OLDEST_SQLITE = (3, 33, 0)
"""The first version with the table ``sqlite_schema``."""
LOCK_SECONDS = 5.0
"""Time for another process that is ending to release the file."""
LOCK_POLL_SECONDS = 0.05
IN_USE = "another process or system uses it"
SYSTEM_REMEDY = (
    "start one system at its first use, not on import, because a reloader or a rerun runs a module again, and give "
    "several processes a PostgresStore or an EtcdStore"
)


class SqliteStore:
    """An SQLite file. One process at a time can open it, as two would overwrite each other's states."""

    _in_use_remedy = SYSTEM_REMEDY

    def __init__(self, path: str | Path) -> None:
        self.path = str(path)
        self._connection: sqlite3.Connection
        self._thread: ThreadPoolExecutor | None = None
        self._lock = SqliteLock()
        self._is_reader = False

    async def open(self) -> None:
        """Open the file, or create it readable only by its owner. Raises ``StoreFailed``."""
        if sqlite3.sqlite_version_info < OLDEST_SQLITE:
            oldest, found = (".".join(map(str, version)) for version in (OLDEST_SQLITE, sqlite3.sqlite_version_info))
            remedy = "use a Python with a newer SQLite"
            raise StoreFailed(self.path, f"expected SQLite {oldest} or newer, found SQLite {found}; {remedy}")
        if not hasattr(asyncio.get_running_loop(), "wall_time"):  # A loop with virtual time has no threads.
            self._thread = ThreadPoolExecutor(1, f"actors store {self.path}")
        try:
            await self._run_in_thread(self._open_connection)
        except StoreFailed:
            self._end_thread()
            raise
        except asyncio.CancelledError:
            if self._thread is not None:  # The thread still opens the file.
                self._thread.submit(self._close_connection)
            self._end_thread()
            raise

    async def _open_for_reading(self) -> None:
        """Open a file that exists, and change nothing in it. Raises ``StoreFailed``."""
        if not os.path.isfile(self.path):  # noqa: ASYNC240
            raise StoreFailed(self.path, "there is no such file")
        self._is_reader = True
        try:
            await self.open()
        except StoreFailed as failure:
            if os.access(self.path, os.W_OK) or failure.cause.startswith(IN_USE):
                raise
            cause = "this user may not write the file, which its lock needs; run as its owner, or read a copy"
            raise StoreFailed(self.path, f"{failure.cause}; {cause}") from failure
        finally:
            self._is_reader = False

    async def load(self, keys: Sequence[str]) -> list[Stored]:
        """The state of each of ``keys`` and the events after it."""
        return await self._run_in_thread(lambda: list(map(self._select_state, keys)))

    async def scan(self, prefix: str) -> list[tuple[str, bytes]]:
        """The keys that begin with ``prefix``, in order, with their states."""
        return await self._run_in_thread(self._select_by_prefix, prefix)

    async def commit(self, changes: Sequence[Change]) -> None:
        """Store all ``changes`` in one transaction and wait for the disk."""
        await self._run_in_thread(self._write_changes, changes)

    async def close(self) -> None:
        """Release the file."""
        await self._run_in_thread(self._close_connection)
        self._end_thread()

    async def _list_stored_keys(self, prefix: str, after: str, limit: int) -> list[str]:
        select = """SELECT key FROM states WHERE key > :after AND key < :end
            UNION SELECT key FROM events WHERE key > :after AND key < :end ORDER BY key LIMIT :limit"""
        bounds = {"after": after, "end": compute_prefix_end(prefix), "limit": limit}
        return await self._run_in_thread(lambda: [key for (key,) in self._connection.execute(select, bounds)])

    async def _back_up(self, path: str | Path) -> None:
        try:
            await self._run_in_thread(self._write_backup, path)
        except OSError as error:
            raise StoreFailed(self.path, f"no backup was written to {path}: {error.strerror}") from error

    async def _run_in_thread[T](self, function: Callable[..., T], *args: Any) -> T:
        try:
            if self._thread is None:
                return function(*args)
            return await asyncio.get_running_loop().run_in_executor(self._thread, function, *args)
        except (sqlite3.Error, OverflowError) as error:
            raise StoreFailed(self.path, str(error)) from error

    def _end_thread(self) -> None:
        if self._thread is not None:
            self._thread.shutdown(wait=False)

    def _lock_file(self) -> bool:
        """Create and lock the file. Returns False if the locking is left to SQLite."""
        if self.path in ("", ":memory:") or self.path.startswith("file:") or os.name != "posix":
            return False
        with suppress(OSError):  # SQLite would create a file that all users can read. Its journals get this mode.
            Path(os.path.realpath(self.path)).touch(mode=0o600, exist_ok=False)
        for remaining_attempts in range(round(LOCK_SECONDS / LOCK_POLL_SECONDS), -1, -1):
            try:
                self._lock.acquire_exclusive(self.path)
            except BlockingIOError:
                time.sleep(LOCK_POLL_SECONDS if remaining_attempts else 0.0)
            except OSError:  # The file system lacks such locks, or SQLite reports why the file cannot be opened.
                return False
            else:
                return True
        raise self._build_in_use_error()

    def _build_in_use_error(self) -> StoreFailed:
        holder = describe_holder(self.path)
        cause = f"{IN_USE}: {holder}" if holder else IN_USE
        return StoreFailed(self.path, f"{cause}; {self._in_use_remedy}")

    def _open_connection(self) -> None:
        is_locked = self._lock_file()
        # SQLite's own locks would conflict with that lock, and the VFS unix-none takes no locks.
        name = f"{Path(self.path).absolute().as_uri()}?vfs=unix-none" if is_locked else self.path
        try:
            self._connection = sqlite3.connect(
                name, timeout=LOCK_SECONDS, isolation_level=None, check_same_thread=False, uri=is_locked
            )
            self._lock_and_configure()
        except BaseException:
            self._close_connection()
            raise

    def _close_connection(self) -> None:
        try:
            if hasattr(self, "_connection"):
                self._connection.close()
        finally:
            self._lock.release()

    def _write_backup(self, path: str | Path) -> None:
        target = Path(path).resolve()
        (_, _, source), *_ = self._connection.execute("PRAGMA database_list")
        is_journal = target.name.endswith("-wal") and Path(str(target).removesuffix("-wal")).is_file()
        refusal = StoreFailed(self.path, f"the backup would replace {target}, a store that has not been closed")
        if str(target) == source or is_journal or Path(f"{target}-wal").exists():
            raise refusal
        with tempfile.TemporaryDirectory(prefix=f".{target.name}.", dir=target.parent) as folder:
            unfinished = Path(folder, target.name)
            unfinished.touch(mode=0o600)
            with closing(sqlite3.connect(unfinished)) as copy:
                self._connection.backup(copy)
                copy.execute("PRAGMA journal_mode = DELETE")
            if not replace_unless_open(unfinished, target):
                raise refusal
        if os.name == "posix":
            directory = os.open(target.parent, os.O_RDONLY)
            try:
                os.fsync(directory)
            finally:
                os.close(directory)

    def _lock_and_configure(self) -> None:
        run = self._connection.execute
        run("PRAGMA locking_mode = EXCLUSIVE")
        try:
            run("SELECT 1 FROM sqlite_schema LIMIT 0" if self._is_reader else "BEGIN EXCLUSIVE")
        except sqlite3.OperationalError as error:
            if error.sqlite_errorcode == sqlite3.SQLITE_BUSY:
                raise self._build_in_use_error() from error
            raise
        if self._is_reader:
            if not self._read_version():
                raise StoreFailed(self.path, "it is empty")
            return
        with self._connection:
            self._migrate_schema()
        run("PRAGMA journal_mode = WAL")
        run("PRAGMA synchronous = FULL")

    def _read_version(self) -> int:
        run = self._connection.execute
        ((application,),) = run("PRAGMA application_id")
        ((version,),) = run("PRAGMA user_version")
        ((tables,),) = run("SELECT count(*) FROM sqlite_schema")
        if application != APPLICATION and (application or version or tables):
            raise StoreFailed(self.path, "it is the database of another program")
        if version > VERSION:
            raise StoreFailed(self.path, f"its layout {version} is newer than this library, which knows {VERSION}")
        return int(version)

    def _migrate_schema(self) -> None:
        run = self._connection.execute
        for step in range(self._read_version(), VERSION):
            for statement in MIGRATIONS[step].split(";"):
                run(statement)
        run(f"PRAGMA application_id = {APPLICATION}")
        run(f"PRAGMA user_version = {VERSION}")

    def _select_state(self, key: str) -> Stored:
        run = self._connection.execute
        state = None
        for (row,) in run("SELECT rowid FROM states WHERE key = ?", (key,)).fetchall():
            with self._connection.blobopen("states", "state", row, readonly=True) as blob:
                state = blob.read()  # Unlike a query, it copies a large state only once, and lets other threads run.
        events = run("SELECT event FROM events WHERE key = ? ORDER BY number", (key,)).fetchall()
        return Stored(state, [event for (event,) in events])

    def _select_by_prefix(self, prefix: str) -> list[tuple[str, bytes]]:
        return self._connection.execute(
            "SELECT key, state FROM states WHERE key >= ? AND key < ? ORDER BY key",
            (prefix, compute_prefix_end(prefix)),
        ).fetchall()

    def _write_blob(self, key: str, state: bytes) -> None:
        insert = "INSERT OR REPLACE INTO states (key, state) VALUES (?, zeroblob(?))"
        row = self._connection.execute(insert, (key, len(state))).lastrowid
        with self._connection.blobopen("states", "state", row or 0) as blob:
            blob.write(state)

    def _write_changes(self, changes: Sequence[Change]) -> None:
        replaced = [change for change in changes if change.state is not None]
        states = [(change.key, change.state) for change in replaced if change.state]
        erased = [(change.key,) for change in replaced if not change.state]
        events = [
            (change.key, number, event)
            for change in changes
            for number, event in enumerate(change.events, change.first)
        ]
        execute_many = self._connection.executemany
        self._connection.execute("BEGIN IMMEDIATE")
        with self._connection:
            execute_many("DELETE FROM events WHERE key = ?", [(change.key,) for change in replaced])
            execute_many("DELETE FROM states WHERE key = ?", erased)
            small = [(key, state) for key, state in states if len(state) <= BLOB_BYTES]
            execute_many("INSERT OR REPLACE INTO states (key, state) VALUES (?, ?)", small)
            for key, state in states:
                if len(state) > BLOB_BYTES:
                    self._write_blob(key, state)
            execute_many("INSERT OR REPLACE INTO events (key, number, event) VALUES (?, ?, ?)", events)
