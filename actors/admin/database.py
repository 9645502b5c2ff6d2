"""Reads the actors of a store beside running systems, and writes only what no system can be using.

An SQLite file is locked as a whole. In a shared store, a writer is a system of its own that claims the actors. The
actors without a key have no claims, so for them it takes the name of their system.
"""

import itertools
import math
import os
import socket
import time
from collections.abc import AsyncIterator, Iterable, Sequence
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from typing import Any

import msgspec

from actors.admin.errors import CommandFailed
from actors.admin.terminal import join_some
from actors.durable.isolation import call_for_keys
from actors.durable.journal import UNUSED_KEY
from actors.durable.layout import build_changes, find_owner, list_ancestors, split_name
from actors.durable.store import RATE_PREFIX, Change, Stored
from actors.durable.wakeups import PREFIX
from actors.errors import StoreFailed

PAGE_KEYS = 2000
"""The keys of one listing or claim."""
BATCH_KEYS = 200
"""The keys of one load or commit."""
BATCH_BYTES = 8 << 20

KeysByActor = dict[str, list[str]]


class StoredActor(msgspec.Struct):
    """Everything that a store has of one actor; see ``actors.durable.layout``."""

    name: str
    entries: dict[str, Stored]
    """By their keys in the store."""

    def select_data(self) -> dict[str, Stored]:
        """The entries without the wake-up marks."""
        return {key: stored for key, stored in self.entries.items() if not key.startswith(PREFIX)}

    def measure(self) -> int:
        return sum(map(measure, self.select_data().values()))


def measure(stored: Stored) -> int:
    return len(stored.state or b"") + sum(map(len, stored.events))


def is_shared(store: Any) -> bool:
    return hasattr(store, "session")


def find_change_limit(store: Any) -> float:
    """The size of the largest change of one key."""
    return getattr(store.session(""), "max_change_bytes", math.inf) if is_shared(store) else math.inf


class Reader:
    """An open store. Its methods raise ``StoreFailed``."""

    def __init__(self, session: Any, *, shared: bool) -> None:
        self._session = session
        self._is_shared = shared

    async def _keep_open(self) -> None:
        """Called before each call of the store."""

    async def list_keys(self, prefix: str) -> list[str]:
        """The keys that are longer than ``prefix`` and begin with it."""
        keys: list[str] = []
        while True:
            await self._keep_open()
            page = await self._session._list_stored_keys(prefix, keys[-1] if keys else prefix, PAGE_KEYS)
            keys += page
            if len(page) < PAGE_KEYS:
                return keys

    async def load(self, keys: Iterable[str]) -> dict[str, Stored]:
        """Those of ``keys`` under which something is stored."""
        entries: dict[str, Stored] = {}
        for batch in itertools.batched(keys, BATCH_KEYS, strict=False):
            await self._keep_open()
            entries.update(zip(batch, await self._session.load(batch), strict=True))
        return {key: stored for key, stored in entries.items() if stored.state or stored.events}

    async def find_actors(self, prefix: str, *, with_marks: bool = True) -> KeysByActor:
        """The keys of the actors whose names begin with ``prefix``, in the order of the names."""
        keys = await self.list_keys(prefix)
        if prefix:
            keys += await self.load([prefix, RATE_PREFIX + prefix])
            keys += await self.list_keys(RATE_PREFIX + prefix)
            keys += await self.list_keys(PREFIX) if with_marks else []
        actors: KeysByActor = {}
        for key in sorted(set(keys)):
            name = find_owner(key)
            if name.startswith(prefix) and (with_marks or not key.startswith(PREFIX)):
                actors.setdefault(name, []).append(key)
        return dict(sorted(actors.items()))

    async def load_actor(self, name: str) -> StoredActor:
        """The actor without its marks. Raises ``CommandFailed`` if nothing is stored."""
        entries = await self.load([name, RATE_PREFIX + name, *await self.list_keys(f"{name}//")])
        if not entries or find_owner(name) != name or name.startswith("//"):
            raise await self.build_missing_error(name)
        return StoredActor(name, entries)

    async def build_missing_error(self, name: str) -> CommandFailed:
        owned = (await self.find_owned_actors()).get(name)
        hint = f"there is {join_some(owned)}" if owned else "the command list prints the names"
        return CommandFailed(f"no actor is stored as {name}; {hint}")

    async def find_owned_actors(self) -> dict[str, list[str]]:
        """The names of the actors that belong to one system, by their paths."""
        owned: dict[str, list[str]] = {}
        for name in await self.find_actors("/", with_marks=False) if self._is_shared else ():
            system, path = split_name(name)
            if system:
                owned.setdefault(path, []).append(name)
        return owned

    async def iter_actors(self, actors: KeysByActor) -> AsyncIterator[StoredActor]:
        """Load ``actors`` a few at a time. Those that were erased since the listing are left out."""
        for names in itertools.batched(actors, BATCH_KEYS, strict=False):
            entries = await self.load(key for name in names for key in actors[name])
            for name in names:
                if own := {key: entries[key] for key in actors[name] if key in entries}:
                    yield StoredActor(name, own)

    async def find_holders(self, names: Iterable[str]) -> dict[str, str]:
        """The system that may be running each of ``names``, if there is one."""
        if not self._is_shared:
            return {}
        claims, nodes = await self._session._list_claims(), set(await self._session._list_nodes())
        holders = {}
        for name in names:
            if (system := split_name(name)[0]) in nodes:
                holders[name] = system
            elif not system and (held := [path for path in list_ancestors(name) if path in claims]):
                holders[name] = claims[held[0]]
        return holders


