"""The housekeeper detects bursts, and applies the policy when the process is idle."""

import asyncio
from collections.abc import Callable

from actors import System
from orchestrator.daemon.memory.allocator import trim_heap
from orchestrator.daemon.memory.collector import GcPassSkipper
from orchestrator.daemon.memory.housekeeper import CHECK_SECONDS, MemoryHousekeeper
from orchestrator.daemon.memory.large_pages import LargePages
from orchestrator.daemon.memory.policy import DedicatedMemoryPolicy


class FakeProcess:
    """A process whose CPU time is set by a test."""

    def __init__(self) -> None:
        self.seconds = 0.0
        self.trimmed = 0
        self.unfrozen = 0
        self.skipper = GcPassSkipper(lambda: None, self._unfreeze)

    def _unfreeze(self) -> None:
        self.unfrozen += 1

    def cpu(self) -> float:
        return self.seconds

    async def in_thread(self, work: Callable[[], object]) -> None:
        if work is trim_heap:
            self.trimmed += 1
        else:
            work()

    async def run(self, share: float) -> int:
        """Use this share of a core until the next check. Returns how often free pages were returned by then."""
        self.seconds += share * CHECK_SECONDS
        await asyncio.sleep(CHECK_SECONDS)
        return self.trimmed


class FakeLargePages(LargePages):
    """Pages that are due to be merged ``left`` times."""

    def __init__(self, left: int) -> None:
        self.left = left
        self.forgotten = 0

    def is_merge_due(self) -> bool:
        return self.left > 0

    def merge(self) -> int:
        self.left -= 1
        return 0

    def forget_merged_pages(self) -> None:
        self.forgotten += 1


async def test_free_pages_are_returned_once_after_each_burst() -> None:
    process = FakeProcess()
    async with System("process") as system:
        await system.spawn(
            MemoryHousekeeper, process.cpu, process.in_thread, DedicatedMemoryPolicy(process.skipper, FakeLargePages(0))
        )
        await asyncio.sleep(CHECK_SECONDS / 2)
        assert await process.run(0.9) == 0
        assert await process.run(0.4) == 0, "not idle yet"
        assert await process.run(0.1) == 1
        assert await process.run(0.1) == 1, "no burst since"
        assert await process.run(0.4) == 1
        assert await process.run(0.0) == 1, "0.4 of a core is no burst"
        assert await process.run(0.8) == 1
        assert await process.run(0.0) == 2


async def test_a_burst_may_span_two_intervals() -> None:
    process = FakeProcess()
    async with System("process") as system:
        await system.spawn(
            MemoryHousekeeper, process.cpu, process.in_thread, DedicatedMemoryPolicy(process.skipper, FakeLargePages(0))
        )
        await asyncio.sleep(CHECK_SECONDS / 2)
        assert await process.run(0.0) == 1, "the start"
        assert await process.run(0.3) == 1
        assert await process.run(0.3) == 1
        assert await process.run(0.1) == 2
        assert await process.run(0.1) == 2


async def test_pages_are_merged_at_each_check_while_that_is_due() -> None:
    process, pages = FakeProcess(), FakeLargePages(2)
    async with System("process") as system:
        await system.spawn(
            MemoryHousekeeper, process.cpu, process.in_thread, DedicatedMemoryPolicy(process.skipper, pages)
        )
        await asyncio.sleep(CHECK_SECONDS / 2)
        for remaining in (1, 0, 0):
            await process.run(0.9)
            assert pages.left == remaining
        assert pages.forgotten == 0
        await process.run(0.1)
        assert (process.trimmed, pages.forgotten) == (1, 1)


async def test_frozen_objects_are_released_at_each_check_of_an_idle_process() -> None:
    process = FakeProcess()
    async with System("process") as system:
        await system.spawn(
            MemoryHousekeeper, process.cpu, process.in_thread, DedicatedMemoryPolicy(process.skipper, FakeLargePages(0))
        )
        await asyncio.sleep(CHECK_SECONDS / 2)
        for share, unfrozen in ((0.9, 0), (0.4, 0), (0.1, 1), (0.1, 2), (0.4, 2)):
            await process.run(share)
            assert process.unfrozen == unfrozen
