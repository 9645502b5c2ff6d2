"""The cost of embedding a cluster: start it, read an object and stop it, many times in one process."""

import asyncio
import gc
import threading

import pytest

from orchestrator.embedding import Cluster

TIMES = 20
MAX_GROWTH_OBJECTS = 2_000
"""Limit from the fifth to the last repetition; the first ones fill caches of the process."""


async def start_and_stop() -> None:
    async with Cluster(nodes=1) as cluster:
        assert await cluster.find("namespace/default")


@pytest.mark.slow
@pytest.mark.real_loop
async def test_twenty_starts_and_stops_leave_nothing_behind() -> None:
    tasks, sizes = asyncio.all_tasks(), []
    threads = set(threading.enumerate())  # Idle threads of earlier tests may end meanwhile.
    for _ in range(TIMES):
        await start_and_stop()
        await asyncio.sleep(0)
        gc.collect()
        sizes.append(len(gc.get_objects()))
    assert asyncio.all_tasks() == tasks
    assert set(threading.enumerate()) <= threads
    assert sizes[-1] - sizes[4] < MAX_GROWTH_OBJECTS, sizes
