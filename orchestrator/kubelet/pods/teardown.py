"""Ends a suspended pod without its plan: no hook runs, and all containers are stopped at once."""

from collections.abc import Awaitable, Callable

from orchestrator.apimachinery.encoded import encode_part
from orchestrator.kubelet.pods.observed import StopProgress
from orchestrator.kubelet.pods.state import PodState
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.runtime import RunState, Runtime
from orchestrator.kubelet.status.phase import is_terminal

POLL_SECONDS = 1.0


async def tear_down_pod(
    pod_state: PodState, runtime: Runtime, remove_pod: Callable[[PodState], Awaitable[None]], now: float
) -> None:
    """Take the next step, and set ``wake_at`` if another must follow. Raises ``RuntimeFailure``."""
    pod, observed = pod_state.pod(), pod_state.observed
    observed.lost_containers = observed.lost_containers or ()
    observed.update_from_runtime(await runtime.observe(pod_state.uid))
    if observed.has_running_container():
        await _stop_containers(pod_state, runtime, now)
        pod_state.wake_at = now + POLL_SECONDS
    elif pod.deleting or observed.object_deleted:
        await remove_pod(pod_state)
        if pod_state.final_status is None and not is_terminal(pod):  # A Job keeps its pod until the phase is final.
            pod_state.final_status = encode_part(pod.status | {"phase": "Failed"})
        pod_state.finished = True


async def _stop_containers(pod_state: PodState, runtime: Runtime, now: float) -> None:
    observed, deadline = pod_state.observed, _compute_deadline(pod_state, now)
    failures = []
    for container in list(observed.containers.values()):
        if container.state is not RunState.RUNNING:
            continue
        local_state = observed.container_state(container.name)
        try:
            if now >= deadline:
                await runtime.kill_container(container.id)
            elif local_state.stopping is None or not local_state.stopping.signalled:
                await runtime.stop_container(container.id)
                local_state.stopping = StopProgress(now, deadline, signalled=True)
        except RuntimeFailure as failure:
            failures.append(failure)
    if failures:
        raise failures[0]


def _compute_deadline(pod_state: PodState, now: float) -> float:
    observed = pod_state.observed
    if observed.terminating_since is None:
        observed.terminating_since = now
    seconds = 0.0 if observed.object_deleted else pod_state.pod().grace_seconds()
    if observed.verdict is not None and observed.verdict.grace_seconds is not None:
        seconds = min(seconds, observed.verdict.grace_seconds)
    deadline = observed.terminating_since + seconds
    return deadline if observed.stop_by is None else min(deadline, observed.stop_by)
