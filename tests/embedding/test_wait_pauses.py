"""A long ``wait`` in virtual time follows the changes of its object."""

import asyncio

import pytest

from orchestrator import Cluster, Unmet
from orchestrator.embedding.goal import depends_only_on_object

NOTE = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "note"}}


async def test_a_long_wait_checks_rarely_and_returns_at_the_change(monkeypatch):
    async with Cluster(nodes=0) as cluster:
        await cluster.apply(NOTE)
        start, reads, get = cluster.age(), [], cluster.client.get
        monkeypatch.setattr(type(cluster.client), "get", lambda _, *args: reads.append(args) or get(*args))
        waiting = asyncio.create_task(cluster.wait("configmap/note", lambda note: note.data.state, timeout=9000))
        await cluster.advance(hours=1)
        await cluster.patch("configmap/note", {"data": {"state": "done"}})
        await waiting
        assert cluster.age() - start == pytest.approx(3600, abs=0.1)
        assert 0 < len(reads) < 400


async def test_a_goal_that_reads_other_variables_is_met_although_it_holds_only_briefly():
    async with Cluster(nodes=0) as cluster:
        begin = cluster.age() + 100
        await cluster.wait("namespace/default", lambda _: begin < cluster.age() < begin + 0.2, timeout=200)


@pytest.mark.parametrize(
    ("goal", "is_pure"),
    [
        ("Ready", True),
        (lambda pod: any(status.ready for status in pod.status.containerStatuses), True),
        (lambda pod: any(name in NOTE for name in pod), False),
        (lambda pod, note=NOTE: note, False),
        (NOTE.get, False),
    ],
)
def test_only_a_goal_without_other_variables_depends_on_its_object_alone(goal, is_pure):
    assert depends_only_on_object(goal) == is_pure


async def test_a_long_wait_ends_at_its_timeout_and_leaves_no_watch():
    async with Cluster(nodes=0) as cluster:
        start, actors = cluster.age(), set(cluster.system.cells)
        with pytest.raises(Unmet):
            await cluster.wait("configmap/note", "exists", timeout=1000)
        assert cluster.age() - start == pytest.approx(1000, abs=0.1)
        await cluster.advance(1)
        assert not [path for path in cluster.system.cells.keys() - actors if "Reflector" in path]
