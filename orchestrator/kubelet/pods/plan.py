"""Computes the next actions for one pod on one node. Pure.

The goal for a pod that should run: its volumes, one ready sandbox, its init containers completed in order (sidecars
running), and every main container running unless its restart policy says otherwise. Nothing remains of a deleted pod.
This corresponds to ``computePodActions`` of Kubernetes. Unlike there, stopping a container never blocks: the plan says
when the pod must be planned again.
"""

import msgspec

from orchestrator.kubelet.pods import action
from orchestrator.kubelet.pods.action import Action
from orchestrator.kubelet.pods.observed import ContainerState, ObservedPod, TerminationVerdict
from orchestrator.kubelet.pods.pod import Container, Pod, is_sidecar
from orchestrator.kubelet.pods.resize import plan_pod_level_resize, plan_resize, plan_volume_resizes
from orchestrator.kubelet.pods.restart import (
    find_restart_all_trigger,
    get_restart_policy,
    next_restart_time,
    will_restart,
)
from orchestrator.kubelet.pods.retries import select_due_actions
from orchestrator.kubelet.pods.termination_plan import MIN_GRACE_SECONDS, plan_container_stop, plan_termination
from orchestrator.kubelet.runtime.runtime import RunState, RuntimeContainer
from orchestrator.kubelet.status.phase import has_ended, is_terminal, must_stop_sidecars

DEADLINE_MESSAGE = "Pod was active on the node longer than the specified deadline"
MIN_RUN_SECONDS = 1.0
"""A restart of all containers has no back-off, but waits until the container that asks for it is this old."""
SANDBOX_LOST = TerminationVerdict(
    "SandboxLost",
    "The pod's sandbox ended after an init container had run, and restartPolicy Never forbids a second run",
)


class PodPlan(msgspec.Struct, frozen=True):
    """Ordered actions, or a ``verdict`` that ends the pod. The next plan is due at ``wake_at`` (None: on a change)."""

    actions: tuple[Action, ...] = ()
    wake_at: float | None = None
    verdict: TerminationVerdict | None = None


class _PlanBuilder:
    """Collects the actions and the earliest wake-up time of a plan."""

    __slots__ = ("actions", "wake_at")

    def __init__(self) -> None:
        self.actions: list[Action] = []
        self.wake_at: float | None = None

    def wake_up_at(self, timestamp: float) -> None:
        if self.wake_at is None or timestamp < self.wake_at:
            self.wake_at = timestamp


def plan_pod(pod: Pod, observed: ObservedPod, now: float) -> PodPlan:
    """Plan the next actions for ``pod``. There are none if it is as specified."""
    builder = _PlanBuilder()
    if (verdict := _plan_actions(pod, observed, now, builder)) is not None:
        return PodPlan(verdict=verdict)
    if observed.retries:
        builder.actions, retry_times = select_due_actions(builder.actions, observed.retries, now)
        for retry_time in retry_times:
            builder.wake_up_at(retry_time)
    return PodPlan(tuple(builder.actions), builder.wake_at)


def _plan_actions(pod: Pod, observed: ObservedPod, now: float, builder: _PlanBuilder) -> TerminationVerdict | None:
    for former in (*observed.old_containers, *observed.previous_containers.values()):
        if former.state is RunState.RUNNING:  # `docker restart` started an attempt that the kubelet has replaced.
            builder.actions.append(action.RemoveContainer(former.id))
    for name, local_state in observed.container_states.items():
        if local_state.failure is not None and _has_begun(observed.containers.get(name), local_state.failure.attempt):
            builder.actions.append(action.ConfirmStart(name))
    if _must_end(pod, observed):
        plan_termination(pod, observed, now, builder)
        return None
    overdue = _check_active_deadline(pod, observed, now, builder)
    if overdue is not None:
        return overdue
    if observed.is_vacating or has_ended(pod, observed) or must_stop_sidecars(pod, observed):
        plan_termination(pod, observed, now, builder)
        return None
    source = find_restart_all_trigger(pod, observed)
    if source is not None:
        _plan_reset(pod, source, observed, now, builder)
    elif pod.spec.init_containers and _has_lost_initialization(pod, observed):
        return SANDBOX_LOST
    else:
        _plan_running(pod, observed, now, builder)
    return None


def _has_begun(container: RuntimeContainer | None, attempt: int) -> bool:
    if container is None or container.attempt != attempt:
        return False
    return container.starting or container.state is not RunState.CREATED


