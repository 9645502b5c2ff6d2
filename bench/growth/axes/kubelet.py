"""The kubelet."""

import asyncio
from collections import Counter

from bench.growth.axis import Measured, register_axis
from bench.growth.clusters import is_running
from bench.growth.objects import build_pod
from orchestrator.client.client import Client
from orchestrator.client.kinds import PODS
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.runtime import ClusterRuntime

STEP_SECONDS, TIMEOUT_SECONDS = 0.02, 30


@register_axis("pods-on-one-node", 25, real_time=True)
async def run_pods_on_one_node(size: int, measured: Measured) -> None:
    """Simulated pods that start and end one at a time on one kubelet, which checks that each pod fits."""
    config = ClusterConfig(runtime="simulated", kubelet={"maxPods": size, "cpu": "100"})
    async with ClusterRuntime(config) as cluster:
        client = cluster.client
        await asyncio.sleep(2)  # The work of the cluster's start is not measured.
        with measured():
            for number in range(size):
                await client.create(PODS, build_pod(number, nodeName="node-1"), "default")
                await asyncio.sleep(STEP_SECONDS)
            await _wait_for_pods(client, size)
            for number in range(size):
                await client.delete(PODS, f"app-{number}", "default")
                await asyncio.sleep(STEP_SECONDS)
            await _wait_for_pods(client, 0)


async def _wait_for_pods(client: Client, count: int) -> None:
    for _ in range(TIMEOUT_SECONDS):
        await asyncio.sleep(1)
        pods = (await client.list(PODS, "default")).objects()
        if len(pods) == count and all(map(is_running, pods)):
            return
    raise AssertionError(f"expected {count} running pods, found {Counter(pod['status']['phase'] for pod in pods)}")
