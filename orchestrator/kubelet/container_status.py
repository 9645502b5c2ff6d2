"""The status of one container: its current state (waiting, running or terminated) and its last one. Pure."""

from __future__ import annotations

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.timestamps import rfc3339
from orchestrator.kubelet.backoff import duration_text
from orchestrator.kubelet.observed import Memory, Observed
from orchestrator.kubelet.pod import Container, Pod
from orchestrator.kubelet.resize import own, shown
from orchestrator.kubelet.restart import restart_at, restarts
from orchestrator.kubelet.runtime.runtime import Container as Seen
from orchestrator.kubelet.runtime.runtime import State

LOST = 137
"""The exit code that is reported for a container whose exit was not observed."""
ERROR_SHOWN_SECONDS = 2.0
"""A failed pull shows ErrImagePull for this long, then ImagePullBackOff."""


def container_status(
    pod: Pod, container: Container, observed: Observed, now: float, *, runtime: str, waiting: str, init: bool = False
) -> Object:
    """``waiting`` is the reason for a container without a failure: ContainerCreating or PodInitializing."""
    seen = observed.containers.get(container.name)
    if seen is None:
        memory, before = observed.memory.get(container.name), pod.known_status(container.name)
        return {
            "name": container.name,
            "state": {"waiting": _waiting(memory, now, waiting)},
            "lastState": _lost(before) if before else {},
            "ready": False,
            "restartCount": before.get("restartCount", 0),
            "image": container.image,
            "imageID": "",
            "started": False,
        }
    former = observed.former.get(container.name)
    state, last = _states(pod, container, observed, seen, now, runtime=runtime, waiting=waiting, init=init)
    if not last and former is not None:
        last = {"terminated": terminated(former, runtime)}
    resize = observed.resize
    has = may = container.resources
    if resize is not None:
        may = own(container, resize.allocated.get(container.name))
        has = own(container, resize.actuated.get(container.name)) if seen.state is State.RUNNING else may
    started = observed.started(container)
    ends = init and container.restart_policy != "Always"
    ready = seen.state is State.EXITED and seen.exit_code == 0 if ends else started and observed.passes(container)
    status: Object = {
        "name": container.name,
        "state": state,
        "lastState": last,
        "ready": ready,
        "restartCount": seen.attempt,
        "image": container.image,
        "imageID": seen.image_id,
        "containerID": f"{runtime}://{seen.id}",
        "started": started,
        "resources": shown(has),
    }
    if may is not None and may.requests:
        status["allocatedResources"] = may.requests
    return status


def _lost(before: Object) -> Object:
    """The last state of a container that the runtime no longer has, such as after a reboot."""
    state: Object = before.get("state") or {}
    if "running" not in state:
        return {"terminated": state["terminated"]} if "terminated" in state else before.get("lastState") or {}
    text = "The container could not be located when the pod was started again.  The container used to be Running"
    ended = {"exitCode": LOST, "reason": "ContainerStatusUnknown", "message": text, "startedAt": None}
    return {"terminated": {**ended, "finishedAt": None}}


def _states(
    pod: Pod,
    container: Container,
    observed: Observed,
    seen: Seen,
    now: float,
    *,
    runtime: str,
    waiting: str,
    init: bool,
) -> tuple[Object, Object]:
    """State and last state. A container that will be restarted is waiting; its exit is the last state."""
    memory = observed.memory.get(container.name)
    if seen.state is State.RUNNING:
        if memory is not None and memory.post_start:
            return {"waiting": {"reason": waiting}}, {}
        return {"running": {"startedAt": rfc3339(seen.started_at)}}, {}
    if seen.state is State.CREATED:
        return {"waiting": _waiting(memory, now, waiting)}, {}
    end = {"terminated": terminated(seen, runtime)}
    if observed.terminating_since is not None or observed.verdict is not None:
        return end, {}
    if memory is not None and memory.failure is not None:
        return {"waiting": _waiting(memory, now, waiting)}, end
    if not restarts(pod, container, seen.exit_code, init=init) or now >= restart_at(memory, seen):
        return end, {}
    seconds = memory.backoff.seconds if memory is not None else 0.0
    message = (
        f"back-off {duration_text(seconds)} restarting failed container={container.name} "
        f"pod={pod.metadata.name}_{pod.metadata.namespace}({pod.uid})"
    )
    return {"waiting": {"reason": "CrashLoopBackOff", "message": message}}, end


def _waiting(memory: Memory | None, now: float, reason: str) -> Object:
    failure = None if memory is None else memory.failure
    if failure is None:
        return {"reason": reason}
    if failure.backoff_reason and now >= failure.at + ERROR_SHOWN_SECONDS:
        return {"reason": failure.backoff_reason, "message": f"Back-off pulling image: {failure.message}"}
    return {"reason": failure.reason, "message": failure.message}


def reason_of(ended: Seen) -> str:
    return ended.reason or ("Completed" if ended.exit_code == 0 else "Error")


def terminated(seen: Seen, runtime: str) -> Object:
    state: Object = {
        "exitCode": seen.exit_code,
        "reason": reason_of(seen),
        "startedAt": rfc3339(seen.started_at),
        "finishedAt": rfc3339(seen.finished_at),
        "containerID": f"{runtime}://{seen.id}",
    }
    if seen.signal:
        state["signal"] = seen.signal
    if seen.message:
        state["message"] = seen.message
    return state
