"""Makes the garbage collector run less often in a process that embeds a cluster.

With CPython's defaults, the collector takes a seventh of the time of a cluster in virtual time, where hours pass in a
second. ``daemon.memory`` has the policy of processes that run nothing but a cluster.
"""

import gc

EMBEDDED_THRESHOLDS = 50_000, 20, 100
"""Collector thresholds of an embedder's process, where no pass is skipped."""
CPYTHON_THRESHOLDS = ((700, 10, 10), (2000, 10, 10), (2000, 10, 0))
"""The default garbage collector thresholds of the supported Python versions."""


class EmbeddedMemoryPolicy:
    """The policy of a process that belongs to an embedder or a test session: the collector runs less often.

    Calls of ``raise_thresholds`` are counted, and the last ``restore_thresholds`` restores the thresholds. Thresholds
    that the program has set itself stay.
    """

    def __init__(self) -> None:
        self._active_users = 0
        self._original_thresholds = CPYTHON_THRESHOLDS[0]

    def raise_thresholds(self) -> None:
        """Make the collector run less often.

        Called when a cluster in virtual time starts, and for a test session or the import of ``Cluster``.
        """
        self._active_users += 1
        if self._active_users == 1 and gc.get_threshold() in CPYTHON_THRESHOLDS:
            self._original_thresholds = gc.get_threshold()
            gc.set_threshold(*EMBEDDED_THRESHOLDS)

    def restore_thresholds(self) -> None:
        """Undo one call of ``raise_thresholds``."""
        self._active_users -= 1
        if self._active_users == 0 and gc.get_threshold() == EMBEDDED_THRESHOLDS:
            gc.set_threshold(*self._original_thresholds)


EMBEDDED = EmbeddedMemoryPolicy()
