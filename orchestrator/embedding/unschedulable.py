"""Explains why no node accepts a pod, with amounts. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quantity import Quantity, QuantityFormat
from orchestrator.scheduler.requests import parse_amounts, pod_requests

TERMINAL_PHASES = ("Succeeded", "Failed")
COUNTED_RESOURCES = ("cpu", "memory")


def explain_unschedulable(pod: Object, nodes: Sequence[Object], pods: Iterable[Object]) -> str:
    """Explain why no node accepts the pod; "" if some node may fit.

    Example: ``no node fits: 1 not ready, 2 too little cpu (requested 500m, free 200m and 100m)``.
    """
    if not nodes:
        return "there is no node"
    used = _sum_requests_by_node(pods)
    requested = pod_requests(pod["spec"])
    reasons: dict[str, list[str]] = {}
    for node in nodes:
        reason, free = _rejection_reason(pod, node, requested, used.get(node["metadata"]["name"], {}))
        if not reason:
            return ""
        reasons.setdefault(reason, []).append(free)
    return "no node fits: " + ", ".join(
        _format_reason(reason, free, requested) for reason, free in sorted(reasons.items())
    )


def _rejection_reason(
    pod: Object, node: Object, requested: Mapping[str, int], used: Mapping[str, int]
) -> tuple[str, str]:
    """Why this node does not accept the pod, and the free amount of the resource that is too small."""
    if not _is_ready(node):
        return "not ready", ""
    spec, labels = node.get("spec") or {}, node["metadata"].get("labels") or {}
    if spec.get("unschedulable"):
        return "cordoned", ""
    node_selector = pod["spec"].get("nodeSelector") or {}
    missing = [f"{name}={value}" for name, value in node_selector.items() if labels.get(name) != value]
    if missing:
        return f"without the label {missing[0]}", ""
    allocatable = parse_amounts((node.get("status") or {}).get("allocatable"))
    for resource, amount in requested.items():
        free = allocatable.get(resource, 0) - used.get(resource, 0)
        if amount > free:
            return f"too little {resource}", _format_amount(resource, free)
    if used.get("pods", 0) + 1 > allocatable.get("pods", 110):
        return "full of pods", ""
    return "", ""


def _format_reason(reason: str, free: Sequence[str], requested: Mapping[str, int]) -> str:
    resource = reason.removeprefix("too little ")
    if resource == reason:
        return f"{len(free)} {reason}"
    free_text = f"{', '.join(free[:-1])} and {free[-1]}" if len(free) > 1 else free[0]
    return f"{len(free)} {reason} (requested {_format_amount(resource, requested[resource])}, free {free_text})"


def _sum_requests_by_node(pods: Iterable[Object]) -> dict[str, dict[str, int]]:
    total: dict[str, dict[str, int]] = {}
    for pod in pods:
        name = pod["spec"].get("nodeName")
        if not name or (pod.get("status") or {}).get("phase") in TERMINAL_PHASES:
            continue
        sums = total.setdefault(name, {})
        for resource, amount in {**pod_requests(pod["spec"]), "pods": 1}.items():
            sums[resource] = sums.get(resource, 0) + amount
    return total


def _is_ready(node: Object) -> bool:
    conditions = (node.get("status") or {}).get("conditions") or ()
    return any(condition["type"] == "Ready" and condition["status"] == "True" for condition in conditions)


def _format_amount(resource: str, amount: int) -> str:
    if resource == "cpu":
        return str(Quantity.from_milli(amount))
    return str(Quantity.from_units(amount, QuantityFormat.BINARY if resource == "memory" else QuantityFormat.DECIMAL))
