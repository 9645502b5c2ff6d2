"""Groups of nodes that ``DoNotSchedule`` constraints treat alike, so that a run checks groups instead of nodes.

All nodes of a group are feasible, or none is. A group is the nodes of one domain or, for a constraint by hostname, the
nodes with equal numbers of matching pods.
"""

from collections import Counter
from collections.abc import Sequence

import numpy as np

from orchestrator.scheduler.plugins.spread_constraints import HardConstraint
from orchestrator.scheduler.plugins.spread_groups import MAX_GROUPS, GroupKey
from orchestrator.scheduler.snapshot import Ints, Mask


class HardSpreadGroups:
    """Tracks which groups are feasible. ``members`` has each group's nodes, without those that other filters reject."""

    def __init__(self, constraints: Sequence[HardConstraint], members: dict[GroupKey, Ints]) -> None:
        self.members = members
        self._constraints = constraints
        self._tallies = [Counter(constraint.totals[constraint.eligible_domains].tolist()) for constraint in constraints]
        """For each constraint: a number of matching pods -> how many domains have that many."""

    def update_weights(self, feasible: Mask) -> None:
        """Does nothing: these constraints do not depend on which nodes are feasible."""

    def scores(self, keys: Sequence[GroupKey]) -> list[int | None]:
        """0 for each group whose nodes are feasible, None for the others."""
        return [0 if self._is_group_feasible(key) else None for key in keys]

    def _is_group_feasible(self, key: GroupKey) -> bool:
        for constraint, tally, value in zip(self._constraints, self._tallies, key, strict=True):
            total = value if constraint.by_node else int(constraint.totals[value])
            if (
                total + int(constraint.spread.self_matching) - self._min_domain_count(constraint, tally)
                > constraint.spread.max_skew
            ):
                return False
        return True

    def _min_domain_count(self, constraint: HardConstraint, tally: Counter[int]) -> int:
        return 0 if len(constraint.eligible_domains) < constraint.spread.min_domains else min(tally, default=2**31)

    def on_pod_placed(self, column: int, key: GroupKey) -> GroupKey:
        new_key = list(key)
        for index, constraint in enumerate(self._constraints):
            domain = constraint.domains[column]
            before = int(constraint.totals[domain])
            constraint.on_pod_placed(column)
            after = int(constraint.totals[domain])
            if after == before:
                continue
            tally = self._tallies[index]
            tally[before] -= 1
            tally[after] += 1
            if not tally[before]:
                del tally[before]
            if constraint.by_node:
                new_key[index] = after
        return tuple(new_key)


def build_hard_groups(constraints: Sequence[HardConstraint], candidates: Mask) -> HardSpreadGroups | None:
    """Groups the candidate nodes that the constraints treat alike.

    Returns None if there would be more than ``MAX_GROUPS`` groups, or if placing one pod could affect only some nodes
    of a group.
    """
    labelled = candidates.copy()
    for constraint in constraints:
        labelled &= constraint.domains > 0
    columns = np.flatnonzero(labelled)
    values: list[Ints] = []
    for constraint in constraints:
        domains = constraint.domains[columns]
        if constraint.by_node and not _has_one_node_per_domain(domains, constraint.eligible[columns]):
            return None
        values.append(constraint.totals[domains] if constraint.by_node else domains)
    distinct, inverse = np.unique(np.array(values), axis=1, return_inverse=True)
    if distinct.shape[1] > MAX_GROUPS:
        return None
    groups = inverse.reshape(-1)
    members = {tuple(map(int, key)): columns[groups == index] for index, key in enumerate(distinct.T)}
    return HardSpreadGroups(constraints, members)


def _has_one_node_per_domain(domains: Ints, eligible: Mask) -> bool:
    """Whether every domain has only one node, and the pods of all nodes count."""
    return bool(eligible.all()) and bool((np.bincount(domains) <= 1).all())
