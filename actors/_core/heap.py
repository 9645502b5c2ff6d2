"""Keeps the memory of drained mailboxes in the process.

A mailbox that is filled and drained repeatedly allocates its frames at the top of the C library's heap. By default
glibc returns free memory there to the kernel from 128 KiB on. Each refill would then allocate the pages again. That
causes a page fault for every third frame of 1 KB, which costs as much as sending the message
(``docs/designs/0002-what-mail-costs.md``).
"""

HEAP_BYTES = 4 << 20
"""The size of three full default mailboxes with 1.3 KiB frames. glibc keeps up to twice as much free memory."""


def retain_free_heap() -> None:
    """Make glibc keep up to ``2 * HEAP_BYTES`` of free memory at the top of the heap.

    glibc raises its thresholds to the size of the largest block that was mapped and freed. This function allocates and
    frees one such block without touching its pages. It has no effect with another C library, or where the program has
    set the thresholds itself, as a process that is dedicated to a cluster does.
    """
    bytes(HEAP_BYTES)
