"""Whether ended containers are restarted, and how often they were."""

from typing import Any

import pytest

from orchestrator.kubelet.pods.action import ResetContainers, RunContainer, StopContainer
from orchestrator.kubelet.pods.backoff import Backoff
from orchestrator.kubelet.pods.observed import ContainerState, StartFailure
from orchestrator.kubelet.pods.plan import plan_pod
from orchestrator.kubelet.pods.pod import Pod
from orchestrator.kubelet.pods.restart import (
    find_restart_all_trigger,
    may_restart_all_containers,
    reset_backoffs_of_changed_images,
    should_restart,
)
from orchestrator.kubelet.probes.schedule import ProbeKind, ProbingState
from orchestrator.kubelet.status.phase import compute_phase
from orchestrator.kubelet.status.pod_status import HostInfo, build_pod_status
from tests.kubelet.pod_builders import NOW, container, exited, manifest, observed, pod, running, view


def rule(*codes: int, operator: str = "In", action: str = "Restart") -> dict[str, Any]:
    return {"action": action, "exitCodes": {"operator": operator, "values": list(codes)}}


def is_restarted(code: int, *, init: bool = False, policy: str = "Never", **fields: Any) -> bool:
    desired = pod(container(**fields), restartPolicy=policy)
    return should_restart(desired, desired.spec.containers[0], code, init=init)


@pytest.mark.parametrize(("policy", "codes"), [("Always", [0, 1]), ("OnFailure", [1]), ("Never", [])])
def test_the_policy_of_a_container_wins_over_that_of_the_pod(policy: str, codes: list[int]) -> None:
    other = "Never" if policy != "Never" else "Always"
    assert [code for code in (0, 1) if is_restarted(code, policy=other, restartPolicy=policy)] == codes
    assert [code for code in (0, 1) if is_restarted(code, policy=policy)] == codes


def test_a_rule_restarts_on_the_exit_codes_that_it_names() -> None:
    fields = {"restartPolicy": "Never", "restartPolicyRules": [rule(42, 43)]}
    assert [code for code in (0, 1, 42, 43) if is_restarted(code, **fields)] == [42, 43]
    fields["restartPolicyRules"] = [rule(0, 1, operator="NotIn")]
    assert [code for code in (0, 1, 42, 43) if is_restarted(code, **fields)] == [42, 43]


def test_an_init_container_that_succeeded_is_done_whatever_its_rules_say() -> None:
    fields = {"restartPolicy": "Never", "restartPolicyRules": [rule(0, 7)]}
    assert not is_restarted(0, init=True, **fields)
    assert is_restarted(7, init=True, **fields)


RESETTING = container("app", restartPolicy="Never", restartPolicyRules=[rule(9, action="RestartAllContainers")])


def test_a_rule_may_restart_all_containers_with_the_init_containers() -> None:
    desired = pod(RESETTING, container("b"), initContainers=[container("init")], restartPolicy="Never")
    source = exited("app", 9, at=NOW - 5)
    state = observed(exited("init", 0), source, running("b"))
    [stop] = plan_pod(desired, state, NOW).actions
    assert isinstance(stop, StopContainer)
    assert (stop.name, stop.deadline, stop.runs_hook) == ("b", NOW + 2, False)
    state = observed(exited("init", 0), source, exited("b", 137))
    assert plan_pod(desired, state, NOW).actions == (ResetContainers(("init-0", "b-0", "app-0")),)
    reset = observed(container_states={"init": ContainerState(next_attempt=1)})
    assert plan_pod(desired, reset, NOW).actions == (RunContainer("init", 1),)


def test_all_containers_restart_without_back_off_but_at_most_once_a_second() -> None:
    state = observed(exited("app", 9, attempt=1), container_states={"app": ContainerState(backoff=Backoff(10.0, NOW))})
    created_at = state.containers["app"].created_at
    plan = plan_pod(pod(RESETTING), state, created_at + 0.5)
    assert (plan.actions, plan.wake_at) == ((), created_at + 1)
    assert plan_pod(pod(RESETTING), state, created_at + 1).actions == (ResetContainers(("app-1",)),)


