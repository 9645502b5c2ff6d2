"""Moves the heap of a large process from pages of 4 KiB to pages of 2 MiB.

The objects of a large heap lie far apart, so the processor misses its cache of address translations (TLB) at nearly
each of them. This costs a sixth of a put among a million keys, and a tenth of the deletion of a pod among 30,000. On
request the kernel merges small pages into a large one. Only ranges that are almost completely in use are merged: a
store of 1.5 GB grows by 0.7 %.
"""

from __future__ import annotations

import ctypes
from collections.abc import Iterator
from itertools import groupby, islice
from mmap import PAGESIZE
from pathlib import Path
from typing import Any

LARGE_BYTES = 2 << 20
MIN_BYTES = 48 << 20
"""Resident memory below which nothing is merged. Even a small cluster's process is larger, and merging saves it a tenth
of the time of a rollout of 1,000 pods."""
GROWN_BYTES = 16 << 20
"""Growth since the last merge after which another is useful. A heap that grew this much since the last check is still
growing, and merging would delay its next requests for memory."""
MAX_PAGES = 128
"""The maximum number of large pages merged in one call, which uses up to 0.5 s of another core."""
FULL_SHARE = 0.95
"""The share of a 2 MiB range that must be in use for a merge. Requiring 100 % would qualify only 40 % of the ranges."""

MADV_COLLAPSE = 25
"""Advice of ``madvise`` in Linux 6.1 and later."""
OURS = Path("/proc/self")


class LargePages:
    """The large pages of this process. Where the system has none, its methods do nothing."""

    def __init__(self) -> None:
        self._asked: set[int] = set()
        """The addresses of the ranges that the kernel has merged into large pages, or has refused to merge."""
        self._joined_bytes = MIN_BYTES
        self._seen_bytes = 0
        self._libc: Any = None
        if (OURS / "maps").exists():
            self._libc = ctypes.CDLL(None, use_errno=True)
            self._libc.madvise.argtypes = (ctypes.c_void_p, ctypes.c_size_t, ctypes.c_int)
            self._libc.mincore.argtypes = (ctypes.c_void_p, ctypes.c_size_t, ctypes.c_char_p)

    def due(self) -> bool:
        """Whether the process has grown since the last complete merge and has stopped growing. Call it regularly."""
        if self._libc is None:
            return False
        before, self._seen_bytes = self._seen_bytes, resident_bytes()
        return self._joined_bytes + GROWN_BYTES <= self._seen_bytes < before + GROWN_BYTES

    def join(self) -> int:
        """Merge up to ``MAX_PAGES`` and return how many were tried. Blocks: call it in a thread.

        Older kernels refuse, as do those with large pages switched off; then the heap stays as it is.
        """
        found = list(islice(self._full(), MAX_PAGES))
        for first, pages in _runs(found):
            self._libc.madvise(first, pages * LARGE_BYTES, MADV_COLLAPSE)
        self._asked.update(found)
        if len(found) < MAX_PAGES:
            self._joined_bytes = max(resident_bytes(), MIN_BYTES)
        return len(found)

    def forget(self) -> None:
        """Forget which addresses were merged. Call it after free pages were returned to the kernel."""
        self._asked.clear()
        self._joined_bytes = MIN_BYTES

    def _full(self) -> Iterator[int]:
        """Addresses of ranges that can be merged, in order."""
        used = ctypes.create_string_buffer(LARGE_BYTES // PAGESIZE)
        for start, end in _heap():
            for address in range(-(-start // LARGE_BYTES) * LARGE_BYTES, end - LARGE_BYTES + 1, LARGE_BYTES):
                if address in self._asked or self._libc.mincore(address, LARGE_BYTES, used) != 0:
                    continue
                if sum(used.raw) >= FULL_SHARE * len(used.raw):
                    yield address


def _heap() -> list[tuple[int, int]]:
    """Address ranges of the process's private, writable, anonymous memory."""
    found = []
    for line in (OURS / "maps").read_text().splitlines():
        span, access, _, _, inode, *name = line.split(maxsplit=5)
        if access == "rw-p" and inode == "0" and (not name or name[0] == "[heap]"):
            start, end = span.split("-")
            found.append((int(start, 16), int(end, 16)))
    return found


def _runs(addresses: list[int]) -> Iterator[tuple[int, int]]:
    """Groups adjacent pages: the first address and the number of pages of each run."""
    for _, group in groupby(enumerate(addresses), key=lambda each: each[1] - each[0] * LARGE_BYTES):
        run = [address for _, address in group]
        yield run[0], len(run)


def resident_bytes() -> int:
    """Resident memory of this process."""
    return int((OURS / "statm").read_text().split()[1]) * PAGESIZE
