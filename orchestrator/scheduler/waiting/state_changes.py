"""Derives events from the changes that the snapshot has recorded, whether a watch or a decision has caused them."""

from collections.abc import Iterator

from orchestrator.scheduler.hints import ChangeKind, ClusterEvent
from orchestrator.scheduler.snapshot import Snapshot, find_node


def derive_events(snapshot: Snapshot) -> Iterator[ClusterEvent]:
    for before, after in snapshot.journal.iter_changes():
        if before is not None:
            successor = after.shape if after is not None and after.node == before.node else None
            if successor is not before.shape:
                host = find_node(snapshot, before.node)
                yield ClusterEvent(ChangeKind.POD_GONE, before.shape, host=host, successor=successor)
        if after is not None and not after.nominated:
            yield ClusterEvent(ChangeKind.POD_PLACED, after.shape)
    for key in snapshot.volumes.changed_claims:
        yield ClusterEvent(ChangeKind.CLAIM, claim=key)
    for key in snapshot.volumes.changed_reservations:
        yield ClusterEvent(ChangeKind.VOLUME, claim=key)
