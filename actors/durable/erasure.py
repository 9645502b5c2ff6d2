"""What an erasure deletes besides the actor's state: its subscriptions, and for a key the states of its descendants.

Descendants can store changes until they have stopped. The state of an erased key is therefore replaced by a
*tombstone* until they are deleted too. After a crash, the next instance of the key finds the tombstone, and completes
the erasure before it starts any child.
"""

import asyncio
from typing import NamedTuple

from actors._core.cell import Cell
from actors._core.lifecycle import wait_until_done
from actors.durable.journal import Journal, wait_for_commit
from actors.durable.snapshot import REMINDERS
from actors.durable.storage import require_storage
from actors.durable.store import RATE_PREFIX, Change
from actors.durable.subscriptions import list_subscription_keys
from actors.durable.wakeups import PREFIX, parse_mark_key
from actors.errors import StoreFailed
from actors.supervision import Keyed

LISTING_SHARE = 0.8
"""The part of ``stop_seconds`` that the listing may take, so that it ends before the actor is cancelled."""
RETRY_SECONDS = 0.1


class Remains(NamedTuple):
    """Keys of the store."""

    subscriptions: list[str]
    descendants: list[str]


class Erasure:
    """Finds and deletes what remains of the actor of ``cell``, whose state is under ``key``."""

    def __init__(self, cell: Cell, journal: Journal, key: str) -> None:
        self._cell = cell
        self._journal = journal
        self._key = key
        self._lease = journal.lease
        assert cell.parent is not None, "the root stores nothing"
        is_placed_key = cell.path in require_storage(cell.system).placed_keys
        self.is_key = isinstance(cell.parent.spec.factory, Keyed) or is_placed_key
        self._is_shared = cell.system.placement is not None and cell.system.placement.holds(cell)
        self.remains = None if self.is_key or self._is_shared else Remains([], [])
        """None until the store has listed them."""
        self._listing: asyncio.Task[None] | None = None

    async def find_remains(self, seconds: float) -> None:
        """Wait at most ``seconds`` for ``remains``. The listing continues afterwards."""
        system, longest = self._cell.system, self._cell.spec.stop_seconds * LISTING_SHARE
        if self.remains is None and (self._listing is None or self._listing.done()):
            self._listing = system.create_task(self._retry_listing(longest), "list what an erasure deletes")
        if self._listing is not None:
            await wait_until_done(system.clock, min(seconds, longest), [self._listing])

    def forget_remains(self) -> None:
        """The actor's children may have stored more since the listing."""
        if self._listing is not None:
            self._listing.cancel()
            self._listing = self.remains = None

    async def _retry_listing(self, seconds: float) -> None:
        clock = self._cell.system.clock
        deadline = clock.monotonic() + seconds
        while self.remains is None and clock.monotonic() <= deadline and self._journal.lease == self._lease:
            try:
                await self.list_remains()
            except StoreFailed:
                await clock.sleep(RETRY_SECONDS)

    async def list_remains(self) -> None:
        """Set ``remains``. Raises ``StoreFailed``."""
        journal, prefix = self._journal, f"{self._key}/"
        await journal.flush()
        below = await journal.list_below(prefix)
        subscriptions = await list_subscription_keys(journal, self._key, below) if self._is_shared else []
        descendants = sorted(set(below).difference(subscriptions)) if self.is_key else []
        if await self._have_stored_work(descendants):
            marks, rates = await asyncio.gather(journal.list_below(PREFIX), journal.list_below(RATE_PREFIX + prefix))
            own_marks = [mark for mark in marks if parse_mark_key(mark).startswith(prefix)]
            descendants = [*own_marks, *rates, *descendants]  # After a crash, the states lead to the other keys again.
        self.remains = Remains(subscriptions, descendants)

    async def _have_stored_work(self, keys: list[str]) -> bool:
        """Whether there may be jobs or reminders. Only then is it worth reading the wake-up marks of all actors."""
        if any("//" in key.removeprefix(self._key) for key in keys):
            return True
        states = await asyncio.gather(*map(self._journal.load, keys))
        return any(REMINDERS.encode() in data for stored in states for data in (stored.state or b"", *stored.events))

    async def delete_remains(self) -> None:
        """Raises ``StoreFailed``."""
        assert self.remains is not None, "the store has listed them"
        if self._journal.lease != self._lease:
            raise StoreFailed(self._key, "the lease under which the state was loaded is over")
        keys = [*self.remains.subscriptions, *self.remains.descendants]
        for failure in await asyncio.gather(*[wait_for_commit(self._journal.write(Change(key, b""))) for key in keys]):
            if failure is not None:
                raise failure
        self.remains = Remains([], [])
