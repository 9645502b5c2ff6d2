"""The topology spread constraints of one shape, with the number of matching pods in each domain during a run."""

import math
from collections.abc import Sequence

import numpy as np

from orchestrator.scheduler.constraints.counters import Counts, sum_by_domain
from orchestrator.scheduler.constraints.taint_index import HARD
from orchestrator.scheduler.constraints.terms import HOSTNAME, SpreadRule
from orchestrator.scheduler.framework import Nodes
from orchestrator.scheduler.plugins.node_affinity import matching_nodes
from orchestrator.scheduler.shape import Shape
from orchestrator.scheduler.snapshot import Ints, Mask, Snapshot


class HardConstraint:
    """One ``DoNotSchedule`` constraint."""

    def __init__(self, spread: SpreadRule, shape: Shape, snapshot: Snapshot, labelled: Mask) -> None:
        self.spread = spread
        self.domains = snapshot.domains(spread.topology)
        self.by_node = spread.topology == HOSTNAME
        self.eligible = labelled & _find_eligible_nodes(spread, shape, snapshot)
        self.totals = np.zeros(int(self.domains.max(initial=0)) + 1, np.int64)
        summed = sum_by_domain(_count_matching_pods(spread, snapshot), self.domains, self.eligible)
        self.totals[: len(summed)] = summed
        has_eligible_node = np.zeros(len(self.totals), np.bool_)
        has_eligible_node[self.domains[self.eligible]] = True
        self.eligible_domains = np.flatnonzero(has_eligible_node)

    def nodes_over_max_skew(self) -> Mask:
        spread = self.spread
        fewest = (
            0
            if len(self.eligible_domains) < spread.min_domains
            else int(self.totals[self.eligible_domains].min(initial=2**31))
        )
        over: Mask = self.totals + int(spread.self_matching) - fewest > spread.max_skew
        return over[self.domains]

    def on_pod_placed(self, column: int) -> None:
        if self.spread.self_matching and self.spread.counting and self.eligible[column]:
            self.totals[self.domains[column]] += 1


class SoftConstraint:
    """One ``ScheduleAnyway`` constraint. ``matching``: the matching pods in each node's domain, each worth
    ``weight``."""

    def __init__(self, spread: SpreadRule, shape: Shape, snapshot: Snapshot, participating: Mask) -> None:
        self.spread = spread
        self.domains = snapshot.domains(spread.topology)
        self.by_node = spread.topology == HOSTNAME
        self.weight = 0.0
        self.counts_itself = spread.self_matching and spread.counting
        counts = _count_matching_pods(spread, snapshot)
        if self.by_node:
            self.eligible = participating
            self.matching = np.where(self.domains > 0, counts, 0).astype(np.int64)
        else:
            self.eligible = participating & _find_eligible_nodes(spread, shape, snapshot)
            summed = np.zeros(int(self.domains.max(initial=0)) + 1, np.int64)
            domain_sums = sum_by_domain(counts, self.domains, self.eligible)
            summed[: len(domain_sums)] = domain_sums
            self.matching = summed[self.domains]

    def update_weight(self, feasible: Mask, count: int) -> None:
        size = count if self.by_node else np.count_nonzero(np.bincount(self.domains[feasible]))
        self.weight = math.log(size + 2)

    def on_pod_placed(self, column: int) -> Ints | int | None:
        """Counts a placed pod. Returns the columns whose number of matching pods changed."""
        if not self.counts_itself:
            return None
        domain = self.domains[column]
        if not domain or not self.eligible[column]:
            return None
        if self.by_node:
            self.matching[column] += 1
            return column
        members = np.flatnonzero(self.domains == domain)
        self.matching[members] += 1
        return members


def _count_matching_pods(spread: SpreadRule, snapshot: Snapshot) -> Counts:
    if not spread.counting:
        return np.zeros(snapshot.size, np.int32)
    return snapshot.counters.counts((spread.pods,), terminating=False)[: snapshot.size]


def _find_eligible_nodes(spread: SpreadRule, shape: Shape, snapshot: Snapshot) -> Mask:
    """The nodes whose pods count for the constraint (node inclusion policies, KEP-3094)."""
    nodes = Nodes(snapshot, shape)
    eligible = snapshot.present[: snapshot.size].copy()
    if spread.honor_affinity:
        eligible &= matching_nodes(shape, nodes)
    if spread.honor_taints:
        untolerated = snapshot.taints.count_untolerated(shape.tolerations, HARD) > 0
        eligible &= ~untolerated[snapshot.taint_ids[: snapshot.size]]
    return eligible


def labelled_nodes(spreads: Sequence[SpreadRule], snapshot: Snapshot) -> Mask:
    """The nodes that have a label for every topology key of these constraints."""
    labelled = snapshot.present[: snapshot.size].copy()
    for spread in spreads:
        labelled &= snapshot.domains(spread.topology) > 0
    return labelled
