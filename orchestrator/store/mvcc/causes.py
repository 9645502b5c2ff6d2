"""The chain of causes behind a revision, read from the history. Pure."""

import msgspec

from orchestrator.store.mvcc.machine import StateMachine
from orchestrator.store.protocol import CauseStep, Parts

MAX_STEPS = 32
"""The maximum length of a chain of causes. The chain from an apply to a ready address has seven steps."""


class _StoredCause(msgspec.Struct, frozen=True, array_like=True):
    """A cause as it is stored: the actor, and the key and revision that it reacted to."""

    actor: str
    key: str
    revision: int


_decode_cause = msgspec.msgpack.Decoder(_StoredCause).decode


def trace_causes(machine: StateMachine, revision: int) -> list[CauseStep]:
    """The write at ``revision``, its cause and so on, back to the first write or the end of the history."""
    steps: list[CauseStep] = []
    while revision and len(steps) < MAX_STEPS:
        record = machine.history.get_record(revision)
        if record is None:
            break
        cause = _decode_cause(record.cause) if record.cause else _StoredCause("", "", 0)
        steps.append(CauseStep(record.revision, record.value.key, cause.actor, cause.revision, record.deleted))
        revision = cause.revision
    return steps


def list_recent_values(machine: StateMachine, key: str, limit: int) -> list[tuple[int, Parts]]:
    """The newest values of ``key``, oldest first, each with its revision."""
    values = machine.history.former_values(key)
    live = machine.live.get(key)
    if live is not None:
        values.append(live)
    return [(value.mod_revision, value.parts) for value in values[-limit:]]
