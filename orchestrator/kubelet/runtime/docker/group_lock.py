"""Keeps two kinds of operations apart: several of one kind run at once, but never one of each."""

import asyncio
import contextlib
from collections import deque
from collections.abc import AsyncIterator


class GroupLock:
    """At most ``size`` operations run at once. While both kinds wait, they take turns."""

    def __init__(self, size: int) -> None:
        self._size = size
        self._running = 0
        self._kind = ""
        self._waiting: dict[str, deque[asyncio.Future[None]]] = {}

    @contextlib.asynccontextmanager
    async def hold(self, kind: str) -> AsyncIterator[None]:
        """Wait until an operation of ``kind`` may run, and count it as running until the block ends."""
        await self._wait_for_turn(kind)
        try:
            yield
        finally:
            self._running -= 1
            self._admit_waiters()

    async def _wait_for_turn(self, kind: str) -> None:
        waiter: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self._waiting.setdefault(kind, deque()).append(waiter)
        self._admit_waiters()
        try:
            await waiter
        except asyncio.CancelledError:
            if waiter.cancelled():
                with contextlib.suppress(ValueError):
                    self._waiting[kind].remove(waiter)
            else:  # The operation was admitted and cancelled at the same time.
                self._running -= 1
            self._admit_waiters()
            raise

    def _admit_waiters(self) -> None:
        others = [kind for kind, queue in self._waiting.items() if queue and kind != self._kind]
        if self._running == 0 and others:
            self._kind = others[0]
        elif others:
            return
        queue = self._waiting.get(self._kind, ())
        while queue and self._running < self._size:
            waiter = queue.popleft()
            if not waiter.cancelled():
                self._running += 1
                waiter.set_result(None)
