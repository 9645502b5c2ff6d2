"""Describes a node, its pods and the resources that they request."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from orchestrator.api.pod_totals import sum_pod_resources
from orchestrator.apimachinery.quantity import Quantity
from orchestrator.cli.describe.page import (
    DescribePage,
    add_event_table,
    add_labels_and_annotations,
    add_name_and_namespace,
    format_conditions,
    format_timestamp,
    format_underlined_table,
)
from orchestrator.cli.show.rows import format_age

Object = dict[str, Any]
ROLE_LABEL_PREFIX = "node-role.kubernetes.io/"
CONDITION_COLUMNS = [("Type", "type"), ("Status", "status"), ("LastHeartbeatTime", "lastHeartbeatTime"),
           ("LastTransitionTime", "lastTransitionTime"), ("Reason", "reason"), ("Message", "message")]  # fmt: skip
SYSTEM_INFO_FIELDS = (("Machine ID", "machineID"), ("Kernel Version", "kernelVersion"), ("OS Image", "osImage"),
         ("Operating System", "operatingSystem"), ("Architecture", "architecture"),
         ("Container Runtime Version", "containerRuntimeVersion"), ("Kubelet Version", "kubeletVersion"))  # fmt: skip


def describe_node(
    node: Object, lease: Object | None, pods: Sequence[Object], events: Sequence[Object], now: float
) -> list[str]:
    spec, status = node["spec"], node.get("status") or {}
    page = DescribePage()
    add_name_and_namespace(page, node)
    labels = node["metadata"].get("labels") or {}
    page.add_field(
        "Roles",
        ",".join(sorted(key.removeprefix(ROLE_LABEL_PREFIX) for key in labels if key.startswith(ROLE_LABEL_PREFIX))),
    )
    add_labels_and_annotations(page, node)
    page.add_field("CreationTimestamp", format_timestamp(node["metadata"].get("creationTimestamp")))
    page.add_list("Taints", [format_taint(entry) for entry in spec.get("taints") or ()])
    page.add_field("Unschedulable", "true" if spec.get("unschedulable") else "false")
    renewed = ((lease or {}).get("spec") or {}).get("renewTime")
    page.add_field("Lease", f"renewed {format_timestamp(renewed)}" if renewed else None)
    page.add_block("Conditions", format_conditions(status.get("conditions"), CONDITION_COLUMNS))
    page.add_list("Addresses", [f"{entry['type']}: {entry['address']}" for entry in status.get("addresses") or ()])
    page.add_map("Capacity", status.get("capacity"), separator=": ")
    page.add_map("Allocatable", status.get("allocatable"), separator=": ")
    node_info = status.get("nodeInfo") or {}
    page.add_list(
        "System Info", [f"{label}: {node_info[field]}" for label, field in SYSTEM_INFO_FIELDS if node_info.get(field)]
    )
    active = [pod for pod in pods if (pod.get("status") or {}).get("phase") not in ("Succeeded", "Failed")]
    allocatable = status.get("allocatable") or {}
    page.add_block(f"Non-terminated Pods ({len(active)} in total)", format_pod_table(active, allocatable, now))
    page.add_block("Allocated resources", format_allocated_resources(active, allocatable))
    add_event_table(page, events, now)
    return page.render_lines()


def format_taint(entry: Object) -> str:
    value = f"={entry['value']}" if entry.get("value") else ""
    return f"{entry['key']}{value}:{entry['effect']}"


def sum_pod_resource(pod: Object, field: str, resource: str) -> int:
    """A pod's requests or limits (``field``) in thousandths."""
    return Quantity.parse(sum_pod_resources(pod["spec"])[field].get(resource, "0")).milli()


def format_resource_amount(milli: int, resource: str, allocatable: Object) -> str:
    total = Quantity.parse(allocatable.get(resource, "0")).milli()
    share = f" ({100 * milli // total}%)" if total else ""
    if resource == "cpu":
        text = str(milli // 1000) if milli % 1000 == 0 else f"{milli}m"
    else:
        text = f"{milli // 1000 // 2**20}Mi" if milli else "0"
    return text + share


def format_pod_table(pods: Sequence[Object], allocatable: Object, now: float) -> list[str]:
    rows = [["Namespace", "Name", "CPU Requests", "CPU Limits", "Memory Requests", "Memory Limits", "Age"]]
    for pod in pods:
        cells = [
            format_resource_amount(sum_pod_resource(pod, field, name), name, allocatable)
            for name in ("cpu", "memory")
            for field in ("requests", "limits")
        ]
        metadata = pod["metadata"]
        rows.append([metadata["namespace"], metadata["name"], *cells, format_age(metadata, now)])
    return format_underlined_table(rows) if len(rows) > 1 else []


def format_allocated_resources(pods: Sequence[Object], allocatable: Object) -> list[str]:
    rows = [["Resource", "Requests", "Limits"]]
    for name in ("cpu", "memory", "ephemeral-storage"):
        sums = [sum(sum_pod_resource(pod, field, name) for pod in pods) for field in ("requests", "limits")]
        rows.append([name, *(format_resource_amount(total, name, allocatable) for total in sums)])
    return format_underlined_table(rows)
