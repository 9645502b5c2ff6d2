"""A copy of a cluster has its pods on the same nodes, and shows the changes that an experiment causes."""

from orchestrator import Cluster
from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import (
    DAEMONSETS,
    DEPLOYMENTS,
    NODES,
    PODS,
    REPLICASETS,
    STATEFULSETS,
    Kind,
)
from orchestrator.embedding.forks.forking import WorkloadPods, describe_changes, read_workload_pods
from orchestrator.embedding.forks.restoring import restore_in_place

KINDS: tuple[Kind, ...] = (NODES, DEPLOYMENTS, REPLICASETS, STATEFULSETS, DAEMONSETS, PODS)


def workload(kind: str, name: str, replicas: int | None = None) -> Object:
    template = {"metadata": {"labels": {"app": name}}, "spec": {"containers": [{"name": "main", "image": "app:1"}]}}
    spec: Object = {"selector": {"matchLabels": {"app": name}}, "template": template}
    if replicas is not None:
        spec["replicas"] = replicas
    if kind == "StatefulSet":
        spec["serviceName"] = name
    return {"apiVersion": "apps/v1", "kind": kind, "metadata": {"name": name}, "spec": spec}


async def dump_objects(cluster: Cluster) -> list[Object]:
    objects = []
    for kind in KINDS:
        for item in (await cluster.client.list(kind)).objects():
            objects.append({"apiVersion": kind.api_version, "kind": kind.kind, **item})
    return objects


async def test_every_pod_is_where_it_was(cluster: Cluster) -> None:
    workloads = [workload("Deployment", "web", 7), workload("StatefulSet", "db", 3), workload("DaemonSet", "agent")]
    alone = {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": "alone"},
        "spec": {"containers": [{"name": "c", "image": "i"}]},
    }
    await cluster.apply(
        {"apiVersion": "v1", "kind": "Node", "metadata": {"name": "node-1"}, "spec": {"unschedulable": True}}
    )
    await cluster.apply([*workloads, alone])
    await cluster.settle()
    await cluster.apply({"apiVersion": "v1", "kind": "Node", "metadata": {"name": "node-1"}, "spec": {}})
    original = await read_workload_pods(cluster)
    assert sum(pods.total for pods in original.values()) == 14
    assert "node-1" not in original["deployment default/web"].ready
    async with Cluster(0, clock="virtual") as copy:
        assert await restore_in_place(copy, await dump_objects(cluster)) == []
        assert {name: pods.ready for name, pods in (await read_workload_pods(copy)).items()} == {
            name: pods.ready for name, pods in original.items()
        }
        names = {pod.metadata.name for pod in await copy.list("pods", app="web")}
        assert names == {pod.metadata.name for pod in await cluster.list("pods", app="web")}


def test_changes_name_the_nodes() -> None:
    before = {"deployment default/web": WorkloadPods({"a": 2, "b": 1}), "pod default/one": WorkloadPods({"a": 1})}
    after = {"deployment default/web": WorkloadPods({"b": 2}, ("default/web-x",))}
    assert describe_changes(before, after) == [
        "deployment default/web: 2 ready, 3 before; left a (2); now on b (1)",
        "pod default/one: 0 ready, 1 before; left a (1)",
    ]
    assert describe_changes(before, before) == []
    old, new = WorkloadPods({"a": 2}, (), ("x", "y")), WorkloadPods({"a": 2}, (), ("x", "z"))
    assert describe_changes({"w": old}, {"w": new}) == ["w: 2 ready; 1 replaced"]
