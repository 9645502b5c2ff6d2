"""The victims of a preemption on one node, and the PodDisruptionBudgets that their eviction would violate."""

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, replace

import numpy as np

from orchestrator.apimachinery.label_indexes import SelectorIndex
from orchestrator.apimachinery.selectors import Selector
from orchestrator.scheduler.framework import Filter, Nodes
from orchestrator.scheduler.plugins.fit import NodeResourcesFit
from orchestrator.scheduler.shape import Shape
from orchestrator.scheduler.snapshot import PODS, Placed, Snapshot

NO_VICTIMS = "No preemption victims found for incoming pod"
PRIORITY_OFFSET = 2**31
"""Makes every priority positive, so that more victims never have a lower sum than fewer."""
INFINITE_COST = (np.inf,) * 5


@dataclass(frozen=True, slots=True)
class DisruptionBudget:
    """A PodDisruptionBudget. ``allowed``: how many more of its pods may be evicted; ``disrupted``: names of evicted
    pods."""

    namespace: str
    selector: Selector
    allowed: int
    disrupted: frozenset[str] = frozenset()


class DisruptionBudgets:
    """The PodDisruptionBudgets by key. A change invalidates the results of the nodes that depend on the budget."""

    def __init__(self, snapshot: Snapshot) -> None:
        self._node_results = snapshot.node_results
        self._budgets: dict[str, DisruptionBudget] = {}
        self._selectors: SelectorIndex[str] = SelectorIndex()
        self._dependent_columns: dict[str, set[int]] = {}

    def __len__(self) -> int:
        return len(self._budgets)

    def set_budget(self, key: str, budget: DisruptionBudget | None) -> None:
        before = self._budgets.get(key)
        if budget == before:
            return
        if key in self._dependent_columns:
            self._node_results.invalidate_columns(list(self._dependent_columns.pop(key)))
        if budget is None or budget.selector.empty:
            self._budgets.pop(key, None)
            self._selectors.discard(key)
            return
        self._budgets[key] = budget
        if before is None or before.selector != budget.selector:
            self._selectors.put(key, budget.selector, budget.namespace)
            self._node_results.invalidate_nodes()

    def split_pods(self, column: int, pods: Sequence[Placed]) -> tuple[list[Placed], list[Placed]]:
        """(pods whose eviction violates a budget, the others), both in the given order."""
        evictions: Counter[str] = Counter()
        breaking: list[Placed] = []
        harmless: list[Placed] = []
        for pod in pods:
            breaks = False
            for key in self._selectors.find_selecting(pod.shape.labels, pod.namespace):
                self._dependent_columns.setdefault(key, set()).add(column)
                if pod.name not in self._budgets[key].disrupted:
                    evictions[key] += 1
                    breaks = breaks or evictions[key] > self._budgets[key].allowed
            (breaking if breaks else harmless).append(pod)
        return breaking, harmless


@dataclass(frozen=True, slots=True)
class NodeVerdict:
    """The victims on one node, or the reasons why the pod would not fit even without the pods of lower priority."""

    victims: tuple[Placed, ...] = ()
    broken_budgets: int = 0
    reasons: tuple[str, ...] = ()

    def compute_cost(self) -> tuple[float, ...]:
        if not self.victims:
            return INFINITE_COST
        priorities = [pod.shape.priority for pod in self.victims]
        highest = max(priorities)
        earliest = min(pod.started for pod in self.victims if pod.shape.priority == highest)
        total = sum(priority + PRIORITY_OFFSET for priority in priorities)
        return self.broken_budgets, highest, total, len(priorities), -earliest


class PreemptionDryRun:
    """Removes pods from one node at a time, runs the filters, and restores the pods.

    If only resources decide, nodes with equal resources and equal pods have the same result, which is computed once.
    """

    def __init__(self, snapshot: Snapshot, shape: Shape, filters: Sequence[Filter], budgets: DisruptionBudgets) -> None:
        self._snapshot = snapshot
        self._shape = shape
        self._filters = filters
        self._budgets = budgets
        self.refused_by: set[str] = set()
        """The filters that have rejected some node."""
        self._shares_verdicts = not budgets and all(type(plugin) is NodeResourcesFit for plugin in filters)
        self._verdicts: dict[tuple[object, ...], tuple[NodeVerdict, list[Placed]]] = {}
        self._resource_arrays = [
            array for name in (PODS, *shape.requests) for array in (snapshot.allocatable(name), snapshot.used(name))
        ]

    def evaluate_node(self, column: int) -> NodeVerdict:
        """Finds the victims that make room on this node, as few and as unimportant as possible."""
        lower = [pod for pod in self._snapshot.on_node[column].values() if pod.shape.priority < self._shape.priority]
        if not lower:
            return NodeVerdict(reasons=(NO_VICTIMS,))
        lower.sort(key=lambda pod: (-pod.shape.priority, pod.started))
        if not self._shares_verdicts:
            return self._simulate_eviction(column, lower)
        key = (*[array[column] for array in self._resource_arrays], *[pod.shape for pod in lower])
        if key not in self._verdicts:
            self._verdicts[key] = self._simulate_eviction(column, lower), lower
        verdict, equal_pods = self._verdicts[key]
        return replace(verdict, victims=tuple([lower[equal_pods.index(victim)] for victim in verdict.victims]))

    def _simulate_eviction(self, column: int, lower: Sequence[Placed]) -> NodeVerdict:
        version = self._snapshot.node_results.versions[column]
        for other in lower:
            self._snapshot.remove(other.uid)
        try:
            return self._reprieve_victims(column, lower)
        finally:
            for other in lower:
                if other.uid not in self._snapshot.placed:
                    self._snapshot.place(other)
            self._snapshot.node_results.versions[column] = version

    def _reprieve_victims(self, column: int, lower: Sequence[Placed]) -> NodeVerdict:
        reasons = self._run_filters(column)
        if reasons:
            return NodeVerdict(reasons=tuple(reasons))
        breaking, harmless = self._budgets.split_pods(column, lower)
        victims: list[Placed] = []
        broken = 0
        for other in (*breaking, *harmless):
            self._snapshot.place(other)
            if self._run_filters(column):
                self._snapshot.remove(other.uid)
                victims.append(other)
                broken += other in breaking
        return NodeVerdict(tuple(victims), broken)

    def _run_filters(self, column: int) -> list[str]:
        """The reasons of the first filter that rejects the node; empty if the pod fits."""
        nodes = Nodes(self._snapshot, self._shape, np.array([column], np.int64))
        for plugin in self._filters:
            if reasons := [block.reason for block in plugin.blocks(self._shape, nodes) if block.nodes[0]]:
                self.refused_by.add(plugin.name)
                return reasons
        return []
