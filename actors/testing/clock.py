"""A clock advanced by the test, for any event loop."""

import asyncio
from collections.abc import Callable

from actors.testing.loop import EPOCH

SETTLE_ROUNDS = 20
"""Loop iterations granted to the code that a timer woke, before the next timer fires."""


class SimulatedClock:
    """A clock for any event loop whose time passes only in ``advance``."""

    is_simulated = True
    """Tells actors that computations take no time on this clock, so that they need no thread."""

    def __init__(self, epoch: float = EPOCH) -> None:
        self._epoch = epoch
        self._now = 0.0
        self._count = 0
        self._pending: dict[_ScheduledCall, None] = {}

    def time(self) -> float:
        """Unix time in seconds."""
        return self._epoch + self._now

    def monotonic(self) -> float:
        """Seconds advanced so far."""
        return self._now

    async def sleep(self, seconds: float) -> None:
        """Wait until the clock has advanced by ``seconds``."""
        done = asyncio.get_running_loop().create_future()
        handle = self.call_later(seconds, lambda: None if done.done() else done.set_result(None))
        try:
            await done
        finally:
            handle.cancel()

    def call_later(self, seconds: float, function: Callable[[], object]) -> _ScheduledCall:
        """Call ``function`` once the clock has advanced by ``seconds``."""
        self._count += 1
        pending = _ScheduledCall(self, self._now + seconds, self._count, function)
        self._pending[pending] = None
        return pending

    def cancel(self, pending: _ScheduledCall) -> None:
        """Cancel a scheduled call."""
        self._pending.pop(pending, None)

    async def advance(self, seconds: float) -> None:
        """Advance time by ``seconds``. Timers fire in order, and the code that each wakes runs before the next."""
        end = self._now + seconds
        while (due := min(self._pending, key=_ScheduledCall.order, default=None)) is not None and due.when <= end:
            self._now = max(self._now, due.when)
            self.cancel(due)
            due.function()
            await self._run_ready_callbacks()
        self._now = end
        await self._run_ready_callbacks()

    async def _run_ready_callbacks(self) -> None:
        for _ in range(SETTLE_ROUNDS):
            await asyncio.sleep(0)


class _ScheduledCall:
    """A scheduled call."""

    __slots__ = ("_clock", "_number", "function", "when")

    def __init__(self, clock: SimulatedClock, when: float, number: int, function: Callable[[], object]) -> None:
        self._clock = clock
        self._number = number
        self.when = when
        self.function = function

    def order(self) -> tuple[float, int]:
        return self.when, self._number

    def cancel(self) -> None:
        self._clock.cancel(self)
