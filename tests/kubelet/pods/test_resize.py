"""In-place resize: what the plan does, and what is read from the status after a restart."""

from typing import Any

import pytest
from msgspec.structs import replace

from orchestrator.kubelet.pods import action
from orchestrator.kubelet.pods.observed import ObservedPod
from orchestrator.kubelet.pods.plan import plan_pod
from orchestrator.kubelet.pods.pod import Resources
from orchestrator.kubelet.pods.resize import (
    ResizeCondition,
    ResizeState,
    container_size,
    detect_resize,
    explain_shortfall,
    get_volume_bytes,
    max_container_size,
    pod_requests,
    pod_size,
    resize_event_message,
    restore_resize,
    spec_resources,
    with_granted_resources,
)
from orchestrator.kubelet.runtime.runtime import ContainerSize
from orchestrator.kubelet.status.pod_status import HostInfo, build_pod_status
from tests.kubelet.pod_builders import NOW, SANDBOX, container, manifest, observed, pod, running, view

SMALL = {"requests": {"cpu": "100m", "memory": "64Mi"}, "limits": {"cpu": "200m"}}
LARGE = {"requests": {"cpu": "150m", "memory": "64Mi"}, "limits": {"cpu": "300m"}}


def to_resources(fields: dict[str, Any]) -> Resources:
    return Resources(fields.get("requests"), fields.get("limits"))


def make_resized_pod(**fields: Any) -> tuple[Any, ObservedPod]:
    """A running pod to which the node has granted more than it has."""
    resize = ResizeState({"app": to_resources(LARGE)}, {"app": to_resources(SMALL)})
    return pod(container(resources=LARGE, **fields)), observed(running(), resize=resize)


def test_a_container_without_limits_has_those_of_its_pod() -> None:
    whole = {"requests": {"cpu": "1"}, "limits": {"cpu": "2", "memory": "1Gi"}}
    spec = pod(container(resources=SMALL), container("free"), resources=whole).spec
    own, free = (container_size(spec.resources, spec_container.resources) for spec_container in spec.containers)
    assert own == ContainerSize(200, 100, 1024**3)
    assert free == ContainerSize(2000, 2000, 1024**3)
    assert pod_size(spec, spec_resources(spec)) == ContainerSize(2000, 1000, 1024**3)
    alone = pod(container(resources=SMALL)).spec
    assert pod_size(alone, spec_resources(alone)) is None


def test_a_spec_with_the_same_resources_is_no_resize() -> None:
    old, new = pod(container(resources=SMALL)).spec, pod(container(resources=LARGE)).spec
    assert detect_resize(None, old, old) is None
    resize = detect_resize(None, old, new)
    assert resize is not None
    assert resize.allocated == resize.actuated == spec_resources(old)


def test_a_running_container_is_changed_or_restarted_as_its_policy_says() -> None:
    desired, state = make_resized_pod()
    assert plan_pod(desired, state, NOW).actions == (action.ResizeContainer("app"),)
    desired, state = make_resized_pod(resizePolicy=[{"resourceName": "cpu", "restartPolicy": "RestartContainer"}])
    [step] = plan_pod(desired, state, NOW).actions
    assert isinstance(step, action.StopContainer)
    assert step.message == "Container app resize requires restart"
    desired, state = make_resized_pod(resizePolicy=[{"resourceName": "memory", "restartPolicy": "RestartContainer"}])
    assert plan_pod(desired, state, NOW).actions == (action.ResizeContainer("app"),)


def test_a_failed_change_waits() -> None:
    desired, state = make_resized_pod()
    assert state.resize is not None
    state.resize.retry_at = NOW + 5
    plan = plan_pod(desired, state, NOW)
    assert (plan.actions, plan.wake_at) == ((), NOW + 5)


def test_the_status_tells_what_containers_have_and_a_new_kubelet_reads_it() -> None:
    desired, state = make_resized_pod()
    [status] = build_pod_status(desired, state, HostInfo("192.0.2.1", "simulated"), NOW)["containerStatuses"]
    assert status["resources"] == SMALL
    assert status["allocatedResources"] == LARGE["requests"]
    stored = manifest(container(resources=LARGE))
    stored["status"] = {"containerStatuses": [status]}
    restored = restore_resize(view(stored))
    assert restored is not None
    assert restored.actuated == {"app": to_resources(SMALL)}
    stored["status"]["containerStatuses"][0] |= {"resources": LARGE}
    assert restore_resize(view(stored)) is None


