"""Restores containers that the runtime no longer has: after ``podium down``, a restore or ``docker rm -f``. Pure.

Without this step, such a container would look as if it had never run: a completed container would run again, and a
finished init container would be reported as waiting. The node's archive or the pod's status still records how each
container ended. A container that was removed while it was running counts as killed, so its restart policy applies.
"""

from collections.abc import Mapping

import msgspec

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.timestamps import parse_time
from orchestrator.kubelet.metrics.terminations import STATUS_FIELDS
from orchestrator.kubelet.pods.archive import select_latest_attempts
from orchestrator.kubelet.pods.observed import ObservedPod
from orchestrator.kubelet.pods.pod import Pod
from orchestrator.kubelet.pods.restart import has_final_exits
from orchestrator.kubelet.runtime.runtime import RunState, RuntimeContainer, RuntimePod
from orchestrator.kubelet.status.container_status import LOST_EXIT_CODE
from orchestrator.kubelet.status.phase import is_terminal

LOST_MESSAGE = "The container was removed from the runtime while it was running"
LOST_SANDBOX_ID = "lost"
"""Stands for a sandbox that was removed together with its containers."""


def restore_lost_containers(
    pod: Pod, observed: ObservedPod, runtime_pod: RuntimePod | None, now: float, *, from_status: bool
) -> None:
    """Set ``observed.lost_containers`` when a kubelet first observes a pod, so that the pod looks as after a power cut.

    They come from ``observed.archived_containers`` and, with ``from_status``, from the pod's status.
    """
    observed.lost_containers = ()
    known = observed.archived_containers
    if "containerStatuses" in pod.status and from_status and (known or not is_terminal(pod)):
        known = (*_parse_started_containers(pod), *known)
    if not known:
        return
    present = select_latest_attempts(() if runtime_pod is None else runtime_pod.containers)
    present_keys = {(container.name, container.attempt) for container in present}
    observed.lost_containers = tuple(
        _mark_as_killed(container, now)
        for container in select_latest_attempts((*known, *present))
        if (container.name, container.attempt) not in present_keys
    )
    if runtime_pod is None:
        for container in observed.lost_containers:
            observed.container_state(container.name).sandbox_id = LOST_SANDBOX_ID


def _parse_started_containers(pod: Pod) -> list[RuntimeContainer]:
    statuses = (status for field in STATUS_FIELDS for status in pod.status.get(field) or ())
    return [container for status in statuses if (container := parse_started_container(pod.uid, status)) is not None]


def restore_pruned_containers(
    pod: Pod, observed: ObservedPod, previous_report: Mapping[str, RuntimeContainer], now: float
) -> None:
    """Add to ``observed`` the containers that have run and that the runtime no longer has.

    ``previous_report`` has the containers of the previous observation, which may be newer than the pod's status.
    """
    for container in previous_report.values():
        if _is_missing(observed, container) and _was_just_removed(pod, observed, container):
            _restore_container(observed, container, now)
    for field in STATUS_FIELDS:
        for status in pod.status.get(field) or ():
            current = observed.containers.get(status["name"])
            if current is not None and current.attempt >= status.get("restartCount", 0):
                continue
            recorded = parse_started_container(pod.uid, status)
            if recorded is not None and _was_pruned(pod, observed, recorded, now):
                _restore_container(observed, recorded, now)


def _is_missing(observed: ObservedPod, container: RuntimeContainer) -> bool:
    current = observed.containers.get(container.name)
    return current is None or current.attempt < container.attempt


def _mark_as_killed(container: RuntimeContainer, now: float) -> RuntimeContainer:
    if container.state is not RunState.RUNNING:
        return container
    return msgspec.structs.replace(
        container,
        state=RunState.EXITED,
        finished_at=now,
        exit_code=LOST_EXIT_CODE,
        reason="ContainerStatusUnknown",
        message=LOST_MESSAGE,
    )


def _restore_container(observed: ObservedPod, container: RuntimeContainer, now: float) -> None:
    earlier_attempt = observed.containers.get(container.name)
    if earlier_attempt is not None:
        observed.previous_containers = {**observed.previous_containers, container.name: earlier_attempt}
    observed.containers[container.name] = _mark_as_killed(container, now)


def _was_just_removed(pod: Pod, observed: ObservedPod, container: RuntimeContainer) -> bool:
    """False if the container never started, if the kubelet may have removed it, or if the whole pod starts again."""
    if container.state is RunState.CREATED or is_terminal(pod) or _was_reset(observed, container):
        return False
    return observed.sandbox is not None or (has_final_exits(pod) and not observed.is_ending(pod))


def _was_reset(observed: ObservedPod, container: RuntimeContainer) -> bool:
    """Whether the kubelet removed the container to restart all containers of the pod."""
    local_state = observed.container_states.get(container.name)
    return local_state is not None and local_state.next_attempt > container.attempt


def _was_pruned(pod: Pod, observed: ObservedPod, container: RuntimeContainer, now: float) -> bool:
    """False if the container is missing because the whole pod starts again."""
    if is_terminal(pod):
        return bool(observed.containers)
    if observed.sandbox is None or _was_reset(observed, container):
        return False
    # A pod keeps its containers when its sandbox is replaced. Timestamps in the status have whole seconds.
    return observed.sandbox.attempt > 0 or int(observed.sandbox.created_at) <= container.started_at <= now


def parse_started_container(pod_uid: str, status: Object) -> RuntimeContainer | None:
    """The latest attempt in a container status; None unless that attempt is running or has exited."""
    if not status.get("containerID"):
        return None
    state = status.get("state") or {}
    # While a container waits for its restart, its exit is the last state.
    details = state.get("running") or state.get("terminated") or (status.get("lastState") or {}).get("terminated")
    is_running = bool(state.get("running"))
    if not details or (not is_running and details.get("containerID") != status["containerID"]):
        return None
    started_at = _parse_optional_time(details.get("startedAt"))
    return RuntimeContainer(
        status["containerID"].partition("://")[2],
        pod_uid,
        status["name"],
        status.get("restartCount", 0),
        status.get("image", ""),
        status.get("imageID", ""),
        RunState.RUNNING if is_running else RunState.EXITED,
        created_at=started_at,
        started_at=started_at,
        finished_at=_parse_optional_time(details.get("finishedAt")),
        exit_code=details.get("exitCode", 0),
        signal=details.get("signal", 0),
        reason=details.get("reason", ""),
        message=details.get("message", ""),
    )


def _parse_optional_time(timestamp: str | None) -> float:
    return parse_time(timestamp) if timestamp else 0.0
