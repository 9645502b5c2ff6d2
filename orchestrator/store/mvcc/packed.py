"""Old records as compressed blocks. They are seldom read, and take a tenth of their size.

A row stores the value that its record replaced, not the new one: the next change of the key stores that, or it is the
current value (``history``). So every value is stored once. The compression relies on the similarity of the records in a
block (the pods of one Deployment, the leases of all nodes).
"""

from collections.abc import Sequence
from typing import TYPE_CHECKING

import lz4.block
import msgspec

from orchestrator.store.protocol import Value

if TYPE_CHECKING:
    from typing import Protocol

    class RecordLike(Protocol):
        """What this module reads of a ``history.ChangeRecord``; importing that class would make an import circle."""

        @property
        def revision(self) -> int: ...
        @property
        def at(self) -> int: ...
        @property
        def deleted(self) -> bool: ...
        @property
        def value(self) -> Value: ...
        @property
        def previous(self) -> Value | None: ...
        @property
        def cause(self) -> bytes: ...


BLOCK_RECORDS = 32
"""The number of records in a block. Reading a record decompresses its block, in some 40 µs.

Blocks of twice as many take a tenth less memory.
"""


class ReplacedValue(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """A value that was replaced. A part that the next value shares is None, unless it is empty."""

    parts: tuple[bytes | None, ...]
    mod_revision: int
    create_revision: int
    version: int
    fields: dict[str, str]
    lease: int


class PackedRow(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """A record without its new value."""

    revision: int
    at: int
    deleted: bool
    key: str
    cause: bytes
    former: ReplacedValue | None

    @property
    def is_self_contained(self) -> bool:
        """Whether the replaced value can be read without knowing the record's new value."""
        return self.deleted or (self.former is not None and None not in self.former.parts)

    @property
    def replaced_bytes(self) -> int:
        """The size of the replaced value's parts that the new value does not share."""
        return sum(len(part) for part in self.former.parts if part is not None) if self.former is not None else 0


class PackedBlock(msgspec.Struct, frozen=True, gc=False):
    """A compressed block of ``BLOCK_RECORDS`` rows, with the revision and time of the first row for searching."""

    revision: int
    at: int
    rows: bytes
    old_bytes: int
    """The uncompressed size of the replaced values."""


_encode = msgspec.msgpack.Encoder().encode
_decode = msgspec.msgpack.Decoder(list[PackedRow]).decode
_compress = lz4.block.compress
"""LZ4 takes 0.1 µs a record, also for data that cannot be compressed. zlib takes 2.6 µs to save a fifth more."""
_decompress = lz4.block.decompress


def pack_block(records: Sequence[RecordLike], old_bytes: int) -> PackedBlock:
    rows = _encode([to_packed_row(record) for record in records])
    return PackedBlock(records[0].revision, records[0].at, _compress(rows), old_bytes)


def unpack_block(block: PackedBlock) -> list[PackedRow]:
    return _decode(_decompress(block.rows))


def to_packed_row(record: RecordLike) -> PackedRow:
    value, previous = record.value, record.previous
    former = None
    if previous is not None:
        parts: tuple[bytes | None, ...] = previous.parts
        if not record.deleted:
            new_parts = value.parts
            parts = tuple(
                [None if part and i < len(new_parts) and part is new_parts[i] else part for i, part in enumerate(parts)]
            )
        former = ReplacedValue(
            parts, previous.mod_revision, previous.create_revision, previous.version, previous.fields, previous.lease
        )
    return PackedRow(record.revision, record.at, record.deleted, value.key, record.cause, former)


def restore_replaced_value(row: PackedRow, value: Value | None) -> Value | None:
    """The value that the record of ``row`` replaced. ``value`` is the record's new value (None for a delete)."""
    former = row.former
    if former is None:
        return None
    new_parts = value.parts if value is not None else ()
    parts = tuple([new_parts[i] if part is None else part for i, part in enumerate(former.parts)])
    return Value(
        row.key, parts, former.mod_revision, former.create_revision, former.version, former.fields, former.lease
    )
