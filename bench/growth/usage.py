"""Measures the CPU time and the memory of a workload at one size."""

import asyncio
import gc
import os
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext
from typing import NamedTuple

from bench.growth.axis import Axis
from bench.memory import read_memory_bytes
from orchestrator.bench.burner.processes import read_cpu_seconds

WARM_UP_SIZE = 4


class Usage(NamedTuple):
    cpu_seconds: float
    """The CPU time for each unit of work."""
    memory_bytes: int
    """The peak of the resident memory."""


def measure_usage(axis: Axis, size: int, profiler: AbstractContextManager[object] | None = None) -> Usage:
    """Run a workload after a tiny run that loads its code. The memory of the tiny run is subtracted."""
    warm_up = _run_workload(axis, WARM_UP_SIZE, nullcontext())
    usage = _run_workload(axis, size, profiler or nullcontext())
    return Usage(usage.cpu_seconds, max(usage.memory_bytes - warm_up.memory_bytes, 0))


def _run_workload(axis: Axis, size: int, profiler: AbstractContextManager[object]) -> Usage:
    results: list[Usage] = []

    @contextmanager
    def record_usage(*, units: int | None = None, pid: int | None = None) -> Iterator[None]:
        root = pid or os.getpid()
        gc.collect()
        start = read_cpu_seconds({"root": root})["root"]
        with profiler:
            yield
        seconds = read_cpu_seconds({"root": root})["root"] - start
        results.append(Usage(seconds / (units or size), read_memory_bytes(root, "VmHWM")))

    gc.collect()
    asyncio.run(axis.workload(size, record_usage))
    [usage] = results
    return usage
