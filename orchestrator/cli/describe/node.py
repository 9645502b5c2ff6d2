"""Describes a node, its pods and the resources that they request."""

from collections.abc import Sequence
from typing import Any

from orchestrator.api.pod_totals import include_actual_resources, sum_pod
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
ZERO = Quantity.from_units(0)
STANDARD_RESOURCES = ("cpu", "memory", "ephemeral-storage")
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
    allocatable = status.get("allocatable") or status.get("capacity") or {}
    page.add_block(f"Non-terminated Pods ({len(active)} in total)", format_pod_table(active, allocatable, now))
    page.add_block("Allocated resources", format_allocated_resources(active, allocatable))
    add_event_table(page, events, now)
    return page.render_lines()


def format_taint(entry: Object) -> str:
    value = f"={entry['value']}" if entry.get("value") else ""
    return f"{entry['key']}{value}:{entry['effect']}"


def format_totals(specs: Sequence[Object], resource: str, allocatable: Object) -> list[str]:
    """The cells for the requests and the limits of pods. Like kubectl, show no percentage of an extended resource."""
    available, cells = Quantity.parse(allocatable.get(resource, 0)).nanos, []
    for part in ("requests", "limits"):
        amount = sum((sum_pod(spec, part).get(resource, ZERO) for spec in specs), ZERO)
        share = f" ({int(amount.nanos / available * 100)}%)" if available and "/" not in resource else ""
        cells.append(f"{amount}{share}")
    return cells


def format_pod_table(pods: Sequence[Object], allocatable: Object, now: float) -> list[str]:
    rows = [["Namespace", "Name", "CPU Requests", "CPU Limits", "Memory Requests", "Memory Limits", "Age"]]
    for pod in pods:
        metadata = pod["metadata"]
        spec = include_actual_resources(pod["spec"], pod.get("status") or {}, metadata.get("generation", 0))
        cells = format_totals([spec], "cpu", allocatable) + format_totals([spec], "memory", allocatable)
        rows.append([metadata["namespace"], metadata["name"], *cells, format_age(metadata, now)])
    return format_underlined_table(rows) if len(rows) > 1 else []


def format_allocated_resources(pods: Sequence[Object], allocatable: Object) -> list[str]:
    specs = [pod["spec"] for pod in pods]
    others = sorted(allocatable.keys() - {*STANDARD_RESOURCES, "pods"}, key=lambda name: ("/" in name, name))
    rows = [[name, *format_totals(specs, name, allocatable)] for name in (*STANDARD_RESOURCES, *others)]
    return format_underlined_table([["Resource", "Requests", "Limits"], *rows])
