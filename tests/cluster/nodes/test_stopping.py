"""How the containers of a cluster that ends are removed."""

import asyncio
import contextlib
import random
from collections.abc import AsyncIterator

import pytest

from actors import LoopClock
from orchestrator.cluster.nodes.stopping import SIGNAL_SECONDS, PodStopOptions, remove_pods, remove_pods_of_nodes
from orchestrator.kubelet.runtime.behaviour import Behaviour, Behaviours, Rule
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.runtime import ContainerConfig, Notify, SandboxConfig
from orchestrator.kubelet.runtime.simulated import SimulatedRuntime
from orchestrator.kubelet.runtime.simulated_world import SimulatedWorld

PODS = 50


class SlowRuntime(SimulatedRuntime):
    """A runtime that needs a second to remove a pod, and cannot remove the pod ``stuck``."""

    stuck = ""
    lost = False

    async def start(self, notify: Notify) -> None:
        if self.lost:
            raise RuntimeFailure("EngineFailed", "the engine does not answer")

    async def remove_pod(self, pod_uid: str) -> None:
        await asyncio.sleep(1)
        if pod_uid == self.stuck:
            raise RuntimeFailure("RemoveFailed", "device or resource busy")
        await super().remove_pod(pod_uid)


@pytest.fixture
async def runtime() -> AsyncIterator[SlowRuntime]:
    rules = (Rule(Behaviour(stop_seconds=300.0), image="stubborn"),)
    world = SimulatedWorld(LoopClock(), random.Random(1), Behaviours(rules))
    yield SlowRuntime(world)
    world.close()


async def start_pods(runtime: SlowRuntime, count: int, image: str = "web") -> None:
    for number in range(count):
        await runtime.create_sandbox(SandboxConfig(f"uid-{number}", "default", f"web-{number}", 0))
        config = ContainerConfig("app", 0, image, image)
        await runtime.start_container(await runtime.create_container(f"uid-{number}", config))


async def time_pod_removal(runtime: SlowRuntime, stopping: PodStopOptions | None = None) -> float:
    """Remove all pods and return the seconds that the removal takes."""
    began = asyncio.get_running_loop().time()
    await remove_pods(runtime, stopping or PodStopOptions())
    return asyncio.get_running_loop().time() - began


async def test_pods_are_removed_side_by_side(runtime: SlowRuntime) -> None:
    await start_pods(runtime, PODS)
    progress: list[str] = []
    assert await time_pod_removal(runtime, PodStopOptions(report_progress=progress.append)) < 10
    assert await runtime.pods() == []
    assert progress[0] == "49 of 50 pods are still to be removed"


async def test_the_progress_of_a_removal_counts_the_pods_of_all_nodes(runtime):
    progress = []
    with contextlib.closing(SimulatedWorld(LoopClock(), random.Random(2), Behaviours(()))) as world:
        other_runtime = SlowRuntime(world)
        await start_pods(runtime, 3)
        await start_pods(other_runtime, 2)
        nodes = [(runtime, None), (other_runtime, None)]
        await remove_pods_of_nodes(nodes, PodStopOptions(report_progress=progress.append))
    assert progress == [f"{count} of 5 pods are still to be removed" for count in (4, 3, 2, 1)]


async def test_a_pod_that_cannot_be_removed_does_not_keep_the_others(runtime: SlowRuntime) -> None:
    await start_pods(runtime, PODS)
    runtime.stuck = "uid-3"
    await time_pod_removal(runtime)
    assert [pod.uid for pod in await runtime.pods()] == ["uid-3"]


async def test_a_lost_engine_does_not_keep_the_cluster_from_ending(runtime: SlowRuntime) -> None:
    runtime.lost = True
    assert await time_pod_removal(runtime) == 0


@pytest.mark.parametrize(("seconds", "expected"), [(600.0, SIGNAL_SECONDS + 1), (0.0, 1.0)])
async def test_containers_that_no_kubelet_stopped_are_killed(
    runtime: SlowRuntime, seconds: float, expected: float
) -> None:
    await start_pods(runtime, 1, "stubborn")
    assert await time_pod_removal(runtime, PodStopOptions(seconds)) == pytest.approx(expected, abs=0.2)
    assert await runtime.pods() == []
