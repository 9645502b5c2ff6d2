"""Computes the next actions for one pod on one node. Pure.

The goal for a pod that should run: its volumes, one ready sandbox, its init containers completed in order (sidecars
running), and every main container running unless its restart policy says otherwise. Nothing remains of a deleted pod.
This corresponds to ``computePodActions`` of Kubernetes. Unlike there, stopping a container never blocks: the plan says
when the pod must be planned again.
"""

from __future__ import annotations

import msgspec

from orchestrator.kubelet import action
from orchestrator.kubelet.action import Action
from orchestrator.kubelet.end import plan_end, stop_one
from orchestrator.kubelet.observed import Memory, Observed, Verdict
from orchestrator.kubelet.phase import ended, is_terminal
from orchestrator.kubelet.pod import Container, Pod, is_sidecar
from orchestrator.kubelet.resize import plan_resize, plan_whole
from orchestrator.kubelet.restart import restart_at, restarts, restarts_all
from orchestrator.kubelet.runtime.runtime import Container as RuntimeContainer
from orchestrator.kubelet.runtime.runtime import State

DEADLINE_MESSAGE = "Pod was active on the node longer than the specified deadline"


class Plan(msgspec.Struct, frozen=True):
    """Ordered actions, or a ``verdict`` that ends the pod. The next plan is due at ``wake_at`` (None: on a change)."""

    actions: tuple[Action, ...] = ()
    wake_at: float | None = None
    verdict: Verdict | None = None


class _Steps:
    """Collects the actions and the earliest wake-up time of a plan."""

    __slots__ = ("actions", "wake_at")

    def __init__(self) -> None:
        self.actions: list[Action] = []
        self.wake_at: float | None = None

    def at(self, moment: float) -> None:
        if self.wake_at is None or moment < self.wake_at:
            self.wake_at = moment

    def plan(self, verdict: Verdict | None = None) -> Plan:
        return Plan(tuple(self.actions), self.wake_at, verdict)


def plan_pod(pod: Pod, observed: Observed, now: float) -> Plan:
    """Plan the next actions for ``pod``. There are none if it is as specified."""
    steps = _Steps()
    if _ending(pod, observed):
        plan_end(pod, observed, now, steps)
        return steps.plan()
    overdue = _deadline(pod, observed, now, steps)
    if overdue is not None:
        return Plan(verdict=overdue)
    if ended(pod, observed):
        plan_end(pod, observed, now, steps)
        return steps.plan()
    source = restarts_all(pod, observed)
    if source is None:
        _plan_running(pod, observed, now, steps)
    else:
        _plan_reset(source, observed, now, steps)
    return steps.plan()


def _plan_reset(source: RuntimeContainer, observed: Observed, now: float, steps: _Steps) -> None:
    """Kill and remove all containers, after the back-off of ``source``, whose exit triggered the pod's restart."""
    due = restart_at(observed.memory.get(source.name), source)
    if now < due:
        steps.at(due)
        return
    alive = [one.name for one in observed.containers.values() if one.state is State.RUNNING]
    for name in alive:
        stop_one(name, observed, now, now, steps, f"Container {name} is restarted with all others of the pod")
    if not alive:
        every = (*observed.former.values(), *observed.containers.values())
        steps.actions.append(action.ResetContainers(tuple(one.id for one in every)))


def _ending(pod: Pod, observed: Observed) -> bool:
    return observed.ending(pod) or is_terminal(pod)


def _deadline(pod: Pod, observed: Observed, now: float, steps: _Steps) -> Verdict | None:
    seconds = pod.spec.active_deadline_seconds
    if seconds is None:
        return None
    end = observed.start_time + seconds
    if now >= end:
        return Verdict("DeadlineExceeded", DEADLINE_MESSAGE)
    steps.at(end)
    return None


def _plan_running(pod: Pod, observed: Observed, now: float, steps: _Steps) -> None:
    failure = observed.failure
    if failure is not None and now < failure.retry_at:
        steps.at(failure.retry_at)
        return
    if not observed.volumes_ready:
        steps.actions.append(action.PrepareVolumes())
    sandbox = observed.sandbox
    if sandbox is None or not sandbox.ready:
        if _stop_leftovers(observed, now, steps):
            return
        if sandbox is not None:
            steps.actions.append(action.StopSandbox())
        steps.actions.append(action.CreateSandbox(0 if sandbox is None else sandbox.attempt + 1))
    if _plan_init(pod, observed, now, steps):
        for container in pod.spec.containers:
            _plan_container(pod, container, observed, now, steps)
        for container in pod.ephemeral_containers():
            if container.name not in observed.containers:
                _run(container, observed, now, steps)
    if observed.resize is not None and sandbox is not None and sandbox.ready:
        plan_whole(observed.resize, now, steps)


