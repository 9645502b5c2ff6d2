"""Checks and repairs a log while no store has it open.

``check_log`` reads everything that a store would read, and runs SQLite's own check of the file. ``repair_log`` copies
what is intact to a new file: the snapshot, and the entries before the first one that is damaged or missing. Later
entries are lost, although they were acknowledged. The damaged files are kept beside the new one.
"""

import os
import shutil
import sqlite3
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from zlib import crc32

import msgspec

from orchestrator.private_files import open_private_file, sync_directory
from orchestrator.store.commands import decode_command
from orchestrator.store.errors import LogCorrupt, LogFailed, LogFull
from orchestrator.store.log.batch import BatchDamaged, decode_batch
from orchestrator.store.log.encryption import EncryptedLog, Keyring
from orchestrator.store.log.file_lock import FileLock
from orchestrator.store.log.schema import DRIVER_ERRORS, FORMAT
from orchestrator.store.log.sqlite_log import SqliteLog
from orchestrator.store.log.upgrade import convert_legacy_batch, snapshot_checksum
from orchestrator.store.mvcc.machine import StateMachine
from orchestrator.store.mvcc.snapshot import SnapshotLoader, UnreadableSnapshot
from orchestrator.store.raft.config import CONFIG_MARKER
from orchestrator.store.raft.entry import HardState, LogEntry, LogPosition

LOG_FILE_SUFFIXES = ("", "-wal", ".mark")
"""The suffixes of the files that belong to a log. Its other files are created anew."""
MAX_DAMAGE_LINES = 10
"""The most lines of SQLite's integrity check that are reported."""


class CheckReport(msgspec.Struct, frozen=True):
    """The content of a log. ``damage`` is empty if the log is intact."""

    entries: int
    last_index: int
    snapshot: LogPosition
    revision: int
    keys: int
    torn_tail: str
    damage: list[str]
    format: int = FORMAT
    """The format of the file. A store upgrades an older one when it opens it."""


class RepairReport(msgspec.Struct, frozen=True):
    """A repair kept ``kept_entries`` entries, up to index ``last_index``, and lost ``dropped_rows`` rows.

    ``backup_path``: the old files' path.
    """

    kept_entries: int
    last_index: int
    dropped_rows: int
    reason: str
    backup_path: str


async def check_log(path: str, keys: Keyring | None = None) -> CheckReport:
    """Reads the whole log and reports any damage in the result.

    Raises ``LogLocked``, ``ForeignLog``, ``UnknownFormat``, ``KeyMissing``, ``LogFull``.
    """
    file = SqliteLog(path, read_only=True)
    log = EncryptedLog(file, keys)
    entries, position, torn_tail, damage = list[LogEntry](), LogPosition(), "", list[str]()
    revision = count = 0
    try:
        try:
            recovered = await log.open()
            entries, position, torn_tail = recovered.entries, recovered.snapshot, recovered.torn_tail
            revision, count = await _replay_log(log, position, entries)
        except LogFull:
            raise
        except (LogCorrupt, LogFailed, UnreadableSnapshot) as error:
            damage.append(str(error))
    finally:
        await log.close()
    damage += _run_integrity_check(path)
    last = entries[-1].index if entries else position.index
    return CheckReport(len(entries), last, position, revision, count, torn_tail, damage, file.format)


async def _replay_log(log: EncryptedLog, position: LogPosition, entries: list[LogEntry]) -> tuple[int, int]:
    """The revision and the number of keys that result from the log."""
    loader = SnapshotLoader()
    if position.index:
        async for chunk in log.read_snapshot():
            loader.add_chunk(chunk)
    machine = loader.finish() if position.index else StateMachine()
    for entry in entries:
        if entry.index <= position.index or entry.payload[:1] in (b"", CONFIG_MARKER):
            continue
        try:
            machine.apply(decode_command(entry.payload))
        except msgspec.MsgspecError as error:
            raise UnreadableSnapshot(f"entry {entry.index}: expected a command, found {error}") from error
    return machine.revision, len(machine.live)


def _connect_reader(path: str) -> closing[sqlite3.Connection]:
    """A connection that writes nothing, so that a full disk is not taken for damage."""
    connection = sqlite3.connect(path, isolation_level=None)
    connection.execute("PRAGMA locking_mode = EXCLUSIVE")  # The index of the WAL then stays in memory.
    connection.setconfig(sqlite3.SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, os.path.exists(path + "-wal"))
    return closing(connection)


def _run_integrity_check(path: str) -> list[str]:
    with _hold_log_lock(path), _connect_reader(path) as connection:
        try:
            lines = [row[0] for row in connection.execute(f"PRAGMA integrity_check({MAX_DAMAGE_LINES})")]
        except DRIVER_ERRORS as error:
            lines = [str(error)]
    return [] if lines == ["ok"] else [f"SQLite: {line}" for line in lines]


async def repair_log(path: str) -> RepairReport:
    """Replaces the log with a copy of its intact part.

    Raises ``LogCorrupt`` if nothing can be kept, because the snapshot before the first entry is lost.
    """
    with _hold_log_lock(path):
        backup_path = _back_up_files(path)
        intact = _IntactContent(path)
        new_path = path + ".repaired"
        _remove_log_files(new_path)
    log = SqliteLog(new_path)
    try:
        await log.open()
        if intact.snapshot_position.index:
            await log.save_snapshot(intact.snapshot_position, intact.chunks)
        last = intact.entries[-1].index if intact.entries else intact.snapshot_position.index
        state = HardState(intact.state.term, intact.state.vote, min(intact.state.commit, last))
        await log.append(state, intact.entries)
    finally:
        await log.close()
    with _hold_log_lock(path):
        _remove_log_files(path)
        os.replace(new_path, path)
        os.replace(new_path + ".mark", path + ".mark")
        _remove_log_files(new_path)
        sync_directory(Path(path).parent)
    return RepairReport(len(intact.entries), last, intact.dropped, intact.reason, backup_path)


