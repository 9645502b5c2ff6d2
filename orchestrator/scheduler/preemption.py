"""Which pods to evict so that a pending pod fits: kube-scheduler's DefaultPreemption.

On each node where this could help, all pods of lower priority are removed and as many as possible are put back, the
important ones first. The best node has the fewest violated PodDisruptionBudgets, then the lowest highest priority of
its victims, the lowest sum of priorities, the fewest victims, and the latest start of the most important victim.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from random import Random

import numpy as np

from orchestrator.api.reason import Reason, format_names
from orchestrator.apimachinery.selectors import Selector
from orchestrator.scheduler.decision import format_reason_counts
from orchestrator.scheduler.framework import Filter, Nodes, Profile, Scope
from orchestrator.scheduler.plugins.fit import NodeResourcesFit
from orchestrator.scheduler.queue import QueuedPod
from orchestrator.scheduler.snapshot import PODS, Mask, Placed, Snapshot

NOT_HELPFUL = "Preemption is not helpful for scheduling"
NO_VICTIMS = "No preemption victims found for incoming pod"
POLICY_NEVER_MESSAGE = "preemption: not eligible due to preemptionPolicy=Never."
VICTIMS_TERMINATING_MESSAGE = "preemption: not eligible due to a terminating pod on the nominated node."

PRIORITY_OFFSET = 2**31
"""Makes every priority positive, so that more victims never have a lower sum than fewer."""


@dataclass(frozen=True, slots=True)
class DisruptionBudget:
    """A PodDisruptionBudget. ``allowed``: how many more of its pods may be evicted; ``disrupted``: names of evicted
    pods."""

    namespace: str
    selector: Selector
    allowed: int
    disrupted: frozenset[str] = frozenset()

    def covers(self, pod: Placed) -> bool:
        if pod.namespace != self.namespace or pod.name in self.disrupted:
            return False
        return not self.selector.empty and self.selector.matches(pod.shape.labels)


@dataclass(frozen=True, slots=True)
class PreemptionResult:
    """The node and the victims that preemption chose.

    ``node`` is "" if preemption does not help. ``nominated`` is the pod's new ``nominatedNodeName`` (None: unchanged).
    """

    message: str
    node: str = ""
    victims: tuple[Placed, ...] = ()
    nominated: str | None = None


@dataclass(frozen=True, slots=True)
class PreemptionCandidate:
    column: int
    victims: tuple[Placed, ...]
    broken_budgets: int

    def cost(self) -> tuple[float, ...]:
        priorities = [pod.shape.priority for pod in self.victims]
        highest = max(priorities)
        earliest = min(pod.started for pod in self.victims if pod.shape.priority == highest)
        total = sum(priority + PRIORITY_OFFSET for priority in priorities)
        return self.broken_budgets, highest, total, len(priorities), -earliest


def find_preemption(
    snapshot: Snapshot,
    pod: QueuedPod,
    resolvable: Mask,
    profile: Profile,
    budgets: Iterable[DisruptionBudget],
    source: Random,
) -> PreemptionResult:
    """Finds a node and victims; the snapshot is left unchanged. ``resolvable``: nodes where removing pods could
    help."""
    limits = profile.preemption
    if limits is None:
        return PreemptionResult("")
    if pod.shape.preemption_policy == "Never":
        return PreemptionResult(POLICY_NEVER_MESSAGE)
    if _has_terminating_victims(snapshot, pod, resolvable):
        return PreemptionResult(VICTIMS_TERMINATING_MESSAGE)
    columns = np.flatnonzero(resolvable)
    first = source.randrange(max(1, len(columns)))
    if all(priority >= pod.shape.priority for priority in snapshot.priorities):
        reasons = {NO_VICTIMS: len(columns)} if len(columns) else {}
        return PreemptionResult(_format_failure(reasons, snapshot.node_count, len(columns)), nominated="")
    all_budgets = tuple(budgets)
    dry_run = _PreemptionDryRun(snapshot, pod, profile, all_budgets)
    min_candidates = max(limits.least, snapshot.node_count * limits.percent // 100)
    candidates: list[PreemptionCandidate] = []
    for column in np.roll(columns, -first).tolist():
        candidate = dry_run.evaluate_node(column)
        if candidate is not None:
            candidates.append(candidate)
            if len(candidates) >= min_candidates and any(not option.broken_budgets for option in candidates):
                break
    if not candidates:
        return PreemptionResult(_format_failure(dry_run.reasons, snapshot.node_count, len(columns)), nominated="")
    best = min(candidates, key=PreemptionCandidate.cost)
    node = snapshot.names[best.column]
    count = len(best.victims)
    text = f"preemption: found a potential placement for pod on node {node}, preempting {count} victims"
    return PreemptionResult(text, node, best.victims, node)


def explain_preemption(
    snapshot: Snapshot, pod: QueuedPod, resolvable: Mask, profile: Profile, priority_class: str
) -> Reason | None:
    """Why preemption has not made room for the pod; None if no setting or victim of preemption decides that."""
    shape, owner = pod.shape, priority_class and f"priorityclass/{priority_class}"
    if _has_terminating_victims(snapshot, pod, resolvable):
        neighbors = snapshot.on_node[snapshot.columns[pod.nominated]].values()
        victim = min(other.name for other in neighbors if other.terminating and other.shape.priority < shape.priority)
        text = f"it waits for room on {pod.nominated} until pod/{victim} is gone"
        return Reason(text, "status.nominatedNodeName", awaited=f"pod/{victim}")
    preempting_pod = replace(pod, shape=replace(shape, preemption_policy="PreemptLowerPriority"))
    result = find_preemption(snapshot, preempting_pod, resolvable, profile, (), Random(0))
    if result.node and shape.preemption_policy == "Never":
        victims = format_names(f"pod/{victim.name}" for victim in result.victims)
        text = f"it would displace {victims} on {result.node}, but its preemptionPolicy is Never"
        return Reason(text, "preemptionPolicy", owner, "Use a PriorityClass with PreemptLowerPriority, or make room.")
    if not result.node and priority_class and resolvable.any():
        return Reason(f"removing the pods with a priority below {shape.priority} would not make room", "value", owner)
    return None


def _has_terminating_victims(snapshot: Snapshot, pod: QueuedPod, resolvable: Mask) -> bool:
    """Whether victims of the pod's last preemption are still terminating on its nominated node."""
    column = snapshot.columns.get(pod.nominated)
    if column is None or not resolvable[column]:
        return False
    return any(
        other.preempted and other.shape.priority < pod.shape.priority for other in snapshot.on_node[column].values()
    )


