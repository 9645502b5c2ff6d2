"""Keeps the mirror current with lists and watches of the store.

A server that shares the store with the servers of worker processes uses ``StampedFeed``, and every other server uses
``PrefixFeed``. The server's actor passes the frames of the watches on to its feed.
"""

import asyncio
from collections import defaultdict
from collections.abc import Awaitable
from typing import NamedTuple

from actors import Context, Exit
from actors.exit import CRASHED
from orchestrator.apimachinery import errors
from orchestrator.apiserver.mirror import ObjectMirror, prefix_of
from orchestrator.apiserver.storage import STORE_SECONDS, StoreClient
from orchestrator.store.protocol import Changes, Event, Unwatch, Watch, WatchCredit, WatchEnded
from orchestrator.store.watch_stamps import CLOSED, WatchStamps

CREDIT_FRAMES = 32
"""A stamped watch returns its credit after this many frames, which is half of the credit of a new watch."""
MAX_WAITING = 2048
"""Further waiting requests are refused with 429. An actor that has reached its limit of pending replies takes no more
messages, so it would never get the frame for which the requests wait."""


class StampSlot(NamedTuple):
    """The stamp of one server's mirror."""

    stamps: WatchStamps
    number: int


class PrefixFeed:
    """Follows each mirrored prefix with a watch of its own."""

    def __init__(self, context: Context, storage: StoreClient, mirror: ObjectMirror) -> None:
        self._context = context
        self._storage = storage
        self._mirror = mirror
        self._watched_prefixes: dict[str, int | None] = {}
        """The mirrored prefixes that are watched, each with the number of its watch once that is open."""

    async def watch_added_prefixes(self) -> None:
        """Follow the prefixes that are mirrored, but not watched yet."""
        while added := [prefix for prefix in self._mirror.prefixes if prefix not in self._watched_prefixes]:
            self._watched_prefixes.update(dict.fromkeys(added))
            for prefix in added:
                await self._list_and_watch(prefix)

    async def apply_frame(self, frame: Changes) -> None:
        self._mirror.apply_watch_events(frame.revision, frame.events)
        await self.watch_added_prefixes()
        await self._storage.store.tell(WatchCredit(frame.watch, 1))
        if self._mirror.released_prefixes:
            await self._unwatch_released_prefixes()

    async def replace_watch(self, ended: WatchEnded) -> None:
        if ended.tag in self._watched_prefixes:  # An unknown tag belongs to a watch from before the server's restart.
            await self._list_and_watch(ended.tag)

    async def _unwatch_released_prefixes(self) -> None:
        released = self._mirror.released_prefixes
        for prefix in sorted(released):
            if prefix in released and (watch := self._watched_prefixes.get(prefix)) is not None:
                del self._watched_prefixes[prefix]
                self._mirror.remove_prefix(prefix)
                await self._storage.tell(Unwatch(watch))

    async def _list_and_watch(self, prefix: str) -> None:
        revision = await _load_prefix(self._storage, self._mirror, prefix)
        opened = await self._storage.watch(Watch(self._context.ref, prefix, revision=revision, tag=prefix))
        self._watched_prefixes[prefix] = opened.watch


