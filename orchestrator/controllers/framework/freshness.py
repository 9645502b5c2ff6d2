"""Read your own writes: a key is not reconciled again before the caches contain what its last reconcile wrote.

Without this, a plan made from a stale cache would repeat writes, for example create the same pods twice. client-go's
controllers use expectations for it; here the revision of each write is compared with the revision of the cache.
"""

from actors import Clock
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.cache import Cache
from orchestrator.client.errors import TransportError
from orchestrator.client.informers import Informers, fetch_latest_revision
from orchestrator.client.kinds import Kind

STALE_SECONDS = 0.25
"""Delay before the caches are checked again for a key that waits for them."""
PRUNE_KEYS = 256
"""The fewest new keys between two searches for expectations that have been met."""


class FreshnessTracker:
    """The revisions that ``caches`` (by the kind's label, shared with the controller) must reach, for each key."""

    def __init__(self, informers: Informers, kind: Kind, caches: dict[str, Cache]) -> None:
        self._informers = informers
        self._kind = kind
        self._caches = caches
        self._expected: dict[str, dict[str, int]] = {}
        """By key, then by the label of a kind: the revision that the kind's cache must reach."""
        self._relisted_at = 0.0
        """The latest ``relisted_at`` of the caches that ``_expected`` takes into account."""
        self._lost_response_keys: set[str] = set()
        """Keys with a write that may or may not have been done, because its response was lost."""
        self._prune_at = PRUNE_KEYS
        self._pruned_revisions: dict[str, int] = {}
        """The revision of each cache at the last call of ``_prune_expectations``."""

    def expect(self, key: str, kind: Kind, revision: int) -> None:
        """Record that ``key`` wrote an object of ``kind`` at ``revision``: its next reconcile waits until the cache has
        the write."""
        label = kind.label
        cache = self._caches.get(label)
        if cache is not None and revision > cache.revision:
            expected = self._expected.setdefault(key, {})
            expected[label] = max(revision, expected.get(label, 0))
            if not cache.revision:  # The revision of a dormant informer does not advance by itself.
                self._informers.request_progress(cache.kind)
            if len(self._expected) >= self._prune_at:
                self._prune_expectations()

    def _prune_expectations(self) -> None:
        """Drop the expectations that were met before the last call. The key of a deleted object never asks again."""
        earlier, current = self._pruned_revisions, {label: cache.revision for label, cache in self._caches.items()}
        unmet = {
            key: expected
            for key, expected in self._expected.items()
            if any(revision > min(earlier.get(label, 0), current[label]) for label, revision in expected.items())
        }
        self._expected, self._pruned_revisions = unmet, current
        self._prune_at = len(unmet) + max(len(unmet) // 2, PRUNE_KEYS)

    def forget_kind(self, label: str) -> None:
        """Stop waiting for a cache that has been removed."""
        for key, expected in list(self._expected.items()):
            if expected.pop(label, 0) and not expected:
                del self._expected[key]

    def record_lost_response(self, key: str) -> None:
        """Record that a write of ``key`` got no response: its next reconcile waits until the caches catch up with the
        server."""
        self._lost_response_keys.add(key)

    def list_unconfirmed_keys(self) -> list[str]:
        """The keys that have not been reconciled since their last write."""
        return sorted({*self._expected, *self._lost_response_keys} - {""})

    async def is_fresh(self, key: str) -> bool:
        """Whether the caches contain everything that ``key`` wrote."""
        if key in self._lost_response_keys and not await self.expect_latest(key):
            return False
        expected = self._expected.get(key)
        if expected is None:
            return True
        if any(self._caches[label].revision < revision for label, revision in expected.items()):
            self._forget_revisions_after_relist()
            return False
        del self._expected[key]
        return True

    def _forget_revisions_after_relist(self) -> None:
        """If the state has gone back, no cache reaches the expected revisions, so the keys ask the server again."""
        relisted_at = max(cache.relisted_at for cache in self._caches.values())
        if relisted_at != self._relisted_at:
            self._relisted_at = relisted_at
            self._lost_response_keys.update(self._expected)
            self._expected.clear()

    async def expect_latest(self, key: str) -> bool:
        """Have ``key`` wait until all caches reach the server's present revision. False: the server did not answer."""
        try:
            revision = await fetch_latest_revision(self._informers, self._kind)
        except StatusError, TransportError:
            return False
        self._lost_response_keys.discard(key)
        for cache in self._caches.values():
            self.expect(key, cache.kind, revision)
            self._informers.request_progress(cache.kind)
        return True

    async def catch_up(self, clock: Clock) -> None:
        """Return when all caches contain what the server had at the time of the call, retrying until it answers."""
        while not await self.expect_latest(""):
            await clock.sleep(STALE_SECONDS)
        while not await self.is_fresh(""):
            await clock.sleep(STALE_SECONDS)
