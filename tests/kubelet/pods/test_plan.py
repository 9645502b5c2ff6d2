"""The kubelet's plan for a pod, from the pod's spec and the observed state."""

import msgspec
import pytest

from orchestrator.kubelet.pods.action import (
    CreateSandbox,
    DeletePod,
    KillContainer,
    PrepareVolumes,
    RemoveContainer,
    RemovePod,
    RunContainer,
    SignalContainer,
    StopContainer,
    StopSandbox,
)
from orchestrator.kubelet.pods.backoff import Backoff
from orchestrator.kubelet.pods.observed import (
    ContainerState,
    ObservedPod,
    StartFailure,
    StopProgress,
    TerminationVerdict,
)
from orchestrator.kubelet.pods.plan import PodPlan, plan_pod
from orchestrator.kubelet.pods.pod import Pod
from orchestrator.kubelet.probes.schedule import ProbeKind, ProbingState
from orchestrator.kubelet.runtime.runtime import RunState
from tests.kubelet.pod_builders import NOW, SANDBOX, container, deleted, exited, manifest, observed, pod, running, view

SIDECAR = container("side", restartPolicy="Always")
INIT = container("init")


def action_names(plan: PodPlan) -> list[str]:
    return [type(action).__name__ for action in plan.actions]


def containers_to_run(desired: Pod, state: ObservedPod, now: float = NOW) -> list[str]:
    return [action.name for action in plan_pod(desired, state, now).actions if isinstance(action, RunContainer)]


def test_a_new_pod_gets_volumes_a_sandbox_and_all_its_containers() -> None:
    plan = plan_pod(pod(container("a"), container("b")), ObservedPod(start_time=NOW), NOW)
    assert plan.actions == (PrepareVolumes(), CreateSandbox(0), RunContainer("a", 0), RunContainer("b", 0))


def test_a_running_pod_needs_no_action() -> None:
    assert plan_pod(pod(), observed(running()), NOW) == PodPlan()


def test_a_container_that_was_never_started_is_created_again() -> None:
    created = msgspec.structs.replace(running(), state=RunState.CREATED)
    assert plan_pod(pod(), observed(created), NOW).actions == (RemoveContainer(created.id), RunContainer("app", 0))


def test_a_removed_container_that_was_never_started_counts_as_no_restart() -> None:
    status = {"name": "app", "containerID": "cri://a", "state": {"waiting": {}}, "lastState": {}, "restartCount": 0}
    desired, state = view(manifest() | {"status": {"containerStatuses": [status]}}), observed()
    state.container_state("app").failure = StartFailure("RunContainerError", "refused", NOW, retry_at=NOW)
    assert plan_pod(desired, state, NOW).actions == (RunContainer("app", 0),)


def test_init_containers_run_one_after_the_other_and_before_the_main_ones() -> None:
    desired = pod(container("app"), initContainers=[container("one"), container("two")])
    assert containers_to_run(desired, observed()) == ["one"]
    assert containers_to_run(desired, observed(running("one"))) == []
    assert containers_to_run(desired, observed(exited("one", 0))) == ["two"]
    assert containers_to_run(desired, observed(exited("one", 0), exited("two", 0))) == ["app"]


def test_an_init_container_of_this_sandbox_does_not_run_again_after_the_clock_was_set_back() -> None:
    desired, init = pod(initContainers=[INIT]), exited("init", 0, at=NOW - 3600)
    assert containers_to_run(desired, observed(init)) == ["init"]
    state = observed(init, container_states={"init": ContainerState(sandbox_id="sandbox")})
    assert containers_to_run(desired, state) == ["app"]


def test_a_failed_init_container_is_restarted_after_its_back_off() -> None:
    desired = pod(initContainers=[INIT])
    state = observed(
        exited("init", 1, at=NOW - 4), container_states={"init": ContainerState(backoff=Backoff(10.0, NOW - 5))}
    )
    plan = plan_pod(desired, state, NOW)
    assert (plan.actions, plan.wake_at) == ((), NOW + 6)
    assert plan_pod(desired, state, NOW + 6).actions == (RunContainer("init", 1),)


def test_a_failed_init_container_ends_a_pod_that_never_restarts() -> None:
    plan = plan_pod(pod(initContainers=[INIT], restartPolicy="Never"), observed(exited("init", 1)), NOW)
    assert plan.actions == (StopSandbox(),)