class _IntactContent:
    """The content that can be read and matches its checksums."""

    def __init__(self, path: str) -> None:
        self.state, self.snapshot_position = HardState(), LogPosition()
        self.chunks: list[bytes] = []
        self.entries: list[LogEntry] = []
        self.dropped = 0
        self.reason = ""
        with _connect_reader(path) as connection:
            self._format = int(connection.execute("PRAGMA user_version").fetchone()[0])
            self._read_snapshot(connection)
            self._read_batches(connection)
        first = self.entries[0].index if self.entries else self.state.commit + 1
        expected_first = self.snapshot_position.index + 1
        if first > expected_first:
            raise LogCorrupt(
                path, "the snapshot", f"one that reaches entry {first - 1}", f"entries from {expected_first} gone"
            )

    def _read_snapshot(self, connection: sqlite3.Connection) -> None:
        """Finds the newest complete snapshot."""
        try:
            checksum_column = ", seal" if self._format > 1 else ""
            rows = list(
                connection.execute(f"SELECT id, at, term, chunks{checksum_column} FROM snapshots ORDER BY id DESC")
            )
            for row, index, term, count, *checksum in rows:
                if checksum_column and checksum != [snapshot_checksum(row, index, term, count)]:
                    continue
                sql = "SELECT seal, data FROM chunks WHERE snapshot = ? ORDER BY number"
                chunk_rows = list(connection.execute(sql, (row,)))
                if len(chunk_rows) == count and all(
                    crc32(data) == chunk_checksum for chunk_checksum, data in chunk_rows
                ):
                    self.snapshot_position, self.chunks = LogPosition(index, term), [data for _, data in chunk_rows]
                    return
        except Exception as error:
            self.reason = f"the snapshot: {error}"

    def _read_batches(self, connection: sqlite3.Connection) -> None:
        rows, expected, previous_checksum = 0, 0, None
        try:
            total = int(connection.execute("SELECT count(*) FROM batches").fetchone()[0])
        except DRIVER_ERRORS:
            total = 0
        try:
            for row, data in connection.execute("SELECT id, data FROM batches ORDER BY id"):
                if expected and row != expected:
                    raise BatchDamaged("the rows of batches", f"row {expected}", f"row {row}")
                if self._format < FORMAT:
                    data, _ = convert_legacy_batch(data, previous_checksum or 0)
                batch = decode_batch(data, previous_checksum)
                self._splice_entries(row, batch.first_index, batch.entries)
                self.state, previous_checksum = batch.state, batch.checksum
                rows, expected = rows + 1, row + 1
        except (BatchDamaged, *DRIVER_ERRORS, TypeError) as error:
            self.reason = str(error)
        self.dropped = max(0, total - rows)

    def _splice_entries(self, row: int, first: int, entries: list[LogEntry]) -> None:
        if not entries:
            return
        if self.entries and first > self.entries[-1].index + 1:
            if self.entries[-1].index > self.snapshot_position.index:
                raise BatchDamaged(f"row {row}", f"entry {self.entries[-1].index + 1}", f"entry {first}")
            self.entries.clear()
        self.entries = [entry for entry in self.entries if entry.index < first] + entries


def defragment(path: str) -> tuple[int, int]:
    """Shrinks the file to its minimum. Returns its bytes before and after. Raises ``LogLocked``, ``LogFailed``."""
    with _hold_log_lock(path):
        before = _total_file_size(path)
        try:
            with closing(sqlite3.connect(path, isolation_level=None)) as connection:
                connection.execute("PRAGMA synchronous = EXTRA")
                connection.execute("VACUUM")
                connection.execute("PRAGMA wal_checkpoint(TRUNCATE)")
        except DRIVER_ERRORS as error:
            raise LogFailed(path, "defrag", str(error)) from error
        return before, _total_file_size(path)


def _total_file_size(path: str) -> int:
    return sum(os.path.getsize(path + suffix) for suffix in ("", "-wal") if os.path.exists(path + suffix))


@contextmanager
def _hold_log_lock(path: str) -> Iterator[None]:
    lock = FileLock(path + ".lock")
    lock.acquire(path)
    try:
        yield
    finally:
        lock.release()


def _back_up_files(path: str) -> str:
    """Copies the files to an unused name and returns it."""
    number = 1
    while os.path.exists(f"{path}.damaged-{number}"):
        number += 1
    name = f"{path}.damaged-{number}"
    for suffix in LOG_FILE_SUFFIXES:
        if os.path.exists(path + suffix):
            with open(path + suffix, "rb") as source, open(name + suffix, "wb", opener=open_private_file) as copy:
                shutil.copyfileobj(source, copy)
    return name


def _remove_log_files(path: str) -> None:
    for suffix in (*LOG_FILE_SUFFIXES, "-shm", ".lock") if path.endswith(".repaired") else (*LOG_FILE_SUFFIXES, "-shm"):
        if os.path.exists(path + suffix):
            os.unlink(path + suffix)
