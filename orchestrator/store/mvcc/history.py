"""The committed changes in order of revisions, for watches that resume and reads at old revisions.

The newest records are kept as they are, older ones are compressed (``packed``). Compaction removes the oldest. The
values at the compacted revision stay readable.
"""

from array import array
from bisect import bisect_left, bisect_right
from collections.abc import Iterator, Mapping, Sequence
from itertools import islice

import msgspec

from orchestrator.store.mvcc.directory import KeyTree
from orchestrator.store.mvcc.packed import (
    BLOCK_RECORDS,
    PackedBlock,
    PackedRow,
    pack_block,
    restore_replaced_value,
    to_packed_row,
    unpack_block,
)
from orchestrator.store.protocol import Parts, Value

RECORD_BYTES = 200
"""What the size quota counts for a record in addition to its key and parts."""
UNCOMPRESSED_RECORDS = 1024
"""The number of newest records that stay uncompressed. A watch that was interrupted briefly resumes from them."""
PACK_STEP_RECORDS = 8 * BLOCK_RECORDS
"""The number of records compressed in one step (some 0.6 ms).

Each step shifts the list of uncompressed records, so large steps make that rare.
"""


class ChangeRecord(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """One committed change, with its cause."""

    revision: int
    at: int
    deleted: bool
    value: Value
    """The new value. For a delete: the last value, with the mod revision of the delete."""
    previous: Value | None
    cause: bytes


class History:
    """Records by revision, and for each key the revisions that replaced a value. ``live``: the current values."""

    def __init__(self, live: Mapping[str, Value], compacted: int = 0) -> None:
        self.compacted = compacted
        self.bytes = 0
        """The size of the current and the replaced values, which the quota limits."""
        self.old_bytes = 0
        """The part of ``bytes`` that compaction can free."""
        self.memory_bytes = 0
        """The memory of the replaced values, most of which are compressed."""
        self._live = live
        self._blocks: list[PackedBlock] = []
        self._compacted_rows = 0
        """How many leading rows of the oldest compressed block are already compacted."""
        self._uncompressed: list[ChangeRecord] = []
        # What each uncompressed record adds to ``old_bytes``.
        self._old_sizes: list[int] = []
        # The block that was read last: the changes of a busy key are close to each other.
        self._unpacked: tuple[PackedBlock, list[PackedRow]] | None = None
        # Keys that were deleted within the kept history, with the revision of the delete.
        self._deleted_at: dict[str, int] = {}
        self._deleted_keys = KeyTree()
        # The revisions at which a value of the key was replaced or deleted, oldest first; a single one as an int.
        self._replaced: dict[str, int | array[int]] = {}

    def __len__(self) -> int:
        return len(self._blocks) * BLOCK_RECORDS - self._compacted_rows + len(self._uncompressed)

    def add(self, record: ChangeRecord) -> None:
        key = record.value.key
        self._uncompressed.append(record)
        self.bytes += RECORD_BYTES + len(key) + count_new_bytes(record)
        if record.previous is None:
            self._old_sizes.append(0)
            if self._deleted_at.pop(key, 0):
                self._deleted_keys.drop(key)
        else:
            size = _count_unshared_bytes(record.previous.parts, () if record.deleted else record.value.parts)
            size += (RECORD_BYTES + len(key)) * (2 if record.deleted else 1)
            self._old_sizes.append(size)
            self.old_bytes += size
            self.memory_bytes += size
            chain = self._replaced.get(key)
            if chain is None:
                self._replaced[key] = record.revision
            elif isinstance(chain, int):
                self._replaced[key] = array("Q", (chain, record.revision))
            else:
                chain.append(record.revision)
            if record.deleted:
                self._deleted_at[key] = record.revision
                self._deleted_keys.add(key)
        if len(self._uncompressed) >= UNCOMPRESSED_RECORDS + PACK_STEP_RECORDS:
            self._compress_oldest()

    def add_to_quota(self, value: Value) -> None:
        """Adds the size of a value to the quota usage, for a value that has no record in the history."""
        self.bytes += RECORD_BYTES + len(value.key) + _count_unshared_bytes(value.parts, ())

    def records_after(self, revision: int) -> list[ChangeRecord]:
        """The records after ``revision``, in order."""
        uncompressed = self._uncompressed
        if not self._blocks or (uncompressed and uncompressed[0].revision <= revision):
            return uncompressed[bisect_right(uncompressed, revision, key=_get_revision) :]
        blocks = self._blocks[self._find_block_index(revision) :]
        return list(_iter_newest_first(blocks, uncompressed, self._live, revision))[::-1]

    def iter_after(self, revision: int) -> Iterator[ChangeRecord]:
        """Like ``records_after``, but lazy. The history must not change meanwhile.

        A compressed record takes some 50 µs.
        """
        uncompressed = self._uncompressed
        if self._blocks and not (uncompressed and uncompressed[0].revision <= revision):
            for block in islice(self._blocks, self._find_block_index(revision), None):
                yield from (
                    self._expand_row(packed_row) for packed_row in unpack_block(block) if packed_row.revision > revision
                )
        yield from islice(uncompressed, bisect_right(uncompressed, revision, key=_get_revision), None)

    def iter_frozen_newest_first(self, revision: int) -> Iterator[ChangeRecord]:
        """The records after ``revision`` in reverse order, unaffected by later changes.

        Only one block is decompressed at a time.
        """
        blocks, uncompressed = self._blocks[self._find_block_index(revision) :], list(self._uncompressed)
        return _iter_newest_first(blocks, uncompressed, dict(self._live) if blocks else {}, revision)

    def _find_block_index(self, revision: int) -> int:
        """The number of the block with the first record after ``revision``."""
        return max(bisect_right(self._blocks, revision, key=_get_revision) - 1, 0)

    def get_record(self, revision: int) -> ChangeRecord | None:
        """A record of ``revision`` (a transaction has several). None if it is no longer kept."""
        if revision <= self.compacted:
            return None
        stored = self._find_record(revision)
        return self._expand_row(stored) if isinstance(stored, PackedRow) else stored

    def former_values(self, key: str) -> list[Value]:
        """The former values of ``key``, oldest first, as far as they are kept."""
        values = []
        following: Value | None = None
        for revision in reversed(self._replacement_revisions(key)):
            following = self._value_replaced_at(key, revision, following)
            values.append(following)
        return values[::-1]

    def iter_key_changes(self, key: str, live: Value | None) -> Iterator[ChangeRecord]:
        """The changes of ``key``, the newest first. The last one has no time and cause if it is compacted."""
        values = {value.mod_revision: value for value in (*self.former_values(key), *([live] if live else ()))}
        for revision in sorted({*values, *self._replacement_revisions(key)}, reverse=True):
            stored = self._find_record(revision, key) if revision > self.compacted else None
            if stored is not None:
                yield self._expand_row(stored) if isinstance(stored, PackedRow) else stored
            elif revision in values:
                yield ChangeRecord(revision, 0, False, values[revision], None, b"")

    def value_at(self, key: str, revision: int, live: Value | None) -> Value | None:
        """The value of ``key`` at ``revision``, which is not before ``compacted``. ``live``: the current value."""
        if live is not None and live.mod_revision <= revision:
            return live
        chain = self._replacement_revisions(key)
        position = bisect_right(chain, revision)
        if position == len(chain):
            return None
        value = self._value_replaced_at(key, chain[position])
        return value if value.mod_revision <= revision else None

    def iter_deleted_keys(self, prefix: str, after: str = "", before: str = "") -> Iterator[str]:
        """The keys that were deleted within the kept history, in order. Arguments as in ``KeyTree.iter_range``."""
        return self._deleted_keys.iter_range(prefix, after, before)

    def count_growth_since(self, revision: int, prefix: str, after: str = "", before: str = "") -> int:
        """How many more keys a range has now than at ``revision``, computed from the changes since."""
        growth = 0
        for key, deleted in self._iter_creates_and_deletes(revision):
            if key.startswith(prefix) and key > after and not (before and key >= before):
                growth += -1 if deleted else 1
        return growth

    def _iter_creates_and_deletes(self, revision: int) -> Iterator[tuple[str, bool]]:
        """The keys that were created (False) or deleted (True) after ``revision``."""
        uncompressed = self._uncompressed
        if self._blocks and not (uncompressed and uncompressed[0].revision <= revision):
            for block in islice(self._blocks, self._find_block_index(revision), None):
                for packed_row in unpack_block(block):
                    if packed_row.revision > revision and (packed_row.former is None or packed_row.deleted):
                        yield packed_row.key, packed_row.deleted
        for record in islice(uncompressed, bisect_right(uncompressed, revision, key=_get_revision), None):
            if record.previous is None or record.deleted:
                yield record.value.key, record.deleted

    def revision_before(self, timestamp: int) -> int:
        """The last revision before the time ``timestamp`` (Unix milliseconds), or ``compacted``."""
        position = bisect_left(self._uncompressed, timestamp, key=_get_timestamp)
        if position:
            return self._uncompressed[position - 1].revision
        number = bisect_left(self._blocks, timestamp, key=_get_timestamp)
        if not number:
            return self.compacted
        older = [
            packed_row.revision for packed_row in unpack_block(self._blocks[number - 1]) if packed_row.at < timestamp
        ]
        return max(older[-1], self.compacted)

    def revision_keeping_last(self, records: int) -> int:
        """The revision at which to compact so that about ``records`` of the newest records remain."""
        position = len(self._uncompressed) - records - 1
        if position >= 0:
            return self._uncompressed[position].revision
        position += len(self._blocks) * BLOCK_RECORDS
        if position < self._compacted_rows:
            return self.compacted
        number, within = divmod(position, BLOCK_RECORDS)
        return unpack_block(self._blocks[number])[within].revision

    def count_recent_old_bytes(self, revision: int) -> int:
        """What the uncompressed records after ``revision`` have added to ``old_bytes``."""
        return sum(self._old_sizes[bisect_right(self._uncompressed, revision, key=_get_revision) :])

    def revision_within(self, old_bytes: int, memory_bytes: int) -> int:
        """The revision at which to compact so that the two attributes with these names do not exceed the arguments."""
        old_excess, memory_excess = self.old_bytes - old_bytes, self.memory_bytes - memory_bytes
        if old_excess <= 0 and memory_excess <= 0:
            return self.compacted
        for number, block in enumerate(self._blocks):
            old_excess -= 0 if self._compacted_rows and not number else block.old_bytes
            memory_excess -= len(block.rows)
            if old_excess <= 0 and memory_excess <= 0:
                return unpack_block(block)[-1].revision
        excess = max(old_excess, memory_excess)
        for record, size in zip(self._uncompressed, self._old_sizes, strict=True):
            if (excess := excess - size) <= 0:
                return record.revision
        return self.revision_keeping_last(0)

    def compact(self, revision: int) -> None:
        """Removes the records up to ``revision``. The values at that revision stay readable."""
        dropped_blocks = 0
        for block in self._blocks:
            if block.revision > revision:
                break
            rows = unpack_block(block)
            end_row = bisect_right(rows, revision, key=_get_revision)
            for packed_row in rows[self._compacted_rows : end_row]:
                self._forget_row(packed_row)
            self._compacted_rows = end_row % BLOCK_RECORDS
            if end_row < BLOCK_RECORDS:
                break
            dropped_blocks += 1
            self.memory_bytes -= len(block.rows)
            self._unpacked = None
        del self._blocks[:dropped_blocks]
        if not self._blocks:
            end = bisect_right(self._uncompressed, revision, key=_get_revision)
            for record in self._uncompressed[:end]:
                self._forget_row(to_packed_row(record))
            self.memory_bytes -= sum(self._old_sizes[:end])
            del self._uncompressed[:end], self._old_sizes[:end]
        self.compacted = max(self.compacted, revision)

    def _forget_row(self, row: PackedRow) -> None:
        if row.former is None:
            return
        key = row.key
        chain = self._replaced[key]
        if isinstance(chain, int) or len(chain) == 1:
            del self._replaced[key]
        else:
            del chain[0]
        size = row.replaced_bytes + (RECORD_BYTES + len(key)) * (2 if row.deleted else 1)
        self.bytes -= size
        self.old_bytes -= size
        if row.deleted and self._deleted_at.get(key) == row.revision:
            del self._deleted_at[key]
            self._deleted_keys.drop(key)

    def _compress_oldest(self) -> None:
        for first in range(0, PACK_STEP_RECORDS, BLOCK_RECORDS):
            rows = slice(first, first + BLOCK_RECORDS)
            block = pack_block(self._uncompressed[rows], sum(self._old_sizes[rows]))
            self._blocks.append(block)
            self.memory_bytes += len(block.rows) - block.old_bytes
        del self._uncompressed[:PACK_STEP_RECORDS], self._old_sizes[:PACK_STEP_RECORDS]

    def _expand_row(self, row: PackedRow) -> ChangeRecord:
        if row.deleted:
            previous = restore_replaced_value(row, None)
            assert previous is not None, "only what is there is deleted"
            return ChangeRecord(
                row.revision, row.at, True, with_mod_revision(previous, row.revision), previous, row.cause
            )
        value = self._value_written_at(row.key, row.revision)
        return ChangeRecord(row.revision, row.at, False, value, restore_replaced_value(row, value), row.cause)

    def _value_written_at(self, key: str, revision: int) -> Value:
        """The value that the put at ``revision`` wrote: the one that the next change replaced, or the current one."""
        chain = self._replacement_revisions(key)
        position = bisect_right(chain, revision)
        return self._value_replaced_at(key, chain[position]) if position < len(chain) else self._live[key]

    def _replacement_revisions(self, key: str) -> Sequence[int]:
        chain = self._replaced.get(key, ())
        return (chain,) if isinstance(chain, int) else chain

    def _value_replaced_at(self, key: str, revision: int, following: Value | None = None) -> Value:
        """The value that the record of ``revision`` replaced. ``following`` is the record's new value, if known."""
        chain = self._replacement_revisions(key)
        rows: list[PackedRow] = []
        value: Value | None = None
        # Collect the key's later changes, up to one whose replaced value can be read on its own.
        for later_revision in islice(chain, bisect_left(chain, revision), None):
            record = self._find_record(later_revision, key)
            if not isinstance(record, PackedRow):
                value = record.previous if record is not None else None
                break
            rows.append(record)
            if record.is_self_contained:
                break
            if following is not None:
                value = following
                break
        else:
            value = self._live[key]
        for packed_row in reversed(rows):
            value = restore_replaced_value(packed_row, None if packed_row.deleted else value)
        assert value is not None, "the chain names replacements only"
        return value

    def _find_record(self, revision: int, key: str = "") -> ChangeRecord | PackedRow | None:
        """Finds a record with this revision and, if given, this key.

        A transaction has several records with the same revision, and they may span several compressed blocks.
        """
        position = bisect_left(self._uncompressed, revision, key=_get_revision)
        for record in islice(self._uncompressed, position, None):
            if record.revision != revision:
                break
            if key in ("", record.value.key):
                return record
        number = max(bisect_left(self._blocks, revision, key=_get_revision) - 1, 0)
        for block in islice(self._blocks, number, None):
            if block.revision > revision:
                break
            if self._unpacked is None or self._unpacked[0] is not block:
                self._unpacked = block, unpack_block(block)
            for packed_row in self._unpacked[1]:
                if packed_row.revision == revision and key in ("", packed_row.key):
                    return packed_row
        return None


def _iter_newest_first(
    blocks: list[PackedBlock], uncompressed: list[ChangeRecord], live: Mapping[str, Value], revision: int
) -> Iterator[ChangeRecord]:
    """The records after ``revision``, the newest first, since newer records contain the new values of older ones."""
    yield from reversed(uncompressed[bisect_right(uncompressed, revision, key=_get_revision) :])
    following = {record.value.key: record.previous for record in reversed(uncompressed) if record.previous is not None}
    for block in reversed(blocks):
        for packed_row in reversed(unpack_block(block)):
            if packed_row.revision <= revision:
                break
            value = None if packed_row.deleted else following.pop(packed_row.key, None) or live[packed_row.key]
            previous = restore_replaced_value(packed_row, value)
            if value is None:
                assert previous is not None, "only what is there is deleted"
                value = with_mod_revision(previous, packed_row.revision)
            if previous is not None:
                following[packed_row.key] = previous
            yield ChangeRecord(
                packed_row.revision, packed_row.at, packed_row.deleted, value, previous, packed_row.cause
            )


def with_mod_revision(value: Value, revision: int) -> Value:
    """Returns ``value`` as a watcher sees its deletion at ``revision``."""
    return Value(value.key, value.parts, revision, value.create_revision, value.version, value.fields, value.lease)


def count_new_bytes(record: ChangeRecord) -> int:
    """The bytes that a change adds: the parts that it does not share with the previous value."""
    if record.deleted:
        return 0
    return _count_unshared_bytes(record.value.parts, record.previous.parts if record.previous is not None else ())


def _count_unshared_bytes(parts: Parts, others: Parts) -> int:
    total, remaining = 0, iter(others)
    for part in parts:
        if part is not next(remaining, None):
            total += len(part)
    return total


def _get_revision(item: ChangeRecord | PackedRow | PackedBlock) -> int:
    return item.revision


def _get_timestamp(item: ChangeRecord | PackedBlock) -> int:
    return item.at
