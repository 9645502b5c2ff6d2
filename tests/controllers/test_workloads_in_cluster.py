"""Workloads and their owners, together with the scheduler and kubelets."""

import pytest

from orchestrator import Cluster
from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import (
    DAEMONSETS,
    NODES,
    PERSISTENTVOLUMECLAIMS,
    PODS,
    STATEFULSETS,
)
from orchestrator.controllers.workloads.daemonset_pod import build_daemon_tolerations
from tests.controllers.manifests import (
    build_container,
    build_pod,
    build_scalable_definition,
    build_workload,
)

NEW_TEMPLATE = {"spec": {"template": {"spec": {"containers": [build_container(image="app:2")]}}}}
GATED = {"schedulingGates": [{"name": "example.com/hold"}]}


async def list_images(cluster: Cluster) -> list[str]:
    await cluster.advance(seconds=20)
    return [pod.spec.containers[0].image for pod in await cluster.list("pods")]


@pytest.mark.parametrize(
    ("rolling_update", "images"),
    [
        ({}, ["app:2", "app:1", "app:1"]),
        ({"maxUnavailable": "50%"}, ["app:2", "app:1", "app:1"]),
        ({"maxUnavailable": 2}, ["app:2", "app:1", "app:2"]),
        ({"partition": 1}, ["app:1", "app:1", "app:1"]),
    ],
)
async def test_an_unavailable_pod_counts_against_max_unavailable(
    cluster: Cluster, rolling_update: Object, images: list[str]
) -> None:
    strategy = {"rollingUpdate": rolling_update}
    await cluster.apply(
        build_workload("StatefulSet", pod=GATED, replicas=3, podManagementPolicy="Parallel", updateStrategy=strategy)
    )
    for name in ("web-1", "web-2"):
        await cluster.wait(f"pod/{name}", "exists")
        await cluster.client.patch(PODS, name, "default", {"spec": {"schedulingGates": None}})
        await cluster.wait(f"pod/{name}")
    await cluster.client.patch(STATEFULSETS, "web", "default", NEW_TEMPLATE)
    assert await list_images(cluster) == images


async def test_the_claim_and_the_name_label_of_a_pending_pod_are_restored(cluster: Cluster) -> None:
    spec = {"storageClassName": "absent", "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1"}}}
    await cluster.apply(
        build_workload("StatefulSet", volumeClaimTemplates=[{"metadata": {"name": "data"}, "spec": spec}])
    )
    await cluster.wait("pod/web-0", "exists")
    uid = (await cluster.get("pvc/data-web-0")).metadata.uid
    await cluster.client.delete(PERSISTENTVOLUMECLAIMS, "data-web-0", "default")
    await cluster.wait("pvc/data-web-0", lambda claim: claim.metadata.uid != uid)
    label = "statefulset.kubernetes.io/pod-name"
    await cluster.client.patch(PODS, "web-0", "default", {"metadata": {"labels": {label: None}}})
    await cluster.wait("pod/web-0", lambda pod: pod.metadata.labels.get(label) == "web-0")


async def test_an_update_on_delete_completes(cluster: Cluster) -> None:
    await cluster.apply(build_workload("StatefulSet", updateStrategy={"type": "OnDelete"}))
    await cluster.wait("pod/web-0")
    await cluster.client.patch(STATEFULSETS, "web", "default", NEW_TEMPLATE)
    await cluster.client.delete(PODS, "web-0", "default")
    assert await list_images(cluster) == ["app:2"]
    status = (await cluster.get("statefulset/web")).status
    assert status.currentRevision == status.updateRevision


def test_a_daemon_pod_tolerates_an_unreachable_node_without_a_limit() -> None:
    toleration = {"key": "node.kubernetes.io/unreachable", "operator": "Exists", "effect": "NoExecute"}
    tolerations = build_daemon_tolerations({"tolerations": [toleration | {"tolerationSeconds": 30}]})
    assert [entry for entry in tolerations if entry["key"] == toleration["key"]] == [toleration]


@pytest.mark.parametrize("rolling_update", [{}, {"maxSurge": 1, "maxUnavailable": 0}])
async def test_an_update_removes_the_old_pod_from_a_tainted_node(rolling_update: Object) -> None:
    async with Cluster(nodes=2, clock="virtual") as cluster:
        await cluster.apply(build_workload("DaemonSet", updateStrategy={"rollingUpdate": rolling_update}))
        assert await list_images(cluster) == ["app:1", "app:1"]
        name = (await cluster.list("nodes"))[0].metadata.name
        await cluster.client.patch(NODES, name, "", {"spec": {"taints": [{"key": "repair", "effect": "NoSchedule"}]}})
        await cluster.client.patch(DAEMONSETS, "web", "default", NEW_TEMPLATE)
        assert await list_images(cluster) == ["app:2"]


async def test_a_daemon_pod_that_a_finalizer_keeps_is_replaced(cluster: Cluster) -> None:
    await cluster.apply(build_workload("DaemonSet"))
    pod_count = len(await list_images(cluster))
    name = (await cluster.list("pods"))[0].metadata.name
    await cluster.client.patch(PODS, name, "default", {"metadata": {"finalizers": ["example.com/hold"]}})
    await cluster.client.delete(PODS, name, "default")
    assert len(await list_images(cluster)) == pod_count + 1


async def test_binding_clears_the_nominated_node(cluster: Cluster) -> None:
    await cluster.apply(build_pod(schedulerName="manual"))
    name = (await cluster.list("nodes"))[0].metadata.name
    await cluster.client.patch(PODS, "web", "default", {"status": {"nominatedNodeName": name}}, subresource="status")
    binding = {"apiVersion": "v1", "kind": "Binding", "metadata": {"name": "web"}, "target": {"name": name}}
    await cluster.client.create_sub(PODS, "web", "default", "binding", binding)
    assert "nominatedNodeName" not in (await cluster.wait("pod/web")).status


async def test_the_replicaset_of_a_deployment_with_the_longest_name_has_a_valid_name(cluster: Cluster) -> None:
    await cluster.apply(build_workload("Deployment", "d" * 253))
    await cluster.wait("deployment/" + "d" * 253, "Available")


async def test_an_owner_is_looked_up_when_its_kind_appears(cluster: Cluster) -> None:
    reference = {"apiVersion": "example.com/v1", "kind": "Proxy", "name": "absent", "uid": "0" * 32}
    await cluster.apply(build_pod() | {"metadata": {"name": "web", "ownerReferences": [reference]}})
    await cluster.wait("pod/web")
    await cluster.apply(build_scalable_definition())
    await cluster.wait("pod/web", "deleted", timeout=100)