def make_rebooted_pod() -> Pod:
    """A pod whose containers ran before the runtime lost them."""
    obj = manifest()
    state = {"running": {"startedAt": "2026-01-01T00:00:00Z"}}
    known = {"name": "app", "restartCount": 3, "containerID": "docker://x", "state": state}
    obj["status"] = {"phase": "Running", "containerStatuses": [known]}
    return view(obj)


def test_restarts_are_counted_across_reboots() -> None:
    assert plan_pod(make_rebooted_pod(), observed(), NOW).actions == (RunContainer("app", 4),)


def test_a_rebooted_pod_stays_running_and_tells_of_the_lost_container() -> None:
    assert compute_phase(make_rebooted_pod(), observed()) == "Running"
    [status] = build_pod_status(make_rebooted_pod(), observed(), HostInfo("10.0.0.1", "docker"), NOW)[
        "containerStatuses"
    ]
    assert status["restartCount"] == 3
    assert status["lastState"]["terminated"]["reason"] == "ContainerStatusUnknown"


def test_a_restart_of_all_containers_spares_the_ephemeral_containers():
    desired = pod(RESETTING, ephemeralContainers=[container("debug")])
    state = observed(exited("app", 9, at=NOW - 5), running("debug"))
    assert plan_pod(desired, state, NOW).actions == (ResetContainers(("app-0",)),)
    assert [each.name for each in desired.all_containers()] == ["app", "debug"]


@pytest.mark.parametrize(
    ("state", "restarts"),
    [
        (observed(exited("init", 0)), True),
        (observed(running("init")), False),
        (observed(exited("init", 0), terminating_since=NOW), False),
    ],
)
def test_all_containers_restart_only_after_an_exit_in_a_pod_that_goes_on(state, restarts):
    desired = pod(initContainers=[container("init", restartPolicyRules=[rule(0, action="RestartAllContainers")])])
    assert (find_restart_all_trigger(desired, state) is not None) is restarts
    assert not may_restart_all_containers(pod(container(restartPolicyRules=[rule(0)])))


@pytest.mark.parametrize(
    ("failed_probe", "code", "actions", "wake_at"),
    [(ProbeKind.LIVENESS, 0, (RunContainer("app", 1),), None), (None, 1, (), NOW + 10), (None, 0, (), None)],
)
def test_a_container_that_failed_a_probe_has_served_its_back_off_while_it_ran(failed_probe, code, actions, wake_at):
    app = ContainerState(Backoff(10, NOW - 10), probing=ProbingState((), True, True, failed_probe))
    state = observed(exited(code=code), running("other"), container_states={"app": app})
    plan = plan_pod(pod(container(), container("other"), restartPolicy="OnFailure"), state, NOW)
    assert (plan.actions, plan.wake_at) == (actions, wake_at)


def test_a_new_image_ends_only_the_back_off_of_its_own_container():
    state = observed(container_states={name: ContainerState(Backoff(10, NOW)) for name in "ab"})
    reset_backoffs_of_changed_images(
        state, pod(container("a"), container("b")).spec, pod(container("a", "new"), container("b"))
    )
    assert [notes.backoff.seconds for notes in state.container_states.values()] == [0, 10]


@pytest.mark.parametrize(("stored", "failure"), [("running", StartFailure("ErrImagePull", "", NOW)), ("waiting", None)])
def test_notes_on_a_lost_container_do_not_lower_its_restart_count(stored, failure):
    desired = make_rebooted_pod()
    desired.status["containerStatuses"][0]["state"] = {stored: {}}
    state = observed(container_states={"app": ContainerState(failure=failure)})
    assert plan_pod(desired, state, NOW).actions == (RunContainer("app", 4),)


def test_a_container_that_was_never_created_has_no_last_status():
    status = {"containerStatuses": [{"name": "app", "restartCount": 0, "state": {"waiting": {}}}]}
    assert view(manifest() | {"status": status}).last_container_status("app") == {}
