"""Detects that etcd was put back to an earlier state, after which the mirror has changes that etcd never had."""

from dataclasses import dataclass

import msgspec

from orchestrator.store.etcd_backend.client import COMPACTED, FUTURE_REVISION, EtcdClient, EtcdCompacted, EtcdRefused
from orchestrator.store.etcd_backend.encoding import FIRST_REVISION, prefix_range_end, to_store_revision
from orchestrator.store.etcd_backend.messages import RANGE, KeyValue
from orchestrator.store.etcd_backend.mirror import EtcdMirror
from orchestrator.store.etcd_backend.wire import Message


class EtcdRolledBack(Exception):
    """The history of etcd is no longer the history that the mirror has followed."""

    def __init__(self, revision: int) -> None:
        super().__init__(f"etcd has gone back to a state before revision {revision + FIRST_REVISION}; reading it again")


@dataclass
class RollbackRecord:
    """What the store's actor must remember of a rollback across its restart."""

    is_pending: bool = False
    """Whether a rollback was detected and etcd has not been read again yet."""
    next_epoch: int = 0
    """The ``RangeReply.epoch`` of the actor's next instance."""
    first_revision: int = 0
    """The revision at which etcd was read again. A client may know earlier revisions from the undone history."""
    needs_incarnation: bool = False
    """Whether etcd was read again, and the cluster has not begun a new incarnation yet."""
    restored_before: int = 0
    """The keys that were last written before this revision have come from a snapshot of etcd."""


def find_restored_revision(status: Message) -> int:
    """A revision that etcd had already when its Raft log began; 0 if ``status`` does not tell.

    Each revision takes an entry of the log, and a restore begins a new log. This also finds a restore with
    ``--bump-revision``, after which the revision has not gone back.
    """
    entries = status.get("raftIndex", 0)
    return max(0, to_store_revision(status["header"]["revision"]) - entries) if entries else 0


async def verify_history(client: EtcdClient, mirror: EtcdMirror, prefix: str) -> None:
    """Raise ``EtcdRolledBack`` unless etcd had the mirror's last put and number of keys at the mirror's revision.

    This also finds a rollback after which etcd's revision has passed the mirror's. Raises ``EtcdCompacted`` if
    etcd no longer has that revision, and the errors of ``EtcdClient.call``.
    """
    revision, key_count, last_put = mirror.machine.revision, len(mirror.machine.live), mirror.last_put
    query = {"key": prefix.encode(), "range_end": prefix_range_end(prefix).encode(), "count_only": True}
    try:
        response = await client.call(RANGE, {**query, "revision": revision + FIRST_REVISION}, safe=True)
        is_same = response.get("count", 0) == key_count
        if is_same and last_put is not None:
            query = {"key": last_put.key, "revision": revision + FIRST_REVISION}
            response = await client.call(RANGE, query, safe=True)
            is_same = msgspec.convert(response.get("kvs", []), list[KeyValue]) == [last_put]
    except EtcdRefused as error:
        if error.message == COMPACTED:
            raise EtcdCompacted(revision + FIRST_REVISION + 1) from error
        if error.message != FUTURE_REVISION:
            raise
        is_same = False
    if not is_same:
        raise EtcdRolledBack(revision)
