"""Counts the processor cores that this process can use."""

import os
import time
from contextlib import suppress
from pathlib import Path

SAMPLE_SECONDS = 0.1
PROCESS_BYTES = 512 * 1024 * 1024
"""The memory that a process needs to use another core. Each worker has its own caches of the cluster."""
CGROUP_ROOT = Path("/sys/fs/cgroup")
PROC = Path("/proc")


def count_usable_cores() -> int:
    """The cores that the affinity of this process and the limits of its cgroup allow."""
    return max(1, min([len(_list_allowed_cores()), *_list_cpu_limits()]))


def measure_free_cores() -> float:
    """The idle capacity of the usable cores, as far as there is memory for processes. Blocks for ``SAMPLE_SECONDS``."""
    return min([_measure_idle_cores(), *(limit / PROCESS_BYTES for limit in _list_memory_limits())])


def _measure_idle_cores() -> float:
    try:
        before = _read_idle_and_total_ticks()
    except OSError:  # There is no /proc.
        return count_usable_cores() - (os.getloadavg()[0] if hasattr(os, "getloadavg") else 0.0)
    time.sleep(SAMPLE_SECONDS)
    idle, total = (end - start for start, end in zip(before, _read_idle_and_total_ticks(), strict=True))
    return min(count_usable_cores(), len(_list_allowed_cores()) * idle / max(total, 1))


def _list_allowed_cores() -> set[int]:
    return os.sched_getaffinity(0) if hasattr(os, "sched_getaffinity") else set(range(os.cpu_count() or 1))


def _list_cpu_limits() -> list[int]:
    """The CPU quotas in whole cores. Without a quota, cgroup v2 has "max" and v1 has -1."""
    quotas = _read_cgroup_numbers("", "cpu.max") + _read_cgroup_numbers("cpu", "cpu.cfs_quota_us", "cpu.cfs_period_us")
    return [quota // period for quota, period in quotas if quota > 0]


def _list_memory_limits() -> list[int]:
    files = (("", "memory.max"), ("", "memory.high"), ("memory", "memory.limit_in_bytes"))
    return [limit for controller, name in files for (limit,) in _read_cgroup_numbers(controller, name)]


def _read_cgroup_numbers(controller: str, *names: str) -> list[list[int]]:
    """The numbers in the files ``names``, for this process's cgroup and each ancestor. ``controller`` is "" for v2.

    A container may see its own cgroup as the root.
    """
    found = []
    with suppress(OSError):
        for line in (PROC / "self/cgroup").read_text().splitlines():
            _, controllers, own = line.split(":", 2)
            own_path = Path(own.lstrip("/"))
            for path in (own_path, *own_path.parents) if controller in controllers.split(",") else ():
                with suppress(OSError, ValueError):
                    texts = [(CGROUP_ROOT / controller / path / name).read_text() for name in names]
                    found.append([int(word) for text in texts for word in text.split()])
    return found


def _read_idle_and_total_ticks() -> tuple[int, int]:
    names = {f"cpu{core}" for core in _list_allowed_cores()}
    rows = [row for row in map(str.split, (PROC / "stat").read_text().splitlines()) if row and row[0] in names]
    # The columns are user, nice, system, idle, iowait, irq and softirq.
    return sum(int(row[4]) + int(row[5]) for row in rows), sum(int(ticks) for row in rows for ticks in row[1:8])
