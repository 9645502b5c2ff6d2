"""The log in an SQLite file, through aiosqlite. Each append is one statement and one fsync on a single connection.

A group commit is one row of ``batches`` (see ``batch``), written in autocommit mode, so that the statement is the
transaction. It takes one call to the connection's thread, which is shielded: a cancelled caller leaves no transaction
open. The WAL is checkpointed by ``checkpoint``, never by an append. The file never has a second connection.

On a full disk, a statement is rolled back and raises ``LogFull``. A checkpoint or a snapshot that cannot be completed
would only take space from the appends, so neither begins unless it fits.

Beside the file are its lock (``.lock``) and the number of the last acknowledged row (``.mark``, see ``watermark``).
"""

import asyncio
import os
from collections import deque
from collections.abc import AsyncIterator, Coroutine, Iterable
from contextlib import suppress
from itertools import islice, takewhile
from pathlib import Path
from typing import Any
from zlib import crc32

from actors.durable.sqlite_lock import SqliteLock
from actors.patterns.tasks import RequestTasks
from orchestrator.private_files import create_private_directory, open_private_file, sync_directory
from orchestrator.store.errors import LogCorrupt, LogFailed, LogFull
from orchestrator.store.free_space import measure_free_bytes
from orchestrator.store.log.batch import AppendBatch, BatchDamaged, decode_batch, encode_batch
from orchestrator.store.log.connection import Connect, InlineWriteConnection, SqliteConnection, connect
from orchestrator.store.log.file_lock import FileLock
from orchestrator.store.log.interface import LogStatistics, RecoveredLog
from orchestrator.store.log.schema import DRIVER_ERRORS, FORMAT, prepare_database, to_log_error
from orchestrator.store.log.upgrade import snapshot_checksum
from orchestrator.store.log.wal import WalTail, allocate_wal, inspect_wal
from orchestrator.store.log.watermark import Watermark
from orchestrator.store.raft.entry import HardState, LogEntry, LogPosition

CHECKPOINT_IDLE_BYTES = 4 << 20
"""Once the WAL has grown by this many bytes, the next idle period is used for a checkpoint.

A checkpoint takes some 4 ms, or 10 ms for three times as many bytes, and delays all requests that arrive meanwhile.
"""
CHECKPOINT_BYTES = 8 << 20
"""The growth of the WAL after which a checkpoint is made between two appends, even if there is no idle period."""
RESERVED_BYTES = 16 << 20
"""The initial size of the WAL, if reserved. It needs no more as long as checkpoints can use idle periods."""
SPARE_BYTES = 4 << 20
"""The free space that a snapshot leaves on the disk, so that appends go on."""
WAL_INDEX_BYTES = 1 << 20
"""Room for the file in which SQLite indexes the WAL. A reader on a fuller disk keeps that index in memory."""
PAGE_BYTES = 4096
FRAME_BYTES = PAGE_BYTES + 24
"""A page in the WAL, with its header."""
STEP_BYTES = 1 << 20
"""Bytes of the log removed by one statement, which delays the next append by some milliseconds."""
STEP_CHUNKS = 2
"""The number of snapshot chunks removed by one statement: about ``STEP_BYTES`` in total."""
ROW_BYTES = 1 << 10
"""The cost of removing a small row, expressed in bytes."""
UNKNOWN_SIZE = 1 << 62
"""The default ``size`` of a write. It is so large that the write never runs on the caller's thread."""
READ_ROWS = 256
"""The number of rows of ``batches`` read at a time when the log is opened."""


