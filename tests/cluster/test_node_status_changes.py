"""A kubelet follows others' changes of its Node's status with its next heartbeat."""

import pytest

from orchestrator.testing.swarm.cluster import MemberCluster

pytestmark = pytest.mark.parametrize("latency_seconds", [0, 0.01], ids=["inline", "tasks"])


def start_cluster(latency_seconds):
    cluster = MemberCluster(1, cpu="4", clock="virtual")
    cluster.latency_seconds = latency_seconds
    return cluster


async def patch_status(cluster, **status):
    await cluster.patch("node/node-1", {"status": status}, subresource="status")
    await cluster.advance(11)
    return (await cluster.get("node/node-1")).status


async def test_an_extended_resource_is_allocatable_while_it_is_in_the_capacity(latency_seconds):
    async with start_cluster(latency_seconds) as cluster:
        await cluster.advance(130)  # The heartbeats of an idle node are paused by now.
        for amount in ("2", "5", None):
            status = await patch_status(cluster, capacity={"example.com/widget": amount})
            assert status.allocatable.get("example.com/widget") == amount


async def test_a_wrong_status_is_corrected_with_one_write(latency_seconds):
    async with start_cluster(latency_seconds) as cluster:
        assert (await patch_status(cluster, capacity={"cpu": "1"})).capacity.cpu == "4"
        status = await patch_status(cluster, conditions=[{"type": "Ready", "status": "Unknown"}])
        assert {condition.type: condition.status for condition in status.conditions}["Ready"] == "True"
        await cluster.advance(40)
        assert (await cluster.get("node/node-1")).status == status