def test_a_container_that_starts_gets_what_was_granted() -> None:
    obj = manifest(container(resources=LARGE))
    resize = ResizeState({"app": to_resources(SMALL)}, {"app": to_resources(SMALL)})
    granted, new = with_granted_resources(view(obj), obj, resize)
    assert granted.spec.containers[0].resources == to_resources(SMALL)
    assert new["spec"]["containers"][0]["resources"] == SMALL


def cpu_resources(cpu: str) -> dict[str, Any]:
    return {"requests": {"cpu": cpu}, "limits": {"cpu": cpu}}


def test_a_pod_grows_before_its_containers_and_shrinks_after_them() -> None:
    """A container without limits has those of the pod, so it is changed too."""
    old, new = (pod(container(resources=SMALL), container("free"), resources=cpu_resources(cpu)) for cpu in ("1", "2"))
    resize = ResizeState(spec_resources(new.spec), spec_resources(old.spec))
    state = observed(running(), running("free"), resize=resize)
    assert plan_pod(new, state, NOW).actions == (
        action.ResizePod(grow=True),
        action.ResizeContainer("free"),
        action.ResizePod(grow=False),
    )
    assert max_container_size(ContainerSize(1000, 500, 0), ContainerSize(900, 600, 64)) == ContainerSize(1000, 600, 0)


def test_the_status_tells_what_the_pod_has_and_a_new_kubelet_reads_it() -> None:
    stored = manifest(container(resources=SMALL), container("free"), resources=cpu_resources("2"))
    desired = view(stored)
    old = spec_resources(pod(container(resources=SMALL), container("free"), resources=cpu_resources("1")).spec)
    state = observed(running(), running("free"), resize=ResizeState(spec_resources(desired.spec), old))
    status = build_pod_status(desired, state, HostInfo("192.0.2.1", "simulated"), NOW)
    assert status["resources"] == cpu_resources("1")
    assert status["allocatedResources"] == {"cpu": "2"}
    assert [container_status["resources"] for container_status in status["containerStatuses"]] == [SMALL, {}]
    restored = restore_resize(view({**stored, "status": status}))
    assert restored is not None
    assert restored.actuated == old
    state.resize = None
    status = build_pod_status(desired, state, HostInfo("192.0.2.1", "simulated"), NOW)
    assert status["resources"] == cpu_resources("2")
    assert restore_resize(view({**stored, "status": status})) is None


def test_a_node_grants_what_it_has_left() -> None:
    first = container("first", resources={"requests": {"cpu": "2"}})
    sidecar = container("beside", restartPolicy="Always", resources={"requests": {"cpu": "50m"}})
    spec = pod(container(resources=SMALL), initContainers=[first, sidecar]).spec
    requests = pod_requests(spec, spec_resources(spec))
    assert requests == {"cpu": 2000, "memory": 64 * 2**20}
    allocatable = {"cpu": "3", "memory": "1Gi"}
    assert explain_shortfall(requests, {"cpu": 1000, "memory": 0}, allocatable) == ""
    message = "Node didn't have enough resource: cpu, requested: 2000, used: 1001, capacity: 3000"
    assert explain_shortfall(requests, {"cpu": 1001, "memory": 0}, allocatable) == message


def build_pod_with_cache(size_limit: str | None, *memory_limits: str | None) -> dict[str, Any]:
    containers = [
        container(f"c{number}", resources={"limits": {"memory": limit}} if limit else {})
        for number, limit in enumerate(memory_limits)
    ]
    return manifest(*containers, volumes=[{"name": "cache", "emptyDir": {"medium": "Memory", "sizeLimit": size_limit}}])


@pytest.mark.parametrize(
    ("size_limit", "memory_limits", "size"),
    [("10", ["20"], 10), ("90", ["20", "30"], 50), ("0", ["20"], 20), ("90", ["20", None], 90), (None, [None], 0)],
)
def test_a_volume_in_memory_is_at_most_as_large_as_its_pod(size_limit, memory_limits, size) -> None:
    spec = view(build_pod_with_cache(size_limit, *memory_limits)).spec
    assert get_volume_bytes(spec_resources(spec), "cache") == size


