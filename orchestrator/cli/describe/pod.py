"""Describes a pod."""

from collections.abc import Sequence
from typing import Any

from orchestrator.cli.describe.page import (
    DescribePage,
    add_event_table,
    add_labels_and_annotations,
    add_name_and_namespace,
    format_conditions,
    format_controller_owner,
    format_timestamp,
    format_underlined_table,
)
from orchestrator.cli.describe.template import add_placement_fields, add_resources, format_containers, format_volumes

Object = dict[str, Any]


def describe_pod(pod: Object, events: Sequence[Object], now: float) -> list[str]:
    spec, status = pod["spec"], pod.get("status") or {}
    page = DescribePage()
    add_name_and_namespace(page, pod)
    page.add_field("Priority", spec.get("priority", 0))
    page.add_field("Service Account", spec.get("serviceAccountName"))
    host = status.get("hostIP")
    page.add_field("Node", f"{spec['nodeName']}/{host}" if spec.get("nodeName") and host else spec.get("nodeName"))
    if status.get("startTime"):
        page.add_field("Start Time", format_timestamp(status["startTime"]))
    add_labels_and_annotations(page, pod)
    page.add_field("Status", format_phase(pod, status))
    for label in ("Reason", "Message"):
        if status.get(label.lower()):
            page.add_field(label, status[label.lower()])
    page.add_field("IP", status.get("podIP"))
    page.add_list("IPs", [entry["ip"] for entry in status.get("podIPs") or ()])
    if owner := format_controller_owner(pod):
        page.add_field("Controlled By", owner)
    add_resources(page, spec)
    for label, field, statuses in (
        ("Init Containers", "initContainers", "initContainerStatuses"),
        ("Containers", "containers", "containerStatuses"),
        ("Ephemeral Containers", "ephemeralContainers", "ephemeralContainerStatuses"),
    ):
        if spec.get(field):
            statuses_by_name = {entry["name"]: entry for entry in status.get(statuses) or ()}
            page.add_block(label, format_containers(spec[field], statuses_by_name))
    page.add_block("Conditions", format_pod_conditions(status.get("conditions") or ()))
    page.add_block("Volumes", format_volumes(spec.get("volumes") or ()))
    page.add_field("QoS Class", status.get("qosClass"))
    add_placement_fields(page, spec)
    add_event_table(page, events, now)
    return page.render_lines()


def format_phase(pod: Object, status: Object) -> str:
    metadata = pod["metadata"]
    if metadata.get("deletionTimestamp"):
        return f"Terminating (grace period {metadata.get('deletionGracePeriodSeconds', 0)}s)"
    return str(status.get("phase", ""))


def format_pod_conditions(entries: Sequence[Object]) -> list[str]:
    """Conditions with reason and message if any has a message, else only type and status."""
    if any(entry.get("message") for entry in entries):
        return format_conditions(
            entries, [("Type", "type"), ("Status", "status"), ("Reason", "reason"), ("Message", "message")]
        )
    return (
        format_underlined_table([["Type", "Status"], *([entry["type"], entry["status"]] for entry in entries)])
        if entries
        else []
    )
