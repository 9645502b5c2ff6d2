"""Ends the pods of a node whose machine shuts down, in stages by their priority (KEP-2000, KEP-2712). Pure."""

from collections.abc import Collection

import msgspec

from orchestrator.kubelet.pods.observed import ObservedPod, TerminationVerdict
from orchestrator.kubelet.pods.pod import Pod, is_sidecar
from orchestrator.kubelet.pods.state import PodState
from orchestrator.kubelet.settings import CRITICAL_PRIORITY, ShutdownStage
from orchestrator.kubelet.status.phase import has_ended, is_terminal

DEFAULT_STAGES: tuple[ShutdownStage, ...] = ((0, 20.0), (CRITICAL_PRIORITY, 10.0))
"""The default shutdown stages, for a node that is told to shut down and has none configured."""
REPORT_SECONDS = 5.0
"""After the last stage, the time to kill what still runs and to write the last statuses."""
SHUTDOWN_VERDICT = TerminationVerdict(
    "Terminated", "Pod was terminated in response to imminent node shutdown.", disruption=True, allows_success=True
)
"""How a pod is recorded that ends because its node shuts down or is stopped."""
SHUTDOWN_REJECTION = TerminationVerdict(
    "NodeShutdown", "Pod was rejected: Pod was rejected as the node is shutting down."
)


class NodeShutdown:
    """The progress of a node's graceful shutdown. A stage lasts until its pods have ended or its time is over."""

    def __init__(self, stages: tuple[ShutdownStage, ...]) -> None:
        self._stages = stages or DEFAULT_STAGES
        self._stage = -1
        self._deadline = 0.0

    def advance(self, pod_states: Collection[PodState], now: float) -> list[tuple[PodState, TerminationVerdict]]:
        """The pods that must end now."""
        while self._stage < len(self._stages):
            pods = [
                pod_state
                for pod_state in pod_states
                if self._stage_of(pod_state) == self._stage and _is_active(pod_state)
            ]
            if pods and (now < self._deadline or any(pod_state.observed.verdict is None for pod_state in pods)):
                return [
                    (pod_state, self._termination_verdict(pod_state, now))
                    for pod_state in pods
                    if pod_state.observed.verdict is None
                ]
            self._stage += 1
            self._deadline = now + (self._stages[self._stage][1] if self._stage < len(self._stages) else REPORT_SECONDS)
        return []

    def pending_pods(self, pod_states: Collection[PodState], now: float, *, unreported: Collection[str]) -> list[str]:
        """The pods that still run or whose last status is not stored yet; none once all time is over."""
        if self.is_over(now):
            return []
        remaining = (
            pod_state for pod_state in pod_states if not pod_state.finished and not pod_state.observed.object_deleted
        )
        return [
            pod_state.title
            for pod_state in remaining
            if not is_terminal(pod_state.pod()) or pod_state.uid in unreported
        ]

    def is_over(self, now: float) -> bool:
        return self._stage == len(self._stages) and now >= self._deadline

    def _termination_verdict(self, pod_state: PodState, now: float) -> TerminationVerdict:
        since = pod_state.observed.terminating_since or now  # A deleted pod has begun to end already.
        return msgspec.structs.replace(SHUTDOWN_VERDICT, grace_seconds=max(self._deadline - since, 0.0))

    def _stage_of(self, pod_state: PodState) -> int:
        priority = pod_state.pod().spec.priority or 0
        return max((number for number, (lowest, _) in enumerate(self._stages) if lowest <= priority), default=0)


def find_stop_verdict(pod: Pod, observed: ObservedPod) -> TerminationVerdict | None:
    """The verdict for a pod that the stop of its node has ended for good. Other pods run again at the next start."""
    names = [container.name for container in pod.spec.containers]
    names += [container.name for container in pod.init_containers() if not is_sidecar(container)]
    states = [observed.container_states[name] for name in names if name in observed.container_states]
    was_stopped = any(state.stopping is not None and not state.restart_reason for state in states)
    return SHUTDOWN_VERDICT if was_stopped and not is_terminal(pod) and has_ended(pod, observed) else None


def _is_active(pod_state: PodState) -> bool:
    """Whether containers of the pod run, or may still start."""
    observed, pod = pod_state.observed, pod_state.pod()
    if pod_state.finished or is_terminal(pod):
        return False
    return observed.has_running_container() or (
        not has_ended(pod, observed) and (pod_state.syncing or observed.verdict is None)
    )
