"""Relieves a machine that runs out of memory, disk space or process ids: collects garbage first, then evicts one pod at
a time.
"""

from collections.abc import Collection, Iterable
from contextlib import suppress

from actors import Clock
from actors.log import Log
from orchestrator.kubelet.eviction.disk_limits import DiskUsageRuntime
from orchestrator.kubelet.eviction.pressure import (
    DISK,
    DISK_PRESSURE,
    MEMORY,
    PIDS,
    EvictionCandidate,
    Shortage,
    SignalReading,
    SoftThresholdTracker,
    build_eviction_verdict,
    choose_eviction_candidate,
    disk_readings,
    find_shortages,
    is_critical,
)
from orchestrator.kubelet.garbage.cleanup import clean_up_ended_pods
from orchestrator.kubelet.garbage.collector import ImageCollector
from orchestrator.kubelet.node.usage import MachineUsageRuntime
from orchestrator.kubelet.pods.boundary import PodBoundary
from orchestrator.kubelet.pods.observed import TerminationVerdict
from orchestrator.kubelet.pods.state import PodState
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.process.proc_stats import pid_availability
from orchestrator.kubelet.runtime.runtime import Runtime
from orchestrator.kubelet.settings import MEMORY_AVAILABLE, PIDS_AVAILABLE, NodeSettings
from orchestrator.kubelet.volumes.volume_manager import LocalVolumeManager, VolumeManager

log = Log(name="orchestrator.kubelet")


