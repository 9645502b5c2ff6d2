"""The committed changes after a revision, for a reader that fetches them from time to time instead of watching."""

import msgspec

from orchestrator.store.mvcc.machine import StateMachine
from orchestrator.store.mvcc.reading import check_revision
from orchestrator.store.protocol import ChangesAvailable, ChangesSinceReply, CommittedChange, GetChangesSince

MAX_CHANGES = 256
"""The limit on changes in one reply. Building a reply takes some 0.5 ms, during which the store does nothing else."""
MAX_BYTES = 1 << 20
"""The maximum total size of the values in one reply. A larger value is sent alone."""

_encode = msgspec.msgpack.Encoder().encode


def _may_be_compacted_early(machine: StateMachine, revision: int) -> bool:
    """Whether the changes after ``revision`` may be compacted for their size before there are many of them."""
    return machine.history.count_recent_old_bytes(revision) >= min(MAX_BYTES, machine.quota_bytes // 64 or MAX_BYTES)


def _has_enough_changes(machine: StateMachine, query: GetChangesSince) -> bool:
    return machine.revision - query.revision >= query.least or _may_be_compacted_early(machine, query.revision)


class ChangeNotifier:
    """Tells a reader as soon as enough changes follow its last request, so that it reads them before a compaction."""

    def __init__(self) -> None:
        self._query: GetChangesSince | None = None

    def remember_query(self, query: GetChangesSince) -> None:
        if query.notify is not None:
            self._query = query

    def notify_if_due(self, machine: StateMachine) -> None:
        if (query := self._query) is not None and query.notify is not None and _has_enough_changes(machine, query):
            self._query = None
            query.notify.tell_nowait(ChangesAvailable())


def read_changes_since(machine: StateMachine, query: GetChangesSince) -> ChangesSinceReply:
    """The next changes after the query's revision. A transaction is never split. Raises ``RevisionUnavailable``."""
    check_revision(machine, query.revision)
    if not _has_enough_changes(machine, query):
        return ChangesSinceReply(machine.revision, query.revision, _encode([]))
    changes: list[CommittedChange] = []
    size = 0
    for record in machine.history.iter_after(query.revision):
        if (len(changes) >= MAX_CHANGES or size >= MAX_BYTES) and record.revision != changes[-1].revision:
            return ChangesSinceReply(machine.revision, changes[-1].revision, _encode(changes))
        changes.append(CommittedChange(record.revision, record.at, record.deleted, record.cause, record.value))
        size += sum(map(len, record.value.parts))
    return ChangesSinceReply(machine.revision, machine.revision, _encode(changes))
