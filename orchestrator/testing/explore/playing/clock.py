"""A clock that runs in real time, as the operator does, and can skip the waits of the cluster."""

import asyncio
import time
from collections.abc import Callable


class SkippingClock:
    def __init__(self) -> None:
        self._skipped = 0.0
        self._timers: dict[SkippingTimer, None] = {}

    def time(self) -> float:
        return time.time() + self._skipped

    def monotonic(self) -> float:
        return time.monotonic() + self._skipped

    async def sleep(self, seconds: float) -> None:
        done = asyncio.Event()
        timer = self.call_later(seconds, done.set)
        try:
            await done.wait()
        finally:
            timer.cancel()

    def call_later(self, seconds: float, function: Callable[[], object]) -> SkippingTimer:
        return SkippingTimer(self._timers, self.monotonic() + seconds, seconds, function)

    def skip(self, seconds: float) -> None:
        self._skipped += seconds
        for timer in sorted(self._timers, key=lambda timer: timer.due):
            timer.reschedule(timer.due - self.monotonic())


class SkippingTimer:
    """A call at the time ``due``. Until then it is one of ``timers``."""

    def __init__(
        self, timers: dict[SkippingTimer, None], due: float, seconds: float, function: Callable[[], object]
    ) -> None:
        self.due = due
        self._timers = timers
        self._function = function
        self._handle = asyncio.get_running_loop().call_later(seconds, self._fire)
        timers[self] = None

    def reschedule(self, seconds: float) -> None:
        self._handle.cancel()
        self._handle = asyncio.get_running_loop().call_later(max(seconds, 0.0), self._fire)

    def cancel(self) -> None:
        self._handle.cancel()
        self._timers.pop(self, None)

    def _fire(self) -> None:
        del self._timers[self]
        self._function()
