"""The pod status computed from the observed state."""

from typing import Any

from msgspec.structs import replace

from orchestrator.kubelet.pods.backoff import Backoff
from orchestrator.kubelet.pods.observed import ContainerState, ObservedPod, StartFailure, TerminationVerdict
from orchestrator.kubelet.pods.pod import Pod, Resources
from orchestrator.kubelet.pods.resize import ResizeState
from orchestrator.kubelet.probes.schedule import initial_probing_state
from orchestrator.kubelet.status.pod_status import HostInfo, build_pod_status
from tests.kubelet.pod_builders import NOW, SANDBOX, container, deleted, exited, manifest, observed, pod, running, view

HOST = HostInfo("192.0.2.1", "simulated")


def compute_status(desired_pod: Pod, observed_pod: ObservedPod, now: float = NOW) -> dict[str, Any]:
    return build_pod_status(desired_pod, observed_pod, HOST, now)


def find_condition(status: dict[str, Any], kind: str) -> dict[str, Any]:
    return next(condition for condition in status["conditions"] if condition["type"] == kind)


def test_a_running_pod_is_ready_and_has_its_addresses() -> None:
    status = compute_status(pod(), observed(running()))
    assert status["phase"] == "Running"
    assert {condition["type"]: condition["status"] for condition in status["conditions"]} == {
        "PodReadyToStartContainers": "True",
        "Initialized": "True",
        "Ready": "True",
        "ContainersReady": "True",
        "PodScheduled": "True",
    }
    assert (status["podIP"], status["podIPs"]) == ("10.64.0.1", [{"ip": "10.64.0.1"}])
    assert (status["hostIP"], status["hostIPs"]) == ("192.0.2.1", [{"ip": "192.0.2.1"}])
    assert (status["startTime"], status["observedGeneration"]) == ("2027-01-15T08:00:00Z", 1)
    assert status["containerStatuses"] == [
        {
            "name": "app",
            "state": {"running": {"startedAt": "2027-01-15T08:00:00Z"}},
            "lastState": {},
            "ready": True,
            "restartCount": 0,
            "image": "nginx:1",
            "imageID": "sha",
            "containerID": "simulated://app-0",
            "started": True,
            "resources": {},
        }
    ]


def test_a_pod_without_containers_is_pending_and_has_a_waiting_reason() -> None:
    status = compute_status(pod(), observed())
    assert status["phase"] == "Pending"
    assert status["containerStatuses"][0]["state"] == {"waiting": {"reason": "ContainerCreating"}}
    assert find_condition(status, "Ready")["message"] == "containers with unready status: [app]"


def test_containers_wait_for_init_containers() -> None:
    status = compute_status(pod(initContainers=[container("init")]), observed(running("init")))
    assert status["phase"] == "Pending"
    assert status["containerStatuses"][0]["state"] == {"waiting": {"reason": "PodInitializing"}}
    assert find_condition(status, "Initialized")["reason"] == "ContainersNotInitialized"


def test_a_transition_time_changes_only_with_the_status_of_its_condition() -> None:
    obj = manifest()
    obj["status"] = compute_status(view(obj), observed(running()))
    later = compute_status(view(obj), observed(running()), NOW + 100)
    assert later == obj["status"]
    unready = compute_status(view(obj), observed(exited()), NOW + 100)
    assert find_condition(unready, "Ready")["lastTransitionTime"] == "2027-01-15T08:01:40Z"
    assert find_condition(unready, "PodScheduled")["lastTransitionTime"] == "2027-01-15T08:00:00Z"


def test_a_sandbox_that_was_replaced_between_two_reports_has_a_new_transition_time() -> None:
    obj = manifest()
    obj["status"] = compute_status(view(obj), observed(running()))
    replaced = observed(running(attempt=1), sandbox=replace(SANDBOX, attempt=1, created_at=NOW + 90))
    for now in (NOW + 100, NOW + 200):
        obj["status"] = compute_status(view(obj), replaced, now)
        condition = find_condition(obj["status"], "PodReadyToStartContainers")
        assert (condition["status"], condition["lastTransitionTime"]) == ("True", "2027-01-15T08:01:30Z")


def test_a_container_in_its_back_off_is_waiting_and_its_exit_is_the_last_state() -> None:
    observed_pod = observed(exited(attempt=1), container_states={"app": ContainerState(backoff=Backoff(10.0, NOW - 1))})
    container_status = compute_status(pod(), observed_pod)["containerStatuses"][0]
    assert container_status["state"]["waiting"]["reason"] == "CrashLoopBackOff"
    assert container_status["state"]["waiting"]["message"].startswith(
        "back-off 10s restarting failed container=app pod=web_default("
    )
    assert container_status["lastState"]["terminated"]["exitCode"] == 1
    assert container_status["restartCount"] == 1


def test_a_failed_pull_shows_its_error_and_then_its_back_off() -> None:
    failure = StartFailure("ErrImagePull", "no such image", NOW, "ImagePullBackOff", NOW + 10)
    observed_pod = observed(container_states={"app": ContainerState(failure=failure)})
    first, later = (compute_status(pod(), observed_pod, now)["containerStatuses"][0] for now in (NOW, NOW + 2))
    assert first["state"]["waiting"] == {"reason": "ErrImagePull", "message": "no such image"}
    assert later["state"]["waiting"] == {
        "reason": "ImagePullBackOff",
        "message": f'Back-off pulling image "{later["image"]}": ErrImagePull: no such image',
    }


