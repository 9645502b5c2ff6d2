"""The goals of ``Cluster.wait``."""

import pytest

from orchestrator.embedding.goal import build_goal_predicate
from podium import Behaviour, Cluster, Rule, Unmet
from tests.controllers.manifests import build_container, build_pod, build_workload


@pytest.mark.parametrize("kind", ["Deployment", "StatefulSet", "DaemonSet"])
async def test_after_a_rollout_only_new_pods_serve(kind):
    async with Cluster(nodes=2, clock="virtual", behaviours=[Rule(Behaviour(start_seconds=2))]) as cluster:
        for image in ("app:1", "app:2"):
            replicas = {} if kind == "DaemonSet" else {"replicas": 2}
            await cluster.apply(build_workload(kind, pod={"containers": [build_container(image=image)]}, **replicas))
            await cluster.wait(f"{kind}/web", "rolled-out")
            pods = [pod for pod in await cluster.list("pods") if "deletionTimestamp" not in pod.metadata]
            assert [(pod.spec.containers[0].image, pod.status.phase) for pod in pods] == [(image, "Running")] * 2


async def test_a_stuck_rollout_fails_at_its_deadline_and_can_be_undone():
    async with Cluster(nodes=1, clock="virtual") as cluster:
        await cluster.apply(build_workload("Deployment"))
        await cluster.wait("deployment/web", "rolled-out")
        await cluster.apply(build_workload("Deployment", pod={"nodeSelector": {"a": "b"}}, progressDeadlineSeconds=5))
        await cluster.wait("deployment/web", "Available")
        with pytest.raises(Unmet, match="1 old replicas are pending termination"):
            await cluster.wait("deployment/web", "rolled-out", timeout=1)
        with pytest.raises(Unmet, match="exceeded its progress deadline"):
            await cluster.wait("deployment/web", "rolled-out")
        assert cluster.age() < 30
        await cluster.apply(build_workload("Deployment"))
        await cluster.wait("deployment/web", "rolled-out")


@pytest.mark.parametrize("obj", [build_pod(), build_workload("DaemonSet", updateStrategy={"type": "OnDelete"})])
async def test_an_object_without_rollouts_is_refused(obj):
    async with Cluster(nodes=0, clock="virtual") as cluster:
        await cluster.apply(obj)
        with pytest.raises(ValueError, match="rolled-out: "):
            await cluster.wait(f"{obj['kind']}/web", "rolled-out")


@pytest.mark.parametrize("grace_seconds", [None, 0])
async def test_a_replaced_pod_counts_as_deleted(grace_seconds):
    async with Cluster(nodes=1, clock="virtual") as cluster:
        await cluster.apply(build_workload("StatefulSet", replicas=2))
        await cluster.wait("statefulset/web", "rolled-out")
        pods = await cluster.list("pods")
        for pod in pods:
            await cluster.delete("pod", pod.metadata.name, grace_seconds=grace_seconds)
        for pod in pods:
            assert await cluster.wait(f"pod/{pod.metadata.name}", "deleted") is None
        assert (await cluster.wait("pod/web-0")).metadata.uid != pods[0].metadata.uid
        with pytest.raises(Unmet):
            await cluster.wait("pod/web-0", "deleted", timeout=1)


@pytest.mark.parametrize(
    ("status", "is_met"), [({}, True), ({"observedGeneration": 2}, True), ({"observedGeneration": 1}, False)]
)
def test_a_condition_with_the_generation_zero_has_that_of_its_status(status, is_met):
    conditions = [{"type": "Ready", "status": "True", "observedGeneration": 0}]
    obj = {"metadata": {"generation": 2}, "status": status | {"conditions": conditions}}
    assert build_goal_predicate("Ready")(obj) is is_met


@pytest.mark.parametrize("is_replaced_first", [False, True])
async def test_a_remembered_deletion_satisfies_one_wait(is_replaced_first):
    lock = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "lock", "namespace": "default"}}
    async with Cluster(nodes=0, clock="virtual") as cluster:
        await cluster.apply(lock)
        await cluster.delete("configmap/lock")
        steps = [
            cluster.wait("configmap/lock", "deleted"),
            cluster.client.create(await cluster.kind("configmaps"), lock, "default"),
        ]
        for step in reversed(steps) if is_replaced_first else steps:
            await step
        with pytest.raises(Unmet):
            await cluster.wait("configmap/lock", "deleted", timeout=5)
