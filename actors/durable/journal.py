"""Loads and commits the state of many actors at once: during one call of the store, the next one is collected."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Coroutine, Sequence
from typing import Any

from actors.durable.store import Change, Store, Stored
from actors.errors import StoreFailed

TURN = 256
"""Actors that hear of a commit, or get their state, before the event loop runs other callbacks."""

Learn = Callable[[StoreFailed | None], object]
"""Called when a change is stored, or with the reason why it is not."""


class Entry:
    """The changes of one actor in one commit."""

    __slots__ = ("change", "learners")

    def __init__(self, change: Change) -> None:
        self.change = change
        self.learners: list[Learn] = []

    def settle(self, failure: StoreFailed | None) -> None:
        for learn in self.learners:
            learn(failure)
        self.learners.clear()


class Journal:
    """The changes of a system's actors on their way to the store."""

    def __init__(
        self, store: Store, create_task: Callable[[Coroutine[Any, Any, None], str], asyncio.Task[None]]
    ) -> None:
        self._store = store
        self._create_task = create_task
        self._next: dict[str, Entry] = {}
        self._writing: dict[str, Entry] = {}
        self._loads: dict[str, asyncio.Future[Stored]] = {}
        self._task: asyncio.Task[None] | None = None  # exists only while there are changes
        self._loader: asyncio.Task[None] | None = None  # exists only while there are loads
        self.lease = 1
        """The number of the lease in a shared store. States loaded under an earlier one are not saved any more."""

    async def open(self) -> None:
        """Open the store. Raises ``StoreFailed``."""
        await self._store.open()

    async def close(self) -> None:
        """Commit what is left and close the store."""
        while tasks := [task for task in (self._task, self._loader) if task is not None]:
            await asyncio.wait(tasks)
        await self._store.close()

    async def load(self, key: str) -> Stored:
        """The stored state of ``key``, after the changes of its last actor. Raises ``StoreFailed``."""
        while (entry := self.pending(key)) is not None:
            await committed(entry)
        if key not in self._loads:
            self._loads[key] = asyncio.get_running_loop().create_future()
        if self._loader is None:
            self._loader = self._create_task(self._load_all(), "load the state of actors")
        return await asyncio.shield(self._loads[key])

    async def _load_all(self) -> None:
        try:
            while self._loads:
                loads, self._loads = self._loads, {}
                await self._load(loads)
        finally:
            self._loader = None

    async def _load(self, loads: dict[str, asyncio.Future[Stored]]) -> None:
        try:
            found = await self._store.load(list(loads))
        except StoreFailed as failure:
            for future in loads.values():
                future.set_exception(failure)
                future.exception()  # Whoever waits for it may have gone.
            return
        for number, (future, stored) in enumerate(zip(loads.values(), found, strict=True), 1):
            future.set_result(stored)
            if number % TURN == 0:
                await asyncio.sleep(0)

    async def scan(self, prefix: str) -> list[tuple[str, bytes]]:
        """The states whose keys begin with ``prefix``, after all changes made before. Raises ``StoreFailed``."""
        for key in [*self._writing, *self._next]:
            entry = self.pending(key) if key.startswith(prefix) else None
            if entry is not None:
                await committed(entry)
        return await self._store.scan(prefix)

    async def flush(self) -> None:
        """Wait until all changes made before are stored or lost."""
        for entries in (self._next, self._writing):
            if entries:  # Changes are stored in order, so it is enough to wait for the last one.
                await committed(next(reversed(entries.values())))
                return

    async def forget(self) -> None:
        """Wait until the changes under a lease that is over are refused by the store, and expect a new lease."""
        while self._task is not None:
            await asyncio.wait([self._task])
        self.lease += 1

    def pending(self, key: str) -> Entry | None:
        """The latest changes of ``key`` that are not stored yet."""
        return self._next.get(key) or self._writing.get(key)

    def write(self, change: Change) -> Entry:
        """Include ``change`` in the next commit."""
        entry = self._next.get(change.key)
        if entry is None:
            entry = self._next[change.key] = Entry(change)
        else:
            entry.change.add(change)
        if self._task is None:
            self._task = self._create_task(self._commit_all(), "commit the state of actors")
        return entry

    async def _commit_all(self) -> None:
        try:
            while self._next:
                self._writing, self._next = self._next, {}
                await self._commit([entry.change for entry in self._writing.values()])
        finally:
            self._task = None

    async def _commit(self, changes: Sequence[Change]) -> None:
        """Commit ``changes`` together, or each by itself if that fails: the fault may be in one of them."""
        failure = None
        try:
            await self._store.commit(changes)
        except StoreFailed as error:
            failure = error
        for number, change in enumerate(changes, 1):
            if failure is not None and len(changes) > 1:
                await self._commit([change])
                continue
            entry = self._writing.pop(change.key)
            entry.settle(failure)
            if failure is not None and (later := self._next.pop(change.key, None)) is not None:
                later.settle(failure)  # It was made on top of the change that is lost.
            if number % TURN == 0:
                await asyncio.sleep(0)


def committed(entry: Entry) -> asyncio.Future[StoreFailed | None]:
    """Done when ``entry`` is stored, or with the reason if it cannot be. Call it before anything else can run."""
    done: asyncio.Future[StoreFailed | None] = asyncio.get_running_loop().create_future()
    entry.learners.append(lambda failure: None if done.done() else done.set_result(failure))
    return done
