"""Makes ``/metrics/cadvisor`` of a kubelet, with the names and labels of cAdvisor. Pure.

It has the containers, the networks of the pods, and the machine as the container ``/``.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quantity import Quantity
from orchestrator.client.metrics.exposition import INODES, NANO, MetricFamily, encode_metrics
from orchestrator.client.nodes.usage import (
    CgroupStats,
    ContainerUsage,
    DiskStats,
    InterfaceStats,
    MachineUsage,
    NodeUsage,
    PodUsage,
)

LABELS = ("container", "id", "image", "name", "namespace", "pod")
ROOT = ("", "/", "", "", "", "")
KINDS = (
    ("initContainers", "initContainerStatuses"),
    ("containers", "containerStatuses"),
    ("ephemeralContainers", "ephemeralContainerStatuses"),
)
QUOTA_PERIOD = 100_000.0
"""The CFS period in microseconds, to which a container's CPU quota refers."""


class _MeasuredContainer(NamedTuple):
    """A running container with its labels and limits."""

    labels: Sequence[str]
    usage: ContainerUsage
    limits: Mapping[str, str]


def build_cadvisor_metrics(usage: NodeUsage, pods: Iterable[Object]) -> bytes:
    pods_by_uid = {pod["metadata"]["uid"]: pod for pod in pods}
    containers = [
        container
        for pod in usage.pods
        if pod.uid in pods_by_uid
        for container in _iter_measured_containers(pod, pods_by_uid[pod.uid])
    ]
    machine = [] if usage.machine is None else _build_machine_metrics(usage.machine)
    return encode_metrics(
        [
            *machine,
            *_build_usage_metrics(usage, containers),
            *_build_detail_metrics(usage, containers),
            *_build_disk_metrics(usage, containers),
            *_build_network_metrics(usage),
            *_build_limit_metrics(containers),
        ]
    )


def _iter_measured_containers(usage: PodUsage, pod: Object) -> Iterator[_MeasuredContainer]:
    spec, status = pod["spec"], pod.get("status") or {}
    specs = {container["name"]: container for kind, _ in KINDS for container in spec.get(kind) or ()}
    statuses = {container["name"]: container for _, kind in KINDS for container in status.get(kind) or ()}
    for container in usage.containers:
        described = specs.get(container.name) or {}
        name = (statuses.get(container.name) or {}).get("containerID", "").partition("://")[2]
        place = f"/kubepods/pod{usage.uid}/{name}"
        labels = (container.name, place, described.get("image", ""), name, usage.namespace, usage.name)
        yield _MeasuredContainer(labels, container, (described.get("resources") or {}).get("limits") or {})


def _build_machine_metrics(machine: MachineUsage) -> Iterator[MetricFamily]:
    yield MetricFamily("machine_cpu_cores", "Number of logical CPU cores", (), [((), machine.cores)])
    yield MetricFamily("machine_memory_bytes", "Amount of memory", (), [((), machine.memory_capacity_bytes)])
    disk = machine.disk
    if disk is None:
        return
    for name, text, value in (
        ("container_fs_limit_bytes", "Size of the file system", disk.capacity_bytes),
        ("container_fs_usage_bytes", "Used bytes of the file system", disk.used_bytes),
        (INODES, "Number of inodes", disk.inodes),
        ("container_fs_inodes_free", "Number of free inodes", disk.free_inodes),
    ):
        yield MetricFamily(name, text, ("device", "id"), [(("/", "/"), value)])


def _build_usage_metrics(usage: NodeUsage, containers: Sequence[_MeasuredContainer]) -> Iterator[MetricFamily]:
    machine, timestamp = usage.machine, usage.taken_at
    cpu = [((*container.labels, "total"), container.usage.cpu_nanoseconds / NANO) for container in containers]
    memory = [(container.labels, float(container.usage.memory_bytes)) for container in containers]
    if machine is not None:
        cpu.insert(0, ((*ROOT, "total"), machine.cpu_nanoseconds / NANO))
        memory.insert(0, (ROOT, float(machine.memory_bytes)))
    began = [(container.labels, container.usage.started_at) for container in containers]
    seen = [(container.labels, timestamp) for container in containers]
    yield MetricFamily(
        "container_cpu_usage_seconds_total", "Cumulative CPU time in seconds", (*LABELS, "cpu"), cpu, timestamp
    )
    yield MetricFamily("container_memory_working_set_bytes", "Current working set in bytes", LABELS, memory, timestamp)
    yield MetricFamily("container_start_time_seconds", "Start in Unix seconds", LABELS, began, timestamp)
    yield MetricFamily("container_last_seen", "Last time the container was measured", LABELS, seen, timestamp)


