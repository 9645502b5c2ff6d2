"""All revisions of a run, read from the entries of the Raft log. The observers read nothing else."""

from collections.abc import Iterator, Sequence
from functools import cached_property

import msgspec

from orchestrator.apimachinery.encoded import Object, decode_parts
from orchestrator.store.commands import CompactCommand, decode_command
from orchestrator.store.log.memory_log import MemoryLog
from orchestrator.store.mvcc.history import ChangeRecord
from orchestrator.store.mvcc.machine import StateMachine


class Cause(msgspec.Struct, frozen=True, array_like=True):
    """The cause that is stored with a change."""

    actor: str = ""
    key: str = ""
    revision: int = 0


def decode_cause(change: LoggedChange) -> Cause:
    return msgspec.msgpack.decode(change.record.cause, type=Cause) if change.record.cause else Cause()


OBJECT_PARTS = 3
"""Values with another number of parts are internal records of the API servers, not objects."""
MAX_LOG_DIFFERENCE = 20
"""The logs of members may differ by this many changes, because members stop one after another."""


class LoggedChange:
    """One committed change. ``at`` is in seconds on the cluster's wall clock."""

    def __init__(self, record: ChangeRecord) -> None:
        self.record = record
        self.revision = record.revision
        self.key = record.value.key
        self.deleted = record.deleted
        self.at = record.at / 1000.0
        self.created = record.previous is None and not record.deleted
        self.resource = self.key.split("/")[1]

    @cached_property
    def decoded(self) -> Object:
        metadata, status, rest = self.record.value.parts
        return decode_parts(metadata, status, rest, self.revision)

    def object(self) -> Object:
        return self.decoded

    @property
    def namespace(self) -> str:
        return str(self.decoded["metadata"].get("namespace", ""))

    @property
    def name(self) -> str:
        return self.key.rpartition("/")[2]


def check_logs_agree(logs: Sequence[Sequence[LoggedChange]]) -> Iterator[str]:
    """A message if the logs of members contradict each other. Call it when all members have caught up."""
    for number, log in enumerate(logs[1:], 2):
        for first, other in zip(logs[0], log, strict=False):
            if (first.revision, first.key, first.record.value.parts) != (
                other.revision,
                other.key,
                other.record.value.parts,
            ):
                yield f"forked: at revision {first.revision} member 1 has {first.key}, member {number} {other.key}"
                return
        if abs(len(logs[0]) - len(log)) > MAX_LOG_DIFFERENCE:
            yield f"forked: member 1 has {len(logs[0])} changes, member {number} {len(log)}"


async def read_changes(log: MemoryLog) -> list[LoggedChange]:
    """All changes in order, including compacted ones."""
    recovered = await log.open()
    assert recovered.snapshot.index == 0, "a run is shorter than what makes a snapshot"
    machine = StateMachine()
    for entry in recovered.entries:
        if entry.payload:
            command = decode_command(entry.payload)
            if not isinstance(command, CompactCommand):
                machine.apply(command)
    return [
        LoggedChange(record) for record in machine.history.records_after(0) if len(record.value.parts) == OBJECT_PARTS
    ]
