"""The conditions and taints of a node, depending on whether it still sends heartbeats. Pure."""

from collections.abc import Sequence

from orchestrator.apimachinery import conditions
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.timestamps import rfc3339
from orchestrator.client.view import View
from orchestrator.controllers.nodes.taints import (
    NO_EXECUTE,
    NO_SCHEDULE,
    NOT_READY,
    TAINT_BY_CONDITION,
    UNREACHABLE,
    UNSCHEDULABLE,
    get_taints,
)

HEARTBEAT_CONDITIONS = ("Ready", "MemoryPressure", "DiskPressure", "PIDPressure")
"""The conditions that become Unknown when a node sends no heartbeats."""
BETA_LABELS = {"kubernetes.io/os": "beta.kubernetes.io/os", "kubernetes.io/arch": "beta.kubernetes.io/arch"}
_EVICTION_TAINTS = frozenset(((NOT_READY, NO_EXECUTE), (UNREACHABLE, NO_EXECUTE)))
_MANAGED_TAINTS = _EVICTION_TAINTS | {
    (key, NO_SCHEDULE) for key in (NOT_READY, UNREACHABLE, UNSCHEDULABLE, *TAINT_BY_CONDITION.values())
}
"""The key and effect of the taints that follow a node's conditions. All other taints belong to users."""


def get_ready_status(node: View) -> str:
    """The status of the Ready condition; "" for a node that has not reported it yet."""
    condition = conditions.find(node.status.get("conditions") or [], "Ready")
    return str(condition["status"]) if condition is not None else ""


def compute_beta_labels(node: View) -> dict[str, str]:
    """The deprecated labels of operating system and architecture that are missing or differ from the stable labels."""
    labels = node.labels
    return {beta: labels[key] for key, beta in BETA_LABELS.items() if key in labels and labels.get(beta) != labels[key]}


def has_eviction_taint(node: View) -> bool:
    """Whether the node has the NoExecute taint of an unready or unreachable node."""
    return any((taint["key"], taint.get("effect")) in _EVICTION_TAINTS for taint in get_taints(node))


def build_unknown_conditions(node: View, now: float) -> list[Object] | None:
    """The conditions of a node without heartbeats; None when they are Unknown already."""
    node_conditions: list[Object] = list(node.status.get("conditions") or [])
    before = list(node_conditions)
    for condition_type in HEARTBEAT_CONDITIONS:
        current = conditions.find(node_conditions, condition_type)
        if current is not None and current.get("status") == "Unknown":
            continue
        never_posted = current is None
        reason = "NodeStatusNeverUpdated" if never_posted else "NodeStatusUnknown"
        text = "Kubelet never posted node status." if never_posted else "Kubelet stopped posting node status."
        unknown = conditions.make(condition_type, "Unknown", reason, text, now)
        unknown["lastHeartbeatTime"] = current.get("lastHeartbeatTime") if current else node.meta.creationTimestamp
        node_conditions = conditions.put(node_conditions, unknown)
    return node_conditions if node_conditions != before else None


def compute_desired_taints(node: View, status: str, now: float, *, evict: bool) -> list[Object] | None:
    """The taints that the node's conditions call for; None when it has them.

    ``status`` is the status of the Ready condition. Without ``evict`` there is no NoExecute taint.
    """
    current = get_taints(node)
    desired: list[tuple[str, str]] = []
    if status not in ("True", ""):
        key = NOT_READY if status == "False" else UNREACHABLE
        desired.append((key, NO_SCHEDULE))
        if evict:
            desired.append((key, NO_EXECUTE))
    node_conditions = node.status.get("conditions") or []
    desired += [
        (key, NO_SCHEDULE)
        for condition_type, key in TAINT_BY_CONDITION.items()
        if conditions.is_true(node_conditions, condition_type)
    ]
    if node.spec.get("unschedulable"):
        desired.append((UNSCHEDULABLE, NO_SCHEDULE))
    retained = [
        taint
        for taint in current
        if (taint["key"], taint.get("effect")) not in _MANAGED_TAINTS or (taint["key"], taint.get("effect")) in desired
    ]
    present = {(taint["key"], taint.get("effect")) for taint in retained}
    missing = [pair for pair in desired if pair not in present]
    added = [{"key": key, "effect": effect, "timeAdded": rfc3339(now)} for key, effect in missing]
    return [*retained, *added] if added or len(retained) != len(current) else None


def find_pods_still_ready(pods: Sequence[View]) -> list[View]:
    """The pods that must be marked not ready, because their Ready condition is still true."""
    return [view for view in pods if conditions.is_true(view.status.get("conditions") or [], "Ready")]


def build_unready_patch(view: View, now: float) -> Object:
    pod_conditions = view.status.get("conditions") or []
    current = conditions.find(pod_conditions, "Ready") or {"type": "Ready"}
    return conditions.build_patch(pod_conditions, {**current, "status": "False", "lastTransitionTime": rfc3339(now)})
