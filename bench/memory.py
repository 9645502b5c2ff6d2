"""Reads the memory of processes on Linux."""

import re
from contextlib import suppress
from pathlib import Path

from orchestrator.bench.burner.processes import read_process_tree


def read_memory_bytes(pid: int, field: str = "VmRSS") -> int:
    """Sum a size over a process and its descendants: ``VmRSS`` is the resident memory, and ``VmHWM`` is its peak."""
    kibibytes: list[str] = []
    for member in read_process_tree(pid):
        with suppress(OSError):
            kibibytes += re.findall(rf"^{field}:\s+(\d+) kB", Path(f"/proc/{member}/status").read_text(), re.MULTILINE)
    return sum(map(int, kibibytes)) * 1024
