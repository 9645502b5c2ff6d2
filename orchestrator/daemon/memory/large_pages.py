"""Moves the heap of a large process from pages of 4 KiB to pages of 2 MiB.

The objects of a large heap lie far apart, so the processor misses its cache of address translations (TLB) at nearly
each of them. This costs a sixth of a put among a million keys, and a tenth of the deletion of a pod among 30,000. On
request the kernel merges small pages into a large one. Only ranges that are almost completely in use are merged: a
store of 1.5 GB grows by 0.7 %.
"""

import ctypes
import sys
from collections.abc import Iterator
from itertools import groupby, islice
from mmap import PAGESIZE
from pathlib import Path
from typing import Any

LARGE_PAGE_BYTES = 2 << 20
MIN_BYTES = 48 << 20
"""Resident memory below which nothing is merged. Even a small cluster's process is larger, and merging saves it a tenth
of the time of a rollout of 1,000 pods."""
GROWTH_BYTES = 16 << 20
"""Growth since the last merge after which another is useful. A heap that grew this much since the last check is still
growing, and merging would delay its next requests for memory."""
MAX_PAGES = 128
"""The maximum number of large pages merged in one call, which uses up to 0.5 s of another core."""
FULL_SHARE = 0.95
"""The share of a 2 MiB range that must be in use for a merge. Requiring 100 % would qualify only 40 % of the ranges."""

MADV_COLLAPSE = 25
"""Advice of ``madvise`` in Linux 6.1 and later."""
PROC_SELF = Path("/proc/self")


class LargePages:
    """The large pages of this process. Where the system has none, its methods do nothing."""

    def __init__(self) -> None:
        self._attempted: set[int] = set()
        """The addresses of the ranges that the kernel has merged into large pages, or has refused to merge."""
        self._bytes_at_last_merge = MIN_BYTES
        self._bytes_at_last_check = 0
        self._libc: Any = None
        if sys.platform == "linux" and (PROC_SELF / "maps").exists():
            self._libc = ctypes.CDLL(None, use_errno=True)
            self._libc.madvise.argtypes = (ctypes.c_void_p, ctypes.c_size_t, ctypes.c_int)
            self._libc.mincore.argtypes = (ctypes.c_void_p, ctypes.c_size_t, ctypes.c_char_p)

    def is_merge_due(self) -> bool:
        """Whether the process has grown since the last complete merge and has stopped growing. Call it regularly."""
        if self._libc is None:
            return False
        previous_bytes, self._bytes_at_last_check = self._bytes_at_last_check, resident_bytes()
        return self._bytes_at_last_merge + GROWTH_BYTES <= self._bytes_at_last_check < previous_bytes + GROWTH_BYTES

    def merge(self) -> int:
        """Merge up to ``MAX_PAGES`` and return how many were tried. Blocks: call it in a thread.

        Older kernels refuse, as do those with large pages switched off; then the heap stays as it is.
        """
        addresses = list(islice(self._find_mergeable_ranges(), MAX_PAGES))
        for first, pages in _group_adjacent_pages(addresses):
            self._libc.madvise(first, pages * LARGE_PAGE_BYTES, MADV_COLLAPSE)
        self._attempted.update(addresses)
        if len(addresses) < MAX_PAGES:
            self._bytes_at_last_merge = max(resident_bytes(), MIN_BYTES)
        return len(addresses)

    def forget_merged_pages(self) -> None:
        """Forget which addresses were merged. Call it after free pages were returned to the kernel."""
        self._attempted.clear()
        self._bytes_at_last_merge = MIN_BYTES

    def _find_mergeable_ranges(self) -> Iterator[int]:
        """Addresses of ranges that can be merged, in order."""
        used = ctypes.create_string_buffer(LARGE_PAGE_BYTES // PAGESIZE)
        for start, end in _read_heap_ranges():
            for address in range(
                -(-start // LARGE_PAGE_BYTES) * LARGE_PAGE_BYTES, end - LARGE_PAGE_BYTES + 1, LARGE_PAGE_BYTES
            ):
                if address in self._attempted or self._libc.mincore(address, LARGE_PAGE_BYTES, used) != 0:
                    continue
                if sum(used.raw) >= FULL_SHARE * len(used.raw):
                    yield address


def _read_heap_ranges() -> list[tuple[int, int]]:
    """Address ranges of the process's private, writable, anonymous memory."""
    ranges = []
    for line in (PROC_SELF / "maps").read_text().splitlines():
        span, access, _, _, inode, *name = line.split(maxsplit=5)
        if access == "rw-p" and inode == "0" and (not name or name[0] == "[heap]"):
            start, end = span.split("-")
            ranges.append((int(start, 16), int(end, 16)))
    return ranges


def _group_adjacent_pages(addresses: list[int]) -> Iterator[tuple[int, int]]:
    """Groups adjacent pages: the first address and the number of pages of each run."""
    for _, group in groupby(enumerate(addresses), key=lambda indexed: indexed[1] - indexed[0] * LARGE_PAGE_BYTES):
        run = [address for _, address in group]
        yield run[0], len(run)


def resident_bytes() -> int:
    """Resident memory of this process. A system without /proc reports only the peak."""
    try:
        return int((PROC_SELF / "statm").read_text().split()[1]) * PAGESIZE
    except FileNotFoundError:
        return read_peak_resident_bytes()


def read_peak_resident_bytes() -> int:
    try:
        import resource
    except ImportError:
        return _read_peak_working_set()

    unit_bytes = 1 if sys.platform == "darwin" else 1024
    return resource.getrusage(resource.RUSAGE_SELF).ru_maxrss * unit_bytes


def _read_peak_working_set() -> int:
    """Ask Windows. In 64-bit processes, PROCESS_MEMORY_COUNTERS has nine words, and the second is the peak."""
    counters, current_process = (ctypes.c_uint64 * 9)(), ctypes.c_void_p(-1)
    kernel = ctypes.windll.kernel32  # type: ignore[attr-defined]
    kernel.K32GetProcessMemoryInfo(current_process, counters, ctypes.sizeof(counters))
    return int(counters[1])
