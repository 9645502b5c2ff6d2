"""What a machine runs out of, and which pod is evicted then, by the rules of ``pkg/kubelet/eviction``. Pure."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping
from typing import NamedTuple

from orchestrator.client.node_usage import Disk
from orchestrator.kubelet.observed import Verdict
from orchestrator.kubelet.qos import qos_class
from orchestrator.kubelet.record import Record
from orchestrator.kubelet.resize import requested, sizes
from orchestrator.kubelet.settings import (
    CRITICAL_PRIORITY,
    DISK_AVAILABLE,
    MEMORY_AVAILABLE,
    PIDS_AVAILABLE,
    SoftEviction,
    Threshold,
)

MEMORY, DISK, INODES, PIDS = "memory", "ephemeral-storage", "inodes", "pids"
MEMORY_PRESSURE, DISK_PRESSURE = "MemoryPressure", "DiskPressure"
SIGNALS = {
    MEMORY_AVAILABLE: (MEMORY_PRESSURE, MEMORY),
    DISK_AVAILABLE: (DISK_PRESSURE, DISK),
    "nodefs.inodesFree": (DISK_PRESSURE, INODES),
    "imagefs.available": (DISK_PRESSURE, DISK),
    "imagefs.inodesFree": (DISK_PRESSURE, INODES),
    PIDS_AVAILABLE: ("PIDPressure", PIDS),
}
"""The condition of the Node and the resource of each eviction signal, the most urgent first."""
EVICTED = "Evicted"
GRACE_SECONDS = 1.0
"""The grace period of an evicted pod. It is short because the machine needs the resource at once."""
MEMORY_TAINT = "node.kubernetes.io/memory-pressure"


class Reading(NamedTuple):
    available: int
    capacity: int


class Shortage(NamedTuple):
    """A resource that is below its eviction threshold. ``condition`` is the Node condition that this causes."""

    condition: str
    resource: str
    threshold: int
    available: int
    signal: str
    pod_grace_seconds: float | None = GRACE_SECONDS
    """The most time that an evicted pod gets to end; None: its own grace period."""


class Candidate(NamedTuple):
    """A pod that may be evicted, and what it uses of the resource."""

    record: Record
    used: int


def disk_readings(name: str, disk: Disk | None) -> dict[str, Reading]:
    """The eviction signals of ``nodefs`` or ``imagefs``.

    A file system without a fixed inode count has no inode signal.
    """
    if disk is None:
        return {}
    inodes = {f"{name}.inodesFree": Reading(disk.free_inodes, disk.inodes)} if disk.inodes else {}
    return {f"{name}.available": Reading(disk.available_bytes, disk.capacity_bytes), **inodes}


def shortages(readings: Mapping[str, Reading], thresholds: Mapping[str, Threshold]) -> Iterator[Shortage]:
    """The resources that are below their eviction threshold, the most urgent first."""
    for signal, (condition, resource) in SIGNALS.items():
        if signal in readings and signal in thresholds:
            available, capacity = readings[signal]
            if available < (least := thresholds[signal].of(capacity)):
                yield Shortage(condition, resource, least, available, signal)


class SoftShortages:
    """Remembers since when each soft threshold has been crossed without a break."""

    def __init__(self, settings: SoftEviction) -> None:
        self._settings = settings
        self._since: dict[str, float] = {}

    def overdue(self, found: Collection[Shortage], now: float) -> list[Shortage]:
        """Those of the current shortages that have outlasted their grace period."""
        self._since = {one.signal: self._since.get(one.signal, now) for one in found}
        most = self._settings.max_pod_grace_seconds
        return [
            one._replace(pod_grace_seconds=None if most < 0 else max(most, GRACE_SECONDS))
            for one in found
            if now - self._since[one.signal] >= self._settings.grace_seconds[one.signal]
        ]


def is_critical(record: Record) -> bool:
    return record.static or (record.pod().spec.priority or 0) >= CRITICAL_PRIORITY


def choose(candidates: Iterable[Candidate], resource: str) -> Candidate | None:
    """The pod to evict: pods above their request go first, then the lowest priority, then the largest excess.

    Inodes and process ids cannot be requested.
    """

    def rank(one: Candidate) -> tuple[bool, int, int]:
        spec = one.record.pod().spec
        if resource in (INODES, PIDS):
            return True, -(spec.priority or 0), one.used
        beyond = one.used - requested(spec, sizes(spec), (resource,))[resource]
        return beyond > 0, -(spec.priority or 0), beyond

    return max(candidates, key=rank, default=None)


def eviction(shortage: Shortage, chosen: Candidate) -> Verdict:
    counted = shortage.resource in (INODES, PIDS)
    threshold, available, used = (
        str(amount) if counted else f"{amount // 1024}Ki"
        for amount in (shortage.threshold, shortage.available, chosen.used)
    )
    text = (
        f"The node was low on resource: {shortage.resource}. Threshold quantity: {threshold}, available: {available}. "
    )
    text += "" if counted else f"The pod was using {used}. "
    return Verdict(EVICTED, text, shortage.pod_grace_seconds, disruption=True)


def rejection(record: Record, conditions: Collection[str]) -> Verdict | None:
    """Why these pressure conditions reject a new pod; None if they do not. Low memory rejects only BestEffort pods."""
    if is_critical(record):
        return None
    if set(conditions) == {MEMORY_PRESSURE} and (qos_class(record.pod()) != "BestEffort" or _tolerates(record)):
        return None
    return Verdict(EVICTED, f"Pod was rejected: The node had condition: [{' '.join(sorted(conditions))}]. ")


def _tolerates(record: Record) -> bool:
    return any(
        (one.get("key") or MEMORY_TAINT) == MEMORY_TAINT
        and (one.get("effect") or "NoSchedule") == "NoSchedule"
        and not one.get("value")
        for one in record.object()["spec"].get("tolerations") or ()
    )