class StampedFeed:
    """Follows all mirrored prefixes with one ordered watch, and tells whether the mirror lacks a committed change.

    A controller may react to a Deployment before the mirror in its process has a LimitRange that was created earlier.
    Its request therefore waits until the mirror has reached the stamp that the watch had when the request arrived.
    """

    def __init__(self, context: Context, storage: StoreClient, mirror: ObjectMirror, slot: StampSlot) -> None:
        self._context = context
        self._storage = storage
        self._mirror = mirror
        self._stamps, self._slot = slot.stamps.revisions, slot.number
        self._prefixes: tuple[str, ...] = ()
        self._watch = 0
        self._tag = ""
        self._frames_since_credit = 0
        self._revision = 0
        """The mirror has every change of the watched prefixes up to this revision."""
        self._opening = asyncio.Lock()
        """Held while the watch is replaced."""
        self._advanced = asyncio.Event()
        self._turn = asyncio.Lock()
        """Lets the waiting requests continue in the order of their arrival."""
        self._waiting_count = 0

    def must_wait(self) -> bool:
        """Whether a request that arrives now has to wait, for the mirror or for an earlier request."""
        return self._stamps[self._slot] > self._revision or self._waiting_count > 0 or self._opening.locked()

    def wait_for_stamp(self) -> Awaitable[None]:
        """Take a place among the waiting requests. The caller must await the result, which may raise ``StatusError``.

        The wait ends when the mirror has every change that is committed now.
        """
        self._waiting_count += 1
        return self._wait_in_turn(self._stamps[self._slot], is_admitted=self._waiting_count <= MAX_WAITING)

    async def _wait_in_turn(self, stamp: int, *, is_admitted: bool) -> None:
        try:
            if not is_admitted:
                raise errors.too_many_requests("too many requests wait for the latest admission rules", 1)
            async with asyncio.timeout(STORE_SECONDS), self._turn:
                while (stamp := min(stamp, self._stamps[self._slot])) > self._revision or self._opening.locked():
                    await self._advanced.wait()
        except TimeoutError:
            if self._stamps[self._slot] == CLOSED:
                self._context.end(Exit(CRASHED, "the watch of the mirror has ended unnoticed"))
            raise errors.timeout("the API server has not received the latest admission rules in time") from None
        finally:
            self._waiting_count -= 1

    async def watch_added_prefixes(self) -> None:
        try:
            if self._mirror.released_prefixes or self._mirror.prefixes != self._prefixes:
                await self._list_and_watch()
        except errors.StatusError as error:  # A request that calls this would leave the server running without a watch.
            self._context.end(Exit(CRASHED, f"the watch of the mirror could not be replaced: {error}"))
            raise

    async def apply_frame(self, frame: Changes) -> None:
        if frame.tag != self._tag:
            return
        events_by_prefix: dict[str, list[Event]] = defaultdict(list)
        for event in frame.events:
            events_by_prefix[prefix_of(event.value.key)].append(event)
        for events in events_by_prefix.values():
            self._mirror.apply_watch_events(frame.revision, events)
        self._revision = max(self._revision, frame.revision)
        self._frames_since_credit += 1
        await self.watch_added_prefixes()  # A policy must not take effect without its parameters.
        self._wake_requests()
        if self._frames_since_credit >= CREDIT_FRAMES:
            self._frames_since_credit = 0
            await self._storage.tell(WatchCredit(frame.watch, CREDIT_FRAMES))

    async def replace_watch(self, ended: WatchEnded) -> None:
        if ended.tag == self._tag:
            await self._list_and_watch()

    async def _list_and_watch(self) -> None:
        """List every prefix, and watch from the first list on. The mirror ignores changes that it has already."""
        async with self._opening:
            self._tag, revisions = "", dict[str, int]()
            for prefix in tuple(self._mirror.released_prefixes):
                self._mirror.remove_prefix(prefix)
            while unlisted := [prefix for prefix in self._mirror.prefixes if prefix not in revisions]:
                for prefix in unlisted:
                    revisions[prefix] = await _load_prefix(self._storage, self._mirror, prefix)
            self._prefixes, self._revision = tuple(revisions), min(revisions.values())
            self._tag, self._frames_since_credit = f"mirror/{self._context.random.getrandbits(48):x}", 0
            watch = Watch(
                self._context.ref, revision=self._revision, tag=self._tag, prefixes=self._prefixes, slot=self._slot
            )
            replaced, self._watch = self._watch, (await self._storage.watch(watch)).watch
            await self._storage.tell(Unwatch(replaced))
        self._wake_requests()

    def _wake_requests(self) -> None:
        self._advanced.set()
        self._advanced.clear()


async def _load_prefix(storage: StoreClient, mirror: ObjectMirror, prefix: str) -> int:
    """Replace the mirror's objects of ``prefix`` with a list. Returns the revision of the list."""
    reply = await storage.range(prefix)
    for value in reply.values:
        mirror.put(value.key, value.parts, value.mod_revision)
    mirror.drop_unlisted(prefix, {value.key for value in reply.values}, reply.revision)
    return reply.revision
