"""The caches of a process. The first request for a kind starts its informer."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping

import msgspec

from actors import Ref
from actors.deprecation.members import DeprecatedAlias
from orchestrator.client.cache import Cache, CacheStatistics, Index, MutableCache
from orchestrator.client.client import Client
from orchestrator.client.informer import Informer
from orchestrator.client.kinds import Kind
from orchestrator.client.messages import Enqueue, InformerRequest, RequestProgress, Subscribed, WaitForSync
from orchestrator.client.subscription import Keys, Subscriptions

SpawnInformer = Callable[[Callable[[], Informer], str], Awaitable[Ref[InformerRequest]]]
"""Starts a supervised informer with a name. The owner of the informers chooses its parent."""


SYNC_SECONDS = 60.0
"""How long ``synced`` waits for the first list."""


class _InformerEntry(msgspec.Struct):
    cache: MutableCache
    subscriptions: Subscriptions
    informer: Ref[InformerRequest] | None = None
    starting: bool = False


class Informers:
    """The informers of a process. All components share this object and its caches, which they only read."""

    def __init__(self, client: Client, spawn: SpawnInformer) -> None:
        self._client = client
        self._spawn = spawn
        self._entries: dict[Kind, _InformerEntry] = {}
        self._subscribers: set[str] = set()
        """The paths of actors that have a subscription."""
        self.on_subscribe: Callable[[Kind], None] = lambda kind: None
        """Is called with the kind of each new subscription."""

    async def cache(self, kind: Kind, indexes: Mapping[str, Index] | None = None) -> Cache:
        """The cache of ``kind``, with ``indexes`` added to those of other callers. It may not be ``synced`` yet."""
        feed = self._get_or_create_entry(kind)
        for name, function in (indexes or {}).items():
            feed.cache.add_index(name, function)
        if not feed.starting:
            await self._start_informer(feed)
        return feed.cache

    async def subscribe(self, kind: Kind, ref: Ref[Enqueue], keys: Keys, tag: str = "") -> Cache:
        """Send ``ref`` an ``Enqueue`` for each existing object and each later change; the pure ``keys`` gives its keys.

        A second subscription with the same ref and tag replaces the first, as after a restart.
        """
        cache = await self.cache(kind)
        feed = self._entries[kind]
        feed.subscriptions.add(ref, keys, tag)
        self._subscribers.add(ref.path)
        self.on_subscribe(kind)
        if feed.informer is not None:
            feed.informer.tell_nowait(Subscribed(ref.path))
        return cache

    async def synced(self, kind: Kind, *, timeout_seconds: float = SYNC_SECONDS) -> Cache:
        """Wait until the first list of ``kind`` is complete and return the cache. Raises ``AskTimeout``."""
        cache = await self.cache(kind)
        informer = self._entries[kind].informer
        if not cache.synced and informer is not None:
            await informer.ask(WaitForSync(), timeout=timeout_seconds)
        return cache

    def request_progress(self, kind: Kind) -> None:
        """Make the cache of ``kind`` catch up with the server's revision now, even if no object of the kind changes."""
        feed = self._entries.get(kind)
        if feed is not None and feed.informer is not None:
            feed.informer.tell_nowait(RequestProgress())

    hasten = DeprecatedAlias("request_progress")

    def is_subscribed(self, ref: Ref[Enqueue]) -> bool:
        """Whether ``ref`` has a subscription. An actor that finds one while it starts has been restarted."""
        return ref.path in self._subscribers

    def list_subscribers(self, kind: Kind) -> list[str]:
        """The paths of the actors that are subscribed to ``kind``."""
        entry = self._entries.get(kind)
        return [] if entry is None else entry.subscriptions.list_paths()

    def kinds(self) -> list[Kind]:
        return list(self._entries)

    def verify(self) -> list[str]:
        """Compare the indexes of all caches with rebuilt ones. Returns the differences."""
        return [error for feed in self._entries.values() for error in feed.cache.verify_indexes()]

    def statistics(self) -> dict[str, CacheStatistics]:
        return {kind.label: feed.cache.statistics() for kind, feed in self._entries.items()}

    def _get_or_create_entry(self, kind: Kind) -> _InformerEntry:
        entry = self._entries.get(kind)
        if entry is None:
            cache = MutableCache(kind)
            entry = self._entries[kind] = _InformerEntry(cache, Subscriptions(cache))
        return entry

    async def _start_informer(self, entry: _InformerEntry) -> None:
        cache, subscriptions, client = entry.cache, entry.subscriptions, self._client
        kind = cache.kind
        name = f"informer-{kind.label}"
        resource = (kind.group, kind.resource)
        if resource in [
            (other.group, other.resource) for other, other_entry in self._entries.items() if other_entry.starting
        ]:
            name = f"{name}-{kind.version}"  # Another version of the kind already has an informer.
        entry.starting = True
        try:
            entry.informer = await self._spawn(lambda: Informer(client, cache, subscriptions), name)
        finally:
            entry.starting = entry.informer is not None  # If the start failed, the next caller tries again.
        entry.informer.tell_nowait(Subscribed(""))
