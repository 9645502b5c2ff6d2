"""Ensures that no two API servers allocate the same cluster address or node port.

The addresses and ports in use are read from the mirrored Services (``registry.allocator``), but Services that another
server has just written may be missing there. Each allocation therefore writes ``SERVICE_RANGES_KEY`` in the same
transaction as its Service. A server's first allocation requires the revision of the key up to which the server has read
all Services, and stores a token in the key. Its later allocations require only that token, so they need not wait for
each other. When another server has allocated meanwhile, the transaction fails, the Services are read again, and the
write starts again.
"""

import asyncio
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager

from orchestrator.apiserver.keys import resource_prefix
from orchestrator.apiserver.mirror import ObjectMirror
from orchestrator.apiserver.storage import CompareFailed, SideChanges, StoreClient, summarize_transaction
from orchestrator.store.protocol import Change, ChangeOutcome, ChangeResult, Compare, CompareRelation, CompareTarget

SERVICE_RANGES_KEY = "ranges/services"
"""The key whose revision is that of the last write that took a cluster address or a node port."""


class AllocationGuard:
    """Commits the allocations of one server. ``uses_token`` is False for a store that compares values slowly."""

    def __init__(self, storage: StoreClient, mirror: ObjectMirror, *, uses_token: bool) -> None:
        self._storage = storage
        self._mirror = mirror
        self._uses_token = uses_token
        self._prefix = resource_prefix("", "services")
        self._revision: int | None = None
        """The revision of ``SERVICE_RANGES_KEY`` up to which every Service is in the mirror; None if it is unknown."""
        self._token = b""
        """The value that this server has stored in ``SERVICE_RANGES_KEY`` since it read the Services, if any."""
        self._lock = asyncio.Lock()
        self.epoch = 0
        """Incremented each time all Services are read from the store, which invalidates earlier reservations."""

    async def commit(self, epochs: Sequence[int], changes: Sequence[Change]) -> list[ChangeResult | None]:
        """Commit changes that take an address or a port. ``epochs`` has the value of ``epoch`` at which each was
        prepared. A result of None means that the change was not made and its write has to start again.

        Each change has its own transaction: if Services shared a revision, a client that resumes its watch after one of
        them could miss the others.
        """
        async with self._hold_lock():
            results: list[ChangeResult | None] = []
            while len(results) < len(changes) and not self._token:
                results.append(
                    await self._commit_at_revision(epochs[len(results)], changes[len(results)], SideChanges())
                )
            return results + await self._commit_with_token(epochs[len(results) :], changes[len(results) :])

    async def commit_with_side_changes(self, epoch: int, change: Change, side: SideChanges) -> ChangeResult | None:
        """Like ``commit``, for one change. Raises ``CompareFailed`` if a condition of ``side`` does not hold."""
        async with self._hold_lock():
            return await self._commit_at_revision(epoch, change, side)

    @asynccontextmanager
    async def _hold_lock(self) -> AsyncIterator[None]:
        async with self._lock:
            try:
                yield
            except CompareFailed:
                raise
            except BaseException:  # The store may have a Service that the mirror lacks.
                self._revision, self._token = None, b""
                raise

    async def _commit_at_revision(self, epoch: int, change: Change, side: SideChanges) -> ChangeResult | None:
        if self._revision is None:
            await self._reload_services()
        if epoch != self.epoch:
            return None
        token = str(self._revision).encode()  # It is unique, because only one transaction succeeds at a revision.
        guard = Change(SERVICE_RANGES_KEY, (token,), self._revision, cause=change.cause)
        results = await self._storage.commit_atomically([change, *side.changes, guard], side.compares)
        result = summarize_transaction(results)
        if results[-1].outcome is ChangeOutcome.CONFLICT:
            await self._reload_services()
            return None
        if result.outcome is ChangeOutcome.DONE:
            self._revision, self._token = result.revision, token if self._uses_token else b""
        return result

    async def _commit_with_token(self, epochs: Sequence[int], changes: Sequence[Change]) -> list[ChangeResult | None]:
        condition = [Compare(SERVICE_RANGES_KEY, CompareTarget.VALUE, CompareRelation.EQUAL, self._token)]
        commits = {  # Writing the token again gives the key a new revision, which stops the servers that have no token.
            position: self._storage.commit_atomically(
                [change, Change(SERVICE_RANGES_KEY, (self._token,), cause=change.cause)], condition
            )
            for position, change in enumerate(changes)
            if epochs[position] == self.epoch
        }
        results: list[ChangeResult | None] = [None] * len(changes)
        has_lost_token = False
        for position, reply in zip(commits, await asyncio.gather(*commits.values()), strict=True):
            if not reply:
                has_lost_token = True
                continue
            result = results[position] = summarize_transaction(reply)
            if result.outcome is ChangeOutcome.DONE:
                self._revision = max(self._revision or 0, result.revision)
        if has_lost_token:
            await self._reload_services()
        return results

    async def _reload_services(self) -> None:
        """Read all Services, and the guard at the same revision."""
        self._token = b""
        reply = await self._storage.range(self._prefix)
        guard = (await self._storage.get([SERVICE_RANGES_KEY], reply.revision)).values[0]
        for value in reply.values:
            self._mirror.put(value.key, value.parts, value.mod_revision)
        self._mirror.drop_unlisted(self._prefix, {value.key for value in reply.values}, reply.revision)
        self._revision = guard.mod_revision if guard is not None else 0
        self.epoch += 1
