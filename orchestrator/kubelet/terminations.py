"""Counts how often the containers of a node have ended, by kind, exit code and reason."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping

from orchestrator.client.node_usage import Termination
from orchestrator.kubelet.container_status import reason_of
from orchestrator.kubelet.pod import Pod
from orchestrator.kubelet.runtime.runtime import Container, State

STATUSES = ("initContainerStatuses", "containerStatuses", "ephemeralContainerStatuses")


class Terminations:
    """The termination counters of one kubelet.

    Exits that a pod's status already showed when the kubelet started are not counted again.
    """

    __slots__ = ("_counts",)

    def __init__(self) -> None:
        self._counts: Counter[Termination] = Counter()

    def note(self, pod: Pod, before: Mapping[str, Container], now: Mapping[str, Container]) -> None:
        """Count the containers that have exited between two observations of a pod."""
        for name, one in now.items():
            if one.state is not State.EXITED:
                continue
            held = before.get(name)
            known = _is_told(pod, one.id) if held is None else held.id == one.id and held.state is State.EXITED
            if not known:
                self._counts[Termination(_kind(pod, name), one.exit_code, reason_of(one))] += 1

    def counts(self) -> tuple[tuple[Termination, int], ...]:
        return tuple(self._counts.items())


def _kind(pod: Pod, name: str) -> str:
    for one in pod.spec.containers:  # Main containers are the most common, so they are searched first.
        if one.name == name:
            return "container"
    return "init_container" if any(one.name == name for one in pod.init_containers()) else "ephemeral_container"


def _is_told(pod: Pod, container_id: str) -> bool:
    """Whether the pod's status at the API server says how this container ended."""
    ends = (
        (one.get(state) or {}).get("terminated") or {}
        for field in STATUSES
        for one in pod.status.get(field) or ()
        for state in ("state", "lastState")
    )
    return any(str(end.get("containerID")).endswith(f"://{container_id}") for end in ends)
