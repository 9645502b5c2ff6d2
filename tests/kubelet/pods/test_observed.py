"""What follows from the runtime's report and the kubelet's notes on a pod."""

import pytest
from msgspec.structs import replace

from orchestrator.kubelet.pods.observed import ContainerState
from orchestrator.kubelet.probes.schedule import ProbingState
from orchestrator.kubelet.runtime.runtime import RuntimePod
from tests.kubelet.pod_builders import NOW, SANDBOX, UID, container, exited, observed, pod, running


@pytest.mark.parametrize("probe", ["startupProbe", "readinessProbe"])
def test_a_container_is_ready_only_after_its_probe_has_passed(probe):
    [app] = pod(container(**{probe: {}})).spec.containers
    results = (None, ProbingState((), False, False), ProbingState((), True, True))
    notes = [{}, *({"app": ContainerState(probing=result)} for result in results)]
    assert [observed(running(), container_states=each).is_ready(app) for each in notes] == [False, False, False, True]


def test_a_pod_without_an_address_has_the_address_of_its_node():
    sandboxes = (None, replace(SANDBOX, ip=""), SANDBOX)
    assert [observed(sandbox=sandbox).get_ip("node") for sandbox in sandboxes] == ["node", "node", "10.64.0.1"]


@pytest.mark.parametrize(("next_attempt", "old"), [(0, [0]), (2, [0, 1])])
def test_attempts_before_the_last_two_or_before_a_restart_of_all_containers_are_old(next_attempt, old):
    state = observed(container_states={"app": ContainerState(next_attempt=next_attempt)})
    state.update_from_runtime(
        RuntimePod(UID, "default", "web", SANDBOX, (exited(), exited(attempt=1), running(attempt=2)))
    )
    assert [each.attempt for each in state.old_containers] == old


@pytest.mark.parametrize("containers", [[], [exited()]])
def test_a_container_that_does_not_run_is_not_ready(containers):
    assert not observed(*containers).is_ready(pod().spec.containers[0])


@pytest.mark.parametrize(
    ("notes", "created_at", "expected"),
    [(ContainerState(), NOW, True), (ContainerState(attempt=1, sandbox_id="sandbox"), NOW - 9, False)],
)
def test_without_notes_on_an_attempt_its_age_tells_its_sandbox(notes, created_at, expected):
    assert observed(exited(at=created_at), container_states={"app": notes}).is_in_current_sandbox("app") is expected


def test_lost_attempts_are_forgotten_one_at_a_time():
    state = observed(lost_containers=(exited(), exited(attempt=1)))
    state.forget_lost_container("app-0")
    assert (state.is_lost("app-0"), state.is_lost("app-1")) == (False, True)
