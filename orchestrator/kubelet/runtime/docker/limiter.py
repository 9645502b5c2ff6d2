"""Bounds how many operations of one kind run at once, without letting one that hangs hold up the others."""

import asyncio
import contextlib
from collections.abc import AsyncIterator


class ConcurrencyLimiter:
    """At most ``size`` operations run at once. One that takes longer than ``seconds`` no longer counts."""

    def __init__(self, size: int, seconds: float) -> None:
        self._slots = asyncio.Semaphore(size)
        self._seconds = seconds

    @contextlib.asynccontextmanager
    async def hold_slot(self) -> AsyncIterator[None]:
        await self._slots.acquire()
        with contextlib.ExitStack() as slot:
            slot.callback(self._slots.release)
            slot.callback(asyncio.get_running_loop().call_later(self._seconds, slot.close).cancel)
            yield
