"""Settings of glibc's allocator. With another C library these functions do nothing."""

RETAINED_BYTES = 16 << 20
"""glibc keeps up to this much free memory at the top of the heap, and uses a separate mmap only for larger blocks.

A message with 512 writes takes 2 MB; mapping it anew each time cost 14 page faults per pod.
"""
M_TRIM_THRESHOLD, M_MMAP_THRESHOLD, M_ARENA_MAX = -1, -3, -8
"""Parameters of ``mallopt`` (malloc.h)."""


def configure_malloc() -> None:
    """Use one arena, and return free memory to the kernel only above ``RETAINED_BYTES``."""
    import ctypes

    try:
        mallopt = ctypes.CDLL(None).mallopt
    except OSError, AttributeError, TypeError:  # Windows raises TypeError.
        return
    mallopt(M_ARENA_MAX, 1)
    mallopt(M_MMAP_THRESHOLD, RETAINED_BYTES)
    mallopt(M_TRIM_THRESHOLD, RETAINED_BYTES)


def trim_heap() -> None:
    """Return every free page of the heap to the kernel, wherever it lies. Blocks: call it in a thread.

    After a burst free pages lie between the objects that stay; they are a sixth of a cluster's memory.
    """
    import ctypes

    try:
        ctypes.CDLL(None).malloc_trim(0)
    except OSError, AttributeError, TypeError:  # Windows raises TypeError.
        return
