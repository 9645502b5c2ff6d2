"""Skips passes of the garbage collector during a burst that leaves no garbage.

The objects of a burst, such as pods that are created by the thousand, stay. A pass over them stops the process and
finds nothing.
"""

import gc
import sys
from collections.abc import Callable
from typing import Any

SKIPPED_PASSES = 7
"""The number of passes to skip after a pass that collected too little. So one in eight new objects is examined."""
WORTHWHILE_OBJECTS = 250
"""If a pass collects at least this many objects, the next pass is not skipped."""
OLDEST_GENERATION = 2
"""Passes over this generation are never skipped: they almost always come from an explicit ``gc.collect()``."""
FULL_PASS_GROWTH = 1.25
"""A full pass is due when the number of allocations has grown by this factor, which limits the share of garbage."""
FULL_PASS_SECONDS = 60.0
"""How long that growth must last. The objects of a shorter burst are not examined while the burst runs."""


class GcPassSkipper:
    """Skips a collector pass by freezing the new objects; ``stop_skipping`` moves them to the oldest generation.

    Garbage in reference cycles among the skipped objects remains until a full pass (``FullPassScheduler``).
    """

    def __init__(self, freeze: Callable[[], None] = gc.freeze, unfreeze: Callable[[], None] = gc.unfreeze) -> None:
        self._freeze = freeze
        self._unfreeze = unfreeze
        self._passes_to_skip = 0
        """Passes still to skip."""
        self._skipping = False

    def install(self) -> None:
        """Register ``on_gc_pass`` with the collector for the life of the process. A second call does nothing."""
        if self.on_gc_pass not in gc.callbacks:
            gc.callbacks.append(self.on_gc_pass)

    def begin_skipping(self) -> None:
        """Skip the next passes, because a burst is known to begin."""
        self._passes_to_skip = SKIPPED_PASSES

    def stop_skipping(self) -> None:
        """Stop skipping passes and unfreeze the objects, because the burst is over."""
        self._passes_to_skip = 0
        self._unfreeze()

    def on_gc_pass(self, phase: str, info: dict[str, Any]) -> None:
        """CPython calls this before and after each pass."""
        if info["generation"] == OLDEST_GENERATION:
            return
        if phase == "start":
            self._skipping = self._passes_to_skip > 0
            if self._skipping:
                self._passes_to_skip -= 1
                self._freeze()
        elif not self._skipping:
            self._passes_to_skip = SKIPPED_PASSES if info["collected"] < WORTHWHILE_OBJECTS else 0


class FullPassScheduler:
    """Runs a pass over all objects when the heap has grown, since CPython never starts one with the raised thresholds.

    ``count_blocks`` returns the number of allocations. Unlike resident memory, it falls when garbage is freed.
    """

    def __init__(
        self, count_blocks: Callable[[], int] = sys.getallocatedblocks, collect: Callable[[], object] = gc.collect
    ) -> None:
        self._count_blocks = count_blocks
        self._collect = collect
        self._lowest_count = sys.maxsize
        """The lowest number of allocations since the last full pass."""
        self._grown_since: float | None = None

    def collect_if_grown(self, skipper: GcPassSkipper, now: float) -> None:
        """Run a full pass if it is due. Call it every few seconds; ``now`` is in monotonic seconds."""
        count = self._count_blocks()
        self._lowest_count = min(self._lowest_count, count)
        if count < self._lowest_count * FULL_PASS_GROWTH:
            self._grown_since = None
        elif self._grown_since is None:
            self._grown_since = now
        elif now - self._grown_since >= FULL_PASS_SECONDS:
            skipper.stop_skipping()
            self._collect()
            self._lowest_count, self._grown_since = self._count_blocks(), None
