"""Nodes that somebody creates and deletes while a simulated cluster runs."""

from collections.abc import AsyncIterator
from typing import Any

import pytest

from orchestrator import Cluster
from orchestrator.embedding.errors import NoSuchNode
from tests.embedding.manifests import POD


@pytest.fixture
async def cluster() -> AsyncIterator[Cluster]:
    async with Cluster(nodes=1, clock="virtual") as started:
        yield started


def node(name: str, **fields: Any) -> dict[str, Any]:
    return {"apiVersion": "v1", "kind": "Node", "metadata": {"name": name, "labels": {"size": "big"}}, **fields}


def pod_on(**selector: str) -> dict[str, Any]:
    return {**POD, "spec": {**POD["spec"], "nodeSelector": selector}}


BIG = {
    "capacity": {"cpu": "96", "memory": "384Gi", "pods": "250", "nvidia.com/gpu": "8"},
    "allocatable": {"cpu": "95", "memory": "380Gi", "pods": "250", "nvidia.com/gpu": "8"},
}


async def test_a_created_node_becomes_ready_with_its_own_size_and_runs_pods(cluster: Cluster) -> None:
    await cluster.apply([node("big", status=BIG), pod_on(size="big")])
    await cluster.wait("pod/one", "Ready")
    stored = await cluster.wait("node/big", "Ready")
    assert stored is not None
    assert stored.status.capacity.items() >= BIG["capacity"].items()
    assert stored.status.allocatable.items() >= BIG["allocatable"].items()
    assert stored.metadata.labels["kubernetes.io/hostname"] == "big"
    await cluster.advance(minutes=11)  # the kubelet has written the status again
    assert (await cluster.get("node/big")).status.allocatable["cpu"] == "95"


async def test_a_deleted_node_is_gone(cluster: Cluster) -> None:
    await cluster.apply([node("big"), pod_on(size="big")])
    await cluster.wait("pod/one", "Ready")
    await cluster.delete("node/big")
    await cluster.delete("node/node-1")
    await cluster.advance(minutes=20)
    assert await cluster.list("nodes") == []
    assert await cluster.find("pod/one") is None
    assert cluster.node_names() == []
    assert not [path for path in cluster.system.cells if path.startswith("nodes/")]


async def test_a_node_that_is_deleted_and_created_again_lives(cluster: Cluster) -> None:
    await cluster.apply(node("big"))
    await cluster.wait("node/big", "Ready")
    await cluster.delete("node/big")
    await cluster.apply([node("big"), pod_on(size="big")])
    await cluster.wait("pod/one", "Ready")
    await cluster.advance(minutes=20)
    assert cluster.node_names() == ["node-1", "big"]
    lease, stored = await cluster.get("lease/big", namespace="kube-node-lease"), await cluster.get("node/big")
    assert lease.metadata.ownerReferences[0].uid == stored.metadata.uid


async def test_power_returns_to_a_machine_whose_node_was_deleted(cluster: Cluster) -> None:
    await cluster.power_off("node-1")
    await cluster.delete("node/node-1")
    await cluster.advance(minutes=1)
    await cluster.revive("node-1")
    await cluster.wait("node/node-1", "Ready")
    await cluster.delete("node/node-1")
    await cluster.wait("node/node-1", "deleted")
    await cluster.advance(1)
    await cluster.revive("node-1")
    await cluster.wait("node/node-1", "Ready")


async def test_a_created_node_can_lose_its_power(cluster: Cluster) -> None:
    await cluster.apply(node("big"))
    await cluster.wait("node/big", "Ready")
    await cluster.power_off("big")
    await cluster.wait("node/big", "Ready=Unknown", timeout=120)
    await cluster.delete("node/big")
    await cluster.advance(1)
    with pytest.raises(NoSuchNode):
        await cluster.revive("big")


async def test_nodes_come_and_go_by_the_hundred(cluster: Cluster) -> None:
    names = [f"n{number}" for number in range(300)]
    await cluster.apply([node(name) for name in names])
    for name in names:
        await cluster.wait(f"node/{name}", "Ready")
    for name in names:
        await cluster.delete(f"node/{name}")
    await cluster.advance(minutes=1)
    assert cluster.node_names() == ["node-1"]
    assert [item.metadata.name for item in await cluster.list("nodes")] == ["node-1"]


async def test_a_created_node_may_have_conditions_without_times(cluster: Cluster) -> None:
    await cluster.apply(node("plain", status={"conditions": [{"type": "Ready", "status": "True"}]}))
    await cluster.advance(seconds=5)
    [ready] = [
        condition for condition in (await cluster.get("node/plain")).status.conditions if condition["type"] == "Ready"
    ]
    assert ready["reason"] == "KubeletReady"
    assert ready["lastTransitionTime"]
