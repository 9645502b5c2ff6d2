"""A node whose free memory and disk space a test controls."""

import asyncio
from collections.abc import AsyncIterator
from typing import Any

import pytest
from msgspec.structs import replace

from orchestrator.client.kinds import NODES, PODS
from orchestrator.client.nodes.usage import FilesystemStats, MachineUsage
from orchestrator.cluster.kubelet_settings import read_node_settings
from orchestrator.kubelet.node.objects import NodeConfig
from orchestrator.kubelet.runtime.runtime import ContainerMetrics, PodMetrics, RuntimePod
from orchestrator.kubelet.runtime.simulated import SimulatedRuntime
from orchestrator.kubelet.volumes.volume_manager import MinimalVolumeManager
from tests.kubelet.harness import KubeletHarness
from tests.kubelet.pod_builders import manifest

MIB = 1024**2
PLENTY = 1024 * MIB * 100


class ConstrainedRuntime(SimulatedRuntime):
    """Its pods use as much as ``used`` says by their names, of memory and of the disk."""

    memory = disk = PLENTY
    freed = 0
    """The disk space that the removal of a pod frees."""
    used: dict[str, int]

    async def observe(self, uid: str) -> RuntimePod | None:
        """As on Docker, a sandbox that was stopped is gone."""
        pod = await super().observe(uid)
        return replace(pod, sandbox=None) if pod and pod.sandbox and not pod.sandbox.ready else pod

    async def remove_pod(self, pod_uid: str) -> None:
        self.disk += self.freed
        await super().remove_pod(pod_uid)

    async def machine_usage(self) -> MachineUsage:
        return MachineUsage(0, 0, disk=FilesystemStats(PLENTY, self.disk, 0, 0, 0), memory_available_bytes=self.memory)

    async def collect_stats(self) -> list[PodMetrics]:
        return [
            PodMetrics(pod.uid, (ContainerMetrics("app", 0, self.used[pod.name], 0.0),)) for pod in await self.pods()
        ]

    async def disk_bytes(self, container_id: str) -> int:
        return next(self.used[pod.name] for pod in await self.pods() if pod.containers[0].id == container_id)


class RefreshingVolumeManager(MinimalVolumeManager):
    """The kubelet looks after the pods of real machines every few seconds."""

    refreshes = True


class EvictionHarness(KubeletHarness):
    RUNTIME = ConstrainedRuntime

    async def run(self, **pods: tuple[int, dict[str, Any]]) -> None:
        """Pods by name, with what they use in MiB and their specs."""
        self.runtime.used = {name: used * MIB for name, (used, _) in pods.items()}
        for number, (name, (_, spec)) in enumerate(pods.items()):
            uid = f"{number:08}-0000-4000-8000-000000000000"
            pod = manifest(*spec.pop("containers", ()), name=name, uid=uid, **spec)
            await self.client.create(PODS, pod | {"status": {"phase": "Pending"}})
        await asyncio.sleep(1)

    async def evicted(self) -> dict[str, str]:
        """The messages of the evicted pods."""
        messages = {}
        for name in self.runtime.used:
            status = (await self.client.get(PODS, name, "default"))["status"]
            if status.get("reason") == "Evicted":
                messages[name] = status["message"]
        return messages

    async def conditions(self) -> set[str]:
        node = await self.client.get(NODES, "node-1")
        return {condition["type"] for condition in node["status"]["conditions"] if condition["status"] == "True"}


@pytest.fixture
async def node(request: pytest.FixtureRequest) -> AsyncIterator[EvictionHarness]:
    """Its parameter is the section ``kubelet`` of a configuration file."""
    config = NodeConfig("node-1", settings=read_node_settings(getattr(request, "param", {})))
    async with EvictionHarness.start() as harness:
        await harness.start_kubelet(config=config, volume_manager=RefreshingVolumeManager())
        yield harness
