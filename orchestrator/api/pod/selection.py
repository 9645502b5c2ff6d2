"""Which pods an object selects, and which of them stands for the object in logs, exec and port-forward."""

from orchestrator.apimachinery.conditions import has_true_condition, read_status
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.timestamps import parse_time


def read_pod_selector(spec: Object) -> Object:
    """The selector of a workload or a Service as a LabelSelector; empty if the object selects no pods."""
    selector = spec.get("selector")
    if not isinstance(selector, dict) or not selector:
        return {}
    return selector if "matchLabels" in selector or "matchExpressions" in selector else {"matchLabels": selector}


def rank_by_state(pod: Object) -> tuple[bool, bool, bool, float]:
    """A sort key: ready pods, running pods, ended pods from the newest on, pending pods, and terminating pods."""
    metadata, phase = pod["metadata"], read_status(pod).get("phase")
    recency = parse_time(metadata["creationTimestamp"]) if phase in ("Succeeded", "Failed") else 0
    return "deletionTimestamp" in metadata, phase != "Running", not has_true_condition(pod, "Ready"), -recency
