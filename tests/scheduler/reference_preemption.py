"""Preemption of the reference scheduler: the victims on each node, and their cost."""

from dataclasses import replace
from typing import Any

from tests.scheduler import reference
from tests.scheduler.reference import ClusterState, capacity, labels, pod_request, selector_matches

Object = dict[str, Any]
UNRESOLVABLE_REASONS = (
    "node(s) didn't satisfy plugin(s) [NodeAffinity]",
    "node(s) were unschedulable",
    "node(s) had untolerated taint(s)",
    "node(s) didn't match Pod's node affinity/selector",
    "node(s) didn't find available persistent volumes to bind",
    "node(s) didn't match PersistentVolume's node affinity",
    "node(s) unavailable due to one or more pvc(s) bound to non-existent pv(s)",
    "node(s) had no available volume zone",
    "node(s) didn't match pod topology spread constraints (missing required label)",
    "node(s) didn't match pod affinity rules",
)
"""Reasons that remain when other pods are evicted."""


def priority(pod: Object) -> int:
    value: int = pod["spec"].get("priority", 0)
    return value


def start_order(pod: Object) -> int:
    order: int = pod["started"]
    return order


def is_unresolvable(pod: Object, node: Object, reasons: list[str]) -> bool:
    if any(reason in UNRESOLVABLE_REASONS for reason in reasons):
        return True
    insufficient = [reason.removeprefix("Insufficient ") for reason in reasons if reason.startswith("Insufficient ")]
    return any(pod_request(pod, name) > capacity(node, name) for name in insufficient)


def find_candidates(
    state: ClusterState, pod: Object, budgets: list[Object]
) -> dict[str, tuple[list[str], tuple[float, ...]]]:
    """Node -> (uids of the victims, cost). The lowest cost is best."""
    by_node: dict[str, tuple[list[str], tuple[float, ...]]] = {}
    for node in state.nodes:
        if is_unresolvable(pod, node, reference.rejection_reasons(state, pod, node)):
            continue
        lower = [other for other in state.on(node) if priority(other) < priority(pod)]
        victims, violations = select_victims(state, pod, node, lower, budgets)
        if victims:
            highest = max(map(priority, victims))
            first = min(start_order(other) for other in victims if priority(other) == highest)
            total = sum(priority(other) + 2**31 for other in victims)
            cost = (violations, highest, total, len(victims), -first)
            by_node[node["metadata"]["name"]] = (sorted(other["metadata"]["uid"] for other in victims), cost)
    return by_node


def select_victims(
    state: ClusterState, pod: Object, node: Object, lower: list[Object], budgets: list[Object]
) -> tuple[list[Object], int]:
    """Removes all pods of lower priority, then puts them back by importance, each one only if the pod still fits."""
    without = replace(state, pods=[other for other in state.pods if other not in lower])
    if not lower or reference.rejection_reasons(without, pod, node):
        return [], 0
    lower = sorted(lower, key=lambda other: (-priority(other), start_order(other)))
    allowed = [budget["allowed"] for budget in budgets]
    breaking = []
    for other in lower:
        breaks = False
        for index, budget in enumerate(budgets):
            same = budget["namespace"] == other["metadata"]["namespace"]
            if same and selector_matches(budget["selector"], labels(other)):
                allowed[index] -= 1
                breaks = breaks or allowed[index] < 0
        if breaks:
            breaking.append(other)
    victims = []
    for other in breaking + [candidate for candidate in lower if candidate not in breaking]:
        without.pods.append(other)
        if reference.rejection_reasons(without, pod, node):
            without.pods.remove(other)
            victims.append(other)
    return victims, sum(other in breaking for other in victims)
