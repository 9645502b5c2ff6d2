"""The objects that the tests of the whole cluster deploy."""

from collections.abc import Iterator
from typing import Any

from actors import Node
from orchestrator.apimachinery.encoded import Object
from orchestrator.embedding import Cluster
from orchestrator.embedding.injection.faulty_cluster import FAULT_ACTOR_PATH


def deployment(name: str = "web", replicas: int = 20, image: str = "nginx:1", **container: Any) -> Object:
    labels = {"app": name}
    pod = {"containers": [{"name": "main", "image": image, **container}]}
    return {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"name": name},
        "spec": {
            "replicas": replicas,
            "selector": {"matchLabels": labels},
            "template": {"metadata": {"labels": labels}, "spec": pod},
        },
    }


def service(name: str = "web") -> Object:
    return {
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": {"name": name},
        "spec": {"selector": {"app": name}, "ports": [{"port": 80}]},
    }


def is_rolled_out(obj: Object | None) -> bool:
    """Whether ``kubectl rollout status`` would report the Deployment as complete."""
    if obj is None:
        return False
    status, replicas = obj.get("status") or {}, obj["spec"]["replicas"]
    if status.get("observedGeneration", 0) < obj["metadata"]["generation"]:
        return False
    return [status.get(name, 0) for name in ("updatedReplicas", "replicas", "availableReplicas")] == [replicas] * 3


def is_ready(pod: Object) -> bool:
    conditions = pod["status"].get("conditions") or ()
    return any(condition["type"] == "Ready" and condition["status"] == "True" for condition in conditions)


async def check_rollout(cluster: Cluster, name: str, replicas: int, image: str) -> None:
    """Check that exactly the wanted pods exist after a rollout, and that the EndpointSlices list exactly the ready
    ones."""
    stored = await cluster.find("deployment", name)
    assert is_rolled_out(stored), stored
    replica_sets = [replica_set for replica_set in await cluster.list("replicasets") if replica_set["spec"]["replicas"]]
    assert [replica_set["spec"]["replicas"] for replica_set in replica_sets] == [replicas]
    pods = await cluster.list("pods", app=name)
    assert len(pods) == replicas
    assert {pod["metadata"]["ownerReferences"][0]["uid"] for pod in pods} == {replica_sets[0]["metadata"]["uid"]}
    assert {pod["spec"]["containers"][0]["image"] for pod in pods} == {image}
    assert all(is_ready(pod) for pod in pods)
    assert await list_ready_addresses(cluster, name) == sorted(pod["status"]["podIP"] for pod in pods)


def list_component_paths(cluster: Cluster) -> list[str]:
    """The paths of all actors except the one that injects faults, parents before their children."""
    return [node.path for node in walk_tree(cluster.system.tree()) if node.path not in ("", FAULT_ACTOR_PATH)]


def walk_tree(node: Node) -> Iterator[Node]:
    yield node
    for child in node.children:
        yield from walk_tree(child)


async def list_ready_addresses(cluster: Cluster, name: str) -> list[str]:
    """The ready addresses in the EndpointSlices of a Service, including duplicates."""
    slices = await cluster.list("endpointslices", selector=f"kubernetes.io/service-name={name}")
    return sorted(
        address
        for endpoint_slice in slices
        for endpoint in endpoint_slice.get("endpoints") or ()
        if endpoint["conditions"].get("ready")
        for address in endpoint["addresses"]
    )
