"""A node whose machine shuts down, with the real API server and simulated containers."""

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
from tests.kubelet.static.manifests import WEB

pytestmark = pytest.mark.slow
PERIODS = {"shutdownGracePeriod": "45s", "shutdownGracePeriodCriticalPods": "15s"}
CRITICAL = {"priorityClassName": "system-node-critical"}
MESSAGE = "Pod was terminated in response to imminent node shutdown."


@asynccontextmanager
async def start_cluster(settings: dict[str, Any]) -> AsyncIterator[ClusterRuntime]:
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
    cluster.node_factory.simulation.world.close()


async def create_pod(cluster: ClusterRuntime, name: str, image: str, **spec: Any) -> None:
    spec |= {"nodeName": "node-1", "containers": [{"name": "app", "image": image}]}
    await cluster.client.create(
        PODS, {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec}, "default"
    )


def begin_shutdown(cluster: ClusterRuntime) -> asyncio.Task[None]:
    return asyncio.create_task(
        shut_down_nodes([cluster.system.ref("nodes/node-1")], PodStopOptions(600), cluster.system.clock)
    )


async def get_pod_statuses(cluster: ClusterRuntime) -> dict[str, Any]:
    return {pod["metadata"]["name"]: pod["status"] for pod in (await cluster.client.list(PODS)).objects()}


async def measure_shutdown(cluster: ClusterRuntime) -> dict[str, float]:
    """Shut the node down. Returns after how many seconds the container of each pod ended."""
    await asyncio.sleep(2)
    began = cluster.system.clock.time()
    await begin_shutdown(cluster)
    states = {
        name: status["containerStatuses"][0]["state"] for name, status in (await get_pod_statuses(cluster)).items()
    }
    return {name: parse_time(state["terminated"]["finishedAt"]) - began for name, state in states.items()}


async def test_critical_pods_end_after_the_others_and_each_kind_has_its_time() -> None:
    async with start_cluster(PERIODS) as cluster:
        await create_pod(cluster, "quick", "web")
        await create_pod(cluster, "brief", "stubborn", terminationGracePeriodSeconds=7)
        await create_pod(cluster, "slow", "stubborn", terminationGracePeriodSeconds=300)
        await create_pod(cluster, "agent", "web", **CRITICAL)
        await create_pod(cluster, "slow-agent", "stubborn", **CRITICAL)
        expected = {"quick": 4, "brief": 7, "slow": 30, "agent": 34, "slow-agent": 45}
        assert await measure_shutdown(cluster) == pytest.approx(expected, abs=1.5)


async def test_a_stage_ends_with_its_last_pod(tmp_path: Path) -> None:
    (tmp_path / "web.yaml").write_text(f"{WEB}  priorityClassName: system-node-critical")
    stages = [{"priority": priority, "shutdownGracePeriodSeconds": 60} for priority in (100_000, 1000, 0)]
    async with start_cluster({"shutdownGracePeriodByPodPriority": stages, "staticPodPath": str(tmp_path)}) as cluster:
        await create_pod(cluster, "quick", "web")
        assert await measure_shutdown(cluster) == pytest.approx({"quick": 4, "web-node-1": 8}, abs=1.5)
        assert (await get_pod_statuses(cluster))["web-node-1"]["reason"] == "Terminated"


async def test_pods_fail_as_disrupted_and_new_ones_are_rejected() -> None:
    async with start_cluster({}) as cluster:
        await create_pod(cluster, "web", "web")
        await create_pod(cluster, "job", "done", restartPolicy="Never")
        await asyncio.sleep(3)
        before = await get_pod_statuses(cluster)
        shutdown = begin_shutdown(cluster)
        await asyncio.sleep(1)
        await create_pod(cluster, "late", "web", **CRITICAL)
        await shutdown
        after = await get_pod_statuses(cluster)
        ready = (await cluster.client.get(NODES, "node-1"))["status"]["conditions"][3]
    assert (ready["status"], ready["reason"], ready["message"]) == ("False", "KubeletNotReady", "node is shutting down")
    assert [after["web"][key] for key in ("phase", "reason", "message")] == ["Failed", "Terminated", MESSAGE]
    disruption = {"type": "DisruptionTarget", "status": "True", "reason": "TerminationByKubelet", "message": MESSAGE}
    assert disruption.items() <= after["web"]["conditions"][-1].items()
    assert (after["late"]["phase"], after["late"]["reason"]) == ("Failed", "NodeShutdown")
    assert "containerStatuses" not in after["late"]
    assert after["job"] == before["job"]


async def test_it_ends_in_time_without_the_api_server() -> None:
    async with start_cluster(PERIODS) as cluster:
        await create_pod(cluster, "web", "web")
        await asyncio.sleep(1)
        await cluster.system.stop_actor(cluster.system.ref("server"))
        await asyncio.wait_for(begin_shutdown(cluster), 20)
        [pod] = cluster.node_factory.simulation.runtimes["node-1"].pods_nowait()
        assert pod.containers[0].finished_at