def test_main_containers_wait_until_a_sidecar_has_started() -> None:
    desired = pod(container("app"), initContainers=[SIDECAR | {"startupProbe": {"tcpSocket": {"port": 1}}}])
    assert containers_to_run(desired, observed()) == ["side"]
    assert containers_to_run(desired, observed(running("side"))) == []


def test_a_sidecar_is_restarted_while_the_main_containers_run() -> None:
    desired = pod(container("app"), initContainers=[SIDECAR], restartPolicy="Never")
    assert containers_to_run(desired, observed(exited("side", 0), running("app"))) == ["side"]


def test_a_first_crash_restarts_at_once_and_a_second_waits_ten_seconds() -> None:
    assert plan_pod(pod(), observed(exited()), NOW).actions == (RunContainer("app", 1),)
    state = observed(exited(attempt=1), container_states={"app": ContainerState(backoff=Backoff(10.0, NOW - 1))})
    assert plan_pod(pod(), state, NOW).wake_at == NOW + 10


def test_a_restart_waits_for_no_removal() -> None:
    plan = plan_pod(pod(), observed(exited(attempt=0), exited(attempt=1)), NOW)
    assert plan.actions == (RunContainer("app", 2),)


def test_on_failure_does_not_restart_a_container_that_succeeded() -> None:
    desired = pod(container("a"), container("b"), restartPolicy="OnFailure")
    assert containers_to_run(desired, observed(exited("a", 0), exited("b", 1))) == ["b"]


def test_the_sandbox_stops_after_all_containers_have_ended() -> None:
    plan = plan_pod(pod(restartPolicy="Never"), observed(exited(code=0)), NOW)
    assert plan.actions == (StopSandbox(),)


def test_sidecars_stop_after_the_main_containers_have_ended() -> None:
    desired = pod(container("app"), initContainers=[SIDECAR], restartPolicy="Never")
    plan = plan_pod(desired, observed(running("side"), exited("app", 0)), NOW)
    assert action_names(plan) == ["StopContainer"]


def test_an_unhealthy_container_is_stopped_with_the_grace_period_of_the_pod() -> None:
    state = observed(running(), container_states={"app": ContainerState(restart_reason="it failed")})
    assert plan_pod(pod(), state, NOW).actions == (StopContainer("app", NOW + 30, "it failed"),)


def test_a_changed_image_restarts_the_container() -> None:
    plan = plan_pod(pod(container(image="nginx:2")), observed(running()), NOW)
    assert action_names(plan) == ["StopContainer"]


def test_a_deleted_pod_stops_its_main_containers_first() -> None:
    desired = view(deleted(manifest(container("app"), initContainers=[SIDECAR])))
    plan = plan_pod(desired, observed(running("side"), running("app"), terminating_since=NOW), NOW)
    assert plan.actions == (StopContainer("app", NOW + 30, "Stopping container app"),)


def test_a_stopping_container_is_killed_at_its_deadline() -> None:
    desired = view(deleted(manifest()))
    memory = {"app": ContainerState(stopping=StopProgress(NOW, NOW + 30, signalled=True))}
    state = observed(running(), container_states=memory, terminating_since=NOW)
    assert plan_pod(desired, state, NOW + 1) == PodPlan(wake_at=NOW + 30)
    assert plan_pod(desired, state, NOW + 30).actions == (KillContainer("app"),)


def test_a_shorter_grace_period_brings_the_deadline_forward() -> None:
    desired = view(deleted(manifest(), grace=5))
    memory = {"app": ContainerState(stopping=StopProgress(NOW, NOW + 30, signalled=True))}
    state = observed(running(), container_states=memory, terminating_since=NOW)
    assert plan_pod(desired, state, NOW + 5).actions == (KillContainer("app"),)


def test_the_stop_signal_waits_for_the_pre_stop_hook() -> None:
    desired = view(deleted(manifest()))
    memory = {"app": ContainerState(stopping=StopProgress(NOW, NOW + 30, hook_running=True))}
    state = observed(running(), container_states=memory, terminating_since=NOW)
    assert plan_pod(desired, state, NOW + 1).actions == ()
    memory["app"].stopping = StopProgress(NOW, NOW + 30)
    assert plan_pod(desired, state, NOW + 1).actions == (SignalContainer("app"),)


