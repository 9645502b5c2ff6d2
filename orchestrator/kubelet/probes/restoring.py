"""Restores probe results from a pod's status, so that a ready pod stays ready when its kubelet restarts. Pure."""

from msgspec.structs import replace

from orchestrator.kubelet.pods.observed import ObservedPod
from orchestrator.kubelet.pods.pod import Container, Pod
from orchestrator.kubelet.probes.schedule import ProbingState, has_probes, initial_probing_state


def restore_probe_results(pod: Pod, observed: ObservedPod, now: float) -> None:
    """Take ``started`` and ``ready`` from ``pod.status`` for the running containers whose probes have not failed."""
    for container in pod.all_containers():
        if not has_probes(container) or not observed.is_running(container.name):
            continue
        probing = ensure_probing_state(container, observed, now)
        status = pod.last_container_status(container.name)
        is_same_run = str(status.get("containerID")).endswith(f"://{observed.containers[container.name].id}")
        if is_same_run and all(probe.succeeding or not probe.consecutive_results for probe in probing.probes):
            observed.container_state(container.name).probing = replace(
                probing,
                started=probing.started or bool(status.get("started")),
                ready=probing.ready or bool(status.get("ready")),
            )


def ensure_probing_state(container: Container, observed: ObservedPod, now: float) -> ProbingState:
    """The state of the probes for the latest attempt of a container. The first call for an attempt creates it."""
    current = observed.containers[container.name]
    local_state = observed.container_state(container.name)
    if local_state.probing is None or local_state.attempt != current.attempt:
        local_state.attempt = current.attempt
        # The clock may have been set back since the start.
        local_state.probing = initial_probing_state(container, min(current.started_at, now))
    return local_state.probing
