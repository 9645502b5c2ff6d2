"""``cluster.fork()``: a copy on which things can be tried."""

from __future__ import annotations

import pytest

from orchestrator import Behaviour, Cluster, Rule
from orchestrator.apimachinery.errors import StatusError
from tests.why.situations import workload

pytestmark = pytest.mark.slow
WEB = workload(more="replicas: 3")


async def places(cluster: Cluster) -> dict[str, str]:
    return {pod.metadata.name: pod.spec.nodeName for pod in await cluster.list("pods")}


async def test_a_copy_has_each_pod_on_its_node_and_loses_one_alone(cluster: Cluster) -> None:
    await cluster.apply(WEB)
    await cluster.wait("deployment/web", "Available")
    before = await places(cluster)
    async with cluster.fork() as copy:
        assert (await places(copy), copy.skipped) == (before, [])
        assert await copy.changes() == []
        await copy.faults.power_off("node-1")
        (line,) = await copy.changes()
        assert line.startswith("deployment default/web: 3 ready; left node-1 (1); now on node-")
        assert 300 < copy.age() < 400
    assert await places(cluster) == before


async def test_a_copy_is_of_an_earlier_revision_and_its_containers_behave_alike(cluster: Cluster) -> None:
    cluster.behave(Rule(Behaviour(pull_error="manifest unknown"), image="gone:*"))
    await cluster.apply(WEB)
    then = int((await cluster.wait("deployment/web", "Available")).metadata.resourceVersion)
    await cluster.delete("deployment/web")
    async with cluster.fork(at=then) as copy:
        await copy.apply(workload(more="replicas: 3", image="gone:1"))
        await copy.settle()
        assert "older pods still serve" in await copy.why("deployment/web")
    with pytest.raises(StatusError, match="Too large resource version"):
        async with cluster.fork(at=10**9):
            pass


def test_code_without_an_event_loop_forks_too() -> None:
    with Cluster.start(nodes=2, clock="virtual") as cluster:
        cluster.apply(WEB)
        cluster.wait("deployment/web", "Available")
        with cluster.fork() as copy:
            copy.apply(workload(more="replicas: 4"))
            assert copy.changes()[0].startswith("deployment default/web: 4 ready, 3 before")
        assert len(cluster.list("pods")) == 3
