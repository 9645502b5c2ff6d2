"""Restores exited containers that another program removed from the runtime, as ``docker system prune`` does. Pure.

Without this step, such a container would look as if it had never run: a completed container would run again, and a
finished init container would be reported as waiting. The pod's status still records how each container ended.
"""

from __future__ import annotations

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.timestamps import parse_time
from orchestrator.kubelet.pods.observed import ObservedPod
from orchestrator.kubelet.pods.pod import Pod
from orchestrator.kubelet.pods.terminations import STATUS_FIELDS
from orchestrator.kubelet.runtime.runtime import RunState, RuntimeContainer
from orchestrator.kubelet.status.phase import is_terminal


def restore_pruned_containers(pod: Pod, observed: ObservedPod, now: float) -> None:
    """Add to ``observed`` the exited containers that the pod's status names and the runtime no longer has."""
    for field in STATUS_FIELDS:
        for status in pod.status.get(field) or ():
            if status["name"] in observed.containers:
                continue
            container = _parse_exited_container(pod.uid, status)
            if container is not None and _was_pruned(pod, observed, container, now):
                observed.containers[container.name] = container


def _was_pruned(pod: Pod, observed: ObservedPod, container: RuntimeContainer, now: float) -> bool:
    """False if the container is missing because the whole pod starts again, such as after ``podium down``."""
    if is_terminal(pod):
        return bool(observed.containers)
    local_state = observed.container_states.get(container.name)
    if observed.sandbox is None or (local_state is not None and local_state.next_attempt > container.attempt):
        return False
    # A pod keeps its containers when its sandbox is replaced. Timestamps in the status have whole seconds.
    return observed.sandbox.attempt > 0 or int(observed.sandbox.created_at) <= container.started_at <= now


def _parse_exited_container(pod_uid: str, status: Object) -> RuntimeContainer | None:
    """The latest attempt in a container status; None unless that attempt has exited."""
    # While a container waits for its restart, its exit is the last state.
    ended = (status.get("state") or {}).get("terminated") or (status.get("lastState") or {}).get("terminated")
    if not ended or not status.get("containerID") or ended.get("containerID") != status["containerID"]:
        return None
    started_at = _parse_optional_time(ended.get("startedAt"))
    return RuntimeContainer(
        status["containerID"].partition("://")[2],
        pod_uid,
        status["name"],
        status.get("restartCount", 0),
        status.get("image", ""),
        status.get("imageID", ""),
        RunState.EXITED,
        created_at=started_at,
        started_at=started_at,
        finished_at=_parse_optional_time(ended.get("finishedAt")),
        exit_code=ended.get("exitCode", 0),
        signal=ended.get("signal", 0),
        reason=ended.get("reason", ""),
        message=ended.get("message", ""),
    )


def _parse_optional_time(timestamp: str | None) -> float:
    return parse_time(timestamp) if timestamp else 0.0
