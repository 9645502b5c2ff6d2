"""Which pods to evict so that a pending pod fits: kube-scheduler's DefaultPreemption.

On each node where this could help, all pods of lower priority are removed and as many as possible are put back, the
important ones first. The best node has the fewest violated PodDisruptionBudgets, then the lowest highest priority of
its victims, the lowest sum of priorities, the fewest victims, and the latest start of the most important victim.
"""

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, replace
from itertools import chain
from operator import attrgetter
from random import Random

import numpy as np

from orchestrator.api.reason import Reason, format_names
from orchestrator.scheduler.decision import format_reason_counts
from orchestrator.scheduler.framework import Filter, Nodes, Profile, Scope
from orchestrator.scheduler.plugins.fit import NodeResourcesFit
from orchestrator.scheduler.plugins.node_ports import NodePorts
from orchestrator.scheduler.profiles.plugin_points import POINTS_BY_PLUGIN
from orchestrator.scheduler.queue import QueuedPod
from orchestrator.scheduler.shape import Shape
from orchestrator.scheduler.snapshot import Ints, Mask, Placed, Snapshot
from orchestrator.scheduler.waiting.victims import (
    INFINITE_COST,
    NO_VICTIMS,
    DisruptionBudgets,
    NodeVerdict,
    PreemptionDryRun,
)

NOT_HELPFUL = "Preemption is not helpful for scheduling"
POLICY_NEVER_MESSAGE = "preemption: not eligible due to preemptionPolicy=Never."
VICTIMS_TERMINATING_MESSAGE = "preemption: not eligible due to a terminating pod on the nominated node."

VERDICT_DTYPE = np.dtype([("verdict", object), ("cost", np.float64, len(INFINITE_COST)), ("hopeless", np.bool_)])


@dataclass(frozen=True, slots=True)
class PreemptionResult:
    """The node and the victims that preemption chose.

    ``node`` is "" if preemption does not help. ``nominated`` is the pod's new ``nominatedNodeName`` (None: unchanged).
    """

    message: str
    node: str = ""
    victims: tuple[Placed, ...] = ()
    nominated: str | None = None
    is_specific: bool = False
    """Whether preemption has failed for a reason that another pod with equal requests and ports may not have."""
    refused_by: frozenset[str] = frozenset()
    """The filters that reject a node even without its victims. Their events may let preemption succeed."""


