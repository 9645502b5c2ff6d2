"""Which actors of keys this system holds, where several systems share a store.

A claim lasts as long as the system's lease, which is renewed all the time. If it cannot be renewed, the actors end
before the lease does, so that no other system can hold one of their keys at the same time. The store refuses what a
system writes after its lease.
"""

import asyncio
from collections.abc import Callable, Iterator
from contextlib import suppress
from typing import TYPE_CHECKING, Any

from actors.durable.isolation import call_for_keys, fail_waiters
from actors.durable.journal import Journal
from actors.durable.store import NODE_PREFIX, Holder, Session
from actors.errors import LeaseLost, StoreFailed
from actors.exit import MOVED, Exit
from actors.log import log
from actors.sharding.addresses import NodeAddresses
from actors.sharding.held_loop import HeldLoop
from actors.sharding.own_states import OwnStates

if TYPE_CHECKING:
    from actors._core.cell import Cell
    from actors._core.runtime import Runtime

RENEWALS = 4
"""Renewals in the time of a lease. The actors end when the last quarter of it begins."""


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
        self._task: asyncio.Task[None] | None = None  # runs only while there is something to claim or release
        self._renewal: asyncio.Task[None] | None = None  # exists from ``start`` to ``stop``
        self._lease: object | None = object()  # None from its loss until the next one begins
        self._renewed_at = 0.0  # when the last successful renewal began
        self.lease_seconds = session.lease_seconds
        self.own_states = OwnStates(system)
        self.addresses = NodeAddresses(system.name, session, address, system.loops)
        if hasattr(session, "_renew_from_other_loop"):  # A state in etcd is too small to hold the loop for long.
            journal.keep_lease = HeldLoop(system, self.lease_seconds, self._renew_from_other_loop).note_progress

    def start(self) -> None:
        """Renew the lease from now on."""
        self._renewed_at = self._system.clock.monotonic()
        self._renewal = self._system.loops.start("lease", self._keep_lease, "renew the lease of the store")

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
        if self._task is None or self._task.done():
            self._task = self._system.loops.start("claims", self._sync_claims, "claim the keys of actors")

    async def _sync_claims(self) -> None:
        """Release and claim keys, those of one turn of the event loop in one call of the store."""
        while self._pending_releases or self._pending_claims:
            await asyncio.sleep(0)
            await self._release_pending_keys()
            claims, self._pending_claims = self._pending_claims, {}
            try:
                await self._claim_keys(claims)
            except BaseException as error:
                fail_waiters([claim.holder for claim in claims.values()], error)
                raise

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

    async def _claim_keys(self, claims: dict[str, PendingClaim]) -> None:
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
                fail_waiters([claim.holder], holder)
                continue
            if holder.node == self._system.name and lease is self._lease:
                self._claimed[key] = claim.cell
            claim.holder.set_result(holder)

    # The lease

    async def _keep_lease(self) -> None:
        while self._renewal is not None:
            if self._lease is not None:
                await self._renew_lease()
            elif self._system.running:
                await self._begin_lease()
            else:
                return  # A system that stops begins no new lease.

    async def _renew_lease(self) -> None:
        """Try once, and wait for the next attempt. Whatever fails, the actors end at the deadline."""
        clock, pause = self._system.clock, self.lease_seconds / RENEWALS
        started_at, safe_seconds = clock.monotonic(), self.lease_seconds - pause
        try:
            await self._renew_within(self._renewed_at + safe_seconds - started_at)
            self.addresses.sync()
        except BaseException as error:
            pause = min(pause, self._system.loops.absorb("lease", error))
            if isinstance(error, LeaseLost) or clock.monotonic() >= self._renewed_at + safe_seconds:
                self._end_held_actors(str(error))
                return
        await clock.sleep(min(pause, max(0.0, self._renewed_at + safe_seconds - clock.monotonic())))

    async def _renew_within(self, seconds: float) -> None:
        started_at = self._system.clock.monotonic()
        try:
            async with asyncio.timeout(max(0.0, seconds)):
                await self._session.renew()
        except TimeoutError:
            raise StoreFailed(f"of {self._system.name}", "it does not answer") from None
        self._renewed_at = max(self._renewed_at, started_at)

    async def _renew_from_other_loop(self) -> None:
        session: Any = self._session
        lease, started_at = self._lease, self._system.clock.monotonic()
        with suppress(StoreFailed):  # The system's own loop deals with it in its next turn.
            if lease is not None and self._renewal is not None:
                await session._renew_from_other_loop()
                self._renewed_at = max(self._renewed_at, started_at if lease is self._lease else 0.0)

    def _end_held_actors(self, reason: str) -> None:
        claimed, self._claimed, self._pending_releases = self._claimed, {}, {}
        self._lease = None
        log.error("the lease of the store is lost", node=self._system.name, actors=len(claimed), error=reason)
        for cell in claimed.values():
            try:
                cell.end(Exit(MOVED, f"{self._system.name} cannot renew its lease within lease_seconds"))
            except BaseException as error:
                self._system.loops.absorb("lease", error)

    async def _begin_lease(self) -> None:
        await self._journal.drain_lost_lease()
        self.own_states.mark_outdated()
        await self._session.open()
        self.own_states.restart_outdated()
        await self._renew_within(self.lease_seconds / 2)  # A slow ``open`` does not tell when the lease began.
        self._lease, self.addresses.is_announced = object(), False
