"""Which in-place resizes a node grants, and how it applies them. Each container uses 16 MiB."""

import pytest

from orchestrator.client.kinds import PODS
from tests.kubelet.pod_builders import container
from tests.kubelet.pods.harness import RecordingVolumes

COMPLETED, FAILED = "ResizeStarted ResizeCompleted", "ResizeStarted ResizeError"


def size(cpu, mebibytes=0):
    return {
        "requests": {"cpu": str(cpu)},
        "limits": {"cpu": str(cpu)} | ({"memory": f"{mebibytes}Mi"} if mebibytes else {}),
    }


def app(*amounts, **fields):
    return container(resources=size(*amounts), **fields)


async def read_conditions(node, name="web"):
    conditions = (await node.read_status(name))["conditions"]
    return {entry["type"]: entry.get("reason") for entry in conditions if "Resize" in entry["type"]}


@pytest.mark.parametrize(
    ("old", "new", "calls", "events"),
    [
        ((1, 0), (4, 0), "0 resize app 4000m/0Mi", COMPLETED),
        ((1, 64), (1, 17), "0 resize app 1000m/17Mi", COMPLETED),
        ((2, 16), (1, 16), "0 resize app 1000m/16Mi", COMPLETED),
        ((1, 64), (1, 16), "", FAILED),
        ((1, 0), (1, 16), "", FAILED),
    ],
)
async def test_a_container_is_resized_unless_its_memory_limit_drops_to_its_usage(node, old, new, calls, events):
    await node.create(name="neighbor")
    await node.run(app(*old), container("other"))
    await node.edit(containers=[app(*new), container("other")])
    assert (await node.watch(11), node.events.take_reasons()) == (calls, events)
    assert await read_conditions(node) == ({} if calls else {"PodResizeInProgress": "Error"})


@pytest.mark.parametrize(
    ("old", "new", "calls", "events"),
    [
        ((1, 0), (2, 0), "0 resize pod 2000m/0Mi, 0 resize pod 2000m/0Mi", COMPLETED),
        ((2, 0), (1, 0), "0 resize pod 1000m/0Mi", COMPLETED),
        ((1, 64), (2, 33), "0 resize pod 2000m/64Mi, 0 resize pod 2000m/33Mi", COMPLETED),
        ((1, 64), (2, 32), "0 resize pod 2000m/64Mi", FAILED),
        ((2, 32), (1, 32), "0 resize pod 1000m/32Mi", COMPLETED),
    ],
)
async def test_a_pod_is_resized_unless_its_memory_limit_drops_to_its_usage(node, old, new, calls, events):
    await node.run(app("100m", 20), app("100m", 20, name="other"), resources=size(*old))
    await node.edit(resources=size(*new))
    assert (await node.watch(5), node.events.take_reasons()) == (calls, events)


async def test_a_pod_shrinks_only_after_the_retry_of_its_container(node):
    await node.run(resources=size(1, 64))
    node.runtime.refused = {"resize_container"}
    await node.edit(resources=size(2, 32))
    assert await node.watch(5) == "0 resize pod 2000m/64Mi, 0 resize app 2000m/32Mi"
    node.runtime.refused = set()
    assert await node.watch(6) == "5 resize pod 2000m/64Mi, 5 resize app 2000m/32Mi, 5 resize pod 2000m/32Mi"
    assert node.events.take_reasons() == "ResizeStarted ResizeError ResizeCompleted"


@pytest.mark.parametrize("target", ["app", "pod"])
async def test_a_size_that_is_granted_during_a_resize_is_applied_too(node, target):
    def build_spec(cpu):
        return {"containers": [app(cpu)]} if target == "app" else {"containers": [app(1)], "resources": size(cpu)}

    await node.run(**build_spec(3))
    node.runtime.delays = {"resize_pod": 3, "resize_container": 3}
    await node.edit(**build_spec(2))
    await node.watch(2)
    assert await read_conditions(node) == {"PodResizeInProgress": None}
    await node.edit(**build_spec(1))
    assert (await node.watch(5), await read_conditions(node)) == (f"1 resize {target} 1000m/0Mi", {})


async def test_each_deferred_resize_is_reported_once_and_can_be_taken_back(node):
    await node.create(app(2), name="neighbor")
    await node.run(app(1))
    for cpu in (3, 4):
        await node.edit(containers=[app(cpu)])
        assert (await node.watch(21), node.events.take_reasons()) == ("", "ResizeDeferred")
        assert await read_conditions(node) == {"PodResizePending": "Deferred"}
    await node.edit(containers=[app(1)])
    assert (await node.watch(1), node.events.take_reasons(), await read_conditions(node)) == ("", "", {})


