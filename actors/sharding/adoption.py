"""Gives an actor without a key the state that it had before its store was moved to a shared one.

An SQLite file has that state under the actor's path, and a shared store under the name of a system and the path. Only
the running program knows which paths are keys, so an import cannot rename the others. Instead, the first system that
starts such an actor moves the state under its own name. The descendants of an actor in a worker process move with
that state. Without it, they cannot be told from the keys that other systems share, and stay.

A move may take several commits. The system therefore claims the path, and first stores its own name under
``MOVING_PREFIX``. After a crash, only that system continues the move, so no state ends up with two systems.
"""

import asyncio
from collections.abc import Iterable
from contextlib import suppress

from actors._core.runtime import Runtime
from actors.durable.journal import Journal, wait_for_commit
from actors.durable.layout import build_changes, find_owner, list_ancestors, replace_owner, split_name
from actors.durable.store import RATE_PREFIX, Change, Session, Stored
from actors.durable.wakeups import PREFIX
from actors.errors import LeaseLost, StoreFailed
from actors.log import log, warn_once
from actors.supervision import Keyed

MOVING_PREFIX = "//moving/"
RETRY_SECONDS = 0.25
BATCH_KEYS = 500


class Adoption:
    """Moves states that belong to no system under the name of ``system``."""

    def __init__(self, system: Runtime, session: Session, journal: Journal) -> None:
        self._system = system
        self._session = session
        self._journal = journal
        self._prefix = f"/{system.name}/"
        self._lock = asyncio.Lock()  # A claim does not exclude the system that holds it.

    async def adopt(self, key: str) -> None:
        """Call it before ``key``, or the keys with that prefix, are read. Raises ``StoreFailed``."""
        if not key.startswith(self._prefix):
            return
        path, has_subtree = split_name(find_owner(key))[1], False
        for cell in filter(None, map(self._system.cells.get, list_ancestors(path))):
            if isinstance(cell.spec.factory, Keyed):  # The lease is lost, and the state is that of a shared key.
                return
            if cell.actor is not None and cell.actor._relays_frames:  # In a worker process, also the keys are its own.
                path, has_subtree = cell.path, True
                break
        if await self._is_waiting(path, has_subtree):
            async with self._lock:
                await self._move_under_claim(path, has_subtree)

    async def _is_waiting(self, path: str, has_subtree: bool) -> bool:
        """Whether there is something for this system to move."""
        journal = self._journal
        (moving, state, rate), below = await asyncio.gather(
            asyncio.gather(*(journal.load(prefix + path) for prefix in (MOVING_PREFIX, "", RATE_PREFIX))),
            journal.list_below(f"{path}/" if has_subtree else f"{path}//"),
        )
        if moving.state is not None:
            return moving.state == self._system.name.encode()
        if state != Stored() or rate != Stored() or any(key.startswith(f"{path}//") for key in below):
            return True
        if below and not await journal.list_keys(f"{self._prefix}{path}/", "", 1):
            event = "the stored descendants of a placed actor are not used, because they may be shared keys"
            remedy = f"if they were imported, import them again under names that begin with {self._prefix}"
            warn_once(event, path, actor=path, remedy=remedy)
        return False

    async def _move_under_claim(self, path: str, has_subtree: bool) -> None:
        clock, lease = self._system.clock, self._journal.lease
        deadline = clock.monotonic() + 1.5 * self._session.lease_seconds
        try:
            while (holder := (await self._session.claim([path], ""))[0].node) != self._system.name:
                if not await self._is_waiting(path, has_subtree):
                    return
                if clock.monotonic() >= deadline:
                    raise StoreFailed(f"of {self._system.name}", f"{holder} holds the imported state of {path}")
                await clock.sleep(RETRY_SECONDS)
            if await self._is_waiting(path, has_subtree):
                await self._move(path, has_subtree, lease)
        finally:
            with suppress(StoreFailed):  # The claim ends with the lease.
                await self._session.release([path])

    async def _move(self, path: str, has_subtree: bool, lease: int) -> None:
        name, moving_key = self._prefix + path, MOVING_PREFIX + path
        if (await self._journal.load(moving_key)).state is None:
            if await self._list_keys(name, has_subtree):
                event = "an imported state is not used, because this system has its own; erase one of them"
                warn_once(event, name, imported=path, own=name)
                return
            await self._commit([Change(moving_key, self._system.name.encode())], lease)
        keys = await self._list_keys(path, has_subtree)
        for start in range(0, len(keys), BATCH_KEYS):
            await self._copy(keys[start : start + BATCH_KEYS], lease)
        await self._commit([Change(key, b"") for key in keys], lease)
        await self._commit([Change(moving_key, b"")], lease)
        log.info("an imported state now belongs to this system", actor=path, system=self._system.name)

    async def _list_keys(self, name: str, has_subtree: bool) -> list[str]:
        journal = self._journal
        await journal.flush()
        own = [name, RATE_PREFIX + name]
        keys = [key for key, stored in zip(own, await self._session.load(own), strict=True) if stored != Stored()]
        if not has_subtree:
            return keys + await journal.list_below(f"{name}//")
        marks = [mark for mark in await journal.list_below(PREFIX) if f"{find_owner(mark)}/".startswith(f"{name}/")]
        return keys + marks + await journal.list_below(f"{name}/") + await journal.list_below(f"{RATE_PREFIX}{name}/")

    async def _copy(self, keys: list[str], lease: int) -> None:
        copies = [
            build_changes(replace_owner(key, self._prefix + find_owner(key)), stored, self._journal.max_change_bytes)
            for key, stored in zip(keys, await self._session.load(keys), strict=True)
        ]
        for step in range(max(map(len, copies))):
            await self._commit((changes[step] for changes in copies if step < len(changes)), lease)

    async def _commit(self, changes: Iterable[Change], lease: int) -> None:
        if self._journal.lease != lease:
            raise LeaseLost(f"of {self._system.name}", "the lease ended while an imported state was moved")
        for failure in await asyncio.gather(*[wait_for_commit(self._journal.write(change)) for change in changes]):
            if failure is not None:
                raise failure