def test_a_container_whose_hook_took_all_the_time_still_gets_its_stop_signal() -> None:
    desired = view(deleted(manifest()))
    memory = {"app": ContainerState(stopping=StopProgress(NOW, NOW + 30))}
    state = observed(running(), container_states=memory, terminating_since=NOW)
    assert plan_pod(desired, state, NOW + 30).actions == (SignalContainer("app"),)
    memory["app"].stopping = StopProgress(NOW, NOW + 30, signalled=True, spared_until=NOW + 32)
    assert plan_pod(desired, state, NOW + 31) == PodPlan(wake_at=NOW + 32)
    assert plan_pod(desired, state, NOW + 32).actions == (KillContainer("app"),)


def test_hooks_of_sidecars_run_while_the_main_containers_stop() -> None:
    side = {**SIDECAR, "lifecycle": {"preStop": {"exec": {"command": ["drain"]}}}}
    desired = view(deleted(manifest(container("app"), initContainers=[SIDECAR | {"name": "plain"}, side])))
    state = observed(running("plain"), running("side"), running("app"), terminating_since=NOW)
    plan = plan_pod(desired, state, NOW)
    assert [getattr(action, "name", "") for action in plan.actions] == ["app", "side"]
    state.container_states["app"] = ContainerState(stopping=StopProgress(NOW, NOW + 30, signalled=True))
    state.container_states["side"] = ContainerState(stopping=StopProgress(NOW, NOW + 30))
    assert plan_pod(desired, state, NOW + 1).actions == ()
    state.containers["app"] = exited("app", 0)
    assert plan_pod(desired, state, NOW + 1).actions == (SignalContainer("side"),)


def test_a_deleted_pod_without_running_containers_is_removed_and_then_deleted() -> None:
    plan = plan_pod(view(deleted(manifest())), observed(exited(), terminating_since=NOW), NOW)
    assert plan.actions == (RemovePod(), DeletePod())


def test_a_pod_without_an_api_object_is_killed_without_grace_period() -> None:
    plan = plan_pod(pod(), observed(running(), object_deleted=True, terminating_since=NOW), NOW)
    assert plan.actions == (StopContainer("app", NOW, "Stopping container app"),)
    assert plan_pod(pod(), observed(exited(), object_deleted=True, terminating_since=NOW), NOW).actions == (
        RemovePod(),
    )


def test_an_active_deadline_ends_the_pod() -> None:
    desired = pod(activeDeadlineSeconds=60)
    assert plan_pod(desired, observed(running()), NOW).wake_at == NOW + 60
    verdict = plan_pod(desired, observed(running()), NOW + 60).verdict
    assert verdict is not None
    assert verdict.reason == "DeadlineExceeded"


def test_a_failed_pull_is_repeated_only_after_its_back_off() -> None:
    failure = StartFailure("ErrImagePull", "no", NOW, "ImagePullBackOff", NOW + 10)
    state = observed(container_states={"app": ContainerState(failure=failure)})
    assert plan_pod(pod(), state, NOW) == PodPlan(wake_at=NOW + 10)
    assert containers_to_run(pod(), state, NOW + 10) == ["app"]


def test_a_lost_sandbox_is_replaced_after_its_containers_are_stopped() -> None:
    lost = observed().sandbox
    assert lost is not None
    state = observed(running(), sandbox=None)
    assert action_names(plan_pod(pod(), state, NOW)) == ["StopContainer"]
    assert plan_pod(pod(), observed(sandbox=None), NOW).actions[0] == CreateSandbox(0)


def test_a_replaced_attempt_that_runs_again_is_removed() -> None:
    assert plan_pod(pod(), observed(running(), running(attempt=1)), NOW).actions == (RemoveContainer("app-0"),)


def test_a_pod_with_a_final_phase_is_never_started_again() -> None:
    obj = manifest()
    obj["status"]["phase"] = "Succeeded"
    assert plan_pod(view(obj), ObservedPod(start_time=NOW), NOW) == PodPlan()


@pytest.mark.parametrize(
    ("init", "containers", "is_lost"),
    [
        (INIT, [exited("init", 0)], True),
        (INIT, [], False),
        (INIT, [exited("init", 1)], False),
        (INIT, [running("init")], False),
        (INIT, [exited("init", 0), running()], False),
        (INIT | {"restartPolicy": "OnFailure"}, [exited("init", 0)], False),
    ],
)
def test_a_lost_sandbox_fails_a_pod_only_if_a_completed_init_container_cannot_run_again(init, containers, is_lost):
    state = observed(*containers, sandbox=msgspec.structs.replace(SANDBOX, ready=False))
    assert (plan_pod(pod(initContainers=[init], restartPolicy="Never"), state, NOW).verdict is not None) is is_lost


