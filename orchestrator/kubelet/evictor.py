"""Relieves a machine that runs out of memory, disk space or process ids: collects garbage first, then evicts one pod at
a time.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable

from actors import Clock
from actors.log import Log
from orchestrator.kubelet.disk_limits import Disks
from orchestrator.kubelet.garbage.collector import ImageCollector
from orchestrator.kubelet.garbage.remains import remove_remains
from orchestrator.kubelet.materials import Claims, Materials
from orchestrator.kubelet.observed import Verdict
from orchestrator.kubelet.pressure import (
    DISK_PRESSURE,
    MEMORY,
    PIDS,
    Candidate,
    Reading,
    Shortage,
    SoftShortages,
    choose,
    disk_readings,
    eviction,
    is_critical,
    shortages,
)
from orchestrator.kubelet.record import Record
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.process.figures import process_ids
from orchestrator.kubelet.runtime.runtime import Runtime
from orchestrator.kubelet.settings import MEMORY_AVAILABLE, PIDS_AVAILABLE, NodeSettings
from orchestrator.kubelet.usage import Machines

log = Log(name="orchestrator.kubelet")


class Evictor:
    """Detects node pressure and chooses pods to evict, within the kubelet's actor.

    A node whose machine cannot be measured never has pressure.
    """

    def __init__(
        self,
        runtime: Runtime,
        materials: Materials,
        clock: Clock,
        settings: NodeSettings,
        images: ImageCollector | None,
    ) -> None:
        self._runtime = runtime
        self._materials = materials
        self._clock = clock
        self._settings = settings
        self._images = images
        self._soft = SoftShortages(settings.eviction_soft)
        self._seen: dict[str, float] = {}
        self.pressure: frozenset[str] = frozenset()
        """The pressure conditions of the Node, such as MemoryPressure, that are currently true."""

    async def check(self, records: Collection[Record]) -> tuple[Record, Verdict] | None:
        """Update ``pressure`` and choose the pod to evict, if there is one. Raises ``RuntimeFailure``."""
        found = await self._shortages()
        if found and found[0].condition == DISK_PRESSURE and await self._reclaim(records):
            found = await self._shortages()
        if not found:
            return None
        alive = [one for one in records if not one.finished and one.observed.alive()]
        if any(one.observed.verdict is not None for one in alive):
            return None  # A pod is already being stopped, which may free enough.
        worst = found[0]
        used = await self._used(worst.resource, alive)
        chosen = choose((Candidate(one, used.get(one.uid, 0)) for one in alive if not is_critical(one)), worst.resource)
        if chosen is None:
            log.warning("the machine runs out of a resource, and no pod can be evicted", resource=worst.resource)
            return None
        return chosen.record, eviction(worst, chosen)

    async def _shortages(self) -> list[Shortage]:
        """Update ``pressure``. Returns the shortages that call for an eviction now, those of hard thresholds first."""
        readings, settings = await self._readings(), self._settings
        hard = [*shortages(readings, settings.eviction_hard)]
        soft = [*shortages(readings, settings.eviction_soft.thresholds)]
        now = self._clock.monotonic()
        self._seen |= {one.condition: now for one in (*hard, *soft)}
        lasting = settings.pressure_transition_seconds
        self.pressure = frozenset(one for one, at in self._seen.items() if now - at < lasting or at == now)
        return [*hard, *self._soft.overdue(soft, now)]

    async def _readings(self) -> dict[str, Reading]:
        usage = await self._runtime.machine_usage() if isinstance(self._runtime, Machines) else None
        if usage is None:
            return {}
        size = self._settings.memory_bytes
        thresholds = self._settings.eviction_hard | self._settings.eviction_soft.thresholds
        readings = disk_readings("nodefs", usage.disk)
        if any(signal.startswith("imagefs.") for signal in thresholds):
            readings |= disk_readings("imagefs", usage.disk if self._images is None else await self._images.disk())
        if (available := usage.memory_available_bytes) is not None:
            if size:  # The node has a configured share of the machine's memory. Either can run out.
                available = min(available, max(size - sum((await self._used(MEMORY, ())).values()), 0))
            readings[MEMORY_AVAILABLE] = Reading(available, size or usage.memory_capacity_bytes)
        if PIDS_AVAILABLE in thresholds and (ids := process_ids()) is not None:
            readings[PIDS_AVAILABLE] = Reading(*ids)
        return readings

    async def _reclaim(self, records: Collection[Record]) -> bool:
        """Delete the remains of ended pods, then unused images. Returns whether anything was deleted."""
        removed = await remove_remains(records, self._runtime, self._materials)
        return (self._images is not None and await self._images.delete_unused(records)) or removed

    async def _used(self, resource: str, records: Iterable[Record]) -> dict[str, int]:
        """Each pod's usage of ``resource``, by uid. Disk usage stands in for inode usage."""
        if resource not in (MEMORY, PIDS):
            return await self._disk(records)
        figures = await self._runtime.figures()
        if resource == MEMORY:
            return {pod.uid: sum(one.memory_bytes for one in pod.containers) for pod in figures}
        return {pod.uid: sum(one.details.processes if one.details else 1 for one in pod.containers) for pod in figures}

    async def _disk(self, records: Iterable[Record]) -> dict[str, int]:
        """The bytes that each pod has written to its containers and to the volumes that are deleted with it."""
        found = {}
        for record in records:
            used = await self._materials.local_bytes(record.uid) if isinstance(self._materials, Claims) else 0
            if isinstance(self._runtime, Disks):
                for seen in record.observed.containers.values():
                    try:
                        used += await self._runtime.disk_bytes(seen.id)
                    except RuntimeFailure:
                        continue  # The container has just ended.
            found[record.uid] = used
        return found
