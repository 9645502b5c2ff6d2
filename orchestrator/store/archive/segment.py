"""One file of the recorded history: the whole state at its first revision, and the changes since.

The state is in chunks, the changes in blocks. For each key, the table ``changes`` names the blocks to look at. Keys are
hashed there; if two have the same hash, one block more is read. A file without a row in the table ``about`` was not
completed.
"""

from __future__ import annotations

import sqlite3
from collections import defaultdict
from collections.abc import Iterator, Sequence
from heapq import merge
from itertools import groupby
from pathlib import Path
from zlib import crc32

from orchestrator.store.archive.blocks import Blocks
from orchestrator.store.errors import UnknownFormat
from orchestrator.store.protocol import Committed, Value

APPLICATION_ID = 0x506F4869
"""``PoHi``: SQLite stores this number in the file to identify the application."""
FORMAT = 1
TABLES = (
    "CREATE TABLE about (revision INTEGER NOT NULL, at INTEGER NOT NULL, through INTEGER NOT NULL)",
    "CREATE TABLE state (first TEXT PRIMARY KEY, data BLOB NOT NULL)",
    "CREATE TABLE blocks (first INTEGER PRIMARY KEY, at INTEGER NOT NULL, data BLOB NOT NULL)",
    "CREATE TABLE keys (key TEXT PRIMARY KEY) WITHOUT ROWID",
    "CREATE TABLE changes (key INTEGER NOT NULL, block INTEGER NOT NULL, PRIMARY KEY (key, block)) WITHOUT ROWID",
)
SYNCHRONOUS = "NORMAL"
"""A power cut may lose the last changes, which are then fetched from the store again, but cannot corrupt the file."""
BLOCK_CHANGES = 256
"""New changes are added to the last block until it has this many. Reading a block takes about a millisecond."""
LAST_TEXT = "\U0010ffff"
"""Sorts after every key."""


