"""Older formats of the log's file, and their conversion to the current one.

Format 1 had no checksum in a snapshot's row. In formats 1 and 2 the checksum of an entry did not continue the one
before: header ``term vote commit first count crc`` (little endian, 8 8 8 8 4 4 bytes), each entry ``index term length
crc`` (8 8 4 4) and its payload. So a row from another copy of the log went unnoticed, for instance if a file and its
``-wal`` were from different days.
"""

from collections.abc import Awaitable, Callable
from struct import Struct, pack
from typing import Any
from zlib import crc32

from orchestrator.store.log.batch import BatchDamaged, encode_batch, verify_checksum
from orchestrator.store.raft.entry import HardState, LogEntry

_HEADER = Struct("<QQQQI")
_ENTRY = Struct("<QQI")
_CHECKSUM = Struct("<I")

UPGRADED_ROWS = 256
"""The most rows rewritten by one statement. Each needs three parameters, and the oldest builds of SQLite allow 999."""

Query = Callable[..., Awaitable[list[Any]]]
"""Executes an SQL statement with its parameters and returns the rows."""


async def upgrade_format(file_format: int, query: Query) -> None:
    """Rewrites a file of ``file_format`` in the caller's transaction. Raises ``BatchDamaged`` for a wrong checksum."""
    if file_format == 1:
        await _add_snapshot_checksums(query)
    if file_format in (1, 2):
        await _chain_batch_checksums(query)


async def _add_snapshot_checksums(query: Query) -> None:
    await query("ALTER TABLE snapshots ADD COLUMN seal INTEGER NOT NULL DEFAULT 0")
    for row, index, term, chunks in await query("SELECT id, at, term, chunks FROM snapshots"):
        if not all(isinstance(number, int) for number in (index, term, chunks)):
            raise BatchDamaged(f"snapshot {row}", "three numbers", f"{(index, term, chunks)}")
        await query("UPDATE snapshots SET seal = ? WHERE id = ?", (snapshot_checksum(row, index, term, chunks), row))


def snapshot_checksum(row: int, index: int, term: int, chunks: int) -> int:
    """The checksum of a row of ``snapshots``."""
    return crc32(pack("<qqqq", row, index, term, chunks))


async def _chain_batch_checksums(query: Query) -> None:
    after = checksum = 0
    select = "SELECT id, last, data FROM batches WHERE id > ? ORDER BY id LIMIT ?"
    while rows := await query(select, (after, UPGRADED_ROWS)):
        fields: list[Any] = []
        for row, last, data in rows:
            try:
                chained, checksum = convert_legacy_batch(data, checksum)
            except BatchDamaged as error:
                raise BatchDamaged(f"row {row}, {error.where}", error.expected, error.actual) from error
            fields += (row, last, chained)
            after = row
        await query(f"REPLACE INTO batches (id, last, data) VALUES {', '.join(['(?, ?, ?)'] * len(rows))}", fields)


def convert_legacy_batch(data: bytes, previous: int) -> tuple[bytes, int]:
    """Converts a batch of format 2 to the current one, to follow ``previous``. Also returns its last checksum.

    Raises ``BatchDamaged``.
    """
    state, entries = decode_legacy_batch(data)
    return encode_batch(state, entries, previous)


def decode_legacy_batch(data: bytes) -> tuple[HardState, list[LogEntry]]:
    """Decodes a batch of format 1 or 2. Raises ``BatchDamaged``."""
    if not isinstance(data, bytes) or len(data) < _HEADER.size + _CHECKSUM.size:
        raise BatchDamaged("the batch's header", f"{_HEADER.size + _CHECKSUM.size} bytes", f"{data!r:.80}")
    verify_checksum("the batch's header", crc32(data[: _HEADER.size]), data, _HEADER.size)
    term, vote, commit, first, count = _HEADER.unpack_from(data)
    entries = []
    position = _HEADER.size + _CHECKSUM.size
    for index in range(first, first + count):
        entry, position = _decode_legacy_entry(data, position, index)
        entries.append(entry)
    if position != len(data):
        raise BatchDamaged("the batch's end", f"{position} bytes", f"{len(data)}")
    return HardState(term, vote, commit), entries


def _decode_legacy_entry(data: bytes, position: int, expected: int) -> tuple[LogEntry, int]:
    where = f"entry {expected}"
    start = position + _ENTRY.size + _CHECKSUM.size
    if start > len(data):
        raise BatchDamaged(where, f"{_ENTRY.size + _CHECKSUM.size} bytes of header", f"{len(data) - position}")
    head = data[position : position + _ENTRY.size]
    index, term, length = _ENTRY.unpack(head)
    payload = data[start : start + length]
    if len(payload) < length:
        raise BatchDamaged(where, f"a payload of {length} bytes", f"{len(payload)}")
    verify_checksum(where, crc32(payload, crc32(head)), data, position + _ENTRY.size)
    if index != expected:
        raise BatchDamaged(where, f"index {expected}", f"{index}")
    return LogEntry(index, term, payload), start + length
