"""What a machine runs out of, and which pod is evicted then, by the rules of ``pkg/kubelet/eviction``. Pure."""

from collections.abc import Collection, Iterable, Iterator, Mapping
from typing import NamedTuple

from orchestrator.apimachinery.quantity import Quantity, QuantityFormat
from orchestrator.client.nodes.usage import FilesystemStats
from orchestrator.kubelet.pods.observed import TerminationVerdict
from orchestrator.kubelet.pods.pod import Pod, Resources
from orchestrator.kubelet.pods.qos import qos_class
from orchestrator.kubelet.pods.resize import pod_requests, spec_resources
from orchestrator.kubelet.pods.state import PodState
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


class SignalReading(NamedTuple):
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


class EvictionCandidate(NamedTuple):
    """A pod that may be evicted, and what it uses of the resource."""

    pod_state: PodState
    used: int


def disk_readings(name: str, disk: FilesystemStats | None) -> dict[str, SignalReading]:
    """The eviction signals of ``nodefs`` or ``imagefs``.

    A file system without a fixed inode count has no inode signal.
    """
    if disk is None:
        return {}
    inodes = {f"{name}.inodesFree": SignalReading(disk.free_inodes, disk.inodes)} if disk.inodes else {}
    return {f"{name}.available": SignalReading(disk.available_bytes, disk.capacity_bytes), **inodes}


def find_shortages(readings: Mapping[str, SignalReading], thresholds: Mapping[str, Threshold]) -> Iterator[Shortage]:
    """The resources that are below their eviction threshold, the most urgent first."""
    for signal, (condition, resource) in SIGNALS.items():
        if signal in readings and signal in thresholds:
            available, capacity = readings[signal]
            if available < (threshold := thresholds[signal].amount_for(capacity)):
                yield Shortage(condition, resource, threshold, available, signal)


class SoftThresholdTracker:
    """Remembers since when each soft threshold has been crossed without a break."""

    def __init__(self, settings: SoftEviction) -> None:
        self._settings = settings
        self._since: dict[str, float] = {}

    def update_overdue(self, current: Collection[Shortage], now: float) -> list[Shortage]:
        """Those of the current shortages that have outlasted their grace period."""
        self._since = {shortage.signal: self._since.get(shortage.signal, now) for shortage in current}
        max_grace = self._settings.max_pod_grace_seconds
        return [
            shortage._replace(pod_grace_seconds=None if max_grace < 0 else max(max_grace, GRACE_SECONDS))
            for shortage in current
            if now - self._since[shortage.signal] >= self._settings.grace_seconds[shortage.signal]
        ]


def is_critical(pod_state: PodState) -> bool:
    return pod_state.static or (pod_state.pod().spec.priority or 0) >= CRITICAL_PRIORITY


def choose_eviction_candidate(candidates: Iterable[EvictionCandidate], resource: str) -> EvictionCandidate | None:
    """The pod to evict: pods above their request go first, then the lowest priority, then the largest excess.

    Inodes and process ids cannot be requested.
    """

    def eviction_rank(candidate: EvictionCandidate) -> tuple[bool, int, int]:
        spec = candidate.pod_state.pod().spec
        if resource in (INODES, PIDS):
            return True, -(spec.priority or 0), candidate.used
        excess = candidate.used - pod_requests(spec, spec_resources(spec), (resource,))[resource]
        return excess > 0, -(spec.priority or 0), excess

    return max(candidates, key=eviction_rank, default=None)


def build_eviction_verdict(shortage: Shortage, pod: Pod, usage: Mapping[str, int]) -> TerminationVerdict:
    """The message and the annotations name the containers that use more than they request, as in Kubernetes.

    ``usage`` has the bytes that each container uses of the scarce resource.
    """
    resource, pod_level = shortage.resource, pod.spec.resources
    form = QuantityFormat.DECIMAL if resource in (INODES, PIDS) else QuantityFormat.BINARY
    threshold, available = (Quantity.from_units(amount, form) for amount in (shortage.threshold, shortage.available))
    text = f"The node was low on resource: {resource}. Threshold quantity: {threshold}, available: {available}. "
    excess, annotations = f"has larger consumption of {resource}. ", {"starved_resource": resource}
    if resource == MEMORY and (request := _read_request(pod_level, MEMORY)):
        used = Quantity.from_units(sum(usage.values()), form)
        text += f"Pod {pod.metadata.name} was using {used}, request is {request}, {excess}"
        annotations |= {"offending_pod": pod.metadata.name, "offending_pod_usage": str(used)}
    offenders = {}
    for container in (*pod.spec.containers, *pod.init_containers()):
        used = Quantity.from_units(usage.get(container.name, 0), form)
        if used > (request := _read_request(container.resources, resource)):
            text += f"Container {container.name} was using {used}, request is {request}, {excess}"
            offenders[container.name] = str(used)
    annotations["offending_containers"] = ",".join(offenders)
    annotations["offending_containers_usage"] = ",".join(offenders.values())
    return TerminationVerdict(EVICTED, text, shortage.pod_grace_seconds, disruption=True, annotations=annotations)


def _read_request(resources: Resources | None, resource: str) -> Quantity:
    return Quantity.parse(((resources and resources.requests) or {}).get(resource, 0))


def find_pressure_rejection(pod_state: PodState, conditions: Collection[str]) -> TerminationVerdict | None:
    """Why these pressure conditions reject a new pod; None if they do not. Low memory rejects only BestEffort pods."""
    if is_critical(pod_state):
        return None
    if set(conditions) == {MEMORY_PRESSURE} and (
        qos_class(pod_state.pod()) != "BestEffort" or _tolerates_memory_pressure(pod_state)
    ):
        return None
    return TerminationVerdict(EVICTED, f"Pod was rejected: The node had condition: [{' '.join(sorted(conditions))}]. ")


def _tolerates_memory_pressure(pod_state: PodState) -> bool:
    return any(
        (toleration.get("key") or MEMORY_TAINT) == MEMORY_TAINT
        and (toleration.get("effect") or "NoSchedule") == "NoSchedule"
        and not toleration.get("value")
        for toleration in pod_state.object()["spec"].get("tolerations") or ()
    )
