"""A node whose machine shuts down, with the real API server and simulated containers."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import pytest

from orchestrator.apimachinery.timestamps import parse_time
from orchestrator.client.kinds import NODES, PODS
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.nodes.shutdown import shut_down_nodes
from orchestrator.cluster.nodes.stopping import PodStopOptions
from orchestrator.cluster.runtime import ClusterRuntime
from tests.kubelet.static.test_manifests import WEB

pytestmark = pytest.mark.slow
PERIODS = {"shutdownGracePeriod": "45s", "shutdownGracePeriodCriticalPods": "15s"}
CRITICAL = {"priorityClassName": "system-node-critical"}
MESSAGE = "Pod was terminated in response to imminent node shutdown."


@asynccontextmanager
async def started(settings: dict[str, Any]) -> AsyncIterator[ClusterRuntime]:
    behaviours = [
        {"image": "stubborn", "stopSeconds": 1000},
        {"image": "done", "runSeconds": 1},
        {"image": "*", "stopSeconds": 4},
    ]
    async with ClusterRuntime(
        ClusterConfig(runtime="simulated", behaviours=behaviours, kubelet=settings), seed=1
    ) as cluster:
        await asyncio.sleep(2)
        yield cluster
    cluster.node_factory.world.close()


async def create(cluster: ClusterRuntime, name: str, image: str, **spec: Any) -> None:
    spec |= {"nodeName": "node-1", "containers": [{"name": "app", "image": image}]}
    await cluster.client.create(
        PODS, {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec}, "default"
    )


def begin(cluster: ClusterRuntime) -> asyncio.Task[None]:
    return asyncio.create_task(
        shut_down_nodes([cluster.system.ref("nodes/node-1")], PodStopOptions(600), cluster.system.clock)
    )


async def statuses(cluster: ClusterRuntime) -> dict[str, Any]:
    return {pod["metadata"]["name"]: pod["status"] for pod in (await cluster.client.list(PODS)).objects()}


async def ends(cluster: ClusterRuntime) -> dict[str, float]:
    """Shut down; after how many seconds the container of each pod ended."""
    await asyncio.sleep(2)
    began = cluster.system.clock.time()
    await begin(cluster)
    states = {name: one["containerStatuses"][0]["state"] for name, one in (await statuses(cluster)).items()}
    return {name: parse_time(state["terminated"]["finishedAt"]) - began for name, state in states.items()}


async def test_critical_pods_end_after_the_others_and_each_kind_has_its_time() -> None:
    async with started(PERIODS) as cluster:
        await create(cluster, "quick", "web")
        await create(cluster, "brief", "stubborn", terminationGracePeriodSeconds=7)
        await create(cluster, "slow", "stubborn", terminationGracePeriodSeconds=300)
        await create(cluster, "agent", "web", **CRITICAL)
        await create(cluster, "slow-agent", "stubborn", **CRITICAL)
        expected = {"quick": 4, "brief": 7, "slow": 30, "agent": 34, "slow-agent": 45}
        assert await ends(cluster) == pytest.approx(expected, abs=1.5)


async def test_a_stage_ends_with_its_last_pod(tmp_path: Path) -> None:
    (tmp_path / "web.yaml").write_text(f"{WEB}  priorityClassName: system-node-critical")
    stages = [{"priority": priority, "shutdownGracePeriodSeconds": 60} for priority in (100_000, 1000, 0)]
    async with started({"shutdownGracePeriodByPodPriority": stages, "staticPodPath": str(tmp_path)}) as cluster:
        await create(cluster, "quick", "web")
        assert await ends(cluster) == pytest.approx({"quick": 4, "web-node-1": 8}, abs=1.5)
        assert (await statuses(cluster))["web-node-1"]["reason"] == "Terminated"


async def test_pods_fail_as_disrupted_and_new_ones_are_rejected() -> None:
    async with started({}) as cluster:
        await create(cluster, "web", "web")
        await create(cluster, "job", "done", restartPolicy="Never")
        await asyncio.sleep(3)
        before = await statuses(cluster)
        shutdown = begin(cluster)
        await asyncio.sleep(1)
        await create(cluster, "late", "web", **CRITICAL)
        await shutdown
        found = await statuses(cluster)
        ready = (await cluster.client.get(NODES, "node-1"))["status"]["conditions"][3]
    assert (ready["status"], ready["reason"], ready["message"]) == ("False", "KubeletNotReady", "node is shutting down")
    assert [found["web"][key] for key in ("phase", "reason", "message")] == ["Failed", "Terminated", MESSAGE]
    disruption = {"type": "DisruptionTarget", "status": "True", "reason": "TerminationByKubelet", "message": MESSAGE}
    assert disruption.items() <= found["web"]["conditions"][-1].items()
    assert (found["late"]["phase"], found["late"]["reason"]) == ("Failed", "NodeShutdown")
    assert "containerStatuses" not in found["late"]
    assert found["job"] == before["job"]


async def test_it_ends_in_time_without_the_api_server() -> None:
    async with started(PERIODS) as cluster:
        await create(cluster, "web", "web")
        await asyncio.sleep(1)
        await cluster.system.stop_actor(cluster.system.ref("server"))
        await asyncio.wait_for(begin(cluster), 20)
        [pod] = cluster.node_factory.simulated["node-1"].pods_nowait()
        assert pod.containers[0].finished_at
