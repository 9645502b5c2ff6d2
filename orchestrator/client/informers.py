"""The caches of a process. The first request for a kind starts its informer, unless the kind has no objects.

The informer of a kind that is known to be empty is dormant: it has no actor and no watch, and its empty cache counts as
``synced``. From the first object until the informer has listed it, the cache is not ``synced``, so that controllers and
the scheduler do not act on later changes of other kinds without that object.
"""

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Mapping
from contextlib import suppress

import msgspec

from actors import ActorError, Ref, System
from orchestrator.client.cache import EVERYTHING, Cache, CacheStatistics, Index, MutableCache, Scope
from orchestrator.client.client import Client
from orchestrator.client.informer import Informer
from orchestrator.client.kinds import Kind
from orchestrator.client.messages import Enqueue, InformerRequest, RequestProgress, Subscribed, WaitForSync
from orchestrator.client.protocol import Options
from orchestrator.client.requests import list_
from orchestrator.client.subscription import Keys, Subscriptions

SpawnInformer = Callable[[Callable[[], Informer], str], Awaitable[Ref[InformerRequest]]]
"""Starts a supervised informer with a name. The owner of the informers chooses its parent."""


SYNC_SECONDS = 60.0
"""How long ``synced`` waits for the first list."""


class _InformerEntry(msgspec.Struct):
    name: str
    cache: MutableCache
    subscriptions: Subscriptions
    informer: Ref[InformerRequest] | None = None
    is_dormant: bool = False
    is_temporary: bool = True
    """Whether all callers need the cache only while its kind is defined."""
    first_client: Client | None = None
    start_lock: asyncio.Lock = msgspec.field(default_factory=asyncio.Lock)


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
        self.on_stop: Callable[[str], None] = lambda name: None
        """Is called with the actor name of an informer that is about to end for good."""
        self.waking_client = client
        """Opens the watch of an informer that wakes. Fault injection treats that watch as already open."""
        self._names: set[str] = set()
        self.may_begin_dormancy = True
        self._empty_prefixes: set[str] = set()
        """The ``Kind.prefix`` of each kind that is known to have no objects."""
        self._has_woken = asyncio.Event()
        self._scopes: Mapping[str, Scope] = {}
        self._limited: dict[frozenset[tuple[str, Scope]], Informers] = {}

    def limit(self, scopes: Mapping[str, Scope]) -> Informers:
        """Separate informers that follow only ``scopes``, by the label of a kind. Equal scopes share them."""
        key = frozenset(scopes.items())
        if key not in self._limited:
            limited = self._limited[key] = Informers(self._client, self._spawn)
            limited._scopes, limited._names, limited._subscribers = scopes, self._names, self._subscribers
            limited.on_subscribe = lambda kind: self.on_subscribe(kind)
        return self._limited[key]

    async def cache(self, kind: Kind, indexes: Mapping[str, Index] | None = None, *, temporary: bool = False) -> Cache:
        """The cache of ``kind``, with ``indexes`` added to those of other callers. It may not be ``synced`` yet.

        With ``temporary``, the caller accepts that ``stop_temporary`` ends the cache and its subscriptions.
        """
        entry = self._get_or_create_entry(kind)
        entry.is_temporary &= temporary
        for name, function in (indexes or {}).items():
            entry.cache.add_index(name, function)
        if entry.informer is None and not entry.is_dormant:
            await self._start_informer(entry)
        return entry.cache

    async def subscribe(
        self, kind: Kind, ref: Ref[Enqueue], keys: Keys, tag: str = "", *, temporary: bool = False
    ) -> Cache:
        """Send ``ref`` an ``Enqueue`` for each existing object and each later change; the pure ``keys`` gives its keys.

        A second subscription with the same ref and tag replaces the first, as after a restart.
        """
        cache = await self.cache(kind, temporary=temporary)
        entry = self._entries[kind]
        entry.subscriptions.add(ref, keys, tag)
        self._subscribers.add(ref.path)
        self.on_subscribe(kind)
        self._notify_new_subscriber(entry, ref)
        return cache

    def list_temporary_kinds(self) -> list[Kind]:
        return [kind for kind, entry in self._entries.items() if entry.is_temporary]

    async def stop_temporary(self, label: str, system: System) -> None:
        """End the temporary informers of all versions of a kind whose definition has been deleted."""
        for kind in [kind for kind in self._entries if kind.label == label]:
            entry = self._entries[kind]
            if entry.is_temporary and entry.informer is not None:
                del self._entries[kind]
                self.on_stop(entry.name)
                try:
                    await system.stop_actor(entry.informer)
                finally:
                    self._names.discard(entry.name)

    def unsubscribe_subtree(self, root: str) -> None:
        """End the subscriptions of a stopped actor and its descendants. Their next start still counts as a restart."""
        for entry in self._entries.values():
            entry.subscriptions.remove_subtree(root)
        for limited in self._limited.values():
            limited.unsubscribe_subtree(root)

    async def notify_of_first_object(self, kind: Kind, ref: Ref[Enqueue]) -> None:
        """Send ``ref`` one ``Enqueue`` without keys as soon as ``kind`` has an object."""
        await self.cache(kind)
        entry = self._entries[kind]
        entry.subscriptions.add_first_object_waiter(ref)
        self._notify_new_subscriber(entry, ref)

    def _notify_new_subscriber(self, entry: _InformerEntry, ref: Ref[Enqueue]) -> None:
        if entry.informer is None:
            if not entry.subscriptions.flush():
                self._wake_informer(entry)  # The informer retries until the mailbox has room.
        elif entry.cache.synced:  # Otherwise the first list notifies all subscribers.
            entry.informer.tell_nowait(Subscribed(ref.path))

    async def synced(self, kind: Kind, *, timeout_seconds: float = SYNC_SECONDS) -> Cache:
        """Wait until the first list of ``kind`` is complete and return the cache. Raises ``AskTimeout``."""
        cache = await self.cache(kind)
        informer = self._entries[kind].informer
        if not cache.synced and informer is not None:
            await informer.ask(WaitForSync(), timeout=timeout_seconds)
        return cache

    def request_progress(self, kind: Kind) -> None:
        """Make the cache of ``kind`` catch up with the server's revision now, even if no object of the kind changes."""
        entry = self._entries.get(kind)
        if entry is not None and entry.informer is not None:
            entry.informer.tell_nowait(RequestProgress())
        elif entry is not None:
            self._wake_informer(entry)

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
        return [error for entry in self._entries.values() for error in entry.cache.verify_indexes()]

    def statistics(self) -> dict[str, CacheStatistics]:
        return {kind.label: entry.cache.statistics() for kind, entry in self._entries.items()}

    def has_informer(self, name: str) -> bool:
        """Whether a running or dormant informer has this actor name."""
        return name in self._names

    def _get_or_create_entry(self, kind: Kind) -> _InformerEntry:
        entry = self._entries.get(kind)
        if entry is None:
            name = f"informer-{kind.label}{'-limited' if self._scopes else ''}"
            while name in self._names:
                name = f"{name}-{kind.version}"  # Another version of the kind already has an informer.
            self._names.add(name)
            cache = MutableCache(kind)
            cache.scope = self._scopes.get(kind.label, EVERYTHING)
            entry = self._entries[kind] = _InformerEntry(name, cache, Subscriptions(cache))
            cache.synced = entry.is_dormant = kind.prefix in self._empty_prefixes
        return entry

    async def _start_informer(self, entry: _InformerEntry) -> Ref[InformerRequest]:
        """Start the informer unless it runs. If the start fails, the next caller tries again."""

        def create_informer() -> Informer:
            first_client, entry.first_client = entry.first_client, None
            return Informer(self._client, entry.cache, entry.subscriptions, first_client)

        async with entry.start_lock:
            if entry.informer is None:
                entry.informer = await self._spawn(create_informer, entry.name)
            return entry.informer

    # Dormancy

    def begin_dormancy(self, empty_prefixes: Iterable[str]) -> None:
        """Start no informers for these kinds.

        The caller must run ``start_woken_informers``, and call ``record_first_object`` or ``end_dormancy``.
        """
        if self.may_begin_dormancy:
            self.may_begin_dormancy = False
            self._empty_prefixes = set(empty_prefixes)

    def record_first_object(self, prefix: str) -> None:
        self._empty_prefixes.discard(prefix)
        for kind, entry in self._entries.items():
            if not entry.cache.revision and kind.prefix == prefix:
                entry.subscriptions.mark_unsynced()
                self._wake_informer(entry)

    def end_dormancy(self) -> None:
        """Let every informer follow its kind itself from now on, as after the loss of its watch."""
        self.may_begin_dormancy = False
        self._empty_prefixes.clear()
        for entry in self._entries.values():
            entry.is_dormant = False
        self._has_woken.set()

    async def open_watches(self, is_wanted: Callable[[str], bool], timeout_seconds: float) -> None:
        """Wake informers by name, and wait for their first lists and watches."""

        async def open_watch(entry: _InformerEntry) -> None:
            self._wake_informer(entry)
            with suppress(ActorError):  # The informer keeps trying.
                await (await self._start_informer(entry)).ask(WaitForSync(), timeout_seconds)

        entries = [entry for entry in self._entries.values() if entry.informer is None and is_wanted(entry.name)]
        async with asyncio.TaskGroup() as group:
            for entry in entries:
                group.create_task(open_watch(entry))

    async def start_woken_informers(self) -> None:
        """Run until cancelled."""
        while await self._has_woken.wait():
            self._has_woken.clear()
            for entry in list(self._entries.values()):
                if entry.informer is None and not entry.is_dormant:
                    await self._start_informer(entry)

    def _wake_informer(self, entry: _InformerEntry) -> None:
        if entry.is_dormant:
            entry.is_dormant, entry.first_client = False, self.waking_client
            self._has_woken.set()


async def fetch_latest_revision(informers: Informers, kind: Kind) -> int:
    """Ask the server with the informers' client, because a controller may lack the right to list all namespaces."""
    entry = informers._entries.get(kind)
    namespace = "" if entry is None else entry.cache.scope.namespace
    return (await informers._client.request(list_(kind, namespace, Options(limit=1)))).revision
