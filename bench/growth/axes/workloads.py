"""The controllers of Deployments, ReplicaSets, StatefulSets and DaemonSets."""

from __future__ import annotations

from bench.growth.axis import Measured, register_axis
from bench.growth.clusters import build_cluster, is_running, wait_for_count
from bench.growth.objects import build_service, build_workload


@register_axis("deployments", 100, covers=("deployment", "replicaset"))
async def create_deployments(size: int, measured: Measured) -> None:
    """Deployments of one pod, each with a Service."""
    async with build_cluster(pods=size) as cluster:
        with measured():
            for number in range(size):
                await cluster.apply([build_workload("Deployment", number), build_service(number)])
            await wait_for_count(cluster, "pods", size, is_running)
