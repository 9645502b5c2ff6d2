"""The cost of embedding a cluster: start it, read an object and stop it, many times in one process."""

from __future__ import annotations

import asyncio
import gc
import threading
import time

import pytest

from orchestrator.embedding import Cluster
from tests.support.pace import measure_slowdown

TIMES = 20
MAX_CPU_SECONDS = 1.0
"""Limit for one start, read and stop. An idle machine needs about a tenth of it."""
MAX_GROWTH_OBJECTS = 2_000
"""Limit from the fifth to the last repetition; the first ones fill caches of the process."""


async def measure_start_and_stop() -> float:
    began = time.process_time()
    async with Cluster(nodes=1) as cluster:
        assert await cluster.find("namespace/default")
    return time.process_time() - began


@pytest.mark.slow
@pytest.mark.real_loop
async def test_twenty_starts_and_stops_leave_nothing_behind(capsys: pytest.CaptureFixture[str]) -> None:
    tasks, costs, sizes = asyncio.all_tasks(), [], []
    threads = threading.active_count()
    for _ in range(TIMES):
        costs.append(await measure_start_and_stop())
        await asyncio.sleep(0)
        gc.collect()
        sizes.append(len(gc.get_objects()))
    assert asyncio.all_tasks() == tasks
    assert threading.active_count() == threads
    assert sizes[-1] - sizes[4] < MAX_GROWTH_OBJECTS, sizes
    assert sorted(costs)[TIMES // 2] < MAX_CPU_SECONDS * measure_slowdown()
    with capsys.disabled():
        print(f"\nstart, answer, stop: first {costs[0]:.3f} s, median {sorted(costs)[TIMES // 2]:.3f} s of CPU")
