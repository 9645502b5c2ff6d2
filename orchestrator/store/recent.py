"""The last changes of one key or of all, from the history that the store keeps itself. Pure."""

from __future__ import annotations

from itertools import islice, takewhile

from orchestrator.store.history import Record
from orchestrator.store.machine import Machine
from orchestrator.store.protocol import Committed, Until, Versions

MAX_REVISIONS = 128
"""The maximum number of revisions in one answer to ``Until``.

The store does nothing else while it builds the answer.
"""


def recent(machine: Machine, query: Versions | Until) -> list[Committed]:
    history = machine.history
    if isinstance(query, Versions):
        changes = history.changes(query.key, machine.live.get(query.key))
        earlier = (one for one in changes if not query.before or one.revision < query.before)
        return list(map(_committed, islice(earlier, query.limit)))
    last = min(query.revision, machine.revision)
    following = history.following(max(last - MAX_REVISIONS, query.after, history.compacted))
    return list(map(_committed, takewhile(lambda one: one.revision <= last, following)))[::-1]


def _committed(record: Record) -> Committed:
    return Committed(record.revision, record.at, record.deleted, record.cause, record.value)
