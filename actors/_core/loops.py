"""Keeps the library's own loops running: after an exception, a loop is logged, counted and started again.

The loops of an actor, such as those of a job queue or a topic, are its tasks, and its supervisor restarts them.
"""

import asyncio
import time
from collections.abc import Awaitable, Callable, Coroutine
from typing import Any

from actors._core.interruptions import is_crash
from actors.clock import Clock
from actors.delays import compute_delay
from actors.errors import StoreFailed
from actors.exit import describe_error
from actors.log import log

FIRST_DELAY_SECONDS = 0.05
LAST_DELAY_SECONDS = 1.0
"""Half of the shortest lease in etcd, so that a system notices in time that its store is back."""
QUIET_SECONDS = 60.0
"""After this time without a failure, the next failure of a loop counts as the first of a new series."""


class Loops:
    """Runs the loops of one system. ``kind`` names a loop in the log and the metrics, and must not vary by object."""

    def __init__(
        self, clock: Clock, create_task: Callable[[Coroutine[Any, Any, None], str], asyncio.Task[None]]
    ) -> None:
        self._clock = clock
        self._create_task = create_task
        self._series: dict[tuple[str, type], tuple[int, float]] = {}  # by kind and exception: its length and its end
        self.failures: dict[str, int] = {}
        """The number of failures of each kind of loop that has run."""

    def start(self, kind: str, loop: Callable[[], Awaitable[None]], name: str) -> asyncio.Task[None]:
        """Run ``loop`` in a task until it returns or is cancelled. After an exception, call it again with back-off.

        ``loop`` must therefore keep what it still has to do outside its local variables.
        """
        self.failures.setdefault(kind, 0)
        return self._create_task(self._run(kind, loop), name)

    async def _run(self, kind: str, loop: Callable[[], Awaitable[None]]) -> None:
        while True:
            try:
                return await loop()
            except BaseException as error:
                delay = self.absorb(kind, error)
            await self._clock.sleep(delay)

    def run_blocking(self, kind: str, loop: Callable[[], None]) -> None:
        """Like ``start``, for a loop that has the calling thread to itself."""
        while True:
            try:
                return loop()
            except BaseException as error:
                time.sleep(self.absorb(kind, error))

    def absorb(self, kind: str, error: BaseException) -> float:
        """Count and log the failure of a loop that goes on, and return the delay before its next attempt.

        Raises ``error`` again if it is no crash, such as a cancellation. The log has the first, second, fourth and so
        on of a series of equal failures.
        """
        if not is_crash(error):
            raise error
        now = self._clock.monotonic()
        length, end = self._series.get((kind, type(error)), (0, now))
        length = length + 1 if now - end < QUIET_SECONDS else 1
        self._series[kind, type(error)] = length, now
        self.failures[kind] = self.failures.get(kind, 0) + 1
        if length.bit_count() == 1:
            if isinstance(error, StoreFailed):
                log.warning("a call of the store failed", loop=kind, failures=length, error=str(error))
            else:
                fields = {"loop": kind, "failures": length, "error": describe_error(error)}
                log.error("a loop of the actor library crashed and goes on", **fields, exc_info=error)
        return compute_delay(FIRST_DELAY_SECONDS, LAST_DELAY_SECONDS, length - 1)