class SqliteLog:
    """A ``StoreLog`` in the file ``path``. Its directory is created if it does not exist.

    ``read_only``: nothing is appended, and the file stays unchanged, even in an older format. ``reserved_bytes``: the
    initial size of the WAL (syncing a file that grows takes nearly twice as long). ``room_bytes``: the disk space that
    is allocated for the WAL without writing it, so that appends go on when other programs fill the disk.
    """

    def __init__(
        self,
        path: str | os.PathLike[str],
        *,
        read_only: bool = False,
        checkpoint_idle_bytes: int = CHECKPOINT_IDLE_BYTES,
        reserved_bytes: int = 0,
        room_bytes: int = 0,
        connect: Connect = connect,
    ) -> None:
        self.path = os.fspath(path)
        self._directory = os.path.dirname(os.path.abspath(self.path))
        self.format = FORMAT
        """The format of the file when it was opened. It is upgraded to this version's."""
        self._read_only = read_only
        self._checkpoint_idle_bytes = checkpoint_idle_bytes
        self._reserved_bytes = reserved_bytes
        self._room_bytes = room_bytes
        self._connect = connect
        self._lock = FileLock(self.path + ".lock")
        self._wal_lock = SqliteLock()
        self._watermark = Watermark(self.path + ".mark")
        self._connection: SqliteConnection | None = None
        self._running = RequestTasks(Exception)
        self._failed: LogFailed | None = None
        self._reset_state()

    def _reset_state(self) -> None:
        # Row id, index of the last entry, number of entries and bytes of each batch. A batch without entries has the
        # index of the last entry before it.
        self._rows: deque[tuple[int, int, int, int]] = deque()
        self._entries = 0
        self._bytes = 0
        self._appends = 0
        # Row id and number of chunks of the current snapshot.
        self._snapshot = (0, 0)
        self._bytes_since_checkpoint = 0
        # The last checksum of the last row; None if there is no row.
        self._last_checksum: int | None = None

    async def open(self) -> RecoveredLog:
        """Locks and opens the file, and reads its entries.

        Raises ``LogLocked``, ``ForeignLog``, ``UnknownFormat``, ``LogCorrupt`` or ``LogFailed``.
        """
        self._failed = None
        self._reset_state()
        try:
            await asyncio.to_thread(_create_and_lock_file, self.path, self._lock)
            acknowledged = await asyncio.to_thread(self._watermark.open)
            tail = await asyncio.to_thread(_find_torn_tail, self.path)
            self._connection = await self._connect(self.path)
            has_index_file = not self._read_only or measure_free_bytes(self._directory) >= WAL_INDEX_BYTES
            if not has_index_file:
                await self._run_query("PRAGMA locking_mode = EXCLUSIVE")
            self.format = await prepare_database(self.path, self._run_query, read_only=self._read_only)
            await self._run_query(f"PRAGMA journal_size_limit = {RESERVED_BYTES}")
            if has_index_file:
                self._wal_lock.protect_wal(self.path)
            recovered = await self._recover_entries(_describe_tail(tail))
            last = self._rows[-1][0] if self._rows else 0
            if last < acknowledged:
                expected = f"row {acknowledged}, which was acknowledged"
                raise LogCorrupt(self.path, "the log's end", expected, f"row {last} as the last")
            if self._reserved_bytes and not self._read_only:
                await asyncio.to_thread(_preallocate_wal, self.path + "-wal", self._reserved_bytes)
            if self._room_bytes and not self._read_only:
                await asyncio.to_thread(allocate_wal, self.path + "-wal", self._room_bytes)
            return recovered
        except OSError as error:
            await self.close()
            raise LogFailed(self.path, "opening the log", str(error)) from error
        except DRIVER_ERRORS as error:
            await self.close()
            raise to_log_error(self.path, "opening the log", error) from error
        except BaseException:
            await self.close()
            raise

    async def append(self, state: HardState, entries: list[LogEntry]) -> None:
        data, checksum = encode_batch(state, entries, self._last_checksum or 0)
        last = entries[-1].index if entries else (self._rows[-1][1] if self._rows else 0)
        row = self._rows[-1][0] + 1 if self._rows else 1
        insert = "INSERT INTO batches (id, last, data) VALUES (?, ?, ?)"
        await self._run_write("append", insert, (row, last, data), size=len(data))
        self._last_checksum = checksum
        self._watermark.set(row)
        self._rows.append((row, last, len(entries), len(data)))
        self._entries += len(entries)
        self._bytes += len(data)
        self._appends += 1
        self._bytes_since_checkpoint += _estimate_wal_bytes(len(data))

    async def save_snapshot(self, position: LogPosition, chunks: Iterable[bytes]) -> None:
        await self._delete_unused_chunks()
        try:
            await self._replace_snapshot(position, chunks)
        except LogFull:
            with suppress(LogFull):  # The next snapshot deletes them.
                await self._delete_unused_chunks()
            raise

    async def _delete_unused_chunks(self) -> None:
        delete = "DELETE FROM chunks WHERE snapshot != ?"
        await self._run_write("clearing an unfinished snapshot", delete, (self._snapshot[0],))

    async def _replace_snapshot(self, position: LogPosition, chunks: Iterable[bytes]) -> None:
        row, number = self._snapshot[0] + 1, 0
        insert = "INSERT INTO chunks (snapshot, number, seal, data) VALUES (?, ?, ?, ?)"
        chunk_iterator = iter(chunks)
        # On a thread: the time for the first chunk grows with the history. The data that it reads never changes.
        while (chunk := await asyncio.to_thread(next, chunk_iterator, None)) is not None:
            number += 1
            if await self._count_missing_bytes(len(chunk)):
                raise LogFull(self.path, "writing a snapshot", "the disk is full")
            await self._run_write("writing a snapshot", insert, (row, number, crc32(chunk), chunk))
            self._bytes_since_checkpoint += _estimate_wal_bytes(len(chunk))
            if self.needs_checkpoint:  # Otherwise the disk would hold the snapshot twice.
                await self.checkpoint()
        complete = "INSERT INTO snapshots (id, at, term, chunks, seal) VALUES (?, ?, ?, ?, ?)"
        fields = (row, position.index, position.term, number)
        await self._run_write("completing a snapshot", complete, (*fields, snapshot_checksum(*fields)))
        old_chunk_count, self._snapshot = self._snapshot[1], (row, number)
        await self._run_write("removing the old snapshot", "DELETE FROM snapshots WHERE id < ?", (row,))
        for last in range(STEP_CHUNKS, old_chunk_count + STEP_CHUNKS, STEP_CHUNKS):
            step = "DELETE FROM chunks WHERE snapshot = ? AND number <= ?"
            await self._run_write("removing the old snapshot", step, (row - 1, last))
        await self._run_write("removing the old snapshot", "DELETE FROM chunks WHERE snapshot < ?", (row,))

    async def count_missing_bytes(self, size: int) -> int:
        unused = "SELECT coalesce(sum(length(data)), 0) FROM chunks WHERE snapshot != ?"
        return await self._count_missing_bytes(size - (await self._run_query(unused, (self._snapshot[0],)))[0][0])

    async def _count_missing_bytes(self, size: int) -> int:
        """How much more space the disk needs for ``size`` more bytes in the file, which pass through the WAL."""
        wal_bytes = self._bytes_since_checkpoint + _estimate_wal_bytes(size)
        wal_growth = max(0, min(wal_bytes, CHECKPOINT_BYTES + STEP_BYTES) - _measure_file(self.path + "-wal"))
        growth = await self._measure_growth(size) + wal_growth
        return growth and max(0, growth + SPARE_BYTES - measure_free_bytes(self._directory))

    async def _measure_growth(self, size: int = 0) -> int:
        """How much the next checkpoint adds to the file if ``size`` more bytes are written before it."""
        ((pages, free_pages),) = await self._run_query("SELECT * FROM pragma_page_count, pragma_freelist_count")
        needed: int = pages * PAGE_BYTES + max(0, size - free_pages * PAGE_BYTES)
        return max(0, needed - _measure_file(self.path))

    async def _fits_checkpoint(self) -> bool:
        return await self._measure_growth() <= measure_free_bytes(self._directory)

    async def read_snapshot(self) -> AsyncIterator[bytes]:
        row, count = self._snapshot
        for number in range(1, count + 1):
            where = f"chunk {number} of {count} of the snapshot"
            sql = "SELECT seal, data FROM chunks WHERE snapshot = ? AND number = ?"
            try:
                rows = await self._run_query(sql, (row, number))
            except DRIVER_ERRORS as error:
                raise to_log_error(self.path, f"reading {where}", error) from error
            if not rows:
                raise LogCorrupt(self.path, where, "a row", "none")
            checksum, data = rows[0]
            if not isinstance(data, bytes):
                raise LogCorrupt(self.path, where, "bytes", type(data).__name__)
            if crc32(data) != checksum:
                raise LogCorrupt(self.path, where, f"checksum {checksum:08x}", f"{crc32(data):08x}")
            yield data

    async def truncate(self, through: int) -> None:
        """Removes old batches in steps, with appends in between. Keeps the newest, which contains the hard state."""
        # The whole log is removed in one step. Its end may be ahead of the snapshot, so a crash would leave a gap.
        is_whole_log = bool(self._rows) and through > self._rows[-1][1]
        row = step = 0
        older_rows = islice(self._rows, max(0, len(self._rows) - 1))
        for row, _, _, size in list(takewhile(lambda batch: batch[1] <= through, older_rows)):
            step += size + ROW_BYTES
            if step >= STEP_BYTES and not is_whole_log:
                await self._delete_batches_through(row)
                step = 0
        if step:
            await self._delete_batches_through(row)

    async def _delete_batches_through(self, row: int) -> None:
        await self._run_write("truncating the log", "DELETE FROM batches WHERE id <= ?", (row,))
        while self._rows[0][0] <= row:
            _, _, entries, size = self._rows.popleft()
            self._entries -= entries
            self._bytes -= size

    async def checkpoint(self) -> None:
        if self._bytes_since_checkpoint >= self._checkpoint_idle_bytes:
            self._bytes_since_checkpoint = 0
            if await self._fits_checkpoint():
                with suppress(LogFull):  # The WAL still has all pages.
                    await self._run_write("checkpoint", "PRAGMA wal_checkpoint(PASSIVE)", ())

    @property
    def needs_checkpoint(self) -> bool:
        """Whether ``checkpoint`` should no longer wait for an idle period."""
        return self._bytes_since_checkpoint >= CHECKPOINT_BYTES

    async def close(self) -> None:
        if self._running:
            await asyncio.wait(self._running)
        try:
            # SQLite ends with a checkpoint unless the file is locked, and takes all space if that does not fit.
            with suppress(LogFailed, *DRIVER_ERRORS):
                if self._failed is not None or await self._fits_checkpoint():
                    self._wal_lock.release()
        finally:
            await self._close_files()

    async def _close_files(self) -> None:
        connection, self._connection = self._connection, None
        try:
            if connection is not None:
                await connection.close()
        finally:
            self._wal_lock.release()
            self._watermark.close()
            self._lock.release()

    def statistics(self) -> LogStatistics:
        return LogStatistics(self._entries, self._bytes, self._appends)

    async def _find_newest_snapshot(self) -> LogPosition:
        rows = await self._run_query("SELECT id, at, term, chunks, seal FROM snapshots ORDER BY id DESC LIMIT 1")
        if not rows:
            self._snapshot = (0, 0)
            return LogPosition()
        row, index, term, chunks, checksum = rows[0]
        if (
            not all(isinstance(number, int) for number in rows[0])
            or snapshot_checksum(row, index, term, chunks) != checksum
        ):
            raise LogCorrupt(self.path, f"snapshot {row}", "the checksum of its row", f"{rows[0]}")
        self._snapshot = (row, chunks)
        return LogPosition(index, term)

    async def _recover_entries(self, torn_tail: str) -> RecoveredLog:
        position = await self._find_newest_snapshot()
        state, entries = HardState(), list[LogEntry]()
        while True:
            after = self._rows[-1][0] if self._rows else 0
            rows = await self._run_query(
                "SELECT id, data FROM batches WHERE id > ? ORDER BY id LIMIT ?", (after, READ_ROWS)
            )
            if not rows:
                break
            for row, data in rows:
                batch = self._decode_row(row, data)
                state, self._last_checksum = batch.state, batch.checksum
                _splice_batch(self.path, row, entries, batch, position)
                last = entries[-1].index if entries else position.index
                self._rows.append((row, last, len(batch.entries), len(data)))
                self._bytes += len(data)
        self._entries = len(entries)
        # A snapshot from the leader is ahead of the entries until they are removed.
        last_index = max(entries[-1].index if entries else 0, position.index)
        if state.commit > last_index:
            raise LogCorrupt(self.path, "the log's end", f"entry {state.commit}, which is committed", f"{last_index}")
        return RecoveredLog(state, position, entries, torn_tail)

    def _decode_row(self, row: int, data: bytes) -> AppendBatch:
        if self._rows and row != self._rows[-1][0] + 1:
            raise LogCorrupt(self.path, "the rows of batches", f"row {self._rows[-1][0] + 1}", f"row {row}")
        if not isinstance(data, bytes):
            raise LogCorrupt(self.path, f"row {row}", "bytes", type(data).__name__)
        try:
            return decode_batch(data, self._last_checksum)
        except BatchDamaged as error:
            raise LogCorrupt(self.path, f"row {row}, {error.where}", error.expected, error.actual) from error

    async def _run_query(self, sql: str, parameters: tuple[Any, ...] = ()) -> list[Any]:
        if self._failed is not None:
            raise self._failed
        if self._connection is None:
            raise LogFailed(self.path, sql, "the log is closed")
        return list(await self._await_shielded(self._connection.execute_fetchall(sql, parameters)))

    async def _run_write(
        self, operation: str, sql: str, parameters: tuple[Any, ...], *, size: int = UNKNOWN_SIZE
    ) -> None:
        """Executes a statement that changes the file.

        Pass ``size`` (bytes) to let a small write run on the caller's thread, if the connection allows it.
        """
        if self._read_only:
            raise LogFailed(self.path, operation, "it is open to be read only")
        try:
            if not await self._try_write_inline(sql, parameters, size):
                await self._run_query(sql, parameters)
        except DRIVER_ERRORS as error:
            failure = to_log_error(self.path, operation, error)
            if isinstance(failure, LogFull):  # A checkpoint lets the next write reuse the WAL.
                self._bytes_since_checkpoint = max(CHECKPOINT_BYTES, self._checkpoint_idle_bytes)
                raise failure from error
            self._failed = failure if isinstance(failure, LogFailed) else LogFailed(self.path, operation, str(error))
            raise failure from error

    async def _try_write_inline(self, sql: str, parameters: tuple[Any, ...], size: int) -> bool:
        """Writes on the caller's thread if the connection allows it and its own thread is idle; else returns False."""
        if not isinstance(self._connection, InlineWriteConnection) or not self._connection.should_write_inline(size):
            return False
        await asyncio.sleep(0)  # let messages to other members leave before the loop waits for the disk
        connection = self._connection
        if not isinstance(connection, InlineWriteConnection) or self._running or self._failed is not None:
            return False
        connection.execute_inline(sql, parameters)
        return True

    async def _await_shielded[T](self, call: Coroutine[Any, Any, T]) -> T:
        """Lets a call on the thread finish even if the caller is cancelled. ``close`` waits for it."""
        return await asyncio.shield(self._running.start(call, "call of the log"))


