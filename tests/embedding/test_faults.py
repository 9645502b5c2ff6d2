"""What faults between components do, and that they end."""

from collections.abc import AsyncIterator

import pytest

from orchestrator import Cluster
from orchestrator.client.kinds import PODS
from orchestrator.embedding.faults import Compact, CrashAfterWrite, CutWatches, Heal, Lag, Late
from tests.embedding.manifests import POD, WEB


@pytest.fixture
async def cluster() -> AsyncIterator[Cluster]:
    async with Cluster(nodes=2, clock="virtual") as started:
        yield started


async def get_current_revision(cluster: Cluster) -> int:
    return (await cluster.client.list(PODS)).revision


async def test_a_cache_behind_a_slow_watch_catches_up(cluster: Cluster) -> None:
    pods = await cluster._runtime.informers.synced(PODS)
    await cluster.do(Lag(30.0, "pods"))
    await cluster.apply(POD)
    await cluster.advance(0.01)
    assert pods.list() == []
    await cluster.advance(31)
    assert [view.name for view in pods.list()] == ["one"]
    assert cluster.counts["frame late"] > 0


async def test_a_watch_that_is_cut_after_a_compaction_lists_again(cluster: Cluster) -> None:
    pods = await cluster._runtime.informers.synced(PODS)
    assert await cluster.do(CutWatches("pods", who="system:admin"))
    await cluster.apply(POD)
    assert await cluster.do(Compact())
    await cluster.wait("pod/one", "phase=Running")
    await cluster.advance(5)
    assert [view.revision for view in pods.list()] == [
        item.revision for item in (await cluster.client.list(PODS)).items
    ]
    assert cluster.counts["history lost"] == 1


async def test_a_silently_cut_watch_is_detected(cluster: Cluster) -> None:
    pods = await cluster._runtime.informers.synced(PODS)
    await cluster.do(CutWatches("pods", silent=True, who="system:admin"))
    await cluster.apply(POD)
    await cluster.advance(30)
    assert pods.list() == []
    await cluster.advance(150)
    assert [view.name for view in pods.list()] == ["one"]


async def test_a_controller_that_is_killed_after_a_write_does_not_repeat_it(cluster: Cluster) -> None:
    path = "control-plane/controllers/replicaset"
    await cluster.do(CrashAfterWrite(path, "system:serviceaccount:kube-system:replicaset-controller"))
    await cluster.apply(WEB)
    await cluster.wait("deployment/web", "Available")
    assert cluster.counts["writer killed"] == 1
    assert len(await cluster.list("pods", app="web")) == 3


async def test_a_late_write_fails_for_its_caller_and_is_applied(cluster: Cluster) -> None:
    await cluster.do(Late(1.0, 5.0, "system:serviceaccount:kube-system:replicaset-controller"))
    await cluster.apply(WEB)
    await cluster.advance(20)
    assert cluster.counts["write late"] > 0
    await cluster.do(Heal())
    await cluster.wait("deployment/web", "Available")
    await cluster.settle()
    assert len(await cluster.list("pods", app="web")) == 3


async def test_a_reconnected_node_catches_up_at_once(cluster: Cluster) -> None:
    await cluster.apply(POD)
    pod = await cluster.wait("pod/one", "phase=Running")
    assert pod is not None
    await cluster.partition([pod.spec.nodeName])
    await cluster.delete("pod/one")
    await cluster.advance(30)
    assert await cluster.find("pod/one") is not None
    await cluster.heal()
    await cluster.wait("pod/one", "deleted", timeout=15)


async def test_a_kubelet_detects_a_silent_watch_with_its_heartbeat(cluster: Cluster) -> None:
    await cluster.apply(POD)
    await cluster.wait("pod/one", "phase=Running")
    await cluster.do(CutWatches("pods", silent=True, who="system:node:*"))
    await cluster.delete("pod/one")
    await cluster.wait("pod/one", "deleted", timeout=105)


async def test_components_are_refused_and_timed_out_by_verb_and_path(cluster: Cluster) -> None:
    await cluster.faults.refuse(503, "system:serviceaccount:*", verb="create", path="pods", times=2)
    await cluster.faults.time_out(3.0, "system:kube-scheduler", applied=True, path="*/binding", times=1)
    await cluster.apply(WEB)
    await cluster.wait("deployment/web", "Available")
    assert cluster.counts["request refused"] == 2
    assert cluster.counts["request timed out"] == 1
    assert len(await cluster.list("pods", app="web")) == 3


async def test_components_outlive_an_outage(cluster: Cluster) -> None:
    await cluster.apply(WEB)
    await cluster.faults.outage(60.0)
    await cluster.advance(59)
    assert await cluster.list("pods", app="web") == []
    await cluster.wait("deployment/web", "Available")
