"""The Nodes and the specs of the Pods that both players give to the scheduler."""

from orchestrator.apimachinery.encoded import Object
from orchestrator.bench.traces.pools import GPU_RESOURCE, NodePool, format_resources
from orchestrator.bench.traces.trace import Resources
from orchestrator.scheduler.configuration import ProfileConfiguration, SchedulerConfiguration
from orchestrator.scheduler.shape import DEFAULT_SCHEDULER

NAMESPACE = "default"
PLATFORM_LABELS = {"kubernetes.io/os": "linux", "kubernetes.io/arch": "amd64"}


def choose_profile(scheduler: SchedulerConfiguration) -> ProfileConfiguration:
    return next((p for p in scheduler.profiles if p.scheduler == DEFAULT_SCHEDULER), scheduler.profiles[0])


def build_node(name: str, pool: NodePool) -> Object:
    capacity = format_resources(pool.capacity) | {"pods": str(pool.capacity.pods), "ephemeral-storage": "1Ti"}
    return {
        "metadata": {"name": name, "labels": PLATFORM_LABELS | {"kubernetes.io/hostname": name}},
        "status": {"capacity": capacity, "allocatable": capacity},
    }


def build_pod_spec(requests: Resources, scheduler_name: str) -> Object:
    amounts = format_resources(requests)
    resources = {"requests": amounts} | ({"limits": {GPU_RESOURCE: amounts[GPU_RESOURCE]}} if requests.gpu else {})
    return {
        "schedulerName": scheduler_name,
        "restartPolicy": "Never",
        "automountServiceAccountToken": False,
        "containers": [{"name": "main", "image": "trace:1", "resources": resources}],
    }
