"""Virtual time for any event loop: it stands still until somebody waits, and then jumps from timer to timer.

Before each jump the loop runs until all work that is due now is done. With asyncio's own loops this is exact: their
queue of ready callbacks is empty. A loop that hides its queue, or that other code keeps busy, runs for a fixed number
of iterations.
"""

import asyncio
import heapq
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from actors.clock import warn_if_frozen
from actors.testing.loop import EPOCH
from orchestrator.embedding.virtual_time.ready_callbacks import get_ready_queue, run_ready_callbacks

MAX_BUSY_ITERATIONS = 4096
"""After this many iterations of a loop that other code keeps busy, the work of the last timer counts as done. The
longest chain of messages in one instant, the stop of a whole cluster, takes some hundreds."""
BLIND_ITERATIONS = 256
"""The number of loop iterations before each time jump, if the loop hides its queue of ready callbacks."""

IDLE_POLL_SECONDS = 0.001
"""Real time between two checks while no timer is set: the result is expected from a thread or a socket."""
TIMER_RESOLUTION_SECONDS = 1e-6
"""Timers this close together fire at the same instant. One second of a wall clock, computed from two start times, may
differ by a rounding error."""


class VirtualTimer:
    """A scheduled call."""

    __slots__ = ("_clock", "function", "when")

    def __init__(self, clock: VirtualClock, when: float, function: Callable[[], object]) -> None:
        self._clock = clock
        self.when = when
        self.function: Callable[[], object] | None = function

    def cancel(self) -> None:
        if self.function is not None:
            self.function = None
            self._clock.cancelled()


class VirtualClock:
    """A ``Clock`` whose time advances only on demand: a cluster's methods use ``passing()`` while they wait."""

    is_simulated = True
    """Tells actors that computations take no time on this clock, so that they need no thread."""

    def __init__(self, epoch: float = EPOCH) -> None:
        self._epoch = epoch
        self._now = 0.0
        self._sequence = 0
        self._cancelled = 0
        self._timers: list[tuple[float, int, VirtualTimer]] = []
        self._waiters = 0
        self._external_waits = 0
        self._rest_until = 0.0
        self._driver: asyncio.Task[None] | None = None
        self.jumps = 0

    def time(self) -> float:
        return self._epoch + self._now

    def monotonic(self) -> float:
        return self._now

    async def sleep(self, seconds: float) -> None:
        done: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        handle = self.call_later(seconds, lambda: None if done.done() else done.set_result(None))
        try:
            await done
        finally:
            handle.cancel()

    def call_later(self, seconds: float, function: Callable[[], object]) -> VirtualTimer:
        self._sequence += 1
        pending = VirtualTimer(self, self._now + max(seconds, 0.0), function)
        heapq.heappush(self._timers, (pending.when, self._sequence, pending))
        return pending

    def cancelled(self) -> None:
        """Count a cancelled timer; rebuild the heap when most of its timers are cancelled."""
        self._cancelled += 1
        if self._cancelled * 2 > len(self._timers):
            self._timers = [entry for entry in self._timers if entry[2].function is not None]
            heapq.heapify(self._timers)
            self._cancelled = 0

    @contextmanager
    def passing(self) -> Iterator[None]:
        """Within this context time jumps whenever the loop is idle."""
        self._waiters += 1
        if self._driver is None:
            self._driver = asyncio.get_running_loop().create_task(self._advance_when_idle(), name="virtual time")
        try:
            yield
        finally:
            self._waiters -= 1
            if self._waiters == 0 and self._driver is not None:
                self._driver.cancel()
                self._driver = None

    @contextmanager
    def outside(self) -> Iterator[None]:
        """Within this context virtual time stands still, because the cluster waits for a program that runs in real
        time."""
        self._external_waits += 1
        try:
            yield
        finally:
            self._external_waits -= 1

    def rest(self, seconds: float) -> None:
        """Pause virtual time for ``seconds`` of real time, so that an external client has time to react."""
        self._rest_until = asyncio.get_running_loop().time() + seconds

    @property
    def resting(self) -> bool:
        """Whether the latest ``rest`` still lasts."""
        return self._rest_until > 0 and asyncio.get_running_loop().time() < self._rest_until

    async def pass_while(self, seconds: float, wanted: Callable[[], bool]) -> None:
        """Let up to ``seconds`` pass, also during a rest. ``wanted`` is asked before each jump.

        Returns early within ``outside()``, and within ``passing()``, to whose time it must not add.
        """
        end = self._now + seconds
        while self._now < end:
            await self.still()
            if self._waiters or self._external_waits or not wanted():
                return
            due = self._next_deadline()
            if due is None or due > end:
                self._now = max(self._now, end)
            else:
                self._fire_due_timers(due)

    async def still(self) -> None:
        """Return when all work that is due now is done."""
        loop = asyncio.get_running_loop()
        ready = getattr(loop, "_ready", None)
        fast_runner = get_ready_queue(loop)
        iterations = 0
        while iterations < (BLIND_ITERATIONS if ready is None else MAX_BUSY_ITERATIONS):
            if fast_runner is None:
                await asyncio.tasks.sleep(0)
                iterations += 1
            else:
                iterations += max(1, await run_ready_callbacks(loop, fast_runner))
            if ready is not None and not ready:
                return

    async def _advance_when_idle(self) -> None:
        while True:
            await self.still()
            due = None if self._external_waits or self.resting else self._next_deadline()
            if due is None:
                warn_if_frozen(asyncio.get_running_loop())
                await asyncio.tasks.sleep(IDLE_POLL_SECONDS)
                continue
            try:
                self._fire_due_timers(due)
            except Exception as error:  # As in an event loop, the other timers go on.
                asyncio.get_running_loop().call_exception_handler({"message": "a timer failed", "exception": error})

    def _fire_due_timers(self, due: float) -> None:
        self.jumps += 1
        while self._timers and self._timers[0][0] <= due + TIMER_RESOLUTION_SECONDS:
            when, _, pending = heapq.heappop(self._timers)
            self._now = max(self._now, when)
            function, pending.function = pending.function, None
            if function is None:
                self._cancelled -= 1
            else:
                function()

    def _next_deadline(self) -> float | None:
        while self._timers and self._timers[0][2].function is None:
            heapq.heappop(self._timers)
            self._cancelled -= 1
        return self._timers[0][0] if self._timers else None


def running_loop() -> asyncio.AbstractEventLoop | None:
    """The event loop of the caller; None in code without one."""
    try:
        return asyncio.get_running_loop()
    except RuntimeError:
        return None
