"""Who owns the fields that a component of the process wrote: the name by which tools know it."""

import pytest

from orchestrator import Cluster
from orchestrator.apiserver.call import default_field_manager
from orchestrator.embedding import Cluster as Embedded
from tests.cluster.objects import deployment, is_rolled_out


@pytest.mark.parametrize(
    ("user", "manager"),
    [
        ("system:node:node-1", "kubelet"),
        ("system:serviceaccount:kube-system:replicaset-controller", "kube-controller-manager"),
        ("system:kube-scheduler", "kube-scheduler"),
        ("system:admin", "podium"),
        ("system:serviceaccount:default:default", "unknown"),
        ("jane", "unknown"),
    ],
)
def test_a_user_of_the_process_has_the_name_of_its_program(user: str, manager: str) -> None:
    assert default_field_manager(user) == manager


async def fetch_managers(cluster: Embedded, kind: str, name: str) -> set[tuple[str, str]]:
    entries = (await cluster.get(kind, name))["metadata"]["managedFields"]
    return {(entry["manager"], entry.get("subresource", "")) for entry in entries}


async def test_a_pod_belongs_to_the_controllers_and_its_status_to_the_kubelet() -> None:
    async with Cluster(nodes=1, seed=1) as cluster:
        await cluster.apply(deployment(replicas=1))
        await cluster.wait("deployment/web", is_rolled_out)
        (pod,) = await cluster.list("pods")
        assert await fetch_managers(cluster, "pods", pod["metadata"]["name"]) == {
            ("kube-controller-manager", ""),
            ("kubelet", "status"),
        }
        assert ("kubelet", "") in await fetch_managers(cluster, "nodes", "node-1")
