"""A simulated disk: it keeps the log in memory as long as this object exists, and can be made slow."""

import random
from collections import Counter

from actors import Clock
from orchestrator.store.log.memory_log import MemoryLog
from orchestrator.store.raft.entry import HardState, LogEntry


class SimulatedDisk(MemoryLog):
    """A ``MemoryLog`` whose appends take a random time up to ``slow_seconds`` on the cluster's clock."""

    def __init__(self) -> None:
        super().__init__()
        self.slow_seconds = 0.0
        self._clock: Clock | None = None
        self._random = random.Random(0)
        self._counts: Counter[str] = Counter()

    def attach(self, clock: Clock, source: random.Random, counts: Counter[str]) -> None:
        """Set the clock and the random source of delays, and the counter of delayed appends."""
        self._clock, self._random, self._counts = clock, source, counts

    async def append(self, state: HardState, entries: list[LogEntry]) -> None:
        if self.slow_seconds and self._clock is not None:
            self._counts["append slowed"] += 1
            await self._clock.sleep(self.slow_seconds * self._random.random())
        await super().append(state, entries)
