"""What a disruption budget allows, and which drains it blocks."""

from __future__ import annotations

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.selectors import from_label_selector
from orchestrator.client.kinds import (
    NODES,
    PODDISRUPTIONBUDGETS,
    PODS,
)
from orchestrator.diagnostics.node import explain_node
from orchestrator.diagnostics.search import RootCause, Search, list_objects
from orchestrator.diagnostics.text import format_labels, get_labels, is_condition_true, object_title
from orchestrator.diagnostics.workload import explain_unready_pods


def budget_covers_pod(budget: Object, pod: Object) -> bool:
    same_namespace = budget["metadata"]["namespace"] == pod["metadata"]["namespace"]
    return same_namespace and from_label_selector(budget["spec"].get("selector")).matches(get_labels(pod))


def explain_drain(node: Object) -> Search[RootCause | None]:
    """Like ``explain_node``, but for a cordoned node it also names the disruption budget that blocks its drain."""
    node_reason = explain_node(node)
    if node_reason is None or not node["spec"].get("unschedulable") or not is_condition_true(node, "Ready"):
        return node_reason
    pods = yield from list_objects(PODS, fields=f"spec.nodeName={node['metadata']['name']}")
    for budget in (yield from list_objects(PODDISRUPTIONBUDGETS)):
        protected_pod = next((pod for pod in pods if budget_covers_pod(budget, pod)), None)
        blocked = None if protected_pod is None else (yield from explain_budget(budget))
        if protected_pod is not None and blocked is not None:
            return RootCause(
                f"{object_title(NODES, node)} is cordoned, "
                f"and a drain cannot evict {object_title(PODS, protected_pod)}: {blocked.sentence}",
                f"{blocked.next} Or: {node_reason.next}",
            )
    return node_reason


def explain_budget(budget: Object) -> Search[RootCause | None]:
    """Explains why a disruption budget allows no eviction, which blocks drains."""
    status, spec = budget.get("status") or {}, budget["spec"]
    name = object_title(PODDISRUPTIONBUDGETS, budget)
    selector, namespace = spec.get("selector") or {}, budget["metadata"]["namespace"]
    listed = yield from list_objects(PODS, namespace, labels=format_labels(selector.get("matchLabels") or {}))
    pods = [pod for pod in listed if budget_covers_pod(budget, pod)]
    for other in (yield from list_objects(PODDISRUPTIONBUDGETS, namespace)):
        shared = next((pod for pod in pods if budget_covers_pod(other, pod)), None)
        if shared is not None and other["metadata"]["name"] != budget["metadata"]["name"]:
            return RootCause(
                f"{name} and {object_title(PODDISRUPTIONBUDGETS, other)} both select "
                f"{object_title(PODS, shared)} (spec.selector), "
                "and a pod with several budgets cannot be evicted",
                "Delete one of them, or let them select different pods.",
            )
    if status.get("disruptionsAllowed", 0) > 0:
        return None
    if pods and not status.get("expectedPods"):
        return RootCause(
            f"{name} allows no eviction: {object_title(PODS, pods[0])} has no workload, "
            "whose replicas maxUnavailable and "
            "percentages refer to",
            "Give spec.minAvailable as a number.",
        )
    if not status.get("expectedPods"):
        return RootCause(
            f"{name} protects nothing: no pod has the labels of spec.selector "
            f"{format_labels(selector.get('matchLabels') or {})}",
            "Correct spec.selector, or the labels of the pods.",
        )
    if status.get("currentHealthy", 0) < status["expectedPods"]:
        reason = yield from explain_unready_pods(pods)
        if reason is not None:
            return RootCause(f"{name} allows no eviction, because {reason.sentence}", reason.next, (name, *reason.path))
    if spec.get("maxUnavailable") in (0, "0%"):
        return RootCause(
            f"{name} allows no eviction at all: spec.maxUnavailable is {spec['maxUnavailable']}",
            "Set it to 1 or more, or delete the budget while you drain.",
        )
    rule = next(f"{field} {spec[field]}" for field in ("minAvailable", "maxUnavailable") if field in spec)
    return RootCause(
        f"{name} allows no eviction: {status.get('currentHealthy', 0)} of "
        f"{status['expectedPods']} pods are healthy, and {rule} needs {status.get('desiredHealthy', 0)}",
        "Add replicas, repair the unhealthy pods, or relax the budget.",
    )
