"""The chain of causes behind a revision, read from the history. Pure."""

from __future__ import annotations

import msgspec

from orchestrator.store.machine import Machine
from orchestrator.store.protocol import Parts, Step

MAX_STEPS = 32
"""The maximum length of a chain of causes. The chain from an apply to a ready address has seven steps."""


class _Cause(msgspec.Struct, frozen=True, array_like=True):
    """A cause as it is stored: the actor, and the key and revision that it reacted to."""

    actor: str
    key: str
    revision: int


_decode = msgspec.msgpack.Decoder(_Cause).decode


def causes(machine: Machine, revision: int) -> list[Step]:
    """The write at ``revision``, its cause and so on, back to the first write or the end of the history."""
    found: list[Step] = []
    while revision and len(found) < MAX_STEPS:
        record = machine.history.record(revision)
        if record is None:
            break
        cause = _decode(record.cause) if record.cause else _Cause("", "", 0)
        found.append(Step(record.revision, record.value.key, cause.actor, cause.revision, record.deleted))
        revision = cause.revision
    return found


def changed(machine: Machine, key: str, limit: int) -> list[tuple[int, Parts]]:
    """The newest values of ``key``, oldest first, each with its revision."""
    values = machine.history.values(key)
    live = machine.live.get(key)
    if live is not None:
        values.append(live)
    return [(value.mod_revision, value.parts) for value in values[-limit:]]
