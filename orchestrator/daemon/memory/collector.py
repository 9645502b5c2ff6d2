"""Skips passes of the garbage collector during a burst that leaves no garbage.

The objects of a burst, such as pods that are created by the thousand, stay. A pass over them stops the process and
finds nothing.
"""

from __future__ import annotations

import gc
from collections.abc import Callable
from typing import Any

SKIPPED_PASSES = 7
"""The number of passes to skip after a pass that collected too little. So one in eight new objects is examined."""
WORTHWHILE_OBJECTS = 1_000
"""If a pass collects at least this many objects, the next pass is not skipped."""
OLDEST_GENERATION = 2
"""Passes over this generation are never skipped: they almost always come from an explicit ``gc.collect()``."""


class GcPassSkipper:
    """Skips a collector pass by freezing the new objects; ``stop_skipping`` moves them to the oldest generation.

    Garbage in reference cycles is therefore found late: at most ``SKIPPED_PASSES`` passes, or after the burst.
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