class Writer(Reader):
    """Call ``claim`` first, and only then read what a change depends on."""

    def __init__(self, store: Any, session: Any, node: str, stack: AsyncExitStack) -> None:
        super().__init__(session, shared=is_shared(store))
        self._store = store
        self._node = node
        self._stack = stack
        self._max_change_bytes = find_change_limit(store)
        self._sessions = {"": session}  # by the system whose actors each may write
        self._renewed_at = time.monotonic()

    async def _keep_open(self) -> None:
        if self._is_shared and time.monotonic() >= self._renewed_at + self._store.lease_seconds / 4:
            self._renewed_at = time.monotonic()
            for session in self._sessions.values():
                await session.renew()

    async def claim(self, names: Sequence[str]) -> None:
        """Keep all systems from starting these actors until the writer is closed. Raises ``CommandFailed``."""
        if not self._is_shared:
            return
        refuse_held(await self.find_holders(names))
        for system in sorted({split_name(name)[0] for name in names} - self._sessions.keys()):
            await self._keep_open()
            self._sessions[system] = await _open_session(self._store.session(system), self._stack)
        # Any ancestor may be the key that a system claims, except the first, which has no ``Keyed`` above it.
        paths = {path for name in names if name[0] != "/" for path in (*list_ancestors(name)[1:], name)}
        for page in itertools.batched(sorted(paths), PAGE_KEYS, strict=False):
            await self._keep_open()
            results = await call_for_keys(lambda keys: self._session.claim(keys, ""), list(page), UNUSED_KEY)
            holders = {}
            for path, holder in zip(page, results, strict=True):
                if isinstance(holder, StoreFailed):
                    raise CommandFailed(f"cannot claim {path[:200]}: {holder}")
                if holder.node != self._node:
                    holders[path] = holder.node
            refuse_held(holders)

    async def write(self, entries: Iterable[tuple[str, Stored]]) -> None:
        """Replace what is under each key, in order. An empty ``Stored`` deletes it."""
        for session, group in itertools.groupby(entries, lambda entry: self._choose_session(entry[0])):
            batch, size = list[Change](), 0
            for key, stored in group:
                for change in build_changes(key, stored, self._max_change_bytes):
                    if change.state is None or len(batch) >= BATCH_KEYS or size >= BATCH_BYTES:
                        await self._commit(session, batch)
                        batch, size = [], 0
                    batch.append(change)
                size += measure(stored)
            await self._commit(session, batch)

    async def update(self, key: str, old: Stored, new: Stored) -> None:
        """Store in one commit what ``new`` adds to ``old``, or a state without events."""
        first = len(old.events)
        change = Change(key, None, new.events[first:], first) if new.events else Change(key, new.state or b"")
        await self._commit(self._choose_session(key), [change])

    def _choose_session(self, key: str) -> Any:
        return self._sessions[split_name(find_owner(key))[0] if self._is_shared else ""]

    async def _commit(self, session: Any, changes: list[Change]) -> None:
        await self._keep_open()
        await session.commit(changes)


def refuse_held(holders: dict[str, str]) -> None:
    if holders:
        held = join_some([f"{name} is held by {holder}" for name, holder in holders.items()])
        has_keys = any(not name.startswith("/") for name in holders)
        remedy = "wait until the actor is idle, or stop that system" if has_keys else "stop that system first"
        raise CommandFailed(f"nothing was changed, because {held}; {remedy}")


@asynccontextmanager
async def open_reader(store: Any) -> AsyncIterator[Reader]:
    """Takes no lease, and creates nothing. Raises ``StoreFailed`` if there is no such store."""
    session = store.session("") if is_shared(store) else store
    async with AsyncExitStack() as stack:
        if is_shared(store):  # It may have connected before it fails.
            stack.push_async_callback(_close_session, session)
        await session._open_for_reading()
        if not is_shared(store):
            stack.push_async_callback(_close_session, session)
        yield Reader(session, shared=is_shared(store))


@asynccontextmanager
async def open_writer(store: Any) -> AsyncIterator[Writer]:
    """Creates the store if there is none. Raises ``StoreFailed``."""
    node = f"python -m actors (process {os.getpid()} on {socket.gethostname()})"
    async with AsyncExitStack() as stack:
        session = await _open_session(store.session(node) if is_shared(store) else store, stack)
        yield Writer(store, session, node, stack)


async def _open_session(session: Any, stack: AsyncExitStack) -> Any:
    await session.open()
    stack.push_async_callback(_close_session, session)
    return session


async def _close_session(session: Any) -> None:
    with suppress(StoreFailed):  # All changes are stored, and a lease ends by itself.
        await session.close()
