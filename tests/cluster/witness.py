"""Reads all revisions with their causes from the log of a cluster."""

import msgspec

from orchestrator.embedding import Cluster
from orchestrator.store.commands import decode_command
from orchestrator.store.mvcc.history import ChangeRecord
from orchestrator.store.mvcc.machine import StateMachine


class StoredCause(msgspec.Struct, frozen=True, array_like=True):
    """The cause as it is stored."""

    actor: str
    key: str
    revision: int


async def read_change_records(cluster: Cluster) -> list[ChangeRecord]:
    """All revisions in order, from the entries of the log in memory."""
    assert cluster._runtime.memory is not None, "the cluster keeps its log in memory"
    recovered = await cluster._runtime.memory.open()
    machine = StateMachine()
    for entry in recovered.entries:
        if entry.payload:
            machine.apply(decode_command(entry.payload))
    return machine.history.records_after(0)


def decode_cause(record: ChangeRecord) -> StoredCause:
    return msgspec.msgpack.decode(record.cause, type=StoredCause)


def trace_cause_chain(by_revision: dict[int, ChangeRecord], revision: int) -> list[tuple[str, StoredCause]]:
    """(key, cause) for this revision, the one that caused it and so on, back to the first."""
    steps = []
    while revision:
        cause = decode_cause(by_revision[revision])
        steps.append((by_revision[revision].value.key, cause))
        assert cause.revision < revision, "a cause is older than its effect"
        revision = cause.revision
    return steps
