"""Makes ``/metrics/cadvisor`` of a kubelet, with the names and labels of cAdvisor. Pure.

It has the containers, the networks of the pods, and the machine as the container ``/``.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quantity import Quantity
from orchestrator.apiserver.kubelets.exposition import INODES, NANO, Family, expose
from orchestrator.client.node_usage import ContainerUsage, Details, MachineUsage, NodeUsage, PodUsage, Traffic

LABELS = ("container", "id", "image", "name", "namespace", "pod")
ROOT = ("", "/", "", "", "", "")
KINDS = (
    ("initContainers", "initContainerStatuses"),
    ("containers", "containerStatuses"),
    ("ephemeralContainers", "ephemeralContainerStatuses"),
)
QUOTA_PERIOD = 100_000.0
"""The CFS period in microseconds, to which a container's CPU quota refers."""


class _Found(NamedTuple):
    """A running container with its labels and limits."""

    labels: Sequence[str]
    usage: ContainerUsage
    limits: Mapping[str, str]


def container_metrics(usage: NodeUsage, pods: Iterable[Object]) -> bytes:
    held = {pod["metadata"]["uid"]: pod for pod in pods}
    found = [each for pod in usage.pods if pod.uid in held for each in _containers(pod, held[pod.uid])]
    machine = [] if usage.machine is None else _machine(usage.machine)
    return expose([*machine, *_measured(usage, found), *_detailed(usage, found), *_networks(usage), *_limits(found)])


def _containers(usage: PodUsage, pod: Object) -> Iterator[_Found]:
    spec, status = pod["spec"], pod.get("status") or {}
    specs = {one["name"]: one for kind, _ in KINDS for one in spec.get(kind) or ()}
    statuses = {one["name"]: one for _, kind in KINDS for one in status.get(kind) or ()}
    for one in usage.containers:
        described = specs.get(one.name) or {}
        name = (statuses.get(one.name) or {}).get("containerID", "").partition("://")[2]
        place = f"/kubepods/pod{usage.uid}/{name}"
        labels = (one.name, place, described.get("image", ""), name, usage.namespace, usage.name)
        yield _Found(labels, one, (described.get("resources") or {}).get("limits") or {})


def _machine(machine: MachineUsage) -> Iterator[Family]:
    yield Family("machine_cpu_cores", "Number of logical CPU cores", (), [((), machine.cores)])
    yield Family("machine_memory_bytes", "Amount of memory", (), [((), machine.memory_capacity_bytes)])
    disk = machine.disk
    if disk is None:
        return
    for name, text, value in (
        ("container_fs_limit_bytes", "Size of the file system", disk.capacity_bytes),
        ("container_fs_usage_bytes", "Used bytes of the file system", disk.used_bytes),
        (INODES, "Number of inodes", disk.inodes),
        ("container_fs_inodes_free", "Number of free inodes", disk.free_inodes),
    ):
        yield Family(name, text, ("device", "id"), [(("/", "/"), value)])


def _measured(usage: NodeUsage, found: Sequence[_Found]) -> Iterator[Family]:
    machine, moment = usage.machine, usage.taken_at
    cpu = [((*one.labels, "total"), one.usage.cpu_nanoseconds / NANO) for one in found]
    memory = [(one.labels, float(one.usage.memory_bytes)) for one in found]
    if machine is not None:
        cpu.insert(0, ((*ROOT, "total"), machine.cpu_nanoseconds / NANO))
        memory.insert(0, (ROOT, float(machine.memory_bytes)))
    began = [(one.labels, one.usage.started_at) for one in found]
    seen = [(one.labels, moment) for one in found]
    yield Family("container_cpu_usage_seconds_total", "Cumulative CPU time in seconds", (*LABELS, "cpu"), cpu, moment)
    yield Family("container_memory_working_set_bytes", "Current working set in bytes", LABELS, memory, moment)
    yield Family("container_start_time_seconds", "Start in Unix seconds", LABELS, began, moment)
    yield Family("container_last_seen", "Last time the container was measured", LABELS, seen, moment)


DETAILS: tuple[tuple[str, str, Callable[[Details], float]], ...] = (
    ("memory_usage_bytes", "Current memory usage with all caches", lambda one: one.memory_usage_bytes),
    ("memory_rss", "Size of anonymous memory in bytes", lambda one: one.rss_bytes),
    ("memory_cache", "Size of the page cache in bytes", lambda one: one.cache_bytes),
    ("processes", "Number of processes", lambda one: one.processes),
    ("cpu_cfs_periods_total", "Periods in which the CPU limit applied", lambda one: one.cpu_periods),
    ("cpu_cfs_throttled_periods_total", "Throttled periods", lambda one: one.throttled_periods),
    ("cpu_cfs_throttled_seconds_total", "Throttled time", lambda one: one.throttled_nanoseconds / NANO),
    ("fs_reads_bytes_total", "Bytes read from disks", lambda one: one.read_bytes),
    ("fs_writes_bytes_total", "Bytes written to disks", lambda one: one.written_bytes),
)


def _detailed(usage: NodeUsage, found: Sequence[_Found]) -> Iterator[Family]:
    known = [(one.labels, one.usage.details) for one in found if one.usage.details is not None]
    for name, text, value in DETAILS:
        rows = [(labels, value(one)) for labels, one in known]
        yield Family(f"container_{name}", text, LABELS, rows, usage.taken_at)


NETWORK: tuple[tuple[str, Callable[[Traffic], float]], ...] = (
    ("receive_bytes", lambda one: one.received_bytes),
    ("receive_packets", lambda one: one.received_packets),
    ("receive_packets_dropped", lambda one: one.received_dropped),
    ("receive_errors", lambda one: one.received_errors),
    ("transmit_bytes", lambda one: one.sent_bytes),
    ("transmit_packets", lambda one: one.sent_packets),
    ("transmit_packets_dropped", lambda one: one.sent_dropped),
    ("transmit_errors", lambda one: one.sent_errors),
)


def _networks(usage: NodeUsage) -> Iterator[Family]:
    """The network metrics of pods. They name no container, because the containers of a pod share its network."""
    names = ("id", "interface", "namespace", "pod")
    each = [
        ((f"/kubepods/pod{pod.uid}", one.interface, pod.namespace, pod.name), one)
        for pod in usage.pods
        for one in pod.traffic
    ]
    for name, value in NETWORK:
        rows = [(labels, value(one)) for labels, one in each]
        yield Family(f"container_network_{name}_total", name.replace("_", " "), names, rows, usage.taken_at)


def _limits(found: Sequence[_Found]) -> Iterator[Family]:
    """The metrics for resource limits. A missing memory limit is reported as 0; a missing CPU limit has no sample."""
    cpu = [(one.labels, Quantity.parse(one.limits["cpu"]).nanos / NANO) for one in found if "cpu" in one.limits]
    memory = [(one.labels, float(Quantity.parse(one.limits.get("memory", "0")).value())) for one in found]
    quota = [(labels, cores * QUOTA_PERIOD) for labels, cores in cpu]
    period = [(labels, QUOTA_PERIOD) for labels, _ in cpu]
    yield Family("container_spec_cpu_quota", "CPU time per period in microseconds", LABELS, quota)
    yield Family("container_spec_cpu_period", "Length of a period in microseconds", LABELS, period)
    yield Family("container_spec_memory_limit_bytes", "Memory limit in bytes", LABELS, memory)