def test_a_pod_that_never_restarts_succeeds_or_fails_with_its_containers() -> None:
    done = compute_status(pod(restartPolicy="Never"), observed(exited(code=0)))
    assert (done["phase"], find_condition(done, "Ready")["reason"]) == ("Succeeded", "PodCompleted")
    failed = compute_status(pod(restartPolicy="Never"), observed(exited(code=3)))
    assert (failed["phase"], find_condition(failed, "Ready")["reason"]) == ("Failed", "PodFailed")
    assert failed["containerStatuses"][0]["state"]["terminated"]["exitCode"] == 3


def test_a_pod_that_the_kubelet_ended_is_failed_with_its_reason() -> None:
    status = compute_status(
        pod(), observed(exited(code=137), verdict=TerminationVerdict("DeadlineExceeded", "too long"))
    )
    assert (status["phase"], status["reason"], status["message"]) == ("Failed", "DeadlineExceeded", "too long")


def test_a_readiness_probe_that_has_not_passed_keeps_the_pod_unready() -> None:
    desired_pod = pod(container(readinessProbe={"tcpSocket": {"port": 80}}))
    probing = initial_probing_state(desired_pod.spec.containers[0], NOW)
    status = compute_status(desired_pod, observed(running(), container_states={"app": ContainerState(probing=probing)}))
    assert (status["phase"], find_condition(status, "Ready")["status"]) == ("Running", "False")
    assert status["containerStatuses"][0]["started"] is True


def test_a_readiness_gate_affects_ready_but_not_containers_ready() -> None:
    desired_pod = pod(readinessGates=[{"conditionType": "example.com/gate"}])
    status = compute_status(desired_pod, observed(running()))
    assert find_condition(status, "ContainersReady")["status"] == "True"
    assert find_condition(status, "Ready")["reason"] == "ReadinessGatesNotReady"


def test_conditions_of_other_components_are_kept() -> None:
    obj = manifest()
    gate = {"type": "example.com/gate", "status": "True"}
    obj["status"]["conditions"] = [{"type": "PodScheduled", "status": "True"}, gate]
    assert gate in compute_status(view(obj), observed(running()))["conditions"]


def test_a_deleted_pod_has_a_final_phase_once_its_containers_have_ended() -> None:
    obj = deleted(manifest())
    obj["status"]["phase"] = "Running"
    observed_pod = observed(exited(code=0), terminating_since=NOW)
    assert compute_status(view(obj), observed_pod)["phase"] == "Succeeded"


def test_a_restarted_container_shows_the_exit_of_the_previous_attempt() -> None:
    container_status = compute_status(pod(), observed(exited(code=7), running(attempt=1)))["containerStatuses"][0]
    assert container_status["lastState"]["terminated"]["exitCode"] == 7
    assert (container_status["restartCount"], container_status["ready"]) == (1, True)


def test_a_pod_of_a_node_with_two_addresses_has_two_as_well() -> None:
    host = HostInfo("192.0.2.1", "simulated", "fd00::1")
    observed_pod = observed(running())
    assert observed_pod.sandbox is not None
    status = build_pod_status(
        pod(), replace(observed_pod, sandbox=replace(observed_pod.sandbox, ipv6="fd00::9")), host, NOW
    )
    assert (status["podIP"], status["podIPs"]) == ("10.64.0.1", [{"ip": "10.64.0.1"}, {"ip": "fd00::9"}])
    assert status["hostIPs"] == [{"ip": "192.0.2.1"}, {"ip": "fd00::1"}]
    ended = view({**manifest(), "status": status})
    assert build_pod_status(ended, observed(exited(), sandbox=None), host, NOW)["podIPs"] == status["podIPs"]
    assert build_pod_status(pod(hostNetwork=True), observed_pod, host, NOW)["podIPs"] == status["hostIPs"]


def test_a_real_node_reports_the_sum_of_the_granted_requests():
    host, requests = replace(HOST, reports_total_requests=True), {"requests": {"cpu": "100m"}}
    sidecar = container("sidecar", restartPolicy="Always", resources=requests)
    sized = pod(container(resources=requests), initContainers=[sidecar], overhead={"memory": "1Mi"})
    assert build_pod_status(sized, observed(), host, NOW)["allocatedResources"] == {"cpu": "200m", "memory": "1Mi"}
    resize = ResizeState(dict.fromkeys(("app", "sidecar"), Resources({"cpu": "1"})), {})
    assert build_pod_status(sized, observed(resize=resize), host, NOW)["allocatedResources"]["cpu"] == "2"
    assert "allocatedResources" not in build_pod_status(pod(), observed(), host, NOW)


def test_a_pod_that_is_deleted_before_its_first_status_reports_ended_containers():
    status = compute_status(view(deleted(manifest())), observed(sandbox=None, terminating_since=NOW))
    assert (status["phase"], status["containerStatuses"][0]["state"]["terminated"]["exitCode"]) == ("Failed", 137)