@pytest.mark.parametrize(("failed", "grace"), [(None, 30), (ProbeKind.STARTUP, 30), (ProbeKind.LIVENESS, 5)])
def test_only_the_failed_probe_can_set_the_grace_period(failed, grace):
    desired = pod(container(startupProbe={}, livenessProbe={"terminationGracePeriodSeconds": 5}))
    app = ContainerState(restart_reason="why", probing=ProbingState((), True, True, failed))
    plan = plan_pod(desired, observed(running(), container_states={"app": app}), NOW)
    assert plan.actions == (StopContainer("app", NOW + grace, "why"),)


@pytest.mark.parametrize(("first", "started"), [(running(), []), (exited(), ["below"])])
def test_a_post_start_hook_delays_other_containers_only_while_its_container_runs(first, started):
    desired = pod(container(lifecycle={"postStart": {}}), container("below"), restartPolicy="Never")
    assert (
        containers_to_run(desired, observed(first, container_states={"app": ContainerState(post_start=True)}))
        == started
    )


@pytest.mark.parametrize(
    ("cause", "grace"),
    [
        ({"verdict": TerminationVerdict("Evicted", "")}, 30),
        ({"verdict": TerminationVerdict("Evicted", "", grace_seconds=5)}, 5),
        ({"stop_by": NOW + 7}, 7),
    ],
)
def test_an_eviction_or_the_stop_of_the_node_can_shorten_the_grace_period(cause, grace):
    assert [stop.deadline for stop in plan_pod(pod(), observed(running(), **cause), NOW).actions] == [NOW + grace]


def test_a_forced_deletion_does_not_wait_for_a_refused_stop_signal():
    app = ContainerState(stopping=StopProgress(NOW, NOW + 30, signal_failed_at=NOW))
    state = observed(running(), container_states={"app": app}, terminating_since=NOW, object_deleted=True)
    assert plan_pod(pod(), state, NOW + 1).actions == (KillContainer("app"),)


def test_a_failed_sandbox_is_created_again_at_the_time_of_its_retry():
    state = observed(sandbox=None, failure=StartFailure("FailedCreatePodSandBox", "", NOW, retry_at=NOW + 2))
    assert [containers_to_run(pod(), state, NOW + seconds) for seconds in (1, 2)] == [[], ["app"]]


def test_a_main_container_restarts_without_waiting_for_init_containers():
    state = observed(exited("side"), exited())
    assert containers_to_run(pod(initContainers=[INIT, SIDECAR]), state) == ["side", "app"]


@pytest.mark.parametrize(
    ("hook", "below", "step"),
    [("preStop", [], "RunContainer"), ("postStart", [running("below", image="old")], "StopContainer")],
)
def test_only_a_post_start_hook_delays_and_it_delays_only_starts(hook, below, step):
    desired = pod(container(lifecycle={hook: {}}), container("below"))
    assert action_names(plan_pod(desired, observed(*below), NOW)) == ["RunContainer", step]


@pytest.mark.parametrize(
    ("init", "stopped"),
    [
        (SIDECAR | {"lifecycle": {"postStart": {}}}, ["app"]),
        (SIDECAR | {"lifecycle": {"preStop": {}}}, ["app", "side"]),
        (container("side"), ["app", "side"]),
    ],
)
def test_only_a_sidecar_without_a_pre_stop_hook_is_left_alone_until_its_turn(init, stopped):
    state = observed(running(), running("side"), container_states={"side": ContainerState()})
    assert [
        stop.name for stop in plan_pod(view(deleted(manifest(initContainers=[init]))), state, NOW).actions
    ] == stopped


def test_a_kill_is_repeated_only_after_ten_seconds():
    app = ContainerState(stopping=StopProgress(NOW, NOW, signalled=True, killed_at=NOW))
    state = observed(running(), container_states={"app": app}, object_deleted=True)
    assert plan_pod(pod(), state, NOW + 1) == PodPlan(wake_at=NOW + 10)


def test_a_node_that_stops_leaves_the_sandbox_for_the_later_removal():
    assert plan_pod(pod(), observed(exited(), stop_by=NOW), NOW) == PodPlan()
