"""The status of one container: its current state (waiting, running or terminated) and its last one. Pure."""

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.timestamps import rfc3339
from orchestrator.kubelet.pods.backoff import format_go_duration
from orchestrator.kubelet.pods.observed import ContainerState, ObservedPod
from orchestrator.kubelet.pods.pod import Container, Pod, VolumeMount
from orchestrator.kubelet.pods.resize import resources_to_api, without_inherited_limits
from orchestrator.kubelet.pods.restart import next_restart_time, will_restart
from orchestrator.kubelet.runtime.runtime import RunState
from orchestrator.kubelet.runtime.runtime import RuntimeContainer as Seen
from orchestrator.kubelet.status.phase import compute_phase

LOST_EXIT_CODE = 137
"""The exit code that is reported for a container whose exit was not observed."""
PULL_ERROR_SECONDS = 2.0
"""A failed pull shows ErrImagePull for this long, then ImagePullBackOff."""
RESET_REASON = "RestartingAllContainers"
RESET_STATE: Object = {
    "exitCode": LOST_EXIT_CODE,
    "reason": RESET_REASON,
    "message": "The container is removed because RestartAllContainers in place",
    "startedAt": None,
    "finishedAt": None,
}
"""How Kubernetes reports the last run of a container that was removed to restart all containers of its pod."""
UNKNOWN_STATE: Object = RESET_STATE | {
    "reason": "ContainerStatusUnknown",
    "message": "The container could not be located when the pod was terminated",
}
"""How Kubernetes reports a container that was still waiting when its pod ended."""


def build_container_status(
    pod: Pod, container: Container, observed: ObservedPod, now: float, *, runtime: str, waiting: str, init: bool = False
) -> Object:
    """Build the API status of one container.

    ``waiting`` is the reason for a container without a failure: ContainerCreating or PodInitializing.
    """
    current = observed.containers.get(container.name)
    if current is None:
        local_state, before = observed.container_states.get(container.name), pod.last_container_status(container.name)
        next_attempt = 0 if local_state is None else local_state.next_attempt
        last = {"terminated": RESET_STATE} if next_attempt else _lost_container_state(before) if before else {}
        status: Object = {
            "name": container.name,
            "state": {"waiting": _waiting_state(container, local_state, now, waiting)},
            "lastState": last,
            "ready": False,
            "restartCount": max(before.get("restartCount", 0), next_attempt),
            "image": container.image,
            "imageID": "",
            "started": False,
        }
        return _add_volume_mounts(status, container)
    former = observed.previous_containers.get(container.name)
    state, last = _current_and_last_state(
        pod, container, observed, current, now, runtime=runtime, waiting=waiting, init=init
    )
    if not last and former is not None:
        last = {"terminated": terminated_state(former, runtime)}
    elif not last and current.attempt and _follows_reset(pod, observed, current):
        last = {"terminated": RESET_STATE}
    elif not last and current.attempt:
        last = _read_stored_last_state(pod, current)
    resize = observed.resize
    actuated = allocated = container.resources
    if resize is not None:
        allocated = without_inherited_limits(container, resize.allocated.get(container.name))
        actuated = (
            without_inherited_limits(container, resize.actuated.get(container.name))
            if current.state is RunState.RUNNING
            else allocated
        )
    started = observed.has_started(container)
    runs_to_completion = init and container.restart_policy != "Always"
    ready = (
        current.state is RunState.EXITED and current.exit_code == 0
        if runs_to_completion
        else started and observed.passes_readiness(container)
    )
    status = {
        "name": container.name,
        "state": state,
        "lastState": last,
        "ready": ready,
        "restartCount": current.attempt,
        "image": current.image,
        "imageID": current.repo_digest or current.image_id,
        "containerID": f"{runtime}://{current.id}",
        "started": started,
        "resources": resources_to_api(actuated),
    }
    if allocated is not None and allocated.requests:
        status["allocatedResources"] = allocated.requests
    return _add_volume_mounts(status, container, current)


def _add_volume_mounts(status: Object, container: Container, current: Seen | None = None) -> Object:
    if container.volume_mounts:
        status["volumeMounts"] = [_build_mount_status(mount, current) for mount in container.volume_mounts]
    return status


def _build_mount_status(mount: VolumeMount, current: Seen | None) -> Object:
    """A runtime that cannot make a mount recursively read-only refuses ``Enabled``."""
    status: Object = {"name": mount.name, "mountPath": mount.mount_path}
    if mount.read_only:
        status["readOnly"] = True
        mode = mount.recursive_read_only or "Disabled"
        if mode == "IfPossible":
            mode = "Enabled" if current is not None and current.has_recursive_mounts else "Disabled"
        status["recursiveReadOnly"] = mode
    return status


