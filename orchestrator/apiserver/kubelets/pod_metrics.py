"""Makes ``/metrics`` and ``/metrics/resource`` of a kubelet, with the names and labels of Kubernetes. Pure."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Iterator

from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.kubelets.exposition import NANO, Family, expose
from orchestrator.client.node_usage import Disk, NodeUsage

CONTAINER = ("container", "pod", "namespace")
POD = ("pod", "namespace")
STATES = {"running": "running", "terminated": "exited", "waiting": "created"}
CPU = "Cumulative CPU time in core-seconds"
MEMORY = "Current working set in bytes"
ENDED = "Number of containers that have ended since the kubelet started"
ERROR = "1 if the figures could not be read"


def kubelet_metrics(usage: NodeUsage, pods: Iterable[Object]) -> bytes:
    """Metrics for the node's name, running pods, containers by state, container terminations, and volume usage."""
    running, states = 0, Counter[str]()
    for pod in pods:
        status = pod.get("status") or {}
        running += status.get("phase") == "Running"
        for one in status.get("containerStatuses") or ():
            states.update(STATES[state] for state in one.get("state") or ())
    ended = [((one.kind, str(one.exit_code), one.reason), float(count)) for one, count in usage.terminations]
    counted = [((state,), float(count)) for state, count in sorted(states.items())]
    return expose(
        (
            Family("kubelet_node_name", "The node's name. The count is always 1.", ("node",), [((usage.node,), 1.0)]),
            Family("kubelet_running_pods", "Number of pods that are running.", (), [((), float(running))]),
            Family("kubelet_running_containers", "Number of containers by state.", ("container_state",), counted),
            Family("kubelet_terminated_containers_total", ENDED, ("container_type", "exit_code", "reason"), ended),
            *_volumes(usage),
        )
    )


SPACE: tuple[tuple[str, str, Callable[[Disk], int]], ...] = (
    ("capacity_bytes", "Capacity in bytes of the volume", lambda disk: disk.capacity_bytes),
    ("available_bytes", "Number of available bytes in the volume", lambda disk: disk.available_bytes),
    ("used_bytes", "Number of used bytes in the volume", lambda disk: disk.used_bytes),
    ("inodes", "Maximum number of inodes in the volume", lambda disk: disk.inodes),
    ("inodes_free", "Number of free inodes in the volume", lambda disk: disk.free_inodes),
    ("inodes_used", "Number of used inodes in the volume", lambda disk: disk.inodes - disk.free_inodes),
)


def _volumes(usage: NodeUsage) -> Iterator[Family]:
    """The usage metrics of volumes, by claim. Pods that share a claim share its samples."""
    disks = {(one.namespace, one.claim): one.disk for one in usage.volumes}
    for name, text, value in SPACE:
        rows = [(labels, float(value(disk))) for labels, disk in disks.items()]
        yield Family(f"kubelet_volume_stats_{name}", text, ("namespace", "persistentvolumeclaim"), rows)


def resource_metrics(usage: NodeUsage) -> bytes:
    """What metrics-server reads."""
    whole = usage.machine or usage
    each = [((one.name, pod.name, pod.namespace), one) for pod in usage.pods for one in pod.containers]
    began = [(at, one.started_at) for at, one in each]
    cpu = [(at, one.cpu_nanoseconds / NANO) for at, one in each]
    memory = [(at, float(one.memory_bytes)) for at, one in each]
    pods = [((pod.name, pod.namespace), pod.containers) for pod in usage.pods]
    pod_cpu = [(at, sum(one.cpu_nanoseconds for one in held) / NANO) for at, held in pods]
    pod_memory = [(at, float(sum(one.memory_bytes for one in held))) for at, held in pods]
    moment = usage.taken_at
    return expose(
        (
            Family("node_cpu_usage_seconds_total", CPU, (), [((), whole.cpu_nanoseconds / NANO)], moment),
            Family("node_memory_working_set_bytes", MEMORY, (), [((), float(whole.memory_bytes))], moment),
            Family("container_start_time_seconds", "Start in Unix seconds", CONTAINER, began),
            Family("container_cpu_usage_seconds_total", CPU, CONTAINER, cpu, moment),
            Family("container_memory_working_set_bytes", MEMORY, CONTAINER, memory, moment),
            Family("pod_cpu_usage_seconds_total", CPU, POD, pod_cpu, moment),
            Family("pod_memory_working_set_bytes", MEMORY, POD, pod_memory, moment),
            Family("scrape_error", ERROR, (), [((), 0.0)]),
            Family("resource_scrape_error", ERROR, (), [((), 0.0)]),
        )
    )
