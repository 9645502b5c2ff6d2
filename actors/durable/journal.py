"""Loads and commits the state of many actors at once: during one call of the store, the next one is collected."""

import asyncio
import math
from collections.abc import Awaitable, Callable, Sequence
from typing import Any, Protocol

from actors._core.loops import Loops
from actors.durable.isolation import call_for_keys, convert_failure, fail_waiters
from actors.durable.store import Change, Store, Stored
from actors.errors import KeyRefused, StoreFailed
from actors.log import log

NOTIFICATIONS_PER_TURN = 256
"""How many actors are notified of a commit, or get their state, before the event loop runs other callbacks."""
UNUSED_KEY = "//unused"
THREAD_BYTES = 256 << 10
"""From this size on, work on a whole state may take longer than the event loop should wait."""

CommitCallback = Callable[[StoreFailed | None], object]
"""Called when a change is stored, or with the reason why it is not."""


class DeferredState:
    """Stands for a large ``Change.state`` of about ``size`` bytes. The journal encodes it before a store gets it."""

    def __init__(self, size: int, encode: Callable[[], bytes]) -> None:
        self._size = size
        self._encode = encode

    def __len__(self) -> int:
        return self._size

    def __bytes__(self) -> bytes:
        return self._encode()


class JournalEntry:
    """The changes of one actor in one commit."""

    __slots__ = ("callbacks", "change", "marks", "refusal")

    def __init__(self, change: Change) -> None:
        self.change = change
        self.callbacks: list[CommitCallback] = []
        self.marks: dict[str, Change] = {}  # changes of wake-up marks, which are committed together with ``change``
        self.refusal: StoreFailed | None = None  # fails the commit of this entry

    def list_changes(self) -> list[Change]:
        """New marks come first and deleted marks last, because a store may split a large commit."""
        if not self.marks:
            return [self.change]
        marks = self.marks.values()
        return [*(mark for mark in marks if mark.state), self.change, *(mark for mark in marks if not mark.state)]

    def run_callbacks(self, failure: StoreFailed | None, loops: Loops) -> None:
        for callback in self.callbacks:
            try:
                callback(failure)
            except BaseException as error:
                loops.absorb("commits", error)
        self.callbacks.clear()


class ErasedKey(Protocol):
    """The cell of a key that is being erased."""

    name: str

    @property
    def parent(self) -> object: ...

    def is_dead(self) -> bool: ...


