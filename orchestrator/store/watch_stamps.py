"""Tells a watcher in any process of the daemon, without a message, whether its watch has undelivered changes.

The store stamps a watch's slot with the revision of each change for that watch, before any reply or frame reveals the
change. A watcher that has applied the stamped revision therefore knows every change that anybody has seen.
"""

import mmap
import os
import tempfile
from itertools import count

CLOSED = (1 << 63) - 1
"""The stamp of a slot without an open watch. No watcher has reached this revision."""
STAMP_BYTES = 8


class WatchStamps:
    """The stamps in the shared memory of ``descriptor``, by slot. Only the store writes them.

    A stamp is an aligned machine word, so a reader never sees half of a write.
    """

    def __init__(self, descriptor: int) -> None:
        os.set_inheritable(descriptor, False)
        self.descriptor = descriptor
        self._memory = mmap.mmap(descriptor, 0)
        self.revisions = memoryview(self._memory).cast("q")
        self.watch_numbers = count(1)
        """Shared by all instances of the store. After a restart, a worker's API server may still end an old number."""

    @classmethod
    def create(cls, slots: int) -> WatchStamps:
        if hasattr(os, "memfd_create"):
            descriptor = os.memfd_create("podium watch stamps")
        else:
            with tempfile.TemporaryFile() as file:
                descriptor = os.dup(file.fileno())
        os.ftruncate(descriptor, slots * STAMP_BYTES)
        return cls(descriptor)

    def close(self) -> None:
        if not self._memory.closed:
            self.revisions.release()
            self._memory.close()
            os.close(self.descriptor)