def _read_stored_last_state(pod: Pod, current: Seen) -> Object:
    """The end of the previous attempt, which only the pod's status still has."""
    stored = pod.last_container_status(current.name)
    last_state: Object = stored.get("lastState") or {}
    is_current = (last_state.get("terminated") or {}).get("containerID") == stored.get("containerID")
    return last_state if stored.get("restartCount") == current.attempt and not is_current else {}


def _follows_reset(pod: Pod, observed: ObservedPod, current: Seen) -> bool:
    """Whether an attempt is the first since all containers were restarted. The status tells a restarted kubelet."""
    local_state = observed.container_states.get(current.name)
    if local_state is not None and local_state.next_attempt == current.attempt:
        return True
    last_state = pod.last_container_status(current.name).get("lastState") or {}
    return (last_state.get("terminated") or {}).get("reason") == RESET_REASON


def _lost_container_state(before: Object) -> Object:
    """The last state of a container that the runtime no longer has, such as after a reboot."""
    state: Object = before.get("state") or {}
    if "running" not in state:
        return {"terminated": state["terminated"]} if "terminated" in state else before.get("lastState") or {}
    text = "The container could not be located when the pod was started again.  The container used to be Running"
    return {"terminated": UNKNOWN_STATE | {"message": text}}


def _current_and_last_state(
    pod: Pod,
    container: Container,
    observed: ObservedPod,
    current: Seen,
    now: float,
    *,
    runtime: str,
    waiting: str,
    init: bool,
) -> tuple[Object, Object]:
    """State and last state. A container that will be restarted is waiting; its exit is the last state."""
    local_state = observed.container_states.get(container.name)
    if current.state is RunState.RUNNING:
        if local_state is not None and local_state.post_start:
            return {"waiting": {"reason": waiting}}, {}
        return {"running": {"startedAt": rfc3339(current.started_at)}}, {}
    if current.state is RunState.CREATED:
        return {"waiting": _waiting_state(container, local_state, now, waiting)}, {}
    end = {"terminated": terminated_state(current, runtime)}
    if observed.verdict is not None:
        # As in Kubernetes, a container that was waiting for its restart when the kubelet ended the pod goes on waiting.
        now = now if observed.terminating_since is None else observed.terminating_since
        if current.finished_at > now or local_state is None or local_state.stopping is not None:
            return end, {}
    elif observed.terminating_since is not None or (init and compute_phase(pod, observed) in ("Succeeded", "Failed")):
        return end, {}  # A finished pod restarts no sidecar either.
    # A replaced container never shows as terminated, because with restartPolicy Never it could not leave that state.
    if local_state is not None and (local_state.failure is not None or observed.is_replaced(container.name)):
        return {"waiting": _waiting_state(container, local_state, now, waiting)}, end
    if not will_restart(pod, container, observed, init=init) or now >= next_restart_time(local_state, current):
        return end, {}
    seconds = local_state.backoff.seconds if local_state is not None else 0.0
    message = (
        f"back-off {format_go_duration(seconds)} restarting failed container={container.name} "
        f"pod={pod.metadata.name}_{pod.metadata.namespace}({pod.uid})"
    )
    return {"waiting": {"reason": "CrashLoopBackOff", "message": message}}, end


def _waiting_state(container: Container, local_state: ContainerState | None, now: float, reason: str) -> Object:
    failure = None if local_state is None else local_state.failure
    if failure is None:
        return {"reason": reason}
    if failure.backoff_reason and now >= failure.at + PULL_ERROR_SECONDS:
        message = f'Back-off pulling image "{container.image}": {failure.reason}: {failure.message}'
        return {"reason": failure.backoff_reason, "message": message}
    return {"reason": failure.reason, "message": failure.message}


def termination_reason(ended: Seen) -> str:
    return ended.reason or ("Completed" if ended.exit_code == 0 else "Error")


def terminated_state(ended: Seen, runtime: str) -> Object:
    state: Object = {
        "exitCode": ended.exit_code,
        "reason": termination_reason(ended),
        "startedAt": rfc3339(ended.started_at),
        "finishedAt": rfc3339(ended.finished_at),
        "containerID": f"{runtime}://{ended.id}",
    }
    if ended.message:
        state["message"] = ended.message
    return state
