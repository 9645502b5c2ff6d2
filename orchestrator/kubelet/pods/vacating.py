"""Stops the pods of a claim while ``podium backup restore`` replaces its files.

A pod keeps its object, and then starts as after a reboot. Its volumes are prepared again, which fails until the command
has released the directory (``volumes.holds``). Nothing here has to survive a crash: the command repeats its request.
"""

from orchestrator.kubelet.pods.backoff import Backoff
from orchestrator.kubelet.pods.observed import ObservedPod, TerminationVerdict
from orchestrator.kubelet.pods.state import PodState
from orchestrator.kubelet.status.phase import has_ended, is_terminal
from orchestrator.kubelet.volumes.sources import claim_name

RESTORE_VERDICT = TerminationVerdict(
    "Terminated", "Pod was terminated because one of its claims is restored from a backup.", disruption=True
)


def holds_claim(pod_state: PodState, claim: str) -> bool:
    """Whether a container of the pod has the directory of the claim ``NAMESPACE/NAME``, or may get it at any time."""
    observed, (namespace, _, name) = pod_state.observed, claim.partition("/")
    if pod_state.namespace != namespace or pod_state.finished:
        return False
    pod = pod_state.pod()
    if not observed.has_running_container() and (is_terminal(pod) or not observed.volumes_ready):
        return False
    volumes = pod_state.object()["spec"].get("volumes") or ()
    claimed = (volume for volume in volumes if "persistentVolumeClaim" in volume or "ephemeral" in volume)
    return any(claim_name(pod, volume) == name for volume in claimed)


def follow_vacating(pod_state: PodState) -> None:
    """Call this before each plan of a pod that is vacating. An exit on request neither completes nor crashes it."""
    pod, observed = pod_state.pod(), pod_state.observed
    if observed.is_stopped():
        observed.is_vacating = observed.volumes_ready = False
        for state in observed.container_states.values():
            state.backoff = Backoff()  # The old files may have caused its crashes.
    elif observed.has_running_container() and not observed.is_ending(pod) and not has_ended(pod, observed):
        if pod.spec.restart_policy == "Never":
            observed.verdict = RESTORE_VERDICT
        else:
            _restart_running_containers(observed)


def _restart_running_containers(observed: ObservedPod) -> None:
    for name, container in observed.containers.items():
        if observed.is_running(name):
            observed.container_state(name).replaced_attempt = container.attempt