def _stop_leftovers(observed: Observed, now: float, steps: _Steps) -> bool:
    """Stop the containers of a lost sandbox. False if none runs."""
    found = False
    for one in observed.containers.values():
        if one.state is State.RUNNING:
            stop_one(one.name, observed, now, now, steps, "The pod's sandbox is gone, its containers are restarted")
            found = True
    return found


def _plan_init(pod: Pod, observed: Observed, now: float, steps: _Steps) -> bool:
    """Plan the init containers. True if the main containers may run."""
    init = pod.spec.init_containers
    if not init:
        return True
    mains_began = any(one.name in observed.containers for one in pod.spec.containers)
    for container in init:
        if is_sidecar(container):
            _plan_container(pod, container, observed, now, steps, init=True)
            if not mains_began and not observed.started(container):
                return False
            continue
        if mains_began:
            continue
        seen = observed.containers.get(container.name)
        if seen is None or seen.state is not State.EXITED or seen.exit_code != 0:
            _plan_container(pod, container, observed, now, steps, init=True)
            return False
    return True


def _plan_container(
    pod: Pod, container: Container, observed: Observed, now: float, steps: _Steps, *, init: bool = False
) -> None:
    seen = observed.containers.get(container.name)
    if seen is None:
        _run(container, observed, now, steps, _first_attempt(pod, container, observed))
    elif seen.state is State.EXITED:
        _restart(pod, container, observed, now, steps, init=init)
    elif seen.state is State.RUNNING:
        _keep(pod, container, observed, now, steps)
    elif not seen.starting:  # A previous kubelet died after it created the container and before it started it.
        steps.actions.append(action.RemoveContainer(seen.id))
        _run(container, observed, now, steps, seen.attempt)


def _first_attempt(pod: Pod, container: Container, observed: Observed) -> int:
    """The attempt number for a container that is not in the runtime. The restart count continues across reboots."""
    memory = observed.memory.get(container.name)
    if memory is not None and memory.next_attempt:
        return memory.next_attempt
    before = pod.known_status(container.name)
    return int(before.get("restartCount", 0)) + 1 if before.get("containerID") else 0


def _run(container: Container, observed: Observed, now: float, steps: _Steps, attempt: int = 0) -> None:
    memory = observed.memory.get(container.name)
    failure = None if memory is None else memory.failure
    if failure is not None and now < failure.retry_at:
        steps.at(failure.retry_at)
    else:
        steps.actions.append(action.RunContainer(container.name, attempt))


def _restart(pod: Pod, container: Container, observed: Observed, now: float, steps: _Steps, *, init: bool) -> None:
    seen = observed.containers[container.name]
    memory = observed.memory.get(container.name)
    # The restart policy applies even if the kubelet stopped the container for a changed image or a failed probe.
    if not restarts(pod, container, seen.exit_code, init=init):
        return
    due = restart_at(memory, seen)
    if now < due:
        steps.at(due)
        return
    former = observed.former.get(container.name)
    if former is not None:
        steps.actions.append(action.RemoveContainer(former.id))
    _run(container, observed, now, steps, seen.attempt + 1)


def _keep(pod: Pod, container: Container, observed: Observed, now: float, steps: _Steps) -> None:
    memory = observed.memory.get(container.name)
    why = _why_restart(container, observed, memory)
    if not why and observed.resize is not None:
        why = plan_resize(container, observed.resize, now, steps)
    if why:
        stop_one(container.name, observed, now, now + _restart_grace(pod, container, memory), steps, why)


def _why_restart(container: Container, observed: Observed, memory: Memory | None) -> str:
    if observed.containers[container.name].image != container.image:
        return f"Container {container.name} definition changed, will be restarted"
    return "" if memory is None else memory.unhealthy


def _restart_grace(pod: Pod, container: Container, memory: Memory | None) -> float:
    """Seconds to stop before a restart. A failed probe may define its own grace period."""
    unhealthy = memory.probing.unhealthy if memory is not None and memory.probing is not None else None
    probe = None
    if unhealthy is not None:
        probe = container.startup_probe if unhealthy == "startup" else container.liveness_probe
    if probe is not None and probe.termination_grace_period_seconds is not None:
        return float(probe.termination_grace_period_seconds)
    return pod.grace_seconds()
