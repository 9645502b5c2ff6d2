"""The reports about jobs, which are MessagePack arrays on a socket of their own, and the marker of the running job."""

import mmap
import os

BEGIN, END, BLOCKING, PROGRESS, ADMISSION = range(5)
"""The first item of a worker's report. The parent sends the path of a killed worker, or "" to request ``BLOCKING``."""
READ_BYTES = 64 << 10
MARKER_BYTES = 1024


class StepMarker:
    """Shared memory that names the worker whose job runs now, even if the job holds the GIL or has crashed."""

    def __init__(self, descriptor: int) -> None:
        self._memory = mmap.mmap(descriptor, MARKER_BYTES)

    def write(self, path: str) -> None:
        entry = _encode_path(path)
        self._memory[: len(entry)] = entry

    def names_other_than(self, path: str) -> bool:
        return not self._memory[:].startswith((b"\0", _encode_path(path)))


def create_marker_file() -> int:
    """The descriptor of a nameless file for a ``StepMarker``."""
    if hasattr(os, "memfd_create"):  # A container may have no writable directory.
        descriptor = os.memfd_create("actors job marker")
    else:
        import tempfile

        descriptor, path = tempfile.mkstemp()
        os.unlink(path)
    os.ftruncate(descriptor, MARKER_BYTES)
    return descriptor


def _encode_path(path: str) -> bytes:
    return f"{path}\0".encode()[-MARKER_BYTES:]