class Segment:
    """One file. It begins with the state at ``revision`` and time ``at``; ``through`` is its last revision."""

    def __init__(self, path: Path, blocks: Blocks) -> None:
        self.path = path
        self._blocks = blocks
        self._connection: sqlite3.Connection | None = None
        self.revision = self.at = self.through = 0
        self.state_bytes = 0
        # The changes of the last block, while it may grow.
        self._growing: list[Committed] = []

    @classmethod
    def create(cls, path: Path, blocks: Blocks, revision: int, at: int) -> Segment:
        """Create a segment file. The caller then adds the state with ``add_state`` and calls ``complete``."""
        path.touch(mode=0o600)
        made = cls(path, blocks)
        made.revision = made.through = revision
        made.at = at
        run = made._database.execute
        run("PRAGMA journal_mode = WAL")
        run("BEGIN")
        run(f"PRAGMA application_id = {APPLICATION_ID}")
        run(f"PRAGMA user_version = {FORMAT}")
        for table in TABLES:
            run(table)
        run("COMMIT")
        return made

    @property
    def _database(self) -> sqlite3.Connection:
        if self._connection is None:
            self._connection = sqlite3.connect(self.path, isolation_level=None, check_same_thread=False)
            self._connection.execute(f"PRAGMA synchronous = {SYNCHRONOUS}")
        return self._connection

    def load(self) -> bool:
        """Reads the file's metadata. Returns False if it is incomplete. Raises ``UnknownFormat``, ``sqlite3.Error``."""
        found = int(self._database.execute("PRAGMA user_version").fetchone()[0])
        if found > FORMAT:
            raise UnknownFormat(str(self.path), found, FORMAT)
        row = self._database.execute("SELECT revision, at, through FROM about").fetchone() if found else None
        if row is None:
            return False
        self.revision, self.at, self.through = row
        self.state_bytes = self._database.execute("SELECT coalesce(sum(length(data)), 0) FROM state").fetchone()[0]
        return True

    @property
    def size(self) -> int:
        """The bytes on disk."""
        return sum(file.stat().st_size for file in self._files())

    def finish(self) -> None:
        """Closes the segment for good, and merges SQLite's write-ahead log into its file."""
        self._growing = []
        self._database.execute("PRAGMA journal_mode = DELETE")
        self.close()

    def close(self) -> None:
        if self._connection is not None:
            self._connection.close()
            self._connection = None

    def delete(self) -> None:
        self.close()
        for file in self._files():
            file.unlink()

    def _files(self) -> list[Path]:
        return list(self.path.parent.glob(f"{self.path.name}*"))

    # Writing

    def add_state(self, values: Sequence[Value]) -> None:
        """Adds the next values of the initial state, in order of their keys."""
        first = values[0].key
        changes = [Committed(value.mod_revision, 0, False, b"", value) for value in values]
        data = self._blocks.pack(changes, _chunk_place(first))
        self._database.execute("INSERT INTO state VALUES (?, ?)", (first, data))
        self.state_bytes += len(data)

    def complete(self) -> None:
        self._database.execute("INSERT INTO about VALUES (?, ?, ?)", (self.revision, self.at, self.through))

    def append(self, changes: Sequence[Committed], through: int) -> None:
        """Adds the changes up to the revision ``through``. A transaction must not be split between two calls."""
        run = self._database.execute
        run("BEGIN")
        try:
            if changes:
                self._add(changes)
            run("UPDATE about SET through = ?", (through,))
            run("COMMIT")
        except BaseException:
            self._growing = []
            if self._database.in_transaction:
                run("ROLLBACK")
            raise
        self.through = through

    def _add(self, changes: Sequence[Committed]) -> None:
        if len(self._growing) >= BLOCK_CHANGES:
            self._growing = []
        self._growing = [*self._growing, *changes]
        first, at = self._growing[0].revision, self._growing[0].at
        if at < self.at:  # the change was committed while the initial state was being read
            self.at = at
            self._database.execute("UPDATE about SET at = ?", (at,))
        data = self._blocks.pack(self._growing, _block_place(first))
        self._database.execute("INSERT OR REPLACE INTO blocks VALUES (?, ?, ?)", (first, at, data))
        keys = {change.value.key for change in changes}
        self._database.executemany("INSERT OR IGNORE INTO keys VALUES (?)", [(key,) for key in keys])
        self._database.executemany("INSERT OR IGNORE INTO changes VALUES (?, ?)", [(_hash(key), first) for key in keys])

    def cut(self, through: int) -> None:
        """Hides everything after the revision ``through``."""
        self._database.execute("UPDATE about SET through = ?", (through,))
        self.through = through

    # Reading

    def values(self, keys: Sequence[str], revision: int) -> dict[str, Value]:
        """The values of ``keys`` at ``revision``. Missing keys are left out."""
        found: dict[str, Value] = {}
        unchanged: list[str] = []
        bounds = dict.fromkeys(keys, revision)
        while bounds:
            wanted: defaultdict[int, list[str]] = defaultdict(list)
            for key, bound in bounds.items():
                wanted[self._block_of(key, bound)].append(key)
            unchanged += wanted.pop(0, [])
            bounds = {}
            for first, here in wanted.items():
                changes = self._block(first)
                last = {change.value.key: change for change in changes if change.revision <= revision}
                for key in here:
                    change = last.get(key)
                    if change is None:
                        bounds[key] = first - 1
                    elif not change.deleted:
                        found[key] = change.value
        return found | self._standing(unchanged)

    def keys(self, prefix: str, after: str, before: str) -> Iterator[str]:
        """The keys between ``after`` and ``before`` (both exclusive) that existed at some revision, in order."""
        low, high = max(prefix, after), min(before or LAST_TEXT, prefix + LAST_TEXT)
        changed = self._database.execute("SELECT key FROM keys WHERE key >= ? AND key < ? ORDER BY key", (low, high))
        both = merge((row[0] for row in changed), self._standing_keys(low, high))
        return (key for key, _ in groupby(both) if key != after)

    def changes(self, key: str, before: int) -> Iterator[Committed]:
        """The changes of ``key`` before the revision ``before``, the newest first."""
        first = self._block_of(key, before - 1)
        while first:
            here = [change for change in self._block(first) if change.value.key == key and change.revision < before]
            yield from reversed(here)
            first = self._block_of(key, first - 1)

    def until(self, revision: int) -> list[Committed]:
        """The changes up to ``revision``, newest first, from only the block that contains that revision."""
        found = [change for change in self._around("first", revision) if change.revision <= revision]
        return sorted(found, key=lambda change: -change.revision)

    def first_value(self, key: str) -> Value | None:
        """The value of ``key`` in the state with which the segment begins."""
        return self._standing([key]).get(key)

    def moment(self, *, revision: int = 0, at: int = 0) -> tuple[int, int]:
        """Revision and time of the last change up to ``revision``, or up to the time ``at``."""
        column, limit = ("first", revision) if revision else ("at", at)
        found = self.revision, self.at
        for change in self._around(column, limit):
            if change.revision <= (revision or self.through) and (revision or change.at <= at):
                found = max(found, (change.revision, change.at))
        return found

    def _around(self, column: str, limit: int) -> list[Committed]:
        """The last block whose first revision or time is not after ``limit``."""
        row = self._database.execute(
            f"SELECT first FROM blocks WHERE {column} <= ? AND first <= ? ORDER BY first DESC LIMIT 1",
            (limit, self.through),
        ).fetchone()
        return self._block(row[0]) if row else []

    def _block_of(self, key: str, revision: int) -> int:
        """The last block up to ``revision`` that may have changes of ``key``; 0: none."""
        row = self._database.execute(
            "SELECT max(block) FROM changes WHERE key = ? AND block <= ?", (_hash(key), min(revision, self.through))
        ).fetchone()
        return row[0] or 0

    def _block(self, first: int) -> list[Committed]:
        data = self._database.execute("SELECT data FROM blocks WHERE first = ?", (first,)).fetchone()[0]
        changes = self._blocks.unpack(data, _block_place(first), f"{self.path}, revision {first}")
        return [change for change in changes if change.revision <= self.through]

    def _standing(self, keys: Sequence[str]) -> dict[str, Value]:
        """The values of ``keys`` in the state with which the segment begins."""
        wanted: defaultdict[str, set[str]] = defaultdict(set)
        for key in keys:
            row = self._database.execute(
                "SELECT first FROM state WHERE first <= ? ORDER BY first DESC LIMIT 1", (key,)
            ).fetchone()
            if row:
                wanted[row[0]].add(key)
        return {
            change.value.key: change.value
            for first, here in wanted.items()
            for change in self._chunk(first)
            if change.value.key in here
        }

    def _standing_keys(self, low: str, high: str) -> Iterator[str]:
        begin = self._database.execute("SELECT max(first) FROM state WHERE first <= ?", (low,)).fetchone()[0] or ""
        firsts = self._database.execute(
            "SELECT first FROM state WHERE first >= ? AND first < ? ORDER BY first", (begin, high)
        )
        for (first,) in firsts:
            yield from (change.value.key for change in self._chunk(first) if low <= change.value.key < high)

    def _chunk(self, first: str) -> list[Committed]:
        data = self._database.execute("SELECT data FROM state WHERE first = ?", (first,)).fetchone()[0]
        return self._blocks.unpack(data, _chunk_place(first), f"{self.path}, key {first}")


def _hash(key: str) -> int:
    return crc32(key.encode())


def _chunk_place(first: str) -> bytes:
    return b"state " + first.encode()


def _block_place(first: int) -> bytes:
    return b"block %d" % first
