"""Pods that are resized while they run, in a whole cluster."""

from typing import Any

import pytest

from orchestrator import Cluster
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.kinds import EVENTS, PODS
from orchestrator.client.protocol import PatchType

RESIZE_CONDITIONS = ("PodResizePending", "PodResizeInProgress")


def resources_with_cpu(cpu: str) -> dict[str, Any]:
    return {"requests": {"cpu": cpu, "memory": "1Gi"}, "limits": {"cpu": cpu, "memory": "1Gi"}}


def pod(name: str, cpu: str, **fields: Any) -> dict[str, Any]:
    container = {"name": "c", "image": "nginx", "resources": resources_with_cpu(cpu), **fields}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": {"containers": [container]}}


async def resize(cluster: Cluster, name: str, cpu: str) -> None:
    change = [{"op": "replace", "path": "/spec/containers/0/resources", "value": resources_with_cpu(cpu)}]
    await cluster.client.patch(PODS, name, "default", change, patch_type=PatchType.JSON, subresource="resize")


def make_resized_predicate(cpu: str, restarts: int = 0) -> Any:
    """Whether the container has this size, and the resize is over."""

    def check(stored: Any) -> bool:
        [status] = stored["status"]["containerStatuses"]
        is_finished = not any(condition["type"] in RESIZE_CONDITIONS for condition in stored["status"]["conditions"])
        return bool(
            is_finished and status["resources"] == resources_with_cpu(cpu) and status["restartCount"] == restarts
        )

    return check


def is_resize_deferred(stored: Any) -> bool:
    conditions = [(condition["type"], condition.get("reason")) for condition in stored["status"]["conditions"]]
    return ("PodResizePending", "Deferred") in conditions


async def test_a_resize_waits_for_room_on_the_node() -> None:
    async with Cluster(nodes=1, cpu="4", memory="8Gi", clock="virtual") as cluster:
        await cluster.apply(pod("a", "1"))
        await cluster.apply(pod("b", "2"))
        await cluster.wait("pod/a", "Ready")
        await cluster.wait("pod/b", "Ready")
        await resize(cluster, "a", "2")
        await cluster.wait("pod/a", make_resized_predicate("2"))
        await resize(cluster, "a", "3")
        await cluster.wait("pod/a", is_resize_deferred)
        await resize(cluster, "b", "1")
        await cluster.wait("pod/b", make_resized_predicate("1"))
        await cluster.wait("pod/a", make_resized_predicate("3"))
        await cluster.system.clock.sleep(5.0)  # Events are written in batches
        reasons = [event["reason"] for event in (await cluster.client.list(EVENTS, "default")).objects()]
        assert {"ResizeStarted", "ResizeDeferred", "ResizeCompleted"} <= set(reasons)


async def test_the_pod_as_a_whole_is_resized_with_the_containers_that_share_its_limits() -> None:
    whole = pod("whole", "1")
    whole["spec"]["containers"].append({"name": "free", "image": "nginx"})
    whole["spec"]["resources"] = resources_with_cpu("2")
    async with Cluster(nodes=1, cpu="4", memory="8Gi", clock="virtual") as cluster:
        await cluster.apply(whole)
        await cluster.wait("pod/whole", lambda stored: stored["status"].get("resources") == resources_with_cpu("2"))
        change = {"spec": {"resources": resources_with_cpu("3")}}
        await cluster.client.patch(PODS, "whole", "default", change, subresource="resize")
        stored = await cluster.wait(
            "pod/whole", lambda stored: stored["status"]["resources"] == resources_with_cpu("3")
        )
        assert stored["status"]["allocatedResources"] == resources_with_cpu("3")["requests"]
        assert not any(condition["type"] in RESIZE_CONDITIONS for condition in stored["status"]["conditions"])
        with pytest.raises(StatusError, match="cpu, requested: 5000, allocatable: 4000"):
            await cluster.client.patch(
                PODS, "whole", "default", {"spec": {"resources": resources_with_cpu("5")}}, subresource="resize"
            )


async def test_the_highest_priority_gets_the_room() -> None:
    async with Cluster(nodes=1, cpu="4", memory="8Gi", clock="virtual") as cluster:
        critical = pod("critical", "100m")
        critical["spec"]["priorityClassName"] = "system-cluster-critical"
        for manifest in (pod("large", "3"), pod("first", "100m"), critical):
            await cluster.apply(manifest)
            await cluster.wait(f"pod/{manifest['metadata']['name']}", "Ready")
        for name in ("first", "critical"):
            await resize(cluster, name, "3")
            await cluster.wait(f"pod/{name}", is_resize_deferred)
        await cluster.client.delete(PODS, "large", "default")
        await cluster.wait("pod/critical", make_resized_predicate("3"))
        assert is_resize_deferred(await cluster.client.get(PODS, "first", "default"))


async def test_a_container_restarts_where_its_policy_says_so() -> None:
    async with Cluster(nodes=1, clock="virtual") as cluster:
        policy = [{"resourceName": "cpu", "restartPolicy": "RestartContainer"}]
        await cluster.apply(pod("a", "100m", resizePolicy=policy))
        await cluster.wait("pod/a", "Ready")
        await resize(cluster, "a", "200m")
        await cluster.wait("pod/a", make_resized_predicate("200m", restarts=1))


async def test_what_a_smaller_pod_frees_is_scheduled() -> None:
    async with Cluster(nodes=1, cpu="4", memory="8Gi", clock="virtual") as cluster:
        await cluster.apply(pod("a", "3"))
        await cluster.wait("pod/a", "Ready")
        await cluster.apply(pod("b", "2"))
        await resize(cluster, "a", "1")
        await cluster.wait("pod/b", "Ready")


async def test_a_resize_that_a_new_kubelet_finds_is_carried_out() -> None:
    policy = [{"resourceName": "cpu", "restartPolicy": "RestartContainer"}]
    async with Cluster(nodes=1, cpu="4", memory="8Gi", clock="virtual") as cluster:
        await cluster.apply(pod("a", "1", resizePolicy=policy))
        await cluster.wait("pod/a", "Ready")
        await cluster.faults.partition("node-1")
        await resize(cluster, "a", "2")
        assert await cluster.faults.kill("nodes/node-1")
        await cluster.faults.heal()
        await cluster.wait("pod/a", make_resized_predicate("2", restarts=1))
