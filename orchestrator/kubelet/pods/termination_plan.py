"""Plans the end of a pod: main containers, sidecars in reverse order, sandbox and files, the API object. Pure."""

from typing import Protocol

from orchestrator.kubelet.pods import action
from orchestrator.kubelet.pods.action import Action
from orchestrator.kubelet.pods.observed import ObservedPod
from orchestrator.kubelet.pods.pod import Container, Pod, is_sidecar
from orchestrator.kubelet.runtime.runtime import RunState

MIN_GRACE_SECONDS = 2.0
"""The minimum time between a container's stop signal and its kill, even if its preStop hook or the main containers have
used up the grace period."""
SIGNAL_RETRY_SECONDS = 30.0
"""A stop signal that the runtime refuses is repeated for at least this long before the container is killed."""
KILL_AGAIN_SECONDS = 10.0
"""A container that still runs this long after SIGKILL gets the signal again."""


class PlanSink(Protocol):
    actions: list[Action]

    def wake_up_at(self, timestamp: float) -> None: ...


def plan_termination(pod: Pod, observed: ObservedPod, now: float, builder: PlanSink) -> None:
    """Stop the running containers. Once none runs, clean up; a pod that is not deleted keeps its logs.

    Sandboxes of a node that stops are removed later, together with their containers.
    """
    since = now if observed.terminating_since is None else observed.terminating_since
    deadline = since if observed.object_deleted else since + pod.grace_seconds()
    if observed.stop_by is not None:
        deadline = min(deadline, observed.stop_by)
    if observed.verdict is not None and observed.verdict.grace_seconds is not None:
        deadline = min(deadline, since + observed.verdict.grace_seconds)
    sidecars = {container.name: container for container in pod.init_containers() if is_sidecar(container)}
    alive = [container.name for container in observed.containers.values() if container.state is RunState.RUNNING]
    mains = [name for name in alive if name not in sidecars]
    for name in mains:
        plan_container_stop(name, observed, now, deadline, builder, f"Stopping container {name}")
    running_sidecars = [name for name in reversed(sidecars) if name in alive]
    for position, name in enumerate(running_sidecars):
        if now >= deadline or not (mains or position):  # Once the grace period is over, nobody waits for a turn.
            own_deadline = now if observed.object_deleted else max(deadline, now + MIN_GRACE_SECONDS)
            plan_container_stop(name, observed, now, own_deadline, builder, f"Stopping container {name}")
        else:
            _plan_waiting_sidecar(sidecars[name], observed, deadline, builder)
    if alive:
        return
    if pod.deleting or observed.object_deleted:
        builder.actions.append(action.RemovePod())
        if not observed.object_deleted:
            builder.actions.append(action.DeletePod())
    elif observed.stop_by is None and observed.sandbox is not None and observed.sandbox.ready:
        builder.actions.append(action.StopSandbox())


def _plan_waiting_sidecar(sidecar: Container, observed: ObservedPod, deadline: float, builder: PlanSink) -> None:
    """Run a sidecar's preStop hook at once, although its stop signal waits for the containers that started later."""
    local_state = observed.container_states.get(sidecar.name)
    has_begun = local_state is not None and local_state.stopping is not None
    if not has_begun and sidecar.lifecycle is not None and sidecar.lifecycle.pre_stop is not None:
        builder.actions.append(action.StopContainer(sidecar.name, deadline, f"Stopping container {sidecar.name}"))
    builder.wake_up_at(deadline)


def plan_container_stop(
    name: str,
    observed: ObservedPod,
    now: float,
    deadline: float,
    builder: PlanSink,
    message: str,
    *,
    runs_hook: bool = True,
) -> None:
    """Plan the next step to stop a running container. If it is already stopping, the earlier deadline applies."""
    local_state = observed.container_states.get(name)
    stopping = None if local_state is None else local_state.stopping
    if stopping is None:
        builder.actions.append(action.StopContainer(name, deadline, message, runs_hook))
        return
    deadline = max(min(deadline, stopping.deadline), stopping.spared_until) + stopping.signal_delay_seconds
    if stopping.killed_at:
        deadline = stopping.killed_at + KILL_AGAIN_SECONDS
    elif stopping.signal_failed_at and not stopping.signalled and deadline > stopping.since:
        deadline = max(deadline, stopping.signal_failed_at + SIGNAL_RETRY_SECONDS)
    if now >= deadline:
        force = stopping.signalled or stopping.signal_failed_at or deadline <= stopping.since
        builder.actions.append(action.KillContainer(name) if force else action.SignalContainer(name))
        return
    if not stopping.hook_running and not stopping.signalled:
        builder.actions.append(action.SignalContainer(name))
    builder.wake_up_at(deadline)
