"""The memory policy of a process: what it does when a burst of work begins and when it becomes idle.

A burst creates objects by the million, and few of them become garbage. With CPython's defaults the garbage collector
examines them again and again: this takes a third of a busy cluster's time.
"""

import gc
from collections.abc import Awaitable, Callable
from functools import cached_property
from typing import TYPE_CHECKING

from orchestrator.apimachinery import interned
from orchestrator.daemon.memory import allocator
from orchestrator.daemon.memory.collector import GcPassSkipper

if TYPE_CHECKING:
    from orchestrator.daemon.memory.large_pages import LargePages

ThreadRunner = Callable[[Callable[[], object]], Awaitable[object]]
"""Runs a blocking function in a thread."""

DEDICATED_THRESHOLDS = 50_000, 1_000_000, 100
"""Collector thresholds of a dedicated process. A pass stops all threads, for up to 30 ms with this many new objects;
during a burst most passes are skipped. Older objects are left to ``FullPassScheduler``, because a pass over the middle
generation would examine the survivors of many passes at once."""


class DedicatedMemoryPolicy:
    """The policy of a process that runs a cluster and little else: the daemon, its workers, a member of the store."""

    def __init__(self, skipper: GcPassSkipper | None = None, pages: LargePages | None = None) -> None:
        self.skipper = skipper or GcPassSkipper()
        self._pages = pages

    @cached_property
    def pages(self) -> LargePages:
        # ``large_pages`` is imported late: it imports ctypes, which is slow and which embedders do not need.
        from orchestrator.daemon.memory.large_pages import LargePages

        return self._pages or LargePages()

    def prepare_for_bursts(self) -> None:
        """Prepare for bursts. Called once, when the process starts: later bursts come unannounced."""
        gc.set_threshold(*DEDICATED_THRESHOLDS)
        self.skipper.install()
        allocator.configure_malloc()

    async def release_memory(self, in_thread: ThreadRunner, *, after_burst: bool) -> None:
        """Release memory.

        Called every few seconds while the process is idle; ``after_burst`` marks the first such call.
        """
        self.skipper.stop_skipping()
        interned.clear_intern_caches()  # The interned parts of earlier heartbeats are never looked up again.
        if after_burst:
            await in_thread(allocator.trim_heap)
            self.pages.forget_merged_pages()

    async def merge_large_pages(self, in_thread: ThreadRunner) -> None:
        """Called every few seconds: moves a heap that has grown to large pages."""
        if self.pages.is_merge_due():
            await in_thread(self.pages.merge)


DEDICATED = DedicatedMemoryPolicy()
