"""Makes ``/metrics`` and ``/metrics/resource`` of a kubelet, with the names and labels of Kubernetes. Pure."""

from collections import Counter
from collections.abc import Callable, Iterable, Iterator

from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.http.metrics import group_samples
from orchestrator.client.metrics.exposition import NANO, MetricFamily, encode_metrics
from orchestrator.client.nodes.usage import FilesystemStats, NodeUsage

CONTAINER = ("container", "pod", "namespace")
POD = ("pod", "namespace")
STATES = {"running": "running", "terminated": "exited", "waiting": "created"}
CPU = "Cumulative CPU time in core-seconds"
MEMORY = "Current working set in bytes"
ENDED = "Number of containers that have ended since the kubelet started"
ERROR = "1 if the metrics could not be read"


def build_kubelet_metrics(usage: NodeUsage, pods: Iterable[Object]) -> bytes:
    """Metrics for the node's name, its pods, containers and volumes, and the kubelet's own work."""
    running, states = 0, Counter[str]()
    for pod in pods:
        status = pod.get("status") or {}
        running += status.get("phase") == "Running"
        for container in status.get("containerStatuses") or ():
            states.update(STATES[state] for state in container.get("state") or ())
    ended = [
        ((container.kind, str(container.exit_code), container.reason), float(count))
        for container, count in usage.terminations
    ]
    counted = [((state,), float(count)) for state, count in sorted(states.items())]
    return encode_metrics(
        (
            MetricFamily(
                "kubelet_node_name", "The node's name. The count is always 1.", ("node",), [((usage.node,), 1.0)]
            ),
            MetricFamily("kubelet_running_pods", "Number of pods that are running.", (), [((), float(running))]),
            MetricFamily("kubelet_running_containers", "Number of containers by state.", ("container_state",), counted),
            MetricFamily(
                "kubelet_terminated_containers_total", ENDED, ("container_type", "exit_code", "reason"), ended
            ),
            *_build_volume_metrics(usage),
            *group_samples(usage.samples),
        )
    )


SPACE: tuple[tuple[str, str, Callable[[FilesystemStats], int]], ...] = (
    ("capacity_bytes", "Capacity in bytes of the volume", lambda disk: disk.capacity_bytes),
    ("available_bytes", "Number of available bytes in the volume", lambda disk: disk.available_bytes),
    ("used_bytes", "Number of used bytes in the volume", lambda disk: disk.used_bytes),
    ("inodes", "Maximum number of inodes in the volume", lambda disk: disk.inodes),
    ("inodes_free", "Number of free inodes in the volume", lambda disk: disk.free_inodes),
    ("inodes_used", "Number of used inodes in the volume", lambda disk: disk.inodes - disk.free_inodes),
)


def _build_volume_metrics(usage: NodeUsage) -> Iterator[MetricFamily]:
    """The usage metrics of volumes, by claim. Pods that share a claim share its samples."""
    disks = {(volume.namespace, volume.claim): volume.disk for volume in usage.volumes}
    for name, text, value in SPACE:
        rows = [(labels, float(value(disk))) for labels, disk in disks.items()]
        yield MetricFamily(f"kubelet_volume_stats_{name}", text, ("namespace", "persistentvolumeclaim"), rows)


def build_resource_metrics(usage: NodeUsage) -> bytes:
    """What metrics-server reads."""
    node_usage = usage.machine or usage
    containers = [
        ((container.name, pod.name, pod.namespace), container) for pod in usage.pods for container in pod.containers
    ]
    began = [(labels, container.started_at) for labels, container in containers]
    cpu = [(labels, container.cpu_nanoseconds / NANO) for labels, container in containers]
    memory = [(labels, float(container.memory_bytes)) for labels, container in containers]
    pods = [((pod.name, pod.namespace), pod.containers) for pod in usage.pods]
    pod_cpu = [
        (labels, sum(container.cpu_nanoseconds for container in pod_containers) / NANO)
        for labels, pod_containers in pods
    ]
    pod_memory = [
        (labels, float(sum(container.memory_bytes for container in pod_containers))) for labels, pod_containers in pods
    ]
    timestamp = usage.taken_at
    return encode_metrics(
        (
            MetricFamily("node_cpu_usage_seconds_total", CPU, (), [((), node_usage.cpu_nanoseconds / NANO)], timestamp),
            MetricFamily(
                "node_memory_working_set_bytes", MEMORY, (), [((), float(node_usage.memory_bytes))], timestamp
            ),
            MetricFamily("container_start_time_seconds", "Start in Unix seconds", CONTAINER, began),
            MetricFamily("container_cpu_usage_seconds_total", CPU, CONTAINER, cpu, timestamp),
            MetricFamily("container_memory_working_set_bytes", MEMORY, CONTAINER, memory, timestamp),
            MetricFamily("pod_cpu_usage_seconds_total", CPU, POD, pod_cpu, timestamp),
            MetricFamily("pod_memory_working_set_bytes", MEMORY, POD, pod_memory, timestamp),
            MetricFamily("scrape_error", ERROR, (), [((), 0.0)]),
            MetricFamily("resource_scrape_error", ERROR, (), [((), 0.0)]),
        )
    )
