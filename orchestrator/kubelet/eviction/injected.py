"""The eviction that a test injects: it ends a pod as memory pressure would, although the node has none."""

from contextlib import suppress

from actors import Clock
from orchestrator.kubelet.eviction.evictor import measure_container_memory
from orchestrator.kubelet.eviction.pressure import (
    MEMORY,
    MEMORY_PRESSURE,
    Shortage,
    build_eviction_verdict,
)
from orchestrator.kubelet.garbage.cleanup import clean_up_ended_pods
from orchestrator.kubelet.pods.observed import TerminationVerdict
from orchestrator.kubelet.pods.state import PodState
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.runtime import Runtime
from orchestrator.kubelet.settings import MEMORY_AVAILABLE
from orchestrator.kubelet.volumes.volume_manager import VolumeManager

SHORTAGE = Shortage(MEMORY_PRESSURE, MEMORY, 100 * 2**20, 50 * 2**20, MEMORY_AVAILABLE)
"""Half of the kubelet's default threshold is left."""
CLEANUP_SECONDS = 2.0


async def build_injected_verdict(pod_state: PodState, runtime: Runtime) -> TerminationVerdict:
    usage: dict[str, int] = {}
    with suppress(RuntimeFailure):
        usage = await measure_container_memory(runtime, pod_state.uid)
    return build_eviction_verdict(SHORTAGE, pod_state.pod(), usage)


async def remove_evicted_pod(pod_state: PodState, runtime: Runtime, volumes: VolumeManager, clock: Clock) -> None:
    """Remove the containers and their logs, on a node that has no housekeeping."""
    while pod_state.observed.containers and not pod_state.finished:
        await clock.sleep(CLEANUP_SECONDS)
        await clean_up_ended_pods([pod_state], runtime, volumes)