async def test_freed_resources_go_to_the_resize_with_the_highest_priority(node):
    await node.run(app(2, image="once"), name="completed", restartPolicy="Never")
    await node.create(app(2), name="neighbor")
    for priority, name in enumerate(("low", "high")):
        await node.run(app(1), name=name, priority=priority, activeDeadlineSeconds=999)
        await node.edit(name, containers=[app(3)])
    await node.watch(1)
    await node.client.delete(PODS, "neighbor", "default")
    await node.watch(21)
    assert [await read_conditions(node, name) for name in ("low", "high")] == [{"PodResizePending": "Deferred"}, {}]


@pytest.mark.parametrize(("others", "events"), [([], ""), ([container("other")], COMPLETED)])
async def test_a_completed_container_is_not_resized(node, others, events):
    await node.run(app(1, image="once"), *others, restartPolicy="Never")
    await node.edit(containers=[app(2, image="once"), *others])
    assert (await node.watch(1), node.events.take_reasons()) == ("", events)


@pytest.mark.parametrize(
    ("policy", "calls"),
    [("NotRequired", "0 resize app 2000m/0Mi"), ("RestartContainer", "0 stop app.0, 0 start app.1")],
)
async def test_a_resize_restarts_a_container_once_if_its_policy_says_so(node, policy, calls):
    policies = [{"resourceName": "cpu", "restartPolicy": policy}]
    await node.run(app(1, resizePolicy=policies))
    await node.edit(containers=[app(2, resizePolicy=policies)])
    assert (await node.watch(5), await read_conditions(node)) == (calls, {})


async def test_a_new_sandbox_has_the_granted_size_and_needs_no_resize(node):
    await node.run(app(1), resources=size(3))
    node.runtime.refused = {"resize_pod"}
    await node.edit(resources=size(2))
    await node.watch(1)
    node.runtime.power_off()
    node.runtime.notify_all_pods()
    assert (await node.watch(11), await read_conditions(node)) == ("0 stop sandbox, 0 sandbox, 0 start app.1", {})


@pytest.mark.parametrize("has_run", [False, True])
async def test_the_resize_of_a_pod_without_a_sandbox_completes_at_once(node, has_run):
    node.runtime.refused = set() if has_run else {"create_sandbox"}
    await node.run(resources=size(1))
    node.runtime.refused = {"create_sandbox"}
    node.runtime.power_off()
    node.runtime.notify_all_pods()
    await node.watch(0.5)
    await node.edit(resources=size(2))
    await node.watch(0.5)
    assert node.events.take_reasons().endswith(COMPLETED)


@pytest.mark.parametrize(
    ("image", "spec", "calls", "is_granted"),
    [
        ("nginx", {}, "0 resize app 2000m/0Mi", True),
        ("once", {}, "", True),
        ("once", {"activeDeadlineSeconds": 1}, "0 stop other.0, 0 stop sandbox", False),
    ],
)
async def test_a_new_kubelet_finds_the_resize_that_it_has_missed(node, image, spec, calls, is_granted):
    await node.run(app(1, image=image), container("other"), restartPolicy="Never")
    await node.restart_kubelet(containers=[app(2, image=image), container("other")], **spec)
    assert (await node.watch(2), await read_conditions(node)) == (calls, {})
    assert ("ResizeStarted" in node.events.take_reasons()) is is_granted


@pytest.mark.parametrize(
    ("limit", "memory", "calls", "events"),
    [("9Mi", 64, ["resize cache 9Mi"], COMPLETED), ("4Mi", 64, ["resize cache 4Mi"], FAILED), ("9Mi", 16, [], FAILED)],
)
async def test_a_volume_in_memory_is_resized_after_its_containers(idle_node, limit, memory, calls, events):
    def build_volumes(limit):
        return [{"name": "cache", "emptyDir": {"medium": "Memory", "sizeLimit": limit}}]

    await idle_node.boot(volumes := RecordingVolumes())
    await idle_node.run(app(1, 64), volumes=build_volumes("8Mi"))
    await idle_node.edit(containers=[app(1, memory)], volumes=build_volumes(limit))
    await idle_node.watch(1)
    assert (volumes.calls, idle_node.events.take_reasons()) == (calls, events)