def _splice_batch(path: str, row: int, entries: list[LogEntry], batch: AppendBatch, position: LogPosition) -> None:
    """Appends the entries of a batch, replacing those from its first index on."""
    if not batch.entries:
        return
    if entries and entries[-1].index <= position.index and batch.first_index > entries[-1].index + 1:
        entries.clear()  # a snapshot from the leader covers the missing entries
    if entries and batch.first_index < entries[0].index:
        entries.clear()  # all were replaced, and the snapshot covers earlier ones
    if not entries:
        if batch.first_index > position.index + 1:
            raise LogCorrupt(
                path, f"row {row}", f"entry {position.index + 1} or an older one", f"entry {batch.first_index}"
            )
    elif batch.first_index > entries[-1].index + 1:
        raise LogCorrupt(path, f"row {row}", f"entry {entries[-1].index + 1}", f"entry {batch.first_index}")
    else:
        del entries[batch.first_index - entries[0].index :]
    entries.extend(batch.entries)


def _create_and_lock_file(path: str, lock: FileLock) -> None:
    """Creates directory and file, and takes the lock. Syncs the directory, so the file survives a power cut."""
    directory = os.path.dirname(os.path.abspath(path))
    create_private_directory(Path(directory))
    lock.acquire(path)
    os.close(open_private_file(path, os.O_RDWR | os.O_CREAT))
    sync_directory(Path(directory))


