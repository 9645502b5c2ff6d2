"""The last changes of one key or of all, from the history that the store keeps itself. Pure."""

from collections.abc import Iterable
from itertools import islice, takewhile

from orchestrator.store.mvcc.history import ChangeRecord
from orchestrator.store.mvcc.machine import StateMachine
from orchestrator.store.protocol import CommittedChange, GetChangesUntil, GetKeyChanges

MAX_REVISIONS = 128
"""The maximum number of revisions in one reply to ``GetChangesUntil``.

The store does nothing else while it builds the reply.
"""


def read_recent_changes(machine: StateMachine, query: GetKeyChanges | GetChangesUntil) -> list[CommittedChange]:
    history = machine.history
    if isinstance(query, GetKeyChanges):
        changes = history.iter_key_changes(query.key, machine.live.get(query.key))
        earlier = (record for record in changes if not query.before or record.revision < query.before)
        return take_key_changes(map(_to_committed_change, earlier), query.limit, query.max_bytes)
    last = min(query.revision, machine.revision)
    following = history.iter_after(max(last - MAX_REVISIONS, query.after, history.compacted))
    return list(map(_to_committed_change, takewhile(lambda record: record.revision <= last, following)))[::-1]


def take_key_changes(changes: Iterable[CommittedChange], limit: int, max_bytes: int) -> list[CommittedChange]:
    """The first changes, up to ``limit`` and ``max_bytes`` (0: any size). No further change is read."""
    page, size = [], 0
    for change in islice(changes, limit):
        page.append(change)
        size += measure_change(change)
        if 0 < max_bytes <= size:
            break
    return page


def measure_change(change: CommittedChange) -> int:
    return sum(map(len, change.value.parts))


def _to_committed_change(record: ChangeRecord) -> CommittedChange:
    return CommittedChange(record.revision, record.at, record.deleted, record.cause, record.value)
