"""Stores equal parts once: a thousand replicas share one spec in memory, although each arrived in its own frame."""

from orchestrator.apimachinery.interned import MIN_BYTES, lookup_cached_part
from orchestrator.store.protocol import Change


def intern_changes(changes: list[Change]) -> list[Change]:
    """The same changes, with each part replaced by an equal object that was seen before, if there is one."""
    return [_intern_change(change) for change in changes]


def _intern_change(change: Change) -> Change:
    if not change.parts or change.lease:  # In a cluster, only Events have a lease, and they all differ.
        return change
    # ``interned`` is inlined here to save a call for each part.
    parts = tuple(
        [part if part is None or len(part) < MIN_BYTES else lookup_cached_part(part) for part in change.parts]
    )
    return Change(change.key, parts, change.expect, change.fields, change.lease, change.cause)
