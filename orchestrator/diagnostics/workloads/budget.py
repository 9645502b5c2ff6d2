"""Why a disruption budget allows no eviction, and which drains it blocks."""

from collections.abc import Sequence

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.selectors import from_label_selector
from orchestrator.client.kinds import (
    DAEMONSETS,
    NODES,
    PODDISRUPTIONBUDGETS,
    PODS,
)
from orchestrator.client.view import View
from orchestrator.controllers.workloads.disruption import explain_no_disruption
from orchestrator.diagnostics.indexes import find_selecting
from orchestrator.diagnostics.node import explain_node
from orchestrator.diagnostics.other import explain_unknown
from orchestrator.diagnostics.search import (
    RootCause,
    Search,
    list_objects,
    read_time,
    to_view,
)
from orchestrator.diagnostics.text import (
    find_condition,
    get_labels,
    is_condition_true,
    object_title,
    to_clause,
)
from orchestrator.diagnostics.workloads.pods import (
    explain_awaited_pod,
    list_selected,
    report_reason,
)


def budget_covers_pod(budget: Object, pod: Object) -> bool:
    same_namespace = budget["metadata"]["namespace"] == pod["metadata"]["namespace"]
    return same_namespace and from_label_selector(budget["spec"].get("selector")).matches(get_labels(pod))


def explain_drain(node: Object) -> Search[RootCause | None]:
    """Like ``explain_node``, but for a cordoned node it also names the disruption budget that blocks its drain."""
    node_reason = explain_node(node)
    if node_reason is None or not node["spec"].get("unschedulable") or not is_condition_true(node, "Ready"):
        return node_reason
    pods = yield from list_objects(PODS, fields=f"spec.nodeName={node['metadata']['name']}")
    for budget in find_selecting((yield from list_objects(PODDISRUPTIONBUDGETS)), "selector", map(get_labels, pods)):
        protected_pod = next((pod for pod in pods if _protects_from_drain(budget, pod)), None)
        blocked = None if protected_pod is None else (yield from explain_budget(budget))
        if protected_pod is not None and blocked is not None:
            is_ready = is_condition_true(protected_pod, "Ready")
            policy = "" if is_ready else ", although it is not ready (spec.unhealthyPodEvictionPolicy)"
            return RootCause(
                f"{object_title(NODES, node)} is cordoned, "
                f"and a drain cannot evict {object_title(PODS, protected_pod)}{policy}: {blocked.sentence}",
                f"{blocked.next} Or: {node_reason.next}",
            )
    return node_reason


def _protects_from_drain(budget: Object, pod: Object) -> bool:
    """Whether a drain needs the budget's consent to evict the pod."""
    view, status = to_view(pod), budget.get("status") or {}
    if not budget_covers_pod(budget, pod) or view.deleting or view.status.get("phase") != "Running":
        return False
    if view.owner is not None and view.owner.kind == DAEMONSETS.kind:
        return False
    if is_condition_true(pod, "Ready"):
        return True
    is_met = status.get("currentHealthy", 0) >= status.get("desiredHealthy", 0) > 0
    return not is_met and budget["spec"].get("unhealthyPodEvictionPolicy") != "AlwaysAllow"


def explain_budget(obj: Object) -> Search[RootCause | None]:
    budget, name = to_view(obj), object_title(PODDISRUPTIONBUDGETS, obj)
    listed, condition = (yield from list_selected(PODS, budget)), find_condition(obj, "DisruptionAllowed") or {}
    pods = [pod for pod in listed or () if budget_covers_pod(obj, pod.object)]
    if overlap := (yield from _explain_overlap(obj, pods)):
        return overlap
    if condition.get("reason") == "SyncFailed":
        field = "maxUnavailable" if "maxUnavailable" in budget.spec else "minAvailable"
        return RootCause(
            f"{name} allows no eviction: spec.{field} refers to the replicas of the pods' workload, which are "
            f"unknown: {to_clause(condition.get('message', ''))}",
            "Give spec.minAvailable as a number.",
        )
    reason = None
    if listed is not None:
        reason = explain_no_disruption(budget, pods, budget.status.get("expectedPods", 0), (yield from read_time()))
    if reason is not None:
        return report_reason(name, reason, (yield from explain_awaited_pod(reason, pods)))
    is_allowed = budget.status.get("disruptionsAllowed", 0) > 0
    return None if is_allowed else explain_unknown(PODDISRUPTIONBUDGETS, obj, "allows no eviction")


def _explain_overlap(budget: Object, pods: Sequence[View]) -> Search[RootCause | None]:
    budgets = yield from list_objects(PODDISRUPTIONBUDGETS, budget["metadata"]["namespace"])
    for other in find_selecting(budgets, "selector", (pod.labels for pod in pods)):
        shared = next((pod for pod in pods if budget_covers_pod(other, pod.object)), None)
        if shared is not None and other["metadata"]["name"] != budget["metadata"]["name"]:
            return RootCause(
                f"{object_title(PODDISRUPTIONBUDGETS, budget)} and {object_title(PODDISRUPTIONBUDGETS, other)} both "
                f"select pod/{shared.name} (spec.selector), and a pod with several budgets cannot be evicted",
                "Delete one of them, or let them select different pods.",
            )
    return None
