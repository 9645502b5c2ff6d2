"""One file of the recorded history: the whole state at its first revision, and the changes since.

The state is in chunks, the changes in blocks. For each key, the table ``iter_key_changes`` names the blocks to look at.
Keys are hashed there; if two have the same hash, one block more is read. A file without a row in the table ``about``
was not completed.
"""

import sqlite3
from collections import defaultdict
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from heapq import merge
from itertools import chain, groupby
from pathlib import Path
from zlib import crc32

from actors.durable.sqlite_lock import SqliteLock
from orchestrator.store.archive.blocks import PLAIN, BlockCodec
from orchestrator.store.errors import UnknownFormat
from orchestrator.store.mvcc.recent_changes import measure_change
from orchestrator.store.protocol import CommittedChange, Value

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
BLOCK_BYTES = 512 << 10
"""A block also ends when its values have this size, because each read and each addition handles the whole block."""
INSERT_ROWS = 64
"""The rows of one statement that adds to an index."""
MAX_CHARACTER = "\U0010ffff"
"""Sorts after every key."""


class ArchiveSegment:
    """One file. It begins with the state at ``revision`` and time ``timestamp``; ``through`` is its last revision."""

    def __init__(self, path: Path, blocks: BlockCodec) -> None:
        self.path = path
        self._blocks = blocks
        self._connection: sqlite3.Connection | None = None
        self._wal_lock = SqliteLock()
        self.revision = self.timestamp = self.through = 0
        self.state_bytes = 0
        # The changes of the last block, while it may grow.
        self._open_block: list[CommittedChange] = []

    @classmethod
    def create(cls, path: Path, blocks: BlockCodec, revision: int, timestamp: int) -> ArchiveSegment:
        """Create a segment file. The caller then adds the state with ``add_state`` and calls ``complete``."""
        path.touch(mode=0o600)
        segment = cls(path, blocks)
        segment.revision = segment.through = revision
        segment.timestamp = timestamp
        try:
            run = segment._open_database.execute
            run("PRAGMA journal_mode = WAL")
            run("BEGIN")
            run(f"PRAGMA application_id = {APPLICATION_ID}")
            run(f"PRAGMA user_version = {FORMAT}")
            for table in TABLES:
                run(table)
            run("COMMIT")
        except sqlite3.Error:
            segment.delete()
            raise
        segment._wal_lock.protect_wal(str(path))
        return segment

    @property
    def _open_database(self) -> sqlite3.Connection:
        if self._connection is None:
            self._connection = sqlite3.connect(self.path, isolation_level=None, check_same_thread=False)
            self._connection.execute(f"PRAGMA synchronous = {SYNCHRONOUS}")
            self._wal_lock.protect_wal(str(self.path))
        return self._connection

    def load(self) -> bool:
        """Reads the file's metadata. Returns False if it is incomplete. Raises ``UnknownFormat``, ``sqlite3.Error``."""
        file_format = int(self._open_database.execute("PRAGMA user_version").fetchone()[0])
        if file_format > FORMAT:
            raise UnknownFormat(str(self.path), file_format, FORMAT)
        row = self._open_database.execute("SELECT revision, at, through FROM about").fetchone() if file_format else None
        if row is None:
            return False
        self.revision, self.timestamp, self.through = row
        self.state_bytes = self._open_database.execute("SELECT coalesce(sum(length(data)), 0) FROM state").fetchone()[0]
        return True

    @property
    def size(self) -> int:
        """The bytes on disk."""
        return sum(file.stat().st_size for file in self._list_files())

    def finish(self) -> None:
        """Closes the segment for good, and merges SQLite's write-ahead log into its file."""
        self._open_block = []
        database = self._open_database
        self._wal_lock.release()
        database.execute("PRAGMA journal_mode = DELETE")
        self.close()

    def close(self) -> None:
        if self._connection is not None:
            self._wal_lock.release()
            self._connection.close()
            self._connection = None

    def delete(self) -> None:
        self.close()
        for file in self._list_files():
            file.unlink()

    def _list_files(self) -> list[Path]:
        return list(self.path.parent.glob(f"{self.path.name}*"))

    # Writing

    def add_state(self, values: Sequence[Value]) -> None:
        """Adds the next values of the initial state, in order of their keys."""
        first = values[0].key
        changes = [CommittedChange(value.mod_revision, 0, False, b"", value) for value in values]
        data = self._blocks.pack(changes, _chunk_associated_data(first))
        self._open_database.execute("INSERT INTO state VALUES (?, ?)", (first, data))
        self.state_bytes += len(data)

    def complete(self) -> None:
        self._open_database.execute("INSERT INTO about VALUES (?, ?, ?)", (self.revision, self.timestamp, self.through))

    def append(self, changes: Sequence[CommittedChange], through: int) -> None:
        """Adds the changes up to the revision ``through``. A transaction must not be split between two calls."""
        with self._write_through(through):
            if changes:
                self._write_block(changes)

    @contextmanager
    def _write_through(self, through: int) -> Iterator[None]:
        """A transaction after which the segment ends at the revision ``through``."""
        run = self._open_database.execute
        run("BEGIN")
        try:
            yield
            run("UPDATE about SET through = ?", (through,))
            run("COMMIT")
        except BaseException:
            self._open_block = []
            if self._open_database.in_transaction:
                run("ROLLBACK")
            raise
        self.through = through

    def _write_block(self, changes: Sequence[CommittedChange]) -> None:
        if len(self._open_block) >= BLOCK_CHANGES or sum(map(measure_change, self._open_block)) >= BLOCK_BYTES:
            self._open_block = []
        self._open_block = [*self._open_block, *changes]
        first, timestamp = self._open_block[0].revision, self._open_block[0].at
        if timestamp < self.timestamp:  # the change was committed while the initial state was being read
            self.timestamp = timestamp
            self._open_database.execute("UPDATE about SET at = ?", (timestamp,))
        data = self._blocks.pack(self._open_block, _block_associated_data(first))
        self._open_database.execute("INSERT OR REPLACE INTO blocks VALUES (?, ?, ?)", (first, timestamp, data))
        keys = {change.value.key for change in changes}
        self._insert_missing_rows("keys", [(key,) for key in keys])
        self._insert_missing_rows("changes", [(_hash_key(key), first) for key in keys])

    def _insert_missing_rows(self, table: str, rows: list[tuple[str | int, ...]]) -> None:
        """Inserts many rows with each statement, because each statement takes the GIL away from the event loop."""
        placeholders = f"({','.join('?' * len(rows[0]))})"
        statement = f"INSERT OR IGNORE INTO {table} VALUES {','.join([placeholders] * INSERT_ROWS)}"
        padded_rows = rows + [rows[-1]] * INSERT_ROWS  # One prepared statement then fits every group of rows.
        for start in range(0, len(rows), INSERT_ROWS):
            self._open_database.execute(statement, list(chain(*padded_rows[start : start + INSERT_ROWS])))

    def truncate_after(self, through: int) -> None:
        """Removes everything after the revision ``through``."""
        kept = [change for change in self._read_block_before("first", through) if change.revision <= through]
        with self._write_through(through):
            self._open_database.execute("DELETE FROM blocks WHERE first > ?", (through,))
            self._open_database.execute("DELETE FROM changes WHERE block > ?", (through,))
            self._open_block = []
            if kept:
                self._write_block(sorted(kept, key=lambda change: change.revision))

    def encrypt_plain_secrets(self) -> None:
        """Encrypts the chunks and blocks with Secrets that were recorded before the store had a key."""
        run = self._open_database.execute
        rows = self._iter_newly_encrypted_rows()
        if (first_row := next(rows, None)) is None:
            return
        run("PRAGMA secure_delete = ON")
        run("VACUUM")  # Free pages hold earlier versions of the blocks.
        for table, first, encrypted in chain([first_row], rows):
            run(f"UPDATE {table} SET data = ? WHERE first = ?", (encrypted, first))
        run("PRAGMA wal_checkpoint(TRUNCATE)").fetchall()

    def _iter_newly_encrypted_rows(self) -> Iterator[tuple[str, str | int, bytes]]:
        """The table, primary key and encrypted data of each chunk and block that holds a Secret in plaintext."""
        for prefix in self._blocks.encrypted_prefixes:
            for table, first, position in self._list_rows_with_prefix(prefix):
                query = f"SELECT data FROM {table} WHERE first = ? AND substr(data, 1, 1) = ?"
                rows = self._open_database.execute(query, (first, PLAIN)).fetchall()
                if rows and (encrypted := self._blocks.encrypt_plain_block(rows[0][0], position)):
                    yield table, first, encrypted

    def _list_rows_with_prefix(self, prefix: str) -> list[tuple[str, str | int, bytes]]:
        """The table, primary key and associated data of each chunk and block that may have a key with ``prefix``."""
        run, bounds = self._open_database.execute, (prefix, prefix + MAX_CHARACTER)
        keys = run("SELECT key FROM keys WHERE key >= ? AND key < ?", bounds).fetchall()
        blocks = {
            row[0] for (key,) in keys for row in run("SELECT block FROM changes WHERE key = ?", (_hash_key(key),))
        }
        return [
            *(("state", first, _chunk_associated_data(first)) for first in self._list_chunks(*bounds)),
            *(("blocks", first, _block_associated_data(first)) for first in sorted(blocks)),
        ]

    # Reading

    def values_at(self, keys: Sequence[str], revision: int) -> dict[str, Value]:
        """The values of ``keys`` at ``revision``. Missing keys are left out."""
        values: dict[str, Value] = {}
        unchanged: list[str] = []
        bounds = dict.fromkeys(keys, revision)
        while bounds:
            keys_by_block: defaultdict[int, list[str]] = defaultdict(list)
            for key, bound in bounds.items():
                keys_by_block[self._find_block_for_key(key, bound)].append(key)
            unchanged += keys_by_block.pop(0, [])
            bounds = {}
            for first, block_keys in keys_by_block.items():
                changes = self._read_block(first)
                last = {change.value.key: change for change in changes if change.revision <= revision}
                for key in block_keys:
                    change = last.get(key)
                    if change is None:
                        bounds[key] = first - 1
                    elif not change.deleted:
                        values[key] = change.value
        return values | self._read_initial_values(unchanged)

    def iter_keys(self, prefix: str, after: str, before: str) -> Iterator[str]:
        """The keys between ``after`` and ``before`` (both exclusive) that existed at some revision, in order."""
        low, high = max(prefix, after), min(before or MAX_CHARACTER, prefix + MAX_CHARACTER)
        changed = self._open_database.execute(
            "SELECT key FROM keys WHERE key >= ? AND key < ? ORDER BY key", (low, high)
        )
        all_keys = merge((row[0] for row in changed), self._iter_initial_keys(low, high))
        return (key for key, _ in groupby(all_keys) if key != after)

    def iter_key_changes(self, key: str, before: int) -> Iterator[CommittedChange]:
        """The changes of ``key`` before the revision ``before``, the newest first."""
        first = self._find_block_for_key(key, before - 1)
        while first:
            block_changes = [
                change for change in self._read_block(first) if change.value.key == key and change.revision < before
            ]
            yield from reversed(block_changes)
            first = self._find_block_for_key(key, first - 1)

    def list_changes_until(self, revision: int) -> list[CommittedChange]:
        """The changes up to ``revision``, newest first, from only the block that contains that revision."""
        changes = [change for change in self._read_block_before("first", revision) if change.revision <= revision]
        return sorted(changes, key=lambda change: -change.revision)

    def initial_value(self, key: str) -> Value | None:
        """The value of ``key`` in the state with which the segment begins."""
        return self._read_initial_values([key]).get(key)

    def find_last_change(self, *, revision: int = 0, timestamp: int = 0) -> tuple[int, int]:
        """Revision and time of the last change up to ``revision``, or up to the time ``timestamp``."""
        column, limit = ("first", revision) if revision else ("at", timestamp)
        latest = self.revision, self.timestamp
        for change in self._read_block_before(column, limit):
            if change.revision <= (revision or self.through) and (revision or change.at <= timestamp):
                latest = max(latest, (change.revision, change.at))
        return latest

    def _read_block_before(self, column: str, limit: int) -> list[CommittedChange]:
        """The last block whose first revision or time is not after ``limit``."""
        row = self._open_database.execute(
            f"SELECT first FROM blocks WHERE {column} <= ? AND first <= ? ORDER BY first DESC LIMIT 1",
            (limit, self.through),
        ).fetchone()
        return self._read_block(row[0]) if row else []

    def _find_block_for_key(self, key: str, revision: int) -> int:
        """The last block up to ``revision`` that may have changes of ``key``; 0: none."""
        row = self._open_database.execute(
            "SELECT max(block) FROM changes WHERE key = ? AND block <= ?", (_hash_key(key), min(revision, self.through))
        ).fetchone()
        return row[0] or 0

    def _read_block(self, first: int) -> list[CommittedChange]:
        data = self._open_database.execute("SELECT data FROM blocks WHERE first = ?", (first,)).fetchone()[0]
        changes = self._blocks.unpack(data, _block_associated_data(first), f"{self.path}, revision {first}")
        return [change for change in changes if change.revision <= self.through]

    def _read_initial_values(self, keys: Sequence[str]) -> dict[str, Value]:
        """The values of ``keys`` in the state with which the segment begins."""
        keys_by_chunk: defaultdict[str, set[str]] = defaultdict(set)
        for key in keys:
            row = self._open_database.execute(
                "SELECT first FROM state WHERE first <= ? ORDER BY first DESC LIMIT 1", (key,)
            ).fetchone()
            if row:
                keys_by_chunk[row[0]].add(key)
        return {
            change.value.key: change.value
            for first, chunk_keys in keys_by_chunk.items()
            for change in self._read_state_chunk(first)
            if change.value.key in chunk_keys
        }

    def _list_chunks(self, low: str, high: str) -> list[str]:
        """The first keys of the state's chunks that may have keys from ``low`` to before ``high``."""
        begin = self._open_database.execute("SELECT max(first) FROM state WHERE first <= ?", (low,)).fetchone()[0] or ""
        firsts = self._open_database.execute(
            "SELECT first FROM state WHERE first >= ? AND first < ? ORDER BY first", (begin, high)
        )
        return [first for (first,) in firsts]

    def _iter_initial_keys(self, low: str, high: str) -> Iterator[str]:
        for first in self._list_chunks(low, high):
            yield from (change.value.key for change in self._read_state_chunk(first) if low <= change.value.key < high)

    def _read_state_chunk(self, first: str) -> list[CommittedChange]:
        data = self._open_database.execute("SELECT data FROM state WHERE first = ?", (first,)).fetchone()[0]
        return self._blocks.unpack(data, _chunk_associated_data(first), f"{self.path}, key {first}")


def _hash_key(key: str) -> int:
    return crc32(key.encode())


def _chunk_associated_data(first: str) -> bytes:
    return b"state " + first.encode()


def _block_associated_data(first: int) -> bytes:
    return b"block %d" % first