@dataclass(frozen=True, slots=True)
class _NodeVerdict:
    """The result for one node: indexes of the victims in its list of lower-priority pods, or reasons why it does not
    help."""

    victims: tuple[int, ...] = ()
    broken_budgets: int = 0
    reasons: tuple[str, ...] = ()


class _PreemptionDryRun:
    """Removes pods from one node at a time, runs the filters, and restores the pods.

    If only resources decide, nodes with equal resources and equal pods have the same result, which is computed once.
    """

    def __init__(
        self, snapshot: Snapshot, pod: QueuedPod, profile: Profile, budgets: Sequence[DisruptionBudget]
    ) -> None:
        self._snapshot = snapshot
        self._pod = pod
        self._budgets = budgets
        self.reasons: dict[str, int] = {}
        self._filters = [plugin for plugin in profile.filters if plugin.applies(pod.shape, snapshot)]
        self._cacheable = not budgets and all(
            plugin.scope is Scope.STATIC or type(plugin) is NodeResourcesFit for plugin in self._filters
        )
        self._verdicts: dict[tuple[object, ...], _NodeVerdict] = {}
        self._resource_arrays = [
            array for name in (PODS, *pod.shape.requests) for array in (snapshot.allocatable(name), snapshot.used(name))
        ]

    def evaluate_node(self, column: int) -> PreemptionCandidate | None:
        """The victims that make room on this node, as few and as unimportant as possible; None if the pod would not
        fit."""
        lower = [
            other
            for other in self._snapshot.on_node[column].values()
            if other.shape.priority < self._pod.shape.priority
        ]
        if not lower:
            self._count_reasons([NO_VICTIMS])
            return None
        lower.sort(key=lambda other: (-other.shape.priority, other.started))
        verdict = self._get_cached_verdict(column, lower)
        self._count_reasons(verdict.reasons)
        if not verdict.victims:
            return None
        return PreemptionCandidate(column, tuple([lower[index] for index in verdict.victims]), verdict.broken_budgets)

    def _get_cached_verdict(self, column: int, lower: Sequence[Placed]) -> _NodeVerdict:
        if not self._cacheable or self._fails_static_filter(column):
            return self._simulate_eviction(column, lower)
        key = (*[array[column] for array in self._resource_arrays], *[id(other.shape) for other in lower])
        verdict = self._verdicts.get(key)
        if verdict is None:
            verdict = self._verdicts[key] = self._simulate_eviction(column, lower)
        return verdict

    def _fails_static_filter(self, column: int) -> bool:
        """Whether a filter on the Node object rejects the node, so that its reasons cannot be shared with other
        nodes."""
        return any(plugin.scope is Scope.STATIC and self._run_filter(plugin, column) for plugin in self._filters)

    def _simulate_eviction(self, column: int, lower: Sequence[Placed]) -> _NodeVerdict:
        for other in lower:
            self._snapshot.remove(other.uid)
        try:
            return self._reprieve_victims(column, lower)
        finally:
            for other in lower:
                if other.uid not in self._snapshot.placed:
                    self._snapshot.place(other)

    def _reprieve_victims(self, column: int, lower: Sequence[Placed]) -> _NodeVerdict:
        reasons = self._run_filters(column)
        if reasons:
            return _NodeVerdict(reasons=tuple(reasons))
        breaking, harmless = self._split_by_budget(lower)
        victims: list[int] = []
        broken = 0
        for other in (*breaking, *harmless):
            self._snapshot.place(other)
            if self._run_filters(column):
                self._snapshot.remove(other.uid)
                victims.append(lower.index(other))
                broken += other in breaking
        return _NodeVerdict(tuple(victims), broken)

    def _run_filters(self, column: int) -> list[str]:
        """The reasons of the first filter that rejects the node; empty if the pod fits."""
        for plugin in self._filters:
            reasons = self._run_filter(plugin, column)
            if reasons:
                return reasons
        return []

    def _run_filter(self, plugin: Filter, column: int) -> list[str]:
        nodes = Nodes(self._snapshot, self._pod.shape, np.array([column], np.int64))
        return [block.reason for block in plugin.blocks(self._pod.shape, nodes) if block.nodes[0]]

    def _split_by_budget(self, pods: Sequence[Placed]) -> tuple[list[Placed], list[Placed]]:
        """(pods whose eviction violates a budget, the others), both in the given order."""
        remaining = [budget.allowed for budget in self._budgets]
        breaking: list[Placed] = []
        harmless: list[Placed] = []
        for pod in pods:
            breaks = False
            for index, budget in enumerate(self._budgets):
                if budget.covers(pod):
                    remaining[index] -= 1
                    breaks = breaks or remaining[index] < 0
            (breaking if breaks else harmless).append(pod)
        return breaking, harmless

    def _count_reasons(self, reasons: Iterable[str]) -> None:
        for reason in reasons:
            self.reasons[reason] = self.reasons.get(reason, 0) + 1


def _format_failure(reasons: dict[str, int], nodes: int, tried: int) -> str:
    """The message in the format of a FitError. On nodes that were not tried, preemption cannot help."""
    if nodes > tried:
        reasons = reasons | {NOT_HELPFUL: nodes - tried}
    return f"preemption: 0/{nodes} nodes are available: {format_reason_counts(reasons.items())}."
