"""Reads the CPU time and the memory of processes on Linux."""

from __future__ import annotations

import os
import re
import time
from contextlib import suppress
from pathlib import Path


def list_process_tree(pid: int) -> list[int]:
    """List a process and its living descendants."""
    children: dict[int, list[int]] = {}
    for path in Path("/proc").glob("[0-9]*"):
        with suppress(OSError):
            children.setdefault(int(_read_stat(int(path.name))[1]), []).append(int(path.name))
    tree = [pid]
    for parent in tree:
        tree += children.get(parent, ())
    return tree


def read_cpu_seconds(pid: int) -> float:
    """Read the CPU time of a process and of the children that it has waited for. A process that is gone has none."""
    try:
        child_ticks = sum(map(int, _read_stat(pid)[13:15]))
        # This is the clock of clock_getcpuclockid(3), which is more precise than the ticks in /proc.
        return time.clock_gettime(~pid << 3 | 2) + child_ticks / os.sysconf("SC_CLK_TCK")
    except OSError:
        return 0.0


def read_memory_bytes(pid: int, field: str = "VmRSS") -> int:
    """Read a size from the status of a process: ``VmRSS`` is the resident memory, and ``VmHWM`` is its peak."""
    with suppress(OSError):
        if match := re.search(rf"^{field}:\s+(\d+) kB", Path(f"/proc/{pid}/status").read_text(), re.MULTILINE):
            return int(match[1]) * 1024
    return 0


def _read_stat(pid: int) -> list[str]:
    """Read the fields of proc_pid_stat(5) that follow the command's name."""
    return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