def _preallocate_wal(path: str, size: int) -> None:
    """Fills the WAL with zeros, which SQLite ignores as invalid frames. If the disk is full, the WAL grows later."""
    descriptor = open_private_file(path, os.O_WRONLY | os.O_CREAT | os.O_APPEND)
    try:
        current_size = os.fstat(descriptor).st_size
        with suppress(OSError):
            while current_size < size:
                current_size += os.write(descriptor, bytes(min(1 << 20, size - current_size)))
            os.fsync(descriptor)
    finally:
        os.close(descriptor)


def _measure_file(path: str) -> int:
    try:
        return os.stat(path).st_size
    except FileNotFoundError:
        return 0


def _estimate_wal_bytes(size: int) -> int:
    """The approximate size of a row in the WAL: its pages, and its share of a page of the B-tree above them."""
    return (size // PAGE_BYTES + 2) * FRAME_BYTES


def _find_torn_tail(path: str) -> WalTail:
    """Inspects the end of the WAL that SQLite is going to discard. Raises ``LogCorrupt`` if it was acknowledged."""
    try:
        with open(path + "-wal", "rb") as file:
            return inspect_wal(file.read())
    except FileNotFoundError:
        return WalTail(0, 0, 0)
    except BatchDamaged as error:
        raise LogCorrupt(path, error.where, error.expected, error.actual) from error


def _describe_tail(tail: WalTail) -> str:
    if not tail.frames:
        return ""
    return f"{tail.bytes} bytes of an append that was not completed, after {tail.transactions} that were"
