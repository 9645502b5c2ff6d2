"""The clock protocol and its implementation by the event loop."""

import asyncio
import time
from collections.abc import Callable
from types import BuiltinFunctionType
from typing import Protocol

from actors.log import log

FROZEN_CLOCK_SAMPLES = 100


class Handle(Protocol):
    """A scheduled call that can be cancelled, also repeatedly."""

    def cancel(self) -> None:
        """Cancel the call; no effect if it has already been made."""
        ...


class Clock(Protocol):
    """A system's source of time, passed as ``System(clock=...)``. All times are in seconds, as floats."""

    def time(self) -> float:
        """Unix time."""
        ...

    def monotonic(self) -> float:
        """Time since an arbitrary point; never goes backwards."""
        ...

    async def sleep(self, seconds: float) -> None:
        """Suspend the caller for ``seconds``."""
        ...

    def call_later(self, seconds: float, function: Callable[[], object]) -> Handle:
        """Call ``function`` once in the event loop after ``seconds``."""
        ...


class LoopClock:
    """The clock of an asyncio event loop.

    A loop with virtual time (``actors.testing.DeterministicLoop``) supplies the wall-clock time by its method
    ``wall_time``. On any other loop ``time()`` is the machine's.
    """

    def __init__(self, loop: asyncio.AbstractEventLoop | None = None) -> None:
        self._loop = asyncio.get_running_loop() if loop is None else loop
        has_own_time = type(self._loop).time is not asyncio.BaseEventLoop.time
        is_patched = not isinstance(time.monotonic, BuiltinFunctionType)
        warn_if_frozen(self._loop)
        self.monotonic: Callable[[], float] = self._loop.time if has_own_time or is_patched else time.monotonic
        self.time: Callable[[], float] = getattr(self._loop, "wall_time", time.time)

    async def sleep(self, seconds: float) -> None:
        """Suspend the caller for ``seconds`` of the loop's time."""
        await asyncio.tasks.sleep(seconds)

    def call_later(self, seconds: float, function: Callable[[], object]) -> asyncio.TimerHandle:
        """Call ``function`` once after ``seconds`` of the loop's time."""
        return self._loop.call_later(seconds, function)


def warn_if_frozen(loop: asyncio.AbstractEventLoop) -> None:
    """Log a warning if a library such as freezegun has stopped the clock of ``loop``."""
    if isinstance(time.monotonic, BuiltinFunctionType) or type(loop).time is not asyncio.BaseEventLoop.time:
        return
    if len({loop.time() for _ in range(FROZEN_CLOCK_SAMPLES)}) == 1:
        log.warning("the event loop's clock is frozen, so its timers never fire; pass real_asyncio=True to freeze_time")
