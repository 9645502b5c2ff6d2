"""Finds the objects that have changed between two moments, for ``Cluster.settle``."""

from collections.abc import Awaitable, Callable
from typing import Any

import msgspec

from actors import Refused
from orchestrator.client.kinds import LEASES
from orchestrator.store.protocol import ChangesSinceReply, CommittedChange, Get, GetChangesSince, Range

AskStore = Callable[[Any], Awaitable[Any]]


async def read_revisions(ask_store: AskStore) -> dict[str, int]:
    """The revision of each key in the store except heartbeats."""
    reply = await ask_store(Range(""))
    return {value.key: value.mod_revision for value in reply.values if not value.key.startswith(LEASES.prefix)}


class ChangeTracker:
    """Reads the store's history, so that the cost depends on the changes and not on the size of the cluster.

    After a compaction, the tracker compares the results of ``read_revisions`` instead.
    """

    def __init__(self, ask_store: AskStore) -> None:
        self._ask_store = ask_store
        self._use_history = True
        self._revision: int | None = None
        self._key_revisions: dict[str, int] | None = None

    async def take_changed_keys(self) -> set[str] | None:
        """The keys, except heartbeats, whose values differ from those at the previous call; None if that is unknown."""
        if self._use_history:
            try:
                return await self._read_history()
            except Refused as refusal:
                if refusal.code != "compacted":
                    raise
                self._use_history = False  # Each further interval may be compacted too.
        previous, self._key_revisions = self._key_revisions, await read_revisions(self._ask_store)
        return None if previous is None else {key for key, _ in previous.items() ^ self._key_revisions.items()}

    async def _read_history(self) -> set[str] | None:
        # Unlike a read of the history, a Get waits until this member's copy of the store is current.
        revision, end = self._revision, (await self._ask_store(Get([]))).revision
        if revision is None or end < revision:  # The first call, or a restored store.
            self._revision = end
            return None
        existed: dict[str, bool] = {}
        exists: dict[str, bool] = {}
        while revision < end:
            reply: ChangesSinceReply = await self._ask_store(GetChangesSince(revision))
            revision = reply.through
            for change in msgspec.msgpack.decode(reply.encoded, type=list[CommittedChange]):
                existed.setdefault(change.value.key, change.deleted or change.value.create_revision != change.revision)
                exists[change.value.key] = not change.deleted
        self._revision = revision
        return {key for key in exists if (existed[key] or exists[key]) and not key.startswith(LEASES.prefix)}
