"""Counts the processor cores that this process can use."""

from __future__ import annotations

import os
import time
from contextlib import suppress
from pathlib import Path

SAMPLE_SECONDS = 0.1
CGROUP_ROOT = Path("/sys/fs/cgroup")
PROC = Path("/proc")


def count_usable_cores() -> int:
    """The cores that the affinity of this process and the limits of its cgroup allow."""
    return max(1, min([len(_list_allowed_cores()), *_list_cgroup_limits()]))


def measure_free_cores() -> float:
    """The idle capacity of the usable cores. Blocks for ``SAMPLE_SECONDS``."""
    try:
        before = _read_idle_and_total_ticks()
    except OSError:  # There is no /proc.
        return count_usable_cores() - (os.getloadavg()[0] if hasattr(os, "getloadavg") else 0.0)
    time.sleep(SAMPLE_SECONDS)
    idle, total = (end - start for start, end in zip(before, _read_idle_and_total_ticks(), strict=True))
    return min(count_usable_cores(), len(_list_allowed_cores()) * idle / max(total, 1))


def _list_allowed_cores() -> set[int]:
    return os.sched_getaffinity(0) if hasattr(os, "sched_getaffinity") else set(range(os.cpu_count() or 1))


def _list_cgroup_limits() -> list[int]:
    """The limits in ``cpu.max`` of this process's cgroup and its ancestors, in whole cores."""
    limits = []
    with suppress(OSError):
        own_path = Path((PROC / "self/cgroup").read_text().rpartition("0::")[2].strip().lstrip("/"))
        for path in (own_path, *own_path.parents):
            with suppress(OSError, ValueError):  # Without a limit, the quota is "max".
                quota, period = map(int, (CGROUP_ROOT / path / "cpu.max").read_text().split())
                limits.append(quota // period)
    return limits


def _read_idle_and_total_ticks() -> tuple[int, int]:
    names = {f"cpu{core}" for core in _list_allowed_cores()}
    rows = [row for row in map(str.split, (PROC / "stat").read_text().splitlines()) if row and row[0] in names]
    # The columns are user, nice, system, idle, iowait, irq and softirq.
    return sum(int(row[4]) + int(row[5]) for row in rows), sum(int(ticks) for row in rows for ticks in row[1:8])
