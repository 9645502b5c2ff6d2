"""Converts the state machine to chunks of bytes and back.

A snapshot has the values at the compacted revision and every change since. The history, the indexes and the keys of
leases are computed from these. The state is captured at once (values and records never change, so a list of them
is a copy). It is encoded chunk by chunk afterwards, while the store serves.
"""

from collections.abc import Callable, Iterable, Iterator

import lz4.block
import msgspec

from orchestrator.store.mvcc.history import ChangeRecord, History
from orchestrator.store.mvcc.machine import StateMachine
from orchestrator.store.protocol import BatchReply, Change, TxnReply, Value
from orchestrator.store.raft.config import Membership

CHUNK_BYTES = 512 << 10
"""A chunk is complete when its parts reach this size. Encoding it takes about a millisecond."""
CHUNK_ITEMS = 1_000


class HeadChunk(msgspec.Struct, frozen=True, array_like=True, tag=0):
    """The first chunk: everything except keys and history."""

    revision: int
    compacted: int
    quota_bytes: int
    leases_granted: int
    leases: list[tuple[int, int]]
    """For each lease: its id, and its time to live in milliseconds."""
    batches: list[tuple[str, BatchReply]]
    transactions: list[tuple[str, TxnReply]]
    order: list[str]
    """The remembered request ids, oldest first."""
    config: Membership = Membership()
    """The members (none if the version that wrote the snapshot did not support groups)."""


class ValuesChunk(msgspec.Struct, frozen=True, array_like=True, tag=1):
    """A snapshot chunk with values as they were at the compacted revision."""

    values: list[Value]


class HistoryChunk(msgspec.Struct, frozen=True, array_like=True, tag=2):
    """The changes after the compacted revision, in order: revision, milliseconds, and the change.

    A part that stayed the same is None.
    """

    changes: list[tuple[int, int, Change]]


class UnreadableSnapshot(Exception):
    """The bytes are not a snapshot of Podium."""


_encode = msgspec.msgpack.Encoder().encode
_decoder = msgspec.msgpack.Decoder(HeadChunk | ValuesChunk | HistoryChunk)


def dump_snapshot(machine: StateMachine) -> Iterator[bytes]:
    """Captures the machine at the moment of the call. The chunks are encoded when they are requested."""
    head = _build_head(machine)
    live = list(machine.live.values())
    return _encode_chunks(head, live, machine.history.iter_frozen_newest_first(machine.history.compacted))


class SnapshotLoader:
    """Builds a machine chunk by chunk."""

    def __init__(self) -> None:
        self._machine = StateMachine()
        self._head: HeadChunk | None = None

    def add_chunk(self, chunk: bytes) -> None:
        try:
            decoded = _decoder.decode(chunk)
        except (msgspec.MsgspecError, UnicodeDecodeError) as error:
            raise UnreadableSnapshot(f"expected a chunk of a snapshot, found {error}") from error
        if self._head is None and not isinstance(decoded, HeadChunk):
            raise UnreadableSnapshot("expected the head of a snapshot first, found another chunk")
        try:
            self._apply_chunk(decoded)
        except (LookupError, TypeError, ValueError) as error:
            raise UnreadableSnapshot(f"expected what follows from the chunks before, found {error!r}") from error

    def _apply_chunk(self, chunk: HeadChunk | ValuesChunk | HistoryChunk) -> None:
        if isinstance(chunk, HeadChunk):
            self._apply_head(chunk)
        elif isinstance(chunk, ValuesChunk):
            self._machine.restore(chunk.values)
        else:
            for revision, timestamp, change in chunk.changes:
                self._machine.replay(revision, timestamp, change)

    def finish(self) -> StateMachine:
        if self._head is None:
            raise UnreadableSnapshot("expected a snapshot, found no chunk")
        self._machine.revision = self._head.revision
        return self._machine

    def _apply_head(self, head: HeadChunk) -> None:
        self._head = head
        machine = self._machine
        machine.history = History(machine.live, head.compacted)
        machine.quota_bytes = head.quota_bytes
        machine.config = head.config
        machine.leases.last_generated_id = head.leases_granted
        for lease, ttl in head.leases:
            machine.leases.restore(lease, ttl)
        replies: dict[str, BatchReply | TxnReply] = {**dict(head.batches), **dict(head.transactions)}
        machine.requests.restore([(request, replies[request]) for request in head.order])


def _build_head(machine: StateMachine) -> HeadChunk:
    remembered = machine.requests.items()
    return HeadChunk(
        machine.revision,
        machine.history.compacted,
        machine.quota_bytes,
        machine.leases.last_generated_id,
        [(lease.lease, lease.ttl_milliseconds) for lease in machine.leases.all()],
        [(request, reply) for request, reply in remembered if isinstance(reply, BatchReply)],
        [(request, reply) for request, reply in remembered if isinstance(reply, TxnReply)],
        [request for request, _ in remembered],
        machine.config,
    )


def _encode_chunks(head: HeadChunk, live: list[Value], newest_first: Iterator[ChangeRecord]) -> Iterator[bytes]:
    yield _encode(head)
    replaced_values, compressed_chunks = _encode_history(newest_first)
    unchanged_values = [value for value in live if value.mod_revision <= head.compacted]
    for values in _split_into_chunks(unchanged_values + replaced_values, _value_bytes):
        yield _encode(ValuesChunk(values))
    while compressed_chunks:
        yield lz4.block.decompress(compressed_chunks.pop())


def _encode_history(newest_first: Iterator[ChangeRecord]) -> tuple[list[Value], list[bytes]]:
    """Returns the value that each key's first change replaced, and the compressed history chunks, the newest first.

    The history is read backward but written forward, so all chunks must wait in memory. Compressed chunks take about
    as much memory as the history itself; decoded records would take several times as much.
    """
    replaced_values: dict[str, Value] = {}
    compressed_chunks = []
    for records in _split_into_chunks(newest_first, _record_bytes):
        for record in records:
            replaced_values.pop(record.value.key, None)
            if record.previous is not None:
                replaced_values[record.value.key] = record.previous
        changes = [(record.revision, record.at, _record_to_change(record)) for record in reversed(records)]
        compressed_chunks.append(lz4.block.compress(_encode(HistoryChunk(changes))))
    return list(reversed(replaced_values.values())), compressed_chunks


def _record_to_change(record: ChangeRecord) -> Change:
    """The change that leads from the record's previous value to its value."""
    value, previous = record.value, record.previous
    if record.deleted:
        return Change(value.key, None, cause=record.cause)
    parts: tuple[bytes | None, ...] = value.parts
    fields: dict[str, str] | None = value.fields
    if previous is not None:
        old = previous.parts
        parts = tuple([None if i < len(old) and old[i] is part else part for i, part in enumerate(value.parts)])
        fields = None if value.fields == previous.fields else value.fields
    return Change(value.key, parts, None, fields, value.lease, record.cause)


def _split_into_chunks[T](items: Iterable[T], size_of: Callable[[T], int]) -> Iterator[list[T]]:
    """Splits ``items`` into lists. A list ends when it reaches ``CHUNK_ITEMS`` items or ``CHUNK_BYTES`` bytes."""
    chunk: list[T] = []
    size = 0
    for item in items:
        chunk.append(item)
        size += size_of(item)
        if size >= CHUNK_BYTES or len(chunk) >= CHUNK_ITEMS:
            yield chunk
            chunk, size = [], 0
    if chunk:
        yield chunk


def _value_bytes(value: Value) -> int:
    return sum(map(len, value.parts))


def _record_bytes(record: ChangeRecord) -> int:
    return _value_bytes(record.value)
