"""Concurrency limits for requests of components, in total and per user, so that one user cannot block the others.

Each running request holds a seat. Without a free seat it waits in its user's queue; if the queue is full, the response
is 429. Watches and members of ``system:masters`` are exempt.
"""

import asyncio
from collections import deque
from typing import Protocol

from orchestrator.apimachinery import errors
from orchestrator.apiserver.authorization.rbac import SUPERUSERS
from orchestrator.client.protocol import Identity, Verb

MAX_RUNNING = 600
"""The most concurrent requests of all users together (upstream: 400 reading and 200 mutating)."""
MAX_RUNNING_PER_USER = 200
MAX_WAITING_PER_USER = 2000
"""The most requests of one user that may wait in the queue."""


class ConcurrencySlot(Protocol):
    """A concurrency slot, which a request holds while it runs."""

    def take_nowait(self) -> bool:
        """Take a slot if one is free, and return whether it was taken."""

    async def take(self) -> None:
        """Wait for a free slot. Raises TooManyRequests."""

    def release(self) -> None:
        """Release the slot. The second call does nothing."""


class UserSeat:
    """The concurrency slot of one request. Users without a limit (``user`` "") need none."""

    __slots__ = ("_is_taken", "_seats", "_user")

    def __init__(self, seats: ConcurrencyLimiter, user: str) -> None:
        self._seats = seats
        self._user = user
        self._is_taken = False

    async def take(self) -> None:
        """Wait for a free slot. Raises TooManyRequests when too many requests of the user wait already."""
        if self._user:
            await self._seats.acquire(self._user)
            self._is_taken = True

    def take_nowait(self) -> bool:
        """Take a slot if one is free, and return whether it was taken."""
        if self._user:
            self._is_taken = self._seats.acquire_nowait(self._user)
            return self._is_taken
        return True

    def release(self) -> None:
        """Give the slot back. The second call does nothing."""
        if self._is_taken:
            self._is_taken = False
            self._seats.release(self._user)


class FifoSemaphore:
    """A number of seats with a FIFO queue."""

    __slots__ = ("_free", "_waiters")

    def __init__(self, seats: int) -> None:
        self._free = seats
        self._waiters: deque[asyncio.Future[None]] = deque()

    def take_nowait(self) -> bool:
        """Take a free seat. This never overtakes a waiting request, because none waits while a seat is free."""
        if not self._free:
            return False
        self._free -= 1
        return True

    async def take(self) -> None:
        if self.take_nowait():
            return
        waiter: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self._waiters.append(waiter)
        try:
            await waiter
        except asyncio.CancelledError:
            if waiter.done() and not waiter.cancelled():
                self.release()
            raise

    def release(self) -> None:
        """Release a seat to the next waiting request that was not cancelled."""
        while self._waiters:
            waiter = self._waiters.popleft()
            if not waiter.done():
                waiter.set_result(None)
                return
        self._free += 1


class ConcurrencyLimiter:
    """The seats of all users: a request needs one of its user's seats and one of the total."""

    def __init__(self) -> None:
        self._total = FifoSemaphore(MAX_RUNNING)
        self._users: dict[str, FifoSemaphore] = {}
        self._waiting: dict[str, int] = {}

    def create_seat(self, identity: Identity, verb: Verb) -> UserSeat:
        return UserSeat(self, "" if SUPERUSERS in identity.groups or verb == Verb.WATCH else identity.user)

    async def acquire(self, user: str) -> None:
        waiting = self._waiting.get(user, 0)
        if waiting >= MAX_WAITING_PER_USER + MAX_RUNNING_PER_USER:
            raise errors.too_many_requests("too many requests, please try again later", 1)
        self._waiting[user] = waiting + 1
        user_semaphore = self._get_user_semaphore(user)
        try:
            await user_semaphore.take()
            try:
                await self._total.take()
            except BaseException:
                user_semaphore.release()
                raise
        except BaseException:
            self._decrement_user_count(user)
            raise

    def acquire_nowait(self, user: str) -> bool:
        """Like ``acquire``, but returns False instead of waiting."""
        user_semaphore = self._get_user_semaphore(user)
        if not user_semaphore.take_nowait():
            return False
        if not self._total.take_nowait():
            user_semaphore.release()
            if user not in self._waiting:
                del self._users[user]
            return False
        self._waiting[user] = self._waiting.get(user, 0) + 1
        return True

    def release(self, user: str) -> None:
        self._total.release()
        self._users[user].release()
        self._decrement_user_count(user)

    def _get_user_semaphore(self, user: str) -> FifoSemaphore:
        semaphore = self._users.get(user)
        if semaphore is None:
            semaphore = self._users[user] = FifoSemaphore(MAX_RUNNING_PER_USER)
        return semaphore

    def _decrement_user_count(self, user: str) -> None:
        remaining = self._waiting[user] - 1
        if remaining:
            self._waiting[user] = remaining
        else:
            del self._waiting[user]
            self._users.pop(user, None)
