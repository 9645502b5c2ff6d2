"""A long ``wait`` in virtual time follows the changes of its object."""

import asyncio

import pytest

from orchestrator import Cluster, Unmet

NOTE = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "note"}}


async def test_a_long_wait_checks_rarely_and_returns_at_the_change():
    async with Cluster(nodes=0) as cluster:
        await cluster.apply(NOTE)
        checks, start = [], cluster.age()
        waiting = asyncio.create_task(
            cluster.wait("configmap/note", lambda note: checks.append(1) or note.data.state == "done", timeout=9000)
        )
        await cluster.advance(hours=1)
        await cluster.patch("configmap/note", {"data": {"state": "done"}})
        await waiting
        assert cluster.age() - start == pytest.approx(3600, abs=0.1)
        assert len(checks) < 400


async def test_a_goal_that_reads_the_time_is_met_three_percent_late_at_most():
    async with Cluster(nodes=0) as cluster:
        end = cluster.age() + 1000
        await cluster.wait("namespace/default", lambda _: cluster.age() > end, timeout=2000)
        assert cluster.age() < end + 32


async def test_a_long_wait_ends_at_its_timeout_and_leaves_no_watch():
    async with Cluster(nodes=0) as cluster:
        start, actors = cluster.age(), set(cluster.system.cells)
        with pytest.raises(Unmet):
            await cluster.wait("configmap/note", "exists", timeout=1000)
        assert cluster.age() - start == pytest.approx(1000, abs=0.1)
        await cluster.advance(1)
        assert not [path for path in cluster.system.cells.keys() - actors if "Reflector" in path]
