"""Which actors of keys this system holds, where several systems share a store.

A claim lasts as long as the system's lease, which is renewed all the time. If it cannot be renewed, the actors end
before the lease does, so that no other system can hold one of their keys at the same time. The store refuses what a
system writes after its lease.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING

from actors.durable.addresses import NodeAddresses
from actors.durable.isolation import call_for_keys
from actors.durable.journal import Journal
from actors.durable.store import NODE_PREFIX, Holder, Session
from actors.errors import LeaseLost, StoreFailed
from actors.exit import MOVED, Exit
from actors.log import log

if TYPE_CHECKING:
    from actors._core.cell import Cell
    from actors._core.runtime import Runtime

RENEWALS = 4
"""Renewals in the time of a lease. The actors end when the last quarter of it begins."""
REOPEN_SECONDS = 0.5
"""The delay between attempts to begin a new lease."""


class PendingClaim:
    """A key that an actor is about to claim."""

    __slots__ = ("cell", "holder")

    def __init__(self, cell: Cell, holder: asyncio.Future[Holder]) -> None:
        self.cell = cell
        self.holder = holder


class Claims:
    """The keys that this system holds or wants."""

    def __init__(self, system: Runtime, session: Session, journal: Journal, address: Callable[[], str]) -> None:
        self._system = system
        self._address = address  # where other nodes reach this one
        self._session = session
        self._journal = journal
        self._claimed: dict[str, Cell] = {}
        self._pending_claims: dict[str, PendingClaim] = {}
        self._pending_releases: dict[str, Cell] = {}  # held, but not needed any more
        self._task: asyncio.Task[None] | None = None  # exists only while there is something to claim or release
        self._renewal: asyncio.Task[None] | None = None  # exists from ``start`` to ``stop``
        self._lease: object | None = object()  # None from its loss until the next one begins
        self.keyed_paths: set[str] = set()
        """The ``Keyed`` actors of this system whose keys are shared."""
        self.addresses = NodeAddresses(system.name, session, address, system.create_task)

    def start(self) -> None:
        """Renew the lease from now on."""
        self._renewal = self._system.create_task(self._keep_lease_renewed(), "renew the lease of the store")

    def stop(self) -> None:
        """Make no further calls of the store, which is about to be closed. Closing it frees all keys."""
        for task in (self._renewal, self._task):
            if task is not None:
                task.cancel()
        self._renewal = None
        self.addresses.stop()

    def iter_held(self) -> Iterator[Cell]:
        """The actors whose keys this system holds and is not about to release."""
        return (cell for key, cell in self._claimed.items() if key not in self._pending_releases)

    def holds(self, cell: Cell | None) -> bool:
        """Whether this system holds the key of ``cell`` or of an actor above it."""
        while cell is not None:
            if cell.path in self._claimed:
                return True
            cell = cell.parent
        return False

    async def claim(self, cell: Cell) -> Holder:
        """Take the key of ``cell``, unless another system holds it. Returns who holds it. Raises ``StoreFailed``."""
        key = cell.path
        if key in self._claimed:
            self._pending_releases.pop(key, None)
            self._claimed[key] = cell
            return Holder(self._system.name)
        if key not in self._pending_claims:
            self._pending_claims[key] = PendingClaim(cell, self._system.loop.create_future())
            self._ensure_sync_task()
        holder = await asyncio.shield(self._pending_claims[key].holder)
        if holder.node == self._system.name and self._claimed.get(key) is not cell:
            raise LeaseLost(key, "the lease ended meanwhile")
        return holder

    def release(self, cell: Cell) -> None:
        """Give up the key of an actor that has ended, when its last changes are stored."""
        if self._claimed.get(cell.path) is cell and self._renewal is not None:
            self._pending_releases[cell.path] = cell
            self._ensure_sync_task()

    def _ensure_sync_task(self) -> None:
        if self._task is None:
            self._task = self._system.create_task(self._sync_claims(), "claim the keys of actors")

    async def _sync_claims(self) -> None:
        """Release and claim keys, those of one turn of the event loop in one call of the store."""
        try:
            while self._pending_releases or self._pending_claims:
                await asyncio.sleep(0)
                await self._release_pending_keys()
                await self._claim_pending_keys()
        finally:
            self._task = None

    async def _release_pending_keys(self) -> None:
        releases = dict(self._pending_releases)
        if not releases:
            return
        await self._journal.flush()
        keys = [key for key, cell in releases.items() if self._pending_releases.get(key) is cell]
        for key in keys:
            del self._pending_releases[key], self._claimed[key]
        try:
            await self._session.release(keys)
        except StoreFailed as failure:  # They stay with this system, which gets their messages.
            log.warning("keys are not released", count=len(keys), error=str(failure))

    async def _claim_pending_keys(self) -> None:
        claims, self._pending_claims = self._pending_claims, {}
        if not claims:
            return
        lease = self._lease

        async def claim_keys(keys: list[str]) -> list[Holder]:
            holders = await self._session.claim(keys, self._address()) if lease is not None else []
            if lease is None or lease is not self._lease:
                raise LeaseLost(self._system.name, "its lease is over (lease_seconds)")
            return holders

        results = await call_for_keys(claim_keys, list(claims), f"{NODE_PREFIX}{self._system.name}/unused")
        for (key, claim), holder in zip(claims.items(), results, strict=True):
            if isinstance(holder, StoreFailed):
                claim.holder.set_exception(holder)
                claim.holder.exception()  # Whoever waits for it may have gone.
                continue
            if holder.node == self._system.name and lease is self._lease:
                self._claimed[key] = claim.cell
            claim.holder.set_result(holder)

    # The lease

    async def _keep_lease_renewed(self) -> None:
        clock, seconds = self._system.clock, self._session.lease_seconds
        pause = seconds / RENEWALS
        last_renewal = clock.monotonic()  # when the last successful renewal began
        while self._renewal is not None and self._lease is not None:  # A system that stops begins no new lease.
            started_at, deadline = clock.monotonic(), last_renewal + seconds - pause
            try:
                async with asyncio.timeout(max(0.0, deadline - started_at)):
                    await self._session.renew()
                last_renewal = started_at
                self.addresses.sync()
            except (StoreFailed, TimeoutError) as error:
                if isinstance(error, LeaseLost) or clock.monotonic() >= deadline:
                    await self._on_lease_lost(str(error) or "the store does not answer")
                    last_renewal = clock.monotonic()
                    continue
            await clock.sleep(min(pause, max(0.0, last_renewal + seconds - pause - clock.monotonic())))

    async def _on_lease_lost(self, reason: str) -> None:
        """End the actors of all held keys, and begin a new lease."""
        claimed, self._claimed, self._pending_releases = self._claimed, {}, {}
        self._lease = None
        log.error("the lease of the store is lost", node=self._system.name, actors=len(claimed), error=reason)
        for cell in claimed.values():
            cell.end(Exit(MOVED, f"{self._system.name} cannot renew its lease within lease_seconds"))
        await self._journal.drain_lost_lease()
        while self._system.running:
            try:
                await self._session.open()
            except StoreFailed as error:
                log.warning("no new lease yet", node=self._system.name, error=str(error))
                await self._system.clock.sleep(REOPEN_SECONDS)
            else:
                self._lease, self.addresses.is_announced = object(), False
                return
