"""DaemonSet: suitable nodes, tolerations, updates, replacement of failed pods."""

from typing import Any

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import CONTROLLERREVISIONS, DAEMONSETS, NODES, PODS
from orchestrator.controllers.workloads.daemonset import DaemonSetController
from tests.controllers.harness import ControllerHarness, template


def daemonset(image: str = "web:1", pod_spec: Object | None = None, **spec: Any) -> Object:
    pod_template = template("web", image)
    return {
        "apiVersion": "apps/v1",
        "kind": "DaemonSet",
        "metadata": {"name": "web", "namespace": "default"},
        "spec": {
            "selector": {"matchLabels": {"app": "web"}},
            "template": {**pod_template, "spec": {**pod_template["spec"], **(pod_spec or {})}},
            **spec,
        },
    }


def node(name: str, labels: dict[str, str] | None = None, taints: list[Object] | None = None) -> Object:
    metadata = {"name": name, "labels": labels or {}}
    return {"apiVersion": "v1", "kind": "Node", "metadata": metadata, "spec": {"taints": taints or []}}


def get_target_node(pod: Object) -> str:
    terms = pod["spec"]["affinity"]["nodeAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"]
    name: str = terms["nodeSelectorTerms"][0]["matchFields"][0]["values"][0]
    return name


async def list_target_nodes(harness: ControllerHarness) -> list[str]:
    return sorted(get_target_node(pod) for pod in await harness.objects(PODS))


async def start_with_nodes(harness: ControllerHarness, count: int) -> None:
    for number in range(count):
        await harness.client.create(NODES, node(f"n{number}"))
    await harness.start_controller(DaemonSetController)


async def list_images(harness: ControllerHarness) -> list[str]:
    return sorted(pod["spec"]["containers"][0]["image"] for pod in await harness.objects(PODS))


async def get_daemonset_status(harness: ControllerHarness) -> Object:
    status: Object = (await harness.client.get(DAEMONSETS, "web", "default"))["status"]
    return status


async def test_every_node_gets_one_pod_and_a_new_node_too() -> None:
    async with ControllerHarness.start() as harness:
        await start_with_nodes(harness, 2)
        await harness.client.create(DAEMONSETS, daemonset())
        await harness.settle()
        assert await list_target_nodes(harness) == ["n0", "n1"]
        await harness.client.create(NODES, node("n2"))
        await harness.settle()
        assert await list_target_nodes(harness) == ["n0", "n1", "n2"]


async def test_the_pod_of_a_removed_node_is_deleted() -> None:
    async with ControllerHarness.start() as harness:
        await start_with_nodes(harness, 2)
        await harness.client.create(DAEMONSETS, daemonset())
        await harness.settle()
        await harness.client.delete(NODES, "n0")
        await harness.settle()
        assert await list_target_nodes(harness) == ["n1"]


async def test_pods_follow_the_node_selector_as_labels_change() -> None:
    async with ControllerHarness.start() as harness:
        await start_with_nodes(harness, 2)
        await harness.client.create(DAEMONSETS, daemonset(pod_spec={"nodeSelector": {"color": "blue"}}))
        await harness.settle()
        assert await list_target_nodes(harness) == []
        await harness.client.patch(NODES, "n1", "", {"metadata": {"labels": {"color": "blue"}}})
        await harness.settle()
        assert await list_target_nodes(harness) == ["n1"]
        await harness.client.patch(NODES, "n1", "", {"metadata": {"labels": {"color": "green"}}})
        await harness.settle()
        assert await list_target_nodes(harness) == []


async def test_a_taint_that_is_not_tolerated_keeps_pods_away_but_only_no_execute_removes_them() -> None:
    async with ControllerHarness.start() as harness:
        await start_with_nodes(harness, 2)
        await harness.client.create(DAEMONSETS, daemonset())
        await harness.settle()
        await harness.client.patch(NODES, "n0", "", {"spec": {"taints": [{"key": "k", "effect": "NoSchedule"}]}})
        await harness.client.patch(NODES, "n1", "", {"spec": {"taints": [{"key": "k", "effect": "NoExecute"}]}})
        await harness.settle()
        assert await list_target_nodes(harness) == ["n0"]
        status = await get_daemonset_status(harness)
        assert (status["desiredNumberScheduled"], status["numberMisscheduled"]) == (0, 1)


async def test_daemons_run_on_unschedulable_and_unready_nodes() -> None:
    async with ControllerHarness.start() as harness:
        taints = [
            {"key": "node.kubernetes.io/unschedulable", "effect": "NoSchedule"},
            {"key": "node.kubernetes.io/not-ready", "effect": "NoExecute"},
        ]
        await harness.client.create(NODES, node("n0", taints=taints))
        await harness.start_controller(DaemonSetController)
        await harness.client.create(DAEMONSETS, daemonset())
        await harness.settle()
        (pod,) = await harness.objects(PODS)
        assert len(pod["spec"]["tolerations"]) == 6


