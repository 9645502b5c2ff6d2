"""The encoding of one append: the hard state and the entries, each with a checksum.

The header is ``term vote commit first count previous crc`` (little endian, 8 8 8 8 4 4 4 bytes). Each entry follows as
``term length crc`` (8 4 4) and its payload. Each checksum continues the one before it, and ``previous`` is the last one
of the previous append. So data that is damaged, lost, exchanged or from another copy of the log does not match what
precedes it. The index of an entry follows from its position.
"""

from struct import Struct
from zlib import crc32

import msgspec

from orchestrator.store.raft.entry import HardState, LogEntry

_HEADER = Struct("<QQQQII")
_ENTRY = Struct("<QI")
_CHECKSUM = Struct("<I")
HEADER_BYTES = _HEADER.size + _CHECKSUM.size
ENTRY_BYTES = _ENTRY.size + _CHECKSUM.size


class AppendBatch(msgspec.Struct, frozen=True):
    """One append. ``first_index``: the index of its first entry, or 0. ``checksum``: its last checksum."""

    state: HardState
    first_index: int
    entries: list[LogEntry]
    checksum: int


class BatchDamaged(Exception):
    """The bytes are not a batch, are only the beginning of one, or do not follow the previous one."""

    def __init__(self, where: str, expected: str, actual: str) -> None:
        super().__init__(f"{where}: expected {expected}, found {actual}")
        self.where = where
        self.expected = expected
        self.actual = actual


def encode_batch(state: HardState, entries: list[LogEntry], previous: int = 0) -> tuple[bytes, int]:
    """Returns the bytes and their last checksum. ``previous``: that of the previous append (0 for the first)."""
    first = entries[0].index if entries else 0
    header = _HEADER.pack(state.term, state.vote, state.commit, first, len(entries), previous)
    checksum = crc32(header)
    chunks = [header, _CHECKSUM.pack(checksum)]
    pack, pack_checksum = _ENTRY.pack, _CHECKSUM.pack
    for entry in entries:
        head = pack(entry.term, len(entry.payload))
        checksum = crc32(entry.payload, crc32(head, checksum))
        chunks += (head, pack_checksum(checksum), entry.payload)
    return b"".join(chunks), checksum


def decode_batch(data: bytes, previous: int | None = None) -> AppendBatch:
    """Decodes one append and verifies its checksums.

    Raises ``BatchDamaged``, also if the batch does not continue the checksum ``previous`` (None: not checked).
    """
    if len(data) < HEADER_BYTES:
        raise BatchDamaged("the batch's header", f"{HEADER_BYTES} bytes", f"{len(data)}")
    checksum = crc32(data[: _HEADER.size])
    verify_checksum("the batch's header", checksum, data, _HEADER.size)
    term, vote, commit, first, count, follows = _HEADER.unpack_from(data)
    if previous is not None and follows != previous:
        raise BatchDamaged("the batch's header", f"one that follows the checksum {previous:08x}", f"{follows:08x}")
    entries = []
    position = HEADER_BYTES
    for index in range(first, first + count):
        entry, checksum = _decode_entry(data, position, index, checksum)
        entries.append(entry)
        position += ENTRY_BYTES + len(entry.payload)
    if position != len(data):
        raise BatchDamaged("the batch's end", f"{position} bytes", f"{len(data)}")
    return AppendBatch(HardState(term, vote, commit), first, entries, checksum)


def _decode_entry(data: bytes, position: int, index: int, checksum: int) -> tuple[LogEntry, int]:
    """The entry that begins at ``position``, and its checksum."""
    where = f"entry {index}"
    start = position + ENTRY_BYTES
    if start > len(data):
        raise BatchDamaged(where, f"{ENTRY_BYTES} bytes of header", f"{len(data) - position}")
    term, length = _ENTRY.unpack_from(data, position)
    if start + length > len(data):
        raise BatchDamaged(where, f"a payload of {length} bytes", f"{len(data) - start}")
    payload = data[start : start + length]
    checksum = crc32(payload, crc32(data[position : position + _ENTRY.size], checksum))
    verify_checksum(where, checksum, data, position + _ENTRY.size)
    return LogEntry(index, term, payload), checksum


def verify_checksum(where: str, computed: int, data: bytes, position: int) -> None:
    (written,) = _CHECKSUM.unpack_from(data, position)
    if computed != written:
        raise BatchDamaged(where, f"checksum {written:08x}", f"{computed:08x}")
