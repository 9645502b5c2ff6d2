"""Counts how often the containers of a node have ended, by kind, exit code and reason, and logs failures."""

from collections import Counter
from collections.abc import Mapping

from orchestrator.client.nodes.usage import ContainerTermination
from orchestrator.kubelet.pods.observed import ObservedPod
from orchestrator.kubelet.pods.pod import Pod
from orchestrator.kubelet.runtime.runtime import RunState, RuntimeContainer
from orchestrator.kubelet.status.container_status import termination_reason
from orchestrator.occurrences import log_occurrence

STATUS_FIELDS = ("initContainerStatuses", "containerStatuses", "ephemeralContainerStatuses")


class TerminationCounter:
    """The termination counters of one kubelet.

    Exits that a pod's status already showed when the kubelet started are not counted again.
    """

    __slots__ = ("_counts",)

    def __init__(self) -> None:
        self._counts: Counter[ContainerTermination] = Counter()

    def count_exits(self, pod: Pod, before: Mapping[str, RuntimeContainer], observed: ObservedPod) -> None:
        """Count the containers that have exited since the observation ``before``."""
        for name, container in observed.containers.items():
            if container.state is not RunState.EXITED:
                continue
            previous = before.get(name)
            known = (
                _is_exit_reported(pod, container.id)
                if previous is None
                else previous.id == container.id and previous.state is RunState.EXITED
            )
            if not known:
                self._counts[
                    ContainerTermination(_container_kind(pod, name), container.exit_code, termination_reason(container))
                ] += 1
                _log_failure(pod, observed, container)

    def counts(self) -> tuple[tuple[ContainerTermination, int], ...]:
        return tuple(self._counts.items())


def _log_failure(pod: Pod, observed: ObservedPod, container: RuntimeContainer) -> None:
    """Log an exit unless it is a success or was asked for. The termination message is left out: it may have secrets."""
    local_state = observed.container_states.get(container.name)
    problem = "" if local_state is None else local_state.restart_reason
    is_ending = observed.is_ending(pod)
    was_stopped = is_ending or (local_state is not None and local_state.stopping is not None)
    if was_stopped and not is_ending and (observed.sandbox is None or not observed.sandbox.ready):
        problem = "SandboxLost"
    if problem or (container.exit_code and not was_stopped):
        log_occurrence(
            "container failed",
            warning=True,
            pod=f"{pod.metadata.namespace}/{pod.metadata.name}",
            container=container.name,
            exit_code=container.exit_code,
            reason=problem or termination_reason(container),
            attempt=container.attempt,
        )


def _container_kind(pod: Pod, name: str) -> str:
    for container in pod.spec.containers:  # Main containers are the most common, so they are searched first.
        if container.name == name:
            return "container"
    return (
        "init_container"
        if any(container.name == name for container in pod.init_containers())
        else "ephemeral_container"
    )


def _is_exit_reported(pod: Pod, container_id: str) -> bool:
    """Whether the pod's status at the API server says how this container ended."""
    ends = (
        (container_status.get(state) or {}).get("terminated") or {}
        for field in STATUS_FIELDS
        for container_status in pod.status.get(field) or ()
        for state in ("state", "lastState")
    )
    return any(str(end.get("containerID")).endswith(f"://{container_id}") for end in ends)
