"""Writes logs in older formats, which the current version can only read."""

import sqlite3
from contextlib import closing
from pathlib import Path
from struct import pack
from zlib import crc32

from orchestrator.store.log.schema import APPLICATION_ID
from orchestrator.store.raft.entry import HardState, LogEntry

Append = tuple[HardState, list[LogEntry]]


def encode_batch_2(state: HardState, entries: list[LogEntry]) -> bytes:
    """Encode an append as in formats 1 and 2."""
    header = pack("<QQQQI", state.term, state.vote, state.commit, entries[0].index if entries else 0, len(entries))
    parts = [header, pack("<I", crc32(header))]
    for entry in entries:
        head = pack("<QQI", entry.index, entry.term, len(entry.payload))
        parts += [head, pack("<I", crc32(entry.payload, crc32(head))), entry.payload]
    return b"".join(parts)


def write_log(
    path: Path, version: int, appends: list[Append], snapshot: tuple[int, int, list[bytes]] | None = None
) -> None:
    """Write the file of a log in format ``version`` (1 or 2). ``snapshot`` is its index, term and chunks."""
    with closing(sqlite3.connect(path, isolation_level=None)) as connection:
        connection.execute("PRAGMA journal_mode = WAL")
        connection.execute(f"PRAGMA application_id = {APPLICATION_ID}")
        connection.execute("CREATE TABLE batches (id INTEGER PRIMARY KEY, last INTEGER NOT NULL, data BLOB NOT NULL)")
        connection.execute(
            "CREATE TABLE chunks (id INTEGER PRIMARY KEY, snapshot INTEGER NOT NULL, number INTEGER NOT NULL,"
            " seal INTEGER NOT NULL, data BLOB NOT NULL)"
        )
        connection.execute("CREATE INDEX chunks_by_snapshot ON chunks (snapshot, number)")
        connection.execute(
            "CREATE TABLE snapshots (id INTEGER PRIMARY KEY, at INTEGER NOT NULL, term INTEGER NOT NULL,"
            f" chunks INTEGER NOT NULL{', seal INTEGER NOT NULL DEFAULT 0' if version == 2 else ''})"
        )
        last = 0
        for row, (state, entries) in enumerate(appends, 1):
            last = entries[-1].index if entries else last
            connection.execute("INSERT INTO batches VALUES (?, ?, ?)", (row, last, encode_batch_2(state, entries)))
        if snapshot is not None:
            index, term, chunks = snapshot
            for number, chunk in enumerate(chunks, 1):
                connection.execute("INSERT INTO chunks VALUES (?, 1, ?, ?, ?)", (number, number, crc32(chunk), chunk))
            checksum = [crc32(pack("<qqqq", 1, index, term, len(chunks)))] if version == 2 else []
            fields = [1, index, term, len(chunks), *checksum]
            connection.execute(f"INSERT INTO snapshots VALUES ({', '.join('?' * len(fields))})", fields)
        connection.execute(f"PRAGMA user_version = {version}")