def _has_lost_initialization(pod: Pod, observed: ObservedPod) -> bool:
    """Whether a pod that never restarts would start its main containers without the work of an init container."""
    if pod.spec.restart_policy != "Never" or (observed.sandbox is not None and observed.sandbox.ready):
        return False
    if any(container.name in observed.containers for container in pod.spec.containers):
        return False
    return any(
        current.state is RunState.EXITED and current.exit_code == 0
        for container in pod.init_containers()
        if get_restart_policy(pod, container) == "Never" and (current := observed.containers.get(container.name))
    )


def _plan_reset(pod: Pod, source: RuntimeContainer, observed: ObservedPod, now: float, builder: _PlanBuilder) -> None:
    """Stop and remove all but the ephemeral containers, because the exit of ``source`` asks for that.

    The containers are stopped one after another, each with the shortest grace period and without its preStop hook.
    """
    due = source.created_at + MIN_RUN_SECONDS
    if source.created_at <= now < due:
        builder.wake_up_at(due)
        return
    names = [container.name for container in (*pod.spec.containers, *pod.init_containers())]
    alive = [name for name in names if observed.is_running(name)]
    if alive:
        message = f"Container {alive[0]} is restarted with all others of the pod"
        plan_container_stop(alive[0], observed, now, now + MIN_GRACE_SECONDS, builder, message, runs_hook=False)
    else:
        # The source comes last, so that it still asks for the restart if the kubelet crashes in between.
        others = (attempt for attempt in observed.containers.values() if attempt is not source)
        all_attempts = (*observed.previous_containers.values(), *others, source)
        builder.actions.append(
            action.ResetContainers(tuple(attempt.id for attempt in all_attempts if attempt.name in names))
        )


def _must_end(pod: Pod, observed: ObservedPod) -> bool:
    return observed.is_ending(pod) or is_terminal(pod)


def _check_active_deadline(
    pod: Pod, observed: ObservedPod, now: float, builder: _PlanBuilder
) -> TerminationVerdict | None:
    deadline = observed.get_active_deadline(pod)
    if deadline is None:
        return None
    if now >= deadline:
        return TerminationVerdict("DeadlineExceeded", DEADLINE_MESSAGE)
    builder.wake_up_at(deadline)
    return None


def _plan_running(pod: Pod, observed: ObservedPod, now: float, builder: _PlanBuilder) -> None:
    failure = observed.failure
    if failure is not None and now < failure.retry_at:
        builder.wake_up_at(failure.retry_at)
        return
    if not observed.volumes_ready:
        builder.actions.append(action.PrepareVolumes())
    sandbox = observed.sandbox
    if sandbox is None or not sandbox.ready:
        if _stop_orphaned_containers(observed, now, builder):
            return
        if sandbox is not None:
            builder.actions.append(action.StopSandbox())
        builder.actions.append(action.CreateSandbox(0 if sandbox is None else sandbox.attempt + 1))
    if _plan_init(pod, observed, now, builder):
        _plan_main_containers(pod, observed, now, builder)
    for container in pod.ephemeral_containers():  # These also serve to debug an init container.
        if container.name not in observed.containers:
            _plan_container_start(container, observed, now, builder)
    if observed.resize is not None and sandbox is not None and sandbox.ready:
        plan_pod_level_resize(observed.resize, now, builder)
        plan_volume_resizes(observed.resize, now, builder)


def _plan_main_containers(pod: Pod, observed: ObservedPod, now: float, builder: _PlanBuilder) -> None:
    """As in Kubernetes, a container does not start before the postStart hooks of the containers above it have ended."""
    waits_for_hook = False
    for container in pod.spec.containers:
        if waits_for_hook and not observed.is_running(container.name):
            continue
        planned = len(builder.actions)
        _plan_container(pod, container, observed, now, builder)
        if container.lifecycle is not None and container.lifecycle.post_start is not None:
            local_state = observed.container_states.get(container.name)
            waits_for_hook |= local_state is not None and local_state.post_start and observed.is_running(container.name)
            waits_for_hook |= any(isinstance(step, action.RunContainer) for step in builder.actions[planned:])


def _stop_orphaned_containers(observed: ObservedPod, now: float, builder: _PlanBuilder) -> bool:
    """Stop the containers of a lost sandbox. False if none runs."""
    any_running = False
    for container in observed.containers.values():
        if container.state is RunState.RUNNING:
            plan_container_stop(
                container.name, observed, now, now, builder, "The pod's sandbox is gone, its containers are restarted"
            )
            any_running = True
    return any_running