async def test_the_status_counts_nodes_and_their_pods() -> None:
    async with ControllerHarness.start() as harness:
        await start_with_nodes(harness, 3)
        await harness.client.create(DAEMONSETS, daemonset())
        await harness.settle()
        await harness.make_ready(when=lambda pod: get_target_node(pod) != "n2")
        await harness.settle()
        assert await get_daemonset_status(harness) == {
            "currentNumberScheduled": 3,
            "desiredNumberScheduled": 3,
            "numberMisscheduled": 0,
            "numberReady": 2,
            "numberAvailable": 2,
            "numberUnavailable": 1,
            "updatedNumberScheduled": 3,
            "observedGeneration": 1,
        }


async def test_a_rolling_update_keeps_all_but_one_available() -> None:
    async with ControllerHarness.start() as harness:
        await start_with_nodes(harness, 3)
        await harness.client.create(DAEMONSETS, daemonset())
        await harness.settle()
        await harness.make_ready()
        await harness.settle()
        await harness.client.patch(DAEMONSETS, "web", "default", {"spec": {"template": template("web", "web:2")}})
        for replaced in (1, 2, 3):
            await harness.settle()
            assert (await list_images(harness)).count("web:2") == replaced
            await harness.make_ready()
        await harness.settle()
        assert (await get_daemonset_status(harness))["numberAvailable"] == 3


async def test_with_surge_the_old_pod_stays_until_the_new_one_is_ready() -> None:
    async with ControllerHarness.start() as harness:
        await start_with_nodes(harness, 2)
        strategy = {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": 1, "maxUnavailable": 0}}
        await harness.client.create(DAEMONSETS, daemonset(updateStrategy=strategy))
        await harness.settle()
        await harness.make_ready()
        await harness.settle()
        await harness.client.patch(DAEMONSETS, "web", "default", {"spec": {"template": template("web", "web:2")}})
        await harness.settle()
        assert await list_images(harness) == ["web:1", "web:1", "web:2"]
        await harness.make_ready()
        await harness.settle()
        assert await list_images(harness) == ["web:1", "web:2", "web:2"]
        await harness.make_ready()
        await harness.settle()
        assert await list_images(harness) == ["web:2", "web:2"]


async def test_with_on_delete_an_update_waits_for_manual_deletes() -> None:
    async with ControllerHarness.start() as harness:
        await start_with_nodes(harness, 1)
        await harness.client.create(DAEMONSETS, daemonset(updateStrategy={"type": "OnDelete"}))
        await harness.settle()
        await harness.make_ready()
        await harness.client.patch(DAEMONSETS, "web", "default", {"spec": {"template": template("web", "web:2")}})
        await harness.settle()
        assert await list_images(harness) == ["web:1"]
        (pod,) = await harness.objects(PODS)
        await harness.client.delete(PODS, pod["metadata"]["name"], "default")
        await harness.settle()
        assert await list_images(harness) == ["web:2"]


async def test_a_rollback_during_an_update_keeps_pods_of_the_old_revision() -> None:
    async with ControllerHarness.start() as harness:
        await start_with_nodes(harness, 3)
        await harness.client.create(DAEMONSETS, daemonset())
        await harness.settle()
        await harness.make_ready()
        await harness.settle()
        before = {pod["metadata"]["uid"] for pod in await harness.objects(PODS)}
        await harness.client.patch(DAEMONSETS, "web", "default", {"spec": {"template": template("web", "bad:1")}})
        await harness.settle()
        await harness.client.patch(DAEMONSETS, "web", "default", {"spec": {"template": template("web", "web:1")}})
        await harness.settle()
        await harness.make_ready()
        await harness.settle()
        after = {pod["metadata"]["uid"] for pod in await harness.objects(PODS)}
        assert await list_images(harness) == ["web:1"] * 3
        assert len(before & after) == 2
        assert sorted(revision["revision"] for revision in await harness.objects(CONTROLLERREVISIONS)) == [2, 3]


async def test_a_failed_pod_is_replaced_at_once_and_later_ones_with_back_off() -> None:
    async with ControllerHarness.start() as harness:
        await start_with_nodes(harness, 1)
        await harness.client.create(DAEMONSETS, daemonset())
        await harness.settle()

        async def fail_pod() -> str:
            (pod,) = await harness.objects(PODS)
            await harness.client.update_status(PODS, {**pod, "status": {"phase": "Failed"}})
            await harness.settle(0.5)
            (current,) = await harness.objects(PODS)
            return "replaced" if current["metadata"]["uid"] != pod["metadata"]["uid"] else "waits"

        assert await fail_pod() == "replaced"
        assert await fail_pod() == "waits"
        await harness.settle(1.0)
        (pod,) = await harness.objects(PODS)
        assert pod["status"]["phase"] == "Pending"
