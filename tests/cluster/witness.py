"""Reads all revisions with their causes from the log of a cluster."""

from __future__ import annotations

import msgspec

from orchestrator.embedding import Cluster
from orchestrator.store.commands import decode_command
from orchestrator.store.mvcc.history import ChangeRecord
from orchestrator.store.mvcc.machine import StateMachine


class Why(msgspec.Struct, frozen=True, array_like=True):
    """The cause as it is stored."""

    actor: str
    key: str
    revision: int


async def records(cluster: Cluster) -> list[ChangeRecord]:
    """All revisions in order, from the entries of the log in memory."""
    assert cluster.memory is not None, "the cluster keeps its log in memory"
    recovered = await cluster.memory.open()
    machine = StateMachine()
    for entry in recovered.entries:
        if entry.payload:
            machine.apply(decode_command(entry.payload))
    return machine.history.records_after(0)


def why(record: ChangeRecord) -> Why:
    return msgspec.msgpack.decode(record.cause, type=Why)


def chain(found: dict[int, ChangeRecord], revision: int) -> list[tuple[str, Why]]:
    """(key, cause) for this revision, the one that caused it and so on, back to the first."""
    steps = []
    while revision:
        cause = why(found[revision])
        steps.append((found[revision].value.key, cause))
        assert cause.revision < revision, "a cause is older than its effect"
        revision = cause.revision
    return steps