def test_a_new_size_limit_resizes_only_the_volume() -> None:
    old, new = (view(build_pod_with_cache(size_limit, "90")) for size_limit in ("10", "20"))
    resize = detect_resize(None, old.spec, new.spec)
    assert resize is not None
    resize.allocated = spec_resources(new.spec)
    assert plan_pod(new, observed(running("c0"), resize=resize), NOW).actions == (action.ResizeVolume("cache"),)


@pytest.mark.parametrize(("generation", "actions"), [(1, ()), (2, (action.ResizeVolume("cache"),))])
def test_a_new_kubelet_applies_the_volume_sizes_of_a_changed_pod_again(generation, actions) -> None:
    stored = build_pod_with_cache("10", "90")
    stored["metadata"]["generation"] = generation
    state = observed(running("c0"), resize=restore_resize(view(stored)))
    assert plan_pod(view(stored), state, NOW).actions == actions


def test_a_failed_resize_of_a_volume_waits_and_an_unchanged_volume_does_not():
    old, new = (view(build_pod_with_cache(size_limit, "90")) for size_limit in ("10", "20"))
    for actuated, wake_at in ((old, NOW + 5), (new, None)):
        resize = ResizeState(spec_resources(new.spec), spec_resources(actuated.spec), retry_at=NOW + 5)
        plan = plan_pod(new, observed(running("c0"), resize=resize), NOW)
        assert (plan.actions, plan.wake_at) == ((), wake_at)


def test_only_volumes_in_memory_have_a_size_and_containers_inherit_no_huge_pages():
    volumes = [
        {"name": "memory", "emptyDir": {"medium": "Memory"}},
        {"name": "disk", "emptyDir": {}},
        {"name": "other"},
    ]
    whole = {"limits": {"hugepages-2Mi": "2Mi"}}
    sizes = spec_resources(pod(container(resources={"limits": {"memory": "9"}}), volumes=volumes, resources=whole).spec)
    assert [get_volume_bytes(sizes, volume["name"]) for volume in volumes] == [9, 0, 0]
    assert sizes["app"].limits == {"memory": "9"}


def test_another_change_of_the_spec_keeps_an_unfinished_resize():
    desired, state = make_resized_pod()
    assert detect_resize(state.resize, desired.spec, desired.spec) is state.resize


def test_a_new_kubelet_reads_the_conditions_of_an_unfinished_resize():
    desired, state = make_resized_pod()
    conditions = ResizeCondition("Deferred", "no room", 3, NOW - 5), ResizeCondition("", "", 2, NOW - 9)
    state.resize.pending, state.resize.progress = conditions
    status = build_pod_status(desired, state, HostInfo("192.0.2.1", "simulated"), NOW)
    restored = restore_resize(view(manifest(container(resources=LARGE)) | {"status": status}))
    assert (restored.pending, restored.progress) == conditions


def test_a_sandbox_that_starts_gets_what_was_granted():
    obj, resize = manifest(resources=LARGE), ResizeState(spec_resources(pod(resources=SMALL).spec), {})
    assert with_granted_resources(view(obj), obj, resize)[1]["spec"]["resources"] == SMALL


def test_an_overcommitted_resource_does_not_defer_a_pod_that_requests_none_of_it():
    assert explain_shortfall({"cpu": 1, "memory": 0}, {"cpu": 0, "memory": 9}, {"cpu": "1", "memory": "1"}) == ""


def test_a_new_image_is_not_delayed_by_a_resize():
    [step] = plan_pod(*make_resized_pod(image="new"), NOW).actions
    assert isinstance(step, action.StopContainer)


@pytest.mark.parametrize("sandbox", [None, replace(SANDBOX, ready=False)])
def test_a_sandbox_that_is_gone_is_not_resized(sandbox):
    old, new = pod(resources=SMALL), pod(resources=LARGE)
    state = observed(sandbox=sandbox, resize=ResizeState(spec_resources(new.spec), spec_resources(old.spec)))
    assert action.ResizePod(grow=True) not in plan_pod(new, state, NOW).actions


def test_an_event_has_the_sizes_that_the_spec_asks_for():
    message = resize_event_message("Started", pod(container(resources={"limits": {"cpu": "1"}})), 2)
    assert message == 'Started: {"containers":[{"name":"app","resources":{"limits":{"cpu":"1"}}}],"generation":2}'
