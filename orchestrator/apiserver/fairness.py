"""Concurrency limits for requests of components, in total and per user, so that one user cannot block the others.

Each running request holds a seat. Without a free seat it waits in its user's queue; a full queue answers 429. Watches
and members of ``system:masters`` are exempt.
"""

from __future__ import annotations

import asyncio
from collections import deque
from typing import Protocol

from orchestrator.apimachinery import errors
from orchestrator.apiserver.rbac import SUPERUSERS
from orchestrator.client.protocol import Identity, Verb

MAX_RUNNING = 600
"""The most concurrent requests of all users together (upstream: 400 reading and 200 mutating)."""
MAX_RUNNING_PER_USER = 200
MAX_WAITING_PER_USER = 2000
"""The most requests of one user that may wait in the queue."""


class Slot(Protocol):
    """A concurrency slot, which a request holds while it runs."""

    def take_nowait(self) -> bool:
        """Take a slot if one is free, and return whether it was taken."""

    async def take(self) -> None:
        """Wait for a free slot. Raises TooManyRequests."""

    def leave(self) -> None:
        """Release the slot. The second call does nothing."""


class Seat:
    """The concurrency slot of one request. Users without a limit (``user`` "") need none."""

    __slots__ = ("_held", "_seats", "_user")

    def __init__(self, seats: Seats, user: str) -> None:
        self._seats = seats
        self._user = user
        self._held = False

    async def take(self) -> None:
        """Wait for a free slot. Raises TooManyRequests when too many requests of the user wait already."""
        if self._user:
            await self._seats.sit(self._user)
            self._held = True

    def take_nowait(self) -> bool:
        """Take a slot if one is free, and return whether it was taken."""
        if self._user:
            self._held = self._seats.sit_nowait(self._user)
            return self._held
        return True

    def leave(self) -> None:
        """Give the slot back. The second call does nothing."""
        if self._held:
            self._held = False
            self._seats.rise(self._user)


class Row:
    """A number of seats with a FIFO queue."""

    __slots__ = ("_free", "_line")

    def __init__(self, seats: int) -> None:
        self._free = seats
        self._line: deque[asyncio.Future[None]] = deque()

    def take_nowait(self) -> bool:
        """Take a free seat. This never overtakes a waiting request, because none waits while a seat is free."""
        if not self._free:
            return False
        self._free -= 1
        return True

    async def take(self) -> None:
        if self.take_nowait():
            return
        turn: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self._line.append(turn)
        try:
            await turn
        except asyncio.CancelledError:
            if turn.done() and not turn.cancelled():
                self.give()
            raise

    def give(self) -> None:
        """Release a seat to the next waiting request that was not cancelled."""
        while self._line:
            turn = self._line.popleft()
            if not turn.done():
                turn.set_result(None)
                return
        self._free += 1


class Seats:
    """The seats of all users: a request needs one of its user's seats and one of the total."""

    def __init__(self) -> None:
        self._all = Row(MAX_RUNNING)
        self._users: dict[str, Row] = {}
        self._waiting: dict[str, int] = {}

    def of(self, who: Identity, verb: Verb) -> Seat:
        return Seat(self, "" if SUPERUSERS in who.groups or verb == Verb.WATCH else who.user)

    async def sit(self, user: str) -> None:
        waiting = self._waiting.get(user, 0)
        if waiting >= MAX_WAITING_PER_USER + MAX_RUNNING_PER_USER:
            raise errors.too_many_requests("too many requests, please try again later", 1)
        self._waiting[user] = waiting + 1
        mine = self._row(user)
        try:
            await mine.take()
            try:
                await self._all.take()
            except BaseException:
                mine.give()
                raise
        except BaseException:
            self._leave(user)
            raise

    def sit_nowait(self, user: str) -> bool:
        """Like ``sit``, but returns False instead of waiting."""
        mine = self._row(user)
        if not mine.take_nowait():
            return False
        if not self._all.take_nowait():
            mine.give()
            if user not in self._waiting:
                del self._users[user]
            return False
        self._waiting[user] = self._waiting.get(user, 0) + 1
        return True

    def rise(self, user: str) -> None:
        self._all.give()
        self._users[user].give()
        self._leave(user)

    def _row(self, user: str) -> Row:
        mine = self._users.get(user)
        if mine is None:
            mine = self._users[user] = Row(MAX_RUNNING_PER_USER)
        return mine

    def _leave(self, user: str) -> None:
        left = self._waiting[user] - 1
        if left:
            self._waiting[user] = left
        else:
            del self._waiting[user]
            self._users.pop(user, None)
