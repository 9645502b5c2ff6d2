"""Gives a simulated runtime the containers that a pod's status describes, so that the kubelet adopts them as usual.

A simulated container exists only in the memory of a process. If that process is replaced, as in a fork or after the end
of a worker process, the status is all that is left. Its times have whole seconds, so a run may end a second early.
"""

import re
from collections.abc import Iterator
from math import log2

from msgspec.structs import replace

from orchestrator.apimachinery.conditions import has_true_condition
from orchestrator.apimachinery.encoded import Object, decode_part
from orchestrator.kubelet.metrics.terminations import STATUS_FIELDS
from orchestrator.kubelet.pods.backoff import INITIAL_SECONDS, Backoff
from orchestrator.kubelet.pods.observed import ObservedPod
from orchestrator.kubelet.pods.pod import Pod
from orchestrator.kubelet.pods.pruned import parse_started_container
from orchestrator.kubelet.pods.resize import with_granted_resources
from orchestrator.kubelet.pods.state import PodState
from orchestrator.kubelet.runtime.behaviour import add_job_label
from orchestrator.kubelet.runtime.runtime import ResumingRuntime, RunState, RuntimeContainer, RuntimePod, Sandbox
from orchestrator.kubelet.runtime.simulated_world import format_container_id
from orchestrator.kubelet.status.phase import is_terminal
from orchestrator.kubelet.volumes.volume_manager import build_minimal_container_config

BACKOFF_MESSAGE = re.compile(r"back-off (?:(\d+)m)?(\d+)s restarting")


def resume_pod(pod_state: PodState, runtime: ResumingRuntime, max_restart_seconds: float) -> None:
    """Restore the pod in the runtime, and the back-offs of its containers in the kubelet's notes."""
    pod, observed = pod_state.pod(), pod_state.observed
    containers: list[RuntimeContainer] = []
    for status in (status for field in STATUS_FIELDS for status in pod.status.get(field) or ()):
        attempts = [
            attempt
            for attempt in _parse_attempts(pod.uid, status)
            if attempt.id == format_container_id(pod.uid, attempt.name, attempt.attempt) and pod.container(attempt.name)
        ]
        if attempts and attempts[-1].attempt:
            _restore_backoff(observed, status, attempts, max_restart_seconds)
        containers += attempts
    sandbox = _parse_sandbox(pod, containers)
    if sandbox is None:
        return
    if observed.resize is not None:
        pod, _ = with_granted_resources(pod, {}, observed.resize)
    may_belong_to_job = pod.spec.restart_policy != "Always"
    runtime.resume_pod(
        RuntimePod(pod_state.uid, pod_state.namespace, pod_state.name, sandbox, tuple(containers)),
        add_job_label(decode_part(pod_state.metadata)) if may_belong_to_job else pod.metadata.labels or {},
        [build_minimal_container_config(pod, each.name, each.attempt, each.image_id) for each in containers],
    )
    observed.volumes_ready = sandbox.ready


def _parse_attempts(pod_uid: str, status: Object) -> Iterator[RuntimeContainer]:
    """The last two attempts in the status of a container, oldest first."""
    if not (container_id := status.get("containerID")):
        return
    attempt, last_end = status.get("restartCount", 0), (status.get("lastState") or {}).get("terminated") or {}
    if last_end.get("containerID", container_id) != container_id:
        earlier = {"containerID": last_end["containerID"], "restartCount": attempt - 1, "state": status["lastState"]}
        yield from filter(None, [parse_started_container(pod_uid, status | earlier)])
    image, image_id = status.get("image", ""), status.get("imageID", "")
    yield parse_started_container(pod_uid, status) or RuntimeContainer(
        container_id.partition("://")[2], pod_uid, status["name"], attempt, image, image_id, RunState.CREATED
    )


def _parse_sandbox(pod: Pod, containers: list[RuntimeContainer]) -> Sandbox | None:
    """The sandbox counts as older than all containers, so no init container runs again."""
    is_ready = any(container.state is not RunState.EXITED for container in containers) or (
        not is_terminal(pod) and has_true_condition({"status": pod.status}, "PodReadyToStartContainers")
    )
    if not is_ready and not containers:
        return None
    sandbox = Sandbox(f"{pod.uid}.0", pod.uid, 0, is_ready, "", 0.0)
    if pod.spec.host_network:
        return sandbox
    addresses = pod.status.get("podIPs") or []
    return replace(sandbox, ip=pod.status.get("podIP", ""), ipv6=addresses[1]["ip"] if len(addresses) > 1 else "")


def _restore_backoff(
    observed: ObservedPod, status: Object, attempts: list[RuntimeContainer], max_seconds: float
) -> None:
    """A container that waits states its back-off. For any other, it is twice the pause before the latest attempt."""
    latest = attempts[-1]
    state = observed.container_state(latest.name)
    state.attempt = latest.attempt
    waiting = (status.get("state") or {}).get("waiting") or {}
    if match := BACKOFF_MESSAGE.match(waiting.get("message", "")):
        state.backoff = Backoff(60.0 * int(match[1] or 0) + int(match[2]), latest.started_at)
        state.reported = state.unhealthy_attempt = latest.attempt  # After a failed probe, even exit code 0 restarts.
    elif len(attempts) > 1 and latest.started_at:
        pause = max(latest.started_at - attempts[0].finished_at, INITIAL_SECONDS / 2)
        seconds = INITIAL_SECONDS * 2 ** round(log2(2 * pause / INITIAL_SECONDS))
        state.backoff = Backoff(min(seconds, max_seconds), latest.started_at)