def find_preemption(
    snapshot: Snapshot,
    pod: QueuedPod,
    resolvable: Mask,
    profile: Profile,
    budgets: DisruptionBudgets,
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
        neighbors = snapshot.on_node[snapshot.columns[pod.nominated]]
        remaining = tuple(neighbors[uid] for uid in pod.remaining_victims if uid in neighbors)
        return PreemptionResult(VICTIMS_TERMINATING_MESSAGE, victims=remaining)
    columns = np.flatnonzero(resolvable)
    first = source.randrange(max(1, len(columns)))
    if not len(columns) or all(priority >= pod.shape.priority for priority in snapshot.priorities):
        reasons = {NO_VICTIMS: len(columns)} if len(columns) else {}
        return PreemptionResult(_format_failure(reasons, snapshot.node_count, len(columns)), nominated="")
    search = _CandidateSearch(snapshot, pod.shape, profile, budgets)
    min_candidates = max(limits.least, snapshot.node_count * limits.percent // 100)
    best = search.find_best_verdict(np.roll(columns, -first), min_candidates)
    if best is None:
        text = _format_failure(search.count_reasons(columns), snapshot.node_count, len(columns))
        return PreemptionResult(
            text, nominated="", is_specific=bool(search.full_verdicts), refused_by=search.refused_by
        )
    node = best.victims[0].node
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
    result = find_preemption(snapshot, preempting_pod, resolvable, profile, DisruptionBudgets(snapshot), Random(0))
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


class _CandidateSearch:
    """Compares the nodes for one pod.

    On most nodes only resources and host ports decide. Later pods reuse those verdicts until the node changes. Only the
    nodes that another filter may reject get a dry run of all filters.
    """

    def __init__(self, snapshot: Snapshot, shape: Shape, profile: Profile, budgets: DisruptionBudgets) -> None:
        filters = [plugin for plugin in profile.filters if plugin.applies(shape, snapshot)]
        room_filters = [plugin for plugin in filters if type(plugin) in (NodeResourcesFit, NodePorts)]
        self._room_run = PreemptionDryRun(snapshot, shape, room_filters, budgets)
        self._full_run = PreemptionDryRun(snapshot, shape, filters, budgets)
        other_filters = [plugin for plugin in filters if plugin not in room_filters]
        self._needs_full_run = _find_rejectable_nodes(shape, Nodes(snapshot, shape), other_filters)
        key = (budgets, profile.scheduler, shape.priority, frozenset(shape.requests.items()), shape.ports)
        self._table = snapshot.node_results.get_table(key, VERDICT_DTYPE)
        self._has_ports = bool(shape.ports)
        self._versions = snapshot.node_results.versions
        self.full_verdicts: dict[int, NodeVerdict] = {}

    @property
    def refused_by(self) -> frozenset[str]:
        """A reused verdict does not name its filter, and a conflict of ports can hide a lack of resources."""
        return frozenset(self._full_run.refused_by | ({NodeResourcesFit.name} if self._has_ports else set()))

    def find_best_verdict(self, columns: Ints, min_candidates: int) -> NodeVerdict | None:
        """The cheapest candidate among the first columns that hold enough candidates, of which at least one violates
        no budget."""
        is_unknown = self._table.versions[columns] != self._versions[columns]
        is_unknown |= self._needs_full_run[columns] & ~self._table.results["hopeless"][columns]
        costs = self._table.results["cost"][columns]
        costs[is_unknown] = 0  # With this estimate, the search evaluates no node beyond its true end.
        broken_budgets = costs[:, 0]
        while True:
            has_enough = (np.cumsum(broken_budgets < np.inf) >= min_candidates) & (np.cumsum(broken_budgets == 0) > 0)
            end = int(has_enough.argmax()) + 1 if has_enough[-1] else len(columns)
            if not is_unknown[:end].any():
                break
            for index in np.flatnonzero(is_unknown[:end]).tolist():
                costs[index] = self._evaluate_node(int(columns[index])).compute_cost()
            is_unknown[:end] = False
        candidates = np.flatnonzero(broken_budgets[:end] < np.inf)
        if not len(candidates):
            return None
        return self._evaluate_node(int(columns[candidates[np.lexsort(costs[candidates].T[::-1])[0]]]))

    def _evaluate_node(self, column: int) -> NodeVerdict:
        if self._table.versions[column] != self._versions[column]:
            verdict = self._room_run.evaluate_node(column)
            self._table.results[column] = verdict, verdict.compute_cost(), bool(verdict.reasons)
            self._table.versions[column] = self._versions[column]
        room_verdict: NodeVerdict = self._table.results["verdict"][column]
        if room_verdict.reasons or not self._needs_full_run[column]:
            return room_verdict
        if column not in self.full_verdicts:
            self.full_verdicts[column] = self._full_run.evaluate_node(column)
        return self.full_verdicts[column]

    def count_reasons(self, columns: Ints) -> dict[str, int]:
        """The number of nodes for each reason, after a search of these columns has found no candidate."""
        verdicts = self._table.results["verdict"][columns[~self._needs_full_run[columns]]].tolist()
        for column in columns[self._needs_full_run[columns]].tolist():
            verdicts.append(self.full_verdicts.get(column) or self._full_run.evaluate_node(column))
        return dict(Counter(chain.from_iterable(map(attrgetter("reasons"), verdicts))))


def _find_rejectable_nodes(shape: Shape, nodes: Nodes, filters: Sequence[Filter]) -> Mask:
    """The nodes that the filters may reject after some of the node's pods were removed.

    A built-in filter that accepts a node also accepts the node with fewer pods, unless the pod has a required affinity.
    """
    rejectable = nodes.none()
    for plugin in filters:
        if shape.terms.affinity or (plugin.scope is not Scope.STATIC and plugin.name not in POINTS_BY_PLUGIN):
            return nodes.every()
        for block in plugin.blocks(shape, nodes):
            rejectable |= block.nodes
    return rejectable


def _format_failure(reasons: dict[str, int], nodes: int, tried: int) -> str:
    """The message in the format of a FitError. On nodes that were not tried, preemption cannot help."""
    if nodes > tried:
        reasons = reasons | {NOT_HELPFUL: nodes - tried}
    return f"preemption: 0/{nodes} nodes are available: {format_reason_counts(reasons.items())}."