class Journal:
    """The changes of a system's actors on their way to the store."""

    def __init__(self, store: Store, loops: Loops) -> None:
        self._store = store
        self._loops = loops
        self._queued: dict[str, JournalEntry] = {}
        self._writing: dict[str, JournalEntry] = {}
        self._loads: dict[str, asyncio.Future[Stored]] = {}
        self._task: asyncio.Task[None] | None = None  # runs only while there are changes
        self._loader: asyncio.Task[None] | None = None  # runs only while there are loads
        self._listings: dict[str, asyncio.Future[list[str]]] = {}
        self._lister: asyncio.Task[None] | None = None  # runs only while there are listings
        self.max_change_bytes: float = getattr(store, "max_change_bytes", math.inf)
        self.parent_change_bytes = math.inf
        """In a worker process, the ``max_change_bytes`` of the parent."""
        self.mark_scanner: Any = None  # created by ``wakeups`` for the first ``Keyed``
        self.due_marks: dict[str, list[str]] = {}
        """The store keys of the due wake-up marks that the last scan found, by the state key of their actor."""
        self.erasing: dict[str, ErasedKey] = {}
        """The keys that have a tombstone until their erased instance has stopped, by their state keys."""
        self.doubtful_name = ""
        """The name of a system on a shared store that looks random, until something is found under that name."""
        self.adopt: Callable[[str], Awaitable[None]] | None = None
        """With a shared store, this is awaited before a key or a prefix is read; see ``sharding.adoption``."""
        self.check_writer: Callable[[str], None] = lambda key: None
        """Raises ``LeaseLost`` if the instance that writes a key has read it under an earlier lease."""
        self.lease = 1
        """The number of the lease in a shared store. States loaded under an earlier one are not saved any more."""
        self.keep_lease: Callable[[], None] = lambda: None
        """To be called at each step of work that holds the event loop, and that the library cannot interrupt."""
        self._thread_turns = {False: asyncio.Lock(), True: asyncio.Lock()}

    async def open(self) -> None:
        """Open the store. Raises ``StoreFailed``."""
        await self._store.open()

    async def close(self) -> None:
        """Commit what is left and close the store."""
        while tasks := [task for task in (self._task, self._loader, self._lister) if task and not task.done()]:
            await asyncio.wait(tasks)
        try:
            await self._store.close()
        except StoreFailed as failure:
            log.warning("the store was not closed in order", error=str(failure))

    async def load(self, key: str) -> Stored:
        """The stored state of ``key``, after the changes of its last actor. Raises ``StoreFailed``."""
        if self.doubtful_name:
            await self._check_name(key)
        if self.adopt is not None:
            await self.adopt(key)
        while (entry := self.find_pending_entry(key)) is not None:
            await wait_for_commit(entry)
        if key not in self._loads:
            self._loads[key] = asyncio.get_running_loop().create_future()
        if self._loader is None or self._loader.done():
            self._loader = self._loops.start("loads", self._run_pending_loads, "load the state of actors")
        return await asyncio.shield(self._loads[key])

    async def compute[T](self, size: int, function: Callable[[], T], *, is_slow: bool = False) -> T:
        """Call ``function``, in a thread if it works on a state of a large ``size``, so that the lease is renewed.

        Each such thread competes with the event loop for the interpreter, so they take turns. Functions that may take
        many seconds have their own queue.
        """
        if size < THREAD_BYTES or hasattr(asyncio.get_running_loop(), "wall_time"):  # Virtual time has no threads.
            return function()
        async with self._thread_turns[is_slow]:
            return await asyncio.to_thread(function)

    async def _check_name(self, key: str) -> None:
        """Refuse a key that belongs to this system, if the next run would probably look for it under another name."""
        name = self.doubtful_name
        if key.startswith(f"/{name}/"):
            if not await self.list_keys(f"/{name}/", "", 1):
                raise KeyRefused(
                    f"of {name}",
                    "a durable actor without a key is stored under the name of its system, which looks random; give "
                    "the system a name that it keeps, or run the actor under a Keyed, whose keys any system takes "
                    "over; if this name is the same in each run, write System(stable_name=True)",
                )
            self.doubtful_name = ""

    async def _run_pending_loads(self) -> None:
        while self._loads:
            loads, self._loads = self._loads, {}
            try:
                await self._load_batch(loads)
            except BaseException as error:
                fail_waiters(loads.values(), error)
                raise

    async def _load_batch(self, loads: dict[str, asyncio.Future[Stored]]) -> None:
        states = await call_for_keys(self._store.load, list(loads), UNUSED_KEY)
        for number, (future, stored) in enumerate(zip(loads.values(), states, strict=True), 1):
            if isinstance(stored, StoreFailed):
                fail_waiters([future], stored)
            else:
                future.set_result(stored)
            if number % NOTIFICATIONS_PER_TURN == 0:
                await asyncio.sleep(0)

    async def scan(self, prefix: str) -> list[tuple[str, bytes]]:
        """The states whose keys begin with ``prefix``, after all changes made before. Raises ``StoreFailed``."""
        if self.doubtful_name:
            await self._check_name(prefix)
        if self.adopt is not None:
            await self.adopt(prefix)
        for key in [*self._writing, *self._queued]:
            entry = self.find_pending_entry(key) if key.startswith(prefix) else None
            if entry is not None:
                await wait_for_commit(entry)
        return await self._store.scan(prefix)

    async def list_keys(self, prefix: str, after: str, limit: int) -> list[str]:
        """The first keys after ``after`` that extend ``prefix`` and have a state or events. Raises ``StoreFailed``.

        The library's stores have a method for this. Another store is scanned, which misses keys with only events.
        """
        after = max(prefix, after)
        if hasattr(self._store, "_list_stored_keys"):
            return list(await self._store._list_stored_keys(prefix, after, limit))
        return [key for key, _ in await self._store.scan(prefix) if key > after][:limit]

    async def list_below(self, prefix: str) -> list[str]:
        """All keys that extend ``prefix``, which ends with a slash. Raises ``StoreFailed``."""
        if prefix not in self._listings:
            self._listings[prefix] = asyncio.get_running_loop().create_future()
        if self._lister is None or self._lister.done():
            self._lister = self._loops.start("listings", self._run_pending_listings, "list stored keys")
        return await asyncio.shield(self._listings[prefix])

    async def _run_pending_listings(self) -> None:
        from actors.durable.prefix_listing import list_below_prefixes  # needed only with a shared store

        has_pages = hasattr(self._store, "_list_stored_keys")  # A scan would read all states between the prefixes.
        while self._listings:
            listings, self._listings = self._listings, {}
            try:
                keys = await list_below_prefixes(self.list_keys, list(listings), share_pages=has_pages)
                for prefix, future in listings.items():
                    future.set_result(keys[prefix])
            except BaseException as error:
                fail_waiters(listings.values(), error)
                raise

    async def flush(self) -> None:
        """Wait until all changes made before are stored or lost."""
        for entries in (self._queued, self._writing):
            if entries:  # Changes are stored in order, so it is enough to wait for the last one.
                await wait_for_commit(next(reversed(entries.values())))
                return

    async def drain_lost_lease(self) -> None:
        """Wait until the changes under a lease that is over are refused by the store, and expect a new lease."""
        while self._task is not None and not self._task.done():
            await asyncio.wait([self._task])
        self.lease += 1

    def find_pending_entry(self, key: str) -> JournalEntry | None:
        """The latest changes of ``key`` that are not stored yet."""
        return self._queued.get(key) or self._writing.get(key)

    def write(self, change: Change, marks: Sequence[Change] = ()) -> JournalEntry:
        """Include ``change`` in the next commit, together with the changes of its actor's wake-up mark."""
        entry = self._queued.get(change.key)
        if entry is None:
            entry = self._queued[change.key] = JournalEntry(change)
        else:
            entry.change.add(change)
        for mark in marks:
            entry.marks[mark.key] = mark
        if self._task is None or self._task.done():
            self._task = self._loops.start("commits", self._run_pending_commits, "commit the state of actors")
        return entry

    async def _run_pending_commits(self) -> None:
        while self._writing or self._queued:
            if not self._writing:  # Otherwise a crash has interrupted this batch.
                self._writing, self._queued = self._queued, {}
            await self._commit_batch(list(self._writing.values()))

    async def _commit_batch(self, entries: Sequence[JournalEntry]) -> None:
        """Commit ``entries`` together, or each by itself if that fails: the error may be in one of them."""
        failure: StoreFailed | None = None
        try:
            for entry in entries:
                if entry.refusal is not None:
                    raise entry.refusal
                state: object = entry.change.state
                if type(state) is DeferredState:
                    entry.change.state = await self.compute(len(state), state.__bytes__)
            await self._store.commit([change for entry in entries for change in entry.list_changes()])
        except BaseException as error:
            failure = convert_failure(error)
            self._loops.absorb("commits", failure if isinstance(error, UnicodeEncodeError) else error)
        for number, entry in enumerate(entries, 1):
            if failure is not None and len(entries) > 1:
                await self._commit_batch([entry])
                continue
            del self._writing[entry.change.key]
            entry.run_callbacks(failure, self._loops)
            if failure is not None and (later := self._queued.pop(entry.change.key, None)) is not None:
                later.run_callbacks(failure, self._loops)  # It was made on top of the change that is lost.
            if number % NOTIFICATIONS_PER_TURN == 0:
                await asyncio.sleep(0)


def wait_for_commit(entry: JournalEntry) -> asyncio.Future[StoreFailed | None]:
    """Done when ``entry`` is stored, or with the reason if it cannot be. Call it before anything else can run."""
    done: asyncio.Future[StoreFailed | None] = asyncio.get_running_loop().create_future()
    entry.callbacks.append(lambda failure: None if done.done() else done.set_result(failure))
    return done