def _plan_init(pod: Pod, observed: ObservedPod, now: float, builder: _PlanBuilder) -> bool:
    """Plan the init containers. True if the main containers may run.

    Init containers run again in each new sandbox, such as after a reboot, because their work may have been lost.
    Those with the restart policy Never do not.
    """
    init = pod.spec.init_containers
    if not init:
        return True
    mains_began = any(observed.is_in_current_sandbox(main_container.name) for main_container in pod.spec.containers)
    for container in init:
        if is_sidecar(container):
            _plan_container(pod, container, observed, now, builder, init=True)
            if not mains_began and not observed.has_started(container):
                return False
            continue
        if mains_began:
            continue
        current = observed.containers.get(container.name)
        if current is None or current.state is not RunState.EXITED or current.exit_code != 0:
            _plan_container(pod, container, observed, now, builder, init=True)
            return False
        if not observed.is_in_current_sandbox(container.name) and get_restart_policy(pod, container) != "Never":
            _plan_next_attempt(container, observed, now, builder)
            return False
    return True


def _plan_container(
    pod: Pod, container: Container, observed: ObservedPod, now: float, builder: _PlanBuilder, *, init: bool = False
) -> None:
    current = observed.containers.get(container.name)
    if current is None:
        _plan_container_start(container, observed, now, builder, _first_attempt(pod, container, observed))
    elif current.state is RunState.EXITED:
        _plan_container_restart(pod, container, observed, now, builder, init=init)
    elif current.state is RunState.RUNNING:
        _plan_running_container(pod, container, observed, now, builder, init=init)
    elif not current.starting:  # The start has failed, or a previous kubelet died before the start.
        builder.actions.append(action.RemoveContainer(current.id))
        _plan_container_start(container, observed, now, builder, current.attempt)


def _first_attempt(pod: Pod, container: Container, observed: ObservedPod) -> int:
    """The attempt number for a container that is not in the runtime. The restart count continues across reboots."""
    local_state = observed.container_states.get(container.name)
    if local_state is not None and local_state.next_attempt:
        return local_state.next_attempt
    last_status = pod.last_container_status(container.name)
    has_run = bool(last_status.get("containerID"))
    if local_state is not None and local_state.failure is not None and "waiting" in (last_status.get("state") or ()):
        has_run &= bool(last_status.get("lastState"))  # Otherwise the ID belongs to the container that failed to start.
    return int(last_status.get("restartCount", 0)) + has_run


def _plan_container_start(
    container: Container, observed: ObservedPod, now: float, builder: _PlanBuilder, attempt: int = 0
) -> None:
    local_state = observed.container_states.get(container.name)
    failure = None if local_state is None else local_state.failure
    if failure is not None and now < failure.retry_at:
        builder.wake_up_at(failure.retry_at)
    else:
        builder.actions.append(action.RunContainer(container.name, attempt))


def _plan_container_restart(
    pod: Pod, container: Container, observed: ObservedPod, now: float, builder: _PlanBuilder, *, init: bool
) -> None:
    current = observed.containers[container.name]
    local_state = observed.container_states.get(container.name)
    if not will_restart(pod, container, observed, init=init):
        return
    due = next_restart_time(local_state, current)
    if now < due:
        builder.wake_up_at(due)
        return
    _plan_next_attempt(container, observed, now, builder)


def _plan_next_attempt(container: Container, observed: ObservedPod, now: float, builder: _PlanBuilder) -> None:
    _plan_container_start(container, observed, now, builder, observed.containers[container.name].attempt + 1)


def _plan_running_container(
    pod: Pod, container: Container, observed: ObservedPod, now: float, builder: _PlanBuilder, *, init: bool
) -> None:
    local_state = observed.container_states.get(container.name)
    restart_reason = "" if local_state is None else local_state.restart_reason
    # An init container that runs to completion finishes with its old image.
    if observed.containers[container.name].image != container.image and (not init or is_sidecar(container)):
        restart_reason = f"Container {container.name} definition changed, will be restarted"
    if not restart_reason and observed.resize is not None:
        restart_reason = plan_resize(container, observed.resize, now, builder)
    if restart_reason:
        plan_container_stop(
            container.name, observed, now, now + _restart_grace(pod, container, local_state), builder, restart_reason
        )


def _restart_grace(pod: Pod, container: Container, local_state: ContainerState | None) -> float:
    """Seconds to stop before a restart. A failed probe may define its own grace period."""
    unhealthy = local_state.probing.unhealthy if local_state is not None and local_state.probing is not None else None
    probe = None
    if unhealthy is not None:
        probe = container.startup_probe if unhealthy == "startup" else container.liveness_probe
    if probe is not None and probe.termination_grace_period_seconds is not None:
        return float(probe.termination_grace_period_seconds)
    return pod.grace_seconds()
