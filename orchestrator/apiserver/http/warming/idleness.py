"""Paces background work by the lag of the event loop.

CPU time would not do: a process that the machine starves uses little of it, although requests are waiting.
"""

import asyncio
import time
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager

PROBE_SECONDS = 0.05
IDLE_PROBES = 5
BUSY_LAG_SECONDS = 0.004
"""The loop is idle once ``IDLE_PROBES`` timers in a row were less late than this. Timers are exact to a millisecond."""
EMPTY_TURN_SECONDS = 0.0002
"""A turn of the loop that takes longer has run other work."""
PAUSE_FACTOR = 20
"""After other work, the background work pauses this many times as long, so that the request can finish."""


class IdlePacer:
    """``read_time`` returns real seconds, more exactly than the clock of the event loop."""

    def __init__(self, read_time: Callable[[], float] = time.perf_counter) -> None:
        self._read_time = read_time
        self._lock = asyncio.Lock()

    @asynccontextmanager
    async def take_turn(self) -> AsyncIterator[None]:
        """Wait until the loop is idle. One task works at a time, because tasks would take each other for requests."""
        async with self._lock:
            await self._wait_until_idle()
            yield

    async def give_way(self) -> None:
        """Call this after each short step. It returns at once unless the loop has other work."""
        lag = await self._measure_lag(0)
        if EMPTY_TURN_SECONDS <= lag < BUSY_LAG_SECONDS:
            lag = await self._measure_lag(lag * PAUSE_FACTOR)
        if lag >= BUSY_LAG_SECONDS:
            await self._wait_until_idle()

    async def _wait_until_idle(self) -> None:
        punctual_probes = 0
        while punctual_probes < IDLE_PROBES:
            punctual_probes = punctual_probes + 1 if await self._measure_lag(PROBE_SECONDS) < BUSY_LAG_SECONDS else 0

    async def _measure_lag(self, seconds: float) -> float:
        due = self._read_time() + seconds
        await asyncio.sleep(seconds)
        return self._read_time() - due
