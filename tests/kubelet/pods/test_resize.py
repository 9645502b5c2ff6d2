"""In-place resize: what the plan does, and what is read from the status after a restart."""

from __future__ import annotations

from typing import Any

from orchestrator.kubelet.pods import action
from orchestrator.kubelet.pods.observed import ObservedPod
from orchestrator.kubelet.pods.plan import plan_pod
from orchestrator.kubelet.pods.pod import Resources
from orchestrator.kubelet.pods.resize import (
    ResizeState,
    container_size,
    detect_resize,
    explain_shortfall,
    max_size,
    pod_requests,
    pod_size,
    restore_resize,
    spec_resources,
    with_granted_resources,
)
from orchestrator.kubelet.runtime.runtime import ContainerSize
from orchestrator.kubelet.status.pod_status import HostInfo, pod_status
from tests.kubelet.pod_builders import NOW, container, manifest, observed, pod, running, view

SMALL = {"requests": {"cpu": "100m", "memory": "64Mi"}, "limits": {"cpu": "200m"}}
LARGE = {"requests": {"cpu": "150m", "memory": "64Mi"}, "limits": {"cpu": "300m"}}


def resources(of: dict[str, Any]) -> Resources:
    return Resources(of.get("requests"), of.get("limits"))


def resized(**fields: Any) -> tuple[Any, ObservedPod]:
    """A running pod to which the node has granted more than it has."""
    resize = ResizeState({"app": resources(LARGE)}, {"app": resources(SMALL)})
    return pod(container(resources=LARGE, **fields)), observed(running(), resize=resize)


def test_a_container_without_limits_has_those_of_its_pod() -> None:
    whole = {"requests": {"cpu": "1"}, "limits": {"cpu": "2", "memory": "1Gi"}}
    spec = pod(container(resources=SMALL), container("free"), resources=whole).spec
    own, free = (container_size(spec.resources, one.resources) for one in spec.containers)
    assert own == ContainerSize(200, 100, 1024**3)
    assert free == ContainerSize(2000, 2000, 1024**3)
    assert pod_size(spec, spec_resources(spec)) == ContainerSize(2000, 1000, 1024**3)
    alone = pod(container(resources=SMALL)).spec
    assert pod_size(alone, spec_resources(alone)) is None


def test_a_spec_with_the_same_resources_is_no_resize() -> None:
    old, new = pod(container(resources=SMALL)).spec, pod(container(resources=LARGE)).spec
    assert detect_resize(None, old, old) is None
    found = detect_resize(None, old, new)
    assert found is not None
    assert found.allocated == found.actuated == spec_resources(old)


def test_a_running_container_is_changed_or_restarted_as_its_policy_says() -> None:
    wanted, seen = resized()
    assert plan_pod(wanted, seen, NOW).actions == (action.ResizeContainer("app"),)
    wanted, seen = resized(resizePolicy=[{"resourceName": "cpu", "restartPolicy": "RestartContainer"}])
    [step] = plan_pod(wanted, seen, NOW).actions
    assert isinstance(step, action.StopContainer)
    assert step.message == "Container app resize requires restart"
    wanted, seen = resized(resizePolicy=[{"resourceName": "memory", "restartPolicy": "RestartContainer"}])
    assert plan_pod(wanted, seen, NOW).actions == (action.ResizeContainer("app"),)


def test_a_failed_change_waits() -> None:
    wanted, seen = resized()
    assert seen.resize is not None
    seen.resize.retry_at = NOW + 5
    plan = plan_pod(wanted, seen, NOW)
    assert (plan.actions, plan.wake_at) == ((), NOW + 5)


def test_the_status_tells_what_containers_have_and_a_new_kubelet_reads_it() -> None:
    wanted, seen = resized()
    [status] = pod_status(wanted, seen, HostInfo("192.0.2.1", "simulated"), NOW)["containerStatuses"]
    assert status["resources"] == SMALL
    assert status["allocatedResources"] == LARGE["requests"]
    stored = manifest(container(resources=LARGE))
    stored["status"] = {"containerStatuses": [status]}
    found = restore_resize(view(stored))
    assert found is not None
    assert found.actuated == {"app": resources(SMALL)}
    stored["status"]["containerStatuses"][0] |= {"resources": LARGE}
    assert restore_resize(view(stored)) is None


def test_a_container_that_starts_gets_what_was_granted() -> None:
    obj = manifest(container(resources=LARGE))
    resize = ResizeState({"app": resources(SMALL)}, {"app": resources(SMALL)})
    found, new = with_granted_resources(view(obj), obj, resize)
    assert found.spec.containers[0].resources == resources(SMALL)
    assert new["spec"]["containers"][0]["resources"] == SMALL


def whole(cpu: str) -> dict[str, Any]:
    return {"requests": {"cpu": cpu}, "limits": {"cpu": cpu}}


def test_a_pod_grows_before_its_containers_and_shrinks_after_them() -> None:
    """A container without limits has those of the pod, so it is changed too."""
    old, new = (pod(container(resources=SMALL), container("free"), resources=whole(cpu)) for cpu in ("1", "2"))
    resize = ResizeState(spec_resources(new.spec), spec_resources(old.spec))
    seen = observed(running(), running("free"), resize=resize)
    assert plan_pod(new, seen, NOW).actions == (
        action.ResizePod(grow=True),
        action.ResizeContainer("free"),
        action.ResizePod(grow=False),
    )
    assert max_size(ContainerSize(1000, 500, 0), ContainerSize(900, 600, 64)) == ContainerSize(1000, 600, 0)


def test_the_status_tells_what_the_pod_has_and_a_new_kubelet_reads_it() -> None:
    stored = manifest(container(resources=SMALL), container("free"), resources=whole("2"))
    wanted = view(stored)
    old = spec_resources(pod(container(resources=SMALL), container("free"), resources=whole("1")).spec)
    seen = observed(running(), running("free"), resize=ResizeState(spec_resources(wanted.spec), old))
    status = pod_status(wanted, seen, HostInfo("192.0.2.1", "simulated"), NOW)
    assert status["resources"] == whole("1")
    assert status["allocatedResources"] == {"cpu": "2"}
    assert [one["resources"] for one in status["containerStatuses"]] == [SMALL, {}]
    found = restore_resize(view({**stored, "status": status}))
    assert found is not None
    assert found.actuated == old
    seen.resize = None
    status = pod_status(wanted, seen, HostInfo("192.0.2.1", "simulated"), NOW)
    assert status["resources"] == whole("2")
    assert restore_resize(view({**stored, "status": status})) is None


def test_a_node_grants_what_it_has_left() -> None:
    first = container("first", resources={"requests": {"cpu": "2"}})
    sidecar = container("beside", restartPolicy="Always", resources={"requests": {"cpu": "50m"}})
    spec = pod(container(resources=SMALL), initContainers=[first, sidecar]).spec
    asked = pod_requests(spec, spec_resources(spec))
    assert asked == {"cpu": 2000, "memory": 64 * 2**20}
    allocatable = {"cpu": "3", "memory": "1Gi"}
    assert explain_shortfall(asked, {"cpu": 1000, "memory": 0}, allocatable) == ""
    why = "Node didn't have enough resource: cpu, requested: 2000, used: 1001, capacity: 3000"
    assert explain_shortfall(asked, {"cpu": 1001, "memory": 0}, allocatable) == why
