"""The actor that applies the memory policy: it measures CPU time to detect bursts and rest."""

import time
from collections.abc import Callable

from actors import Actor, Tell
from orchestrator.daemon.memory.collector import FullPassScheduler
from orchestrator.daemon.memory.policy import DEDICATED, DedicatedMemoryPolicy, ThreadRunner

CHECK_SECONDS = 5.0
"""Between two measurements."""
BURST_SHARE = 0.5
"""CPU use as a share of one core. More than this, in one interval or in the sum of two, is a burst."""
IDLE_SHARE = 0.25
"""CPU use as a share of one core. A process that uses no more is idle. The heartbeats of 5,000 nodes with 150,000 pods
use a tenth."""


class MeasureCpu(Tell, wire_name="orchestrator.memory.housekeeper.Check"):
    """Measure the CPU time of the last interval."""


class MemoryHousekeeper(Actor):
    """Tells ``policy`` when the process is idle, and when its heap may have grown.

    ``cpu`` returns the CPU seconds that the process has used; ``in_thread`` runs blocking functions (default: in a
    thread).
    """

    def __init__(
        self,
        cpu: Callable[[], float] = time.process_time,
        in_thread: ThreadRunner | None = None,
        policy: DedicatedMemoryPolicy = DEDICATED,
    ) -> None:
        self._cpu_time = cpu
        self._in_thread = in_thread or self._run_in_thread
        self._policy = policy
        self._full_passes = FullPassScheduler()
        self._cpu_seconds = 0.0
        self._cpu_share = 0.0
        """The CPU use in the last interval, as a share of one core."""
        self._after_burst = True
        """Whether a burst has occurred since the process was last idle. The start of the process counts as a burst."""

    async def start(self) -> None:
        self._cpu_seconds = self._cpu_time()
        self.context.send_every(CHECK_SECONDS, MeasureCpu())

    async def receive(self, message: MeasureCpu) -> None:
        previous_seconds, self._cpu_seconds = self._cpu_seconds, self._cpu_time()
        previous_share, share = self._cpu_share, (self._cpu_seconds - previous_seconds) / CHECK_SECONDS
        self._cpu_share = share
        self._after_burst |= previous_share + share > BURST_SHARE
        if share <= IDLE_SHARE:
            after_burst = self._after_burst
            if after_burst:
                self._after_burst = False
                self._cpu_share = 0.0
            await self._policy.release_memory(self._in_thread, after_burst=after_burst)
        self._full_passes.collect_if_grown(self._policy.skipper, self.context.clock.monotonic())
        await self._policy.merge_large_pages(self._in_thread)

    async def _run_in_thread(self, work: Callable[[], object]) -> None:
        await self.context.blocking(work)
