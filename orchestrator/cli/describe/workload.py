"""Describes Deployments, ReplicaSets, StatefulSets, DaemonSets, Jobs and ReplicationControllers."""

from collections.abc import Sequence
from typing import Any

from orchestrator.apimachinery.selectors import format_selector
from orchestrator.cli.describe.page import (
    DescribePage,
    add_event_table,
    add_labels_and_annotations,
    add_name_and_namespace,
    format_conditions,
    format_controller_owner,
    format_timestamp,
)
from orchestrator.cli.describe.template import format_pod_template

Object = dict[str, Any]
CONDITION_COLUMNS = [("Type", "type"), ("Status", "status"), ("Reason", "reason"), ("Message", "message")]
WORKLOAD_KINDS = ("Deployment", "ReplicaSet", "StatefulSet", "DaemonSet", "Job", "ReplicationController")


def describe_workload(obj: Object, owned: Sequence[Object], events: Sequence[Object], now: float) -> list[str]:
    """Describe a workload. ``owned`` holds the ReplicaSets of a Deployment, or the pods of another workload."""
    spec, status = obj["spec"], obj.get("status") or {}
    page = DescribePage()
    add_name_and_namespace(page, obj)
    page.add_field("CreationTimestamp", format_timestamp(obj["metadata"].get("creationTimestamp")))
    add_labels_and_annotations(page, obj)
    selector = spec.get("selector") or {}
    has_plain_selector = obj["kind"] == "ReplicationController"
    page.add_field("Selector", format_selector({"matchLabels": selector} if has_plain_selector else selector))
    if owner := format_controller_owner(obj):
        page.add_field("Controlled By", owner)
    add_count_fields(page, obj, spec, status)
    if obj["kind"] != "Deployment":
        page.add_field("Pods Status", format_pod_phases(owned))
    body = page.render_lines() + format_pod_template(spec.get("template") or {})
    tail = DescribePage()
    tail.add_block("Conditions", format_conditions(status.get("conditions"), CONDITION_COLUMNS))
    if obj["kind"] == "Deployment":
        add_replica_set_fields(tail, obj, owned)
    add_event_table(tail, events, now)
    return body + tail.render_lines()


def add_count_fields(page: DescribePage, obj: Object, spec: Object, status: Object) -> None:
    kind = obj["kind"]
    if kind == "Deployment":
        add_deployment_fields(page, spec, status)
    elif kind == "DaemonSet":
        page.add_field("Desired Number of Nodes Scheduled", status.get("desiredNumberScheduled", 0))
        page.add_field("Current Number of Nodes Scheduled", status.get("currentNumberScheduled", 0))
        page.add_field("Number of Nodes Scheduled with Up-to-date Pods", status.get("updatedNumberScheduled", 0))
        page.add_field("Number of Nodes Scheduled with Available Pods", status.get("numberAvailable", 0))
    elif kind == "Job":
        page.add_field("Parallelism", spec.get("parallelism", 1))
        page.add_field("Completions", spec.get("completions"))
        page.add_field("Backoff Limit", spec.get("backoffLimit", 6))
        for label, field in (("Start Time", "startTime"), ("Completed At", "completionTime")):
            if status.get(field):
                page.add_field(label, format_timestamp(status[field]))
    else:
        page.add_field("Replicas", f"{status.get('replicas', 0)} current / {spec.get('replicas', 1)} desired")


def add_deployment_fields(page: DescribePage, spec: Object, status: Object) -> None:
    labels = [
        ("", "desired"),
        ("updatedReplicas", "updated"),
        ("replicas", "total"),
        ("availableReplicas", "available"),
        ("unavailableReplicas", "unavailable"),
    ]
    parts = [f"{status.get(field, 0) if field else spec.get('replicas', 1)} {label}" for field, label in labels]
    page.add_field("Replicas", " | ".join(parts))
    strategy = spec.get("strategy") or {}
    page.add_field("StrategyType", strategy.get("type"))
    page.add_field("MinReadySeconds", spec.get("minReadySeconds", 0))
    if rolling := strategy.get("rollingUpdate"):
        page.add_field(
            "RollingUpdateStrategy",
            f"{rolling.get('maxUnavailable')} max unavailable, {rolling.get('maxSurge')} max surge",
        )
    if spec.get("paused"):
        page.add_field("Paused", "true")


def format_pod_phases(pods: Sequence[Object]) -> str:
    phases = [(pod.get("status") or {}).get("phase", "Unknown") for pod in pods]
    return " / ".join(f"{phases.count(phase)} {phase}" for phase in ("Running", "Pending", "Succeeded", "Failed"))


def add_replica_set_fields(page: DescribePage, deployment: Object, owned: Sequence[Object]) -> None:
    revision = "deployment.kubernetes.io/revision"
    current = (deployment["metadata"].get("annotations") or {}).get(revision)

    def format_replica_set(entry: Object) -> str:
        created = (entry.get("status") or {}).get("replicas", 0)
        return f"{entry['metadata']['name']} ({created}/{entry['spec'].get('replicas', 1)} replicas created)"

    new = [entry for entry in owned if (entry["metadata"].get("annotations") or {}).get(revision) == current]
    page.add_field("OldReplicaSets", ", ".join(format_replica_set(entry) for entry in owned if entry not in new))
    page.add_field("NewReplicaSet", ", ".join(format_replica_set(entry) for entry in new))
