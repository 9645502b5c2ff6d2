"""Small pages that are in use are merged into large ones in place; others stay."""

import ctypes
import mmap
import os
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from orchestrator.daemon.memory import large_pages
from orchestrator.daemon.memory.large_pages import (
    GROWTH_BYTES,
    LARGE_PAGE_BYTES,
    MIN_BYTES,
    LargePages,
    resident_bytes,
)

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="large pages are asked for on Linux only")
PAGES = 24
FILLED = bytes(range(256)) * (mmap.PAGESIZE // 256)


def find_address(memory: mmap.mmap) -> int:
    return ctypes.addressof(ctypes.c_char.from_buffer(memory))


@pytest.fixture
def memory(monkeypatch: pytest.MonkeyPatch) -> Iterator[mmap.mmap]:
    """The only mapping that is merged, because the rest of the heap changes during a test."""
    with mmap.mmap(-1, PAGES * LARGE_PAGE_BYTES, mmap.MAP_PRIVATE | mmap.MAP_ANONYMOUS) as memory:
        memory.madvise(mmap.MADV_DONTFORK)  # The kernel then keeps this mapping apart from its neighbours.
        ranges = [span for span in large_pages._read_heap_ranges() if span[0] == find_address(memory)]
        monkeypatch.setattr(large_pages, "_read_heap_ranges", lambda: ranges)
        yield memory


def merge_all(pages: LargePages) -> int:
    """Merge everything that can be merged in this process. Returns how many pages were tried."""
    total = 0
    while count := pages.merge():
        total += count
    return total


def read_large_page_bytes(address: int) -> int:
    """The memory on large pages of the mapping at ``address``."""
    mapping = ("\n" + Path("/proc/self/smaps").read_text()).partition(f"\n{address:x}-")[2]
    return int(mapping.partition("AnonHugePages:")[2].split()[0]) * 1024


def test_merged_memory_lies_on_large_pages(memory: mmap.mmap) -> None:
    pages, results = LargePages(), []
    madvise = pages._libc.madvise
    pages._libc.madvise = lambda *arguments: results.append(madvise(*arguments) and ctypes.get_errno())
    memory[:] = b"\1" * len(memory)
    merged = merge_all(pages)
    assert merged >= PAGES - 1
    if any(results):  # MADV_COLLAPSE is best effort: a page may be busy, or no large page may be free.
        pytest.skip(f"the kernel did not merge all pages: {os.strerror(max(results))}")
    assert read_large_page_bytes(find_address(memory)) >= merged * LARGE_PAGE_BYTES


def test_memory_in_use_is_merged_once_and_keeps_its_content(memory: mmap.mmap) -> None:
    pages = LargePages()
    merge_all(pages)
    for start in range(0, len(memory), mmap.PAGESIZE):
        memory[start : start + mmap.PAGESIZE] = FILLED
    assert merge_all(pages) >= PAGES - 1, "all but the unaligned ends"
    assert merge_all(pages) == 0
    assert all(memory[start : start + mmap.PAGESIZE] == FILLED for start in range(0, len(memory), mmap.PAGESIZE))
    pages.forget_merged_pages()
    assert merge_all(pages) >= PAGES - 1


def test_partly_used_memory_does_not_grow(memory: mmap.mmap) -> None:
    pages = LargePages()
    merge_all(pages)
    for start in range(0, len(memory), 2 * mmap.PAGESIZE):
        memory[start] = 1
    before = resident_bytes()
    merge_all(pages)
    assert resident_bytes() - before < LARGE_PAGE_BYTES


def test_a_merge_is_due_when_the_process_has_grown_and_stopped_growing(monkeypatch: pytest.MonkeyPatch) -> None:
    pages = LargePages()
    resident = MIN_BYTES
    monkeypatch.setattr("orchestrator.daemon.memory.large_pages.resident_bytes", lambda: resident)
    assert not pages.is_merge_due()
    assert not pages.is_merge_due(), "too small"
    for _ in range(3):
        resident += 200 << 20
        assert not pages.is_merge_due(), "still growing"
    assert pages.is_merge_due()
    merge_all(pages)
    assert not pages.is_merge_due(), "everything is merged"
    resident += GROWTH_BYTES
    assert not pages.is_merge_due(), "still growing"
    assert pages.is_merge_due()