DETAILS: tuple[tuple[str, str, Callable[[CgroupStats], float]], ...] = (
    ("memory_usage_bytes", "Current memory usage with all caches", lambda stats: stats.memory_usage_bytes),
    ("memory_rss", "Size of anonymous memory in bytes", lambda stats: stats.rss_bytes),
    ("memory_cache", "Size of the page cache in bytes", lambda stats: stats.cache_bytes),
    ("processes", "Number of processes", lambda stats: stats.processes),
    ("cpu_cfs_periods_total", "Periods in which the CPU limit applied", lambda stats: stats.cpu_periods),
    ("cpu_cfs_throttled_periods_total", "Throttled periods", lambda stats: stats.throttled_periods),
    ("cpu_cfs_throttled_seconds_total", "Throttled time", lambda stats: stats.throttled_nanoseconds / NANO),
)


def _build_detail_metrics(usage: NodeUsage, containers: Sequence[_MeasuredContainer]) -> Iterator[MetricFamily]:
    detailed = [
        (container.labels, container.usage.details) for container in containers if container.usage.details is not None
    ]
    for name, text, value in DETAILS:
        rows = [(labels, value(details)) for labels, details in detailed]
        yield MetricFamily(f"container_{name}", text, LABELS, rows, usage.taken_at)


DISK_OPERATIONS: tuple[tuple[str, str, Callable[[DiskStats], float]], ...] = (
    ("reads_total", "Completed reads from a disk", lambda stats: stats.reads),
    ("writes_total", "Completed writes to a disk", lambda stats: stats.writes),
)
DISK_BYTES: tuple[tuple[str, str, Callable[[DiskStats | CgroupStats], float]], ...] = (
    ("reads_bytes_total", "Bytes read from a disk", lambda stats: stats.read_bytes),
    ("writes_bytes_total", "Bytes written to a disk", lambda stats: stats.written_bytes),
)


def _build_disk_metrics(usage: NodeUsage, containers: Sequence[_MeasuredContainer]) -> Iterator[MetricFamily]:
    """The traffic of each device. If only the engine knows a container's traffic, its bytes name no device."""
    names = (*LABELS, "device")
    disks = [((*container.labels, disk.device), disk) for container in containers for disk in container.usage.disks]
    totals = [
        ((*container.labels, ""), details)
        for container in containers
        if (details := container.usage.details) and not container.usage.disks
        if details.read_bytes or details.written_bytes
    ]
    for name, text, count in DISK_OPERATIONS:
        rows = [(labels, count(disk)) for labels, disk in disks]
        yield MetricFamily(f"container_fs_{name}", text, names, rows, usage.taken_at)
    for name, text, size in DISK_BYTES:
        rows = [(labels, size(disk)) for labels, disk in disks] + [(labels, size(total)) for labels, total in totals]
        yield MetricFamily(f"container_fs_{name}", text, names, rows, usage.taken_at)


NETWORK: tuple[tuple[str, Callable[[InterfaceStats], float]], ...] = (
    ("receive_bytes", lambda stats: stats.received_bytes),
    ("receive_packets", lambda stats: stats.received_packets),
    ("receive_packets_dropped", lambda stats: stats.received_dropped),
    ("receive_errors", lambda stats: stats.received_errors),
    ("transmit_bytes", lambda stats: stats.sent_bytes),
    ("transmit_packets", lambda stats: stats.sent_packets),
    ("transmit_packets_dropped", lambda stats: stats.sent_dropped),
    ("transmit_errors", lambda stats: stats.sent_errors),
)


def _build_network_metrics(usage: NodeUsage) -> Iterator[MetricFamily]:
    """The network metrics of pods. They name no container, because the containers of a pod share its network."""
    names = ("id", "interface", "namespace", "pod")
    interfaces = [
        ((f"/kubepods/pod{pod.uid}", traffic.interface, pod.namespace, pod.name), traffic)
        for pod in usage.pods
        for traffic in pod.traffic
    ]
    for name, value in NETWORK:
        rows = [(labels, value(traffic)) for labels, traffic in interfaces]
        yield MetricFamily(f"container_network_{name}_total", name.replace("_", " "), names, rows, usage.taken_at)


def _build_limit_metrics(containers: Sequence[_MeasuredContainer]) -> Iterator[MetricFamily]:
    """The metrics for resource limits. A missing memory limit is reported as 0; a missing CPU limit has no sample."""
    cpu = [
        (container.labels, Quantity.parse(container.limits["cpu"]).nanos / NANO)
        for container in containers
        if "cpu" in container.limits
    ]
    memory = [
        (container.labels, float(Quantity.parse(container.limits.get("memory", "0")).value()))
        for container in containers
    ]
    quota = [(labels, cores * QUOTA_PERIOD) for labels, cores in cpu]
    period = [(labels, QUOTA_PERIOD) for labels, _ in cpu]
    yield MetricFamily("container_spec_cpu_quota", "CPU time per period in microseconds", LABELS, quota)
    yield MetricFamily("container_spec_cpu_period", "Length of a period in microseconds", LABELS, period)
    yield MetricFamily("container_spec_memory_limit_bytes", "Memory limit in bytes", LABELS, memory)
