"""Removes the containers, logs and local volumes of pods that have ended."""

from collections.abc import Iterable

from actors.log import Log
from orchestrator.health import BackgroundWork
from orchestrator.kubelet.pods.state import PodState
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.runtime import RunState, Runtime
from orchestrator.kubelet.status.phase import is_terminal
from orchestrator.kubelet.volumes.volume_manager import VolumeManager

POD_REMOVAL = BackgroundWork(
    "container-removal",
    "containers that have ended are not removed",
    "check the container engine and its log",
    expiry_seconds=60,
)

log = Log(name="orchestrator.kubelet")


async def remove_ended_pod(pod_state: PodState, runtime: Runtime, volume_manager: VolumeManager) -> bool:
    """Remove a deleted pod in which no container runs. Raises ``RuntimeFailure``.

    Exited containers that cannot be removed do not delay the deletion, for which a successor of the pod may wait.
    The result is then False, and the kubelet must remove them later as orphans.
    """
    observed, is_removed = pod_state.observed, True
    try:
        await runtime.remove_pod(pod_state.uid)
    except RuntimeFailure:
        if any(container.state is not RunState.EXITED for container in observed.containers.values()):
            raise
        await runtime.stop_sandbox(pod_state.uid)
        is_removed = await runtime.observe(pod_state.uid) is None
        if is_removed:  # Without a container, the search for orphans would not find the pod's files.
            await runtime.remove_pod(pod_state.uid)
    await volume_manager.remove_volumes(pod_state.uid)
    return is_removed


async def clean_up_ended_pods(pod_states: Iterable[PodState], runtime: Runtime, volume_manager: VolumeManager) -> bool:
    """Remove the containers, logs and local volumes of ended pods. Returns whether anything was removed.

    Only pods whose final status is stored are cleaned up. Static pods never are: without their containers, the next
    kubelet would run them again.
    """
    removed = False
    for pod_state in pod_states:
        observed = pod_state.observed
        if (
            pod_state.static
            or pod_state.syncing
            or pod_state.finished
            or observed.has_running_container()
            or not is_terminal(pod_state.pod())
        ):
            continue
        if not observed.containers and observed.sandbox is None:
            continue
        try:
            await runtime.remove_pod(pod_state.uid)
            await volume_manager.remove_volumes(pod_state.uid)
        except RuntimeFailure as failure:
            log.warning("what an ended pod left was not removed", pod=pod_state.title, reason=failure.message)
            POD_REMOVAL.report_failure(failure.message, subject=pod_state.title)
        else:
            POD_REMOVAL.report_success(subject=pod_state.title)
            observed.lost_containers = observed.archived_containers = ()
            observed.update_from_runtime(None)
            removed = True
    return removed
