"""The controllers of nodes and of their pods."""

from bench.growth.axes.api_controllers import build_definition
from bench.growth.axis import Measured, register_axis
from bench.growth.clusters import build_cluster, is_running, wait_for_count
from bench.growth.objects import (
    build_object,
    build_pod,
)
from orchestrator.client.nodes.joining import KUBELET_AUTHORITY_ANNOTATION

POOL_LIMIT = "each assignment reads the ranges of all nodes, and the pool has only 256 ranges"
RANGE_ASSIGNMENT = (
    "NodeIpamController.reconcile",
    "needs_pod_cidr",
    "_has_unpublished_networks",
    "iter_used_networks",
    "_list_used_texts",
    "iter_reached_networks",
)


@register_axis("lost-nodes", 50, covers=("node-lifecycle", "taint-eviction", "pod-garbage-collector"))
async def lose_nodes(size: int, measured: Measured) -> None:
    """Half of the nodes lose power, get a taint that evicts their pods, and are deleted."""
    names = [f"node-{number + 1}" for number in range(size)]
    async with build_cluster(nodes=2 * size) as cluster:
        await cluster.apply([build_pod(number, nodeName=name) for number, name in enumerate(names)])
        await wait_for_count(cluster, "pods", size, is_running)
        with measured():
            for name in names:
                await cluster.faults.power_off(name)
            await cluster.advance(60)
            await wait_for_count(cluster, "nodes", size, lambda node: node["spec"].get("taints"))
            for name in names:
                await cluster.patch(f"node/{name}", {"spec": {"taints": [{"key": "broken", "effect": "NoExecute"}]}})
            await wait_for_count(cluster, "pods", size, lambda pod: "deletionTimestamp" in pod["metadata"])
            for name in names:
                await cluster.delete(f"node/{name}")
            await cluster.advance(60)
            await wait_for_count(cluster, "pods", 0)


@register_axis("joined-machines", 25, covers=("node-ipam",), known_scans=dict.fromkeys(RANGE_ASSIGNMENT, POOL_LIMIT))
async def join_machines(size: int, measured: Measured) -> None:
    """The nodes of other machines register one by one, and get ranges for their pods."""
    metadata = {"annotations": {KUBELET_AUTHORITY_ANNOTATION: "certificate"}}
    async with build_cluster() as cluster:
        with measured():
            for number in range(size):
                await cluster.apply(build_object("v1", "Node", f"machine-{number}", metadata=metadata))
                await cluster.advance(0.01)
            await wait_for_count(
                cluster,
                "nodes",
                size,
                lambda node: "machine-" in node["metadata"]["name"] and "podCIDR" in node["spec"],
            )


@register_axis("simulated-nodes", 50, covers=("node-lifecycle",))
async def add_and_remove_nodes(size: int, measured: Measured) -> None:
    """Simulated nodes are added one by one, each with a pod that follows a KWOK Stage, and are removed."""
    stage = {
        "resourceRef": {"apiGroup": "v1", "kind": "Pod"},
        "selector": {"matchExpressions": [{"key": ".status.phase", "operator": "In", "values": ["Pending"]}]},
        "steps": [{"patch": {"subresource": "status", "root": "status", "template": "phase: Succeeded"}}],
    }
    async with build_cluster() as cluster:
        await cluster.apply(build_definition("Stage", "kwok.x-k8s.io", "v1alpha1", "Cluster"))
        await cluster.apply(build_object("kwok.x-k8s.io/v1alpha1", "Stage", "succeed", spec=stage))
        await cluster.advance(1)
        with measured():
            for number in range(size):
                await cluster.apply(build_object("v1", "Node", f"added-{number}"))
                await cluster.apply(build_pod(number, nodeName=f"added-{number}"))
            await wait_for_count(cluster, "pods", size, lambda pod: pod["status"]["phase"] == "Succeeded")
            await wait_for_count(cluster, "nodes", size + 1, lambda node: node["status"].get("conditions"))
            for number in range(size):
                await cluster.delete(f"node/added-{number}")
            await wait_for_count(cluster, "leases", 0, lambda lease: "added-" in lease["metadata"]["name"])
