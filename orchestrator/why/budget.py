"""What a disruption budget allows, and which drains it blocks."""

from __future__ import annotations

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.selectors import from_label_selector
from orchestrator.client.kinds import (
    NODES,
    PODDISRUPTIONBUDGETS,
    PODS,
)
from orchestrator.why.node import why_node
from orchestrator.why.search import Reason, Search, items
from orchestrator.why.text import is_true, labels, pairs, title
from orchestrator.why.workload import worst


def covers(budget: Object, pod: Object) -> bool:
    same = budget["metadata"]["namespace"] == pod["metadata"]["namespace"]
    return same and from_label_selector(budget["spec"].get("selector")).matches(labels(pod))


def why_drain(node: Object) -> Search[Reason | None]:
    """Like ``why_node``, but for a cordoned node it also names the disruption budget that blocks its drain."""
    found = why_node(node)
    if found is None or not node["spec"].get("unschedulable") or not is_true(node, "Ready"):
        return found
    pods = yield from items(PODS, fields=f"spec.nodeName={node['metadata']['name']}")
    for budget in (yield from items(PODDISRUPTIONBUDGETS)):
        kept = next((pod for pod in pods if covers(budget, pod)), None)
        blocked = None if kept is None else (yield from why_budget(budget))
        if kept is not None and blocked is not None:
            return Reason(
                f"{title(NODES, node)} is cordoned, and a drain cannot evict {title(PODS, kept)}: {blocked.sentence}",
                f"{blocked.next} Or: {found.next}",
            )
    return found


def why_budget(budget: Object) -> Search[Reason | None]:
    """Explains why a disruption budget allows no eviction, which blocks drains."""
    status, spec = budget.get("status") or {}, budget["spec"]
    name = title(PODDISRUPTIONBUDGETS, budget)
    selector, namespace = spec.get("selector") or {}, budget["metadata"]["namespace"]
    listed = yield from items(PODS, namespace, labels=pairs(selector.get("matchLabels") or {}))
    pods = [pod for pod in listed if covers(budget, pod)]
    for other in (yield from items(PODDISRUPTIONBUDGETS, namespace)):
        shared = next((pod for pod in pods if covers(other, pod)), None)
        if shared is not None and other["metadata"]["name"] != budget["metadata"]["name"]:
            return Reason(
                f"{name} and {title(PODDISRUPTIONBUDGETS, other)} both select {title(PODS, shared)} (spec.selector), "
                "and a pod with several budgets cannot be evicted",
                "Delete one of them, or let them select different pods.",
            )
    if status.get("disruptionsAllowed", 0) > 0:
        return None
    if pods and not status.get("expectedPods"):
        return Reason(
            f"{name} allows no eviction: {title(PODS, pods[0])} has no workload, whose replicas maxUnavailable and "
            "percentages refer to",
            "Give spec.minAvailable as a number.",
        )
    if not status.get("expectedPods"):
        return Reason(
            f"{name} protects nothing: no pod has the labels of spec.selector "
            f"{pairs(selector.get('matchLabels') or {})}",
            "Correct spec.selector, or the labels of the pods.",
        )
    if status.get("currentHealthy", 0) < status["expectedPods"]:
        found = yield from worst(pods)
        if found is not None:
            return Reason(f"{name} allows no eviction, because {found.sentence}", found.next, (name, *found.path))
    if spec.get("maxUnavailable") in (0, "0%"):
        return Reason(
            f"{name} allows no eviction at all: spec.maxUnavailable is {spec['maxUnavailable']}",
            "Set it to 1 or more, or delete the budget while you drain.",
        )
    rule = next(f"{field} {spec[field]}" for field in ("minAvailable", "maxUnavailable") if field in spec)
    return Reason(
        f"{name} allows no eviction: {status.get('currentHealthy', 0)} of "
        f"{status['expectedPods']} pods are healthy, and {rule} needs {status.get('desiredHealthy', 0)}",
        "Add replicas, repair the unhealthy pods, or relax the budget.",
    )