class Evictor:
    """Detects node pressure and chooses pods to evict, within the kubelet's actor.

    A node whose machine cannot be measured never has pressure.
    """

    def __init__(
        self,
        runtime: Runtime,
        volume_manager: VolumeManager,
        clock: Clock,
        settings: NodeSettings,
        images: ImageCollector | None,
        boundary: PodBoundary,
    ) -> None:
        self._boundary = boundary
        self._runtime = runtime
        self._volume_manager = volume_manager
        self._clock = clock
        self._settings = settings
        self._images = images
        self._soft = SoftThresholdTracker(settings.eviction_soft)
        self._last_observed: dict[str, float] = {}
        self.pressure: frozenset[str] = frozenset()
        """The pressure conditions of the Node, such as MemoryPressure, that are currently true."""

    async def choose_eviction(self, pod_states: Collection[PodState]) -> tuple[PodState, TerminationVerdict] | None:
        """Update ``pressure`` and choose the pod to evict, if there is one. Raises ``RuntimeFailure``."""
        due_shortages = await self._detect_shortages()
        if due_shortages and due_shortages[0].condition == DISK_PRESSURE and await self._reclaim_disk(pod_states):
            due_shortages = await self._detect_shortages()
        if not due_shortages:
            return None
        alive = [
            pod_state
            for pod_state in pod_states
            if not pod_state.finished and pod_state.observed.has_running_container()
        ]
        if any(pod_state.observed.verdict is not None for pod_state in alive):
            return None  # A pod is already being stopped, which may free enough.
        worst = due_shortages[0]
        used = await self._usage_by_pod(worst.resource, alive)
        chosen = choose_eviction_candidate(
            (
                EvictionCandidate(pod_state, used.get(pod_state.uid, 0))
                for pod_state in self._boundary.select_measurable(alive)
                if not is_critical(pod_state)
            ),
            worst.resource,
        )
        if chosen is None:
            log.warning("the machine runs out of a resource, and no pod can be evicted", resource=worst.resource)
            return None
        usage = await self._usage_by_container(worst.resource, chosen.pod_state)
        return chosen.pod_state, build_eviction_verdict(worst, chosen.pod_state.pod(), usage)

    async def _usage_by_container(self, resource: str, pod_state: PodState) -> dict[str, int]:
        """The bytes that each container of a pod uses; empty for resources that cannot be requested."""
        if resource == MEMORY:
            return await measure_container_memory(self._runtime, pod_state.uid)
        return await self._measure_container_disks(pod_state) if resource == DISK else {}

    async def _detect_shortages(self) -> list[Shortage]:
        """Update ``pressure``. Returns the shortages that call for an eviction now, those of hard thresholds first."""
        readings, settings = await self._read_signals(), self._settings
        hard = [*find_shortages(readings, settings.eviction_hard)]
        soft = [*find_shortages(readings, settings.eviction_soft.thresholds)]
        now = self._clock.monotonic()
        self._last_observed |= {shortage.condition: now for shortage in (*hard, *soft)}
        transition_seconds = settings.pressure_transition_seconds
        self.pressure = frozenset(
            condition
            for condition, observed_at in self._last_observed.items()
            if now - observed_at < transition_seconds or observed_at == now
        )
        return [*hard, *self._soft.update_overdue(soft, now)]

    async def _read_signals(self) -> dict[str, SignalReading]:
        usage = await self._runtime.machine_usage() if isinstance(self._runtime, MachineUsageRuntime) else None
        if usage is None:
            return {}
        size = self._settings.memory_bytes
        thresholds = self._settings.eviction_hard | self._settings.eviction_soft.thresholds
        readings = disk_readings("nodefs", usage.disk)
        if any(signal.startswith("imagefs.") for signal in thresholds):
            readings |= disk_readings("imagefs", usage.disk if self._images is None else await self._images.disk())
        if (available := usage.memory_available_bytes) is not None:
            if size:  # The node has a configured share of the machine's memory. Either can run out.
                available = min(available, max(size - sum((await self._usage_by_pod(MEMORY, ())).values()), 0))
            readings[MEMORY_AVAILABLE] = SignalReading(available, size or usage.memory_capacity_bytes)
        if PIDS_AVAILABLE in thresholds and (ids := pid_availability()) is not None:
            readings[PIDS_AVAILABLE] = SignalReading(*ids)
        return readings

    async def _reclaim_disk(self, pod_states: Collection[PodState]) -> bool:
        """Delete the dead containers of ended pods, then unused images. Returns whether anything was deleted."""
        removed = [await self._boundary.attempt(pod_state, "removal", self._clean_up_pod) for pod_state in pod_states]
        return (self._images is not None and await self._images.delete_unused(pod_states)) or any(removed)

    async def _clean_up_pod(self, pod_state: PodState) -> bool:
        return await clean_up_ended_pods([pod_state], self._runtime, self._volume_manager)

    async def _usage_by_pod(self, resource: str, pod_states: Iterable[PodState]) -> dict[str, int]:
        """Each pod's usage of ``resource``, by uid. Disk usage stands in for inode usage."""
        if resource not in (MEMORY, PIDS):
            return {
                pod_state.uid: await self._boundary.attempt(pod_state, "disk usage", self._measure_disk_usage) or 0
                for pod_state in pod_states
            }
        stats = await self._runtime.collect_stats()
        if resource == MEMORY:
            return {pod.uid: sum(container.memory_bytes for container in pod.containers) for pod in stats}
        return {
            pod.uid: sum(container.details.processes if container.details else 1 for container in pod.containers)
            for pod in stats
        }

    async def _measure_disk_usage(self, pod_state: PodState) -> int:
        """The bytes that the pod has written to its containers and to the volumes that are deleted with it."""
        used = 0
        if isinstance(self._volume_manager, LocalVolumeManager):
            used += await self._volume_manager.local_bytes(pod_state.uid)
        return used + sum((await self._measure_container_disks(pod_state)).values())

    async def _measure_container_disks(self, pod_state: PodState) -> dict[str, int]:
        usage = {}
        if isinstance(self._runtime, DiskUsageRuntime):
            for container in list(pod_state.observed.containers.values()):
                with suppress(RuntimeFailure):  # The container has just ended.
                    usage[container.name] = await self._runtime.disk_bytes(container.id)
        return usage


async def measure_container_memory(runtime: Runtime, pod_uid: str) -> dict[str, int]:
    """The working set of each running container of a pod. Raises ``RuntimeFailure``."""
    pods = [pod for pod in await runtime.collect_stats() if pod.uid == pod_uid]
    return {container.name: container.memory_bytes for pod in pods for container in pod.containers}
