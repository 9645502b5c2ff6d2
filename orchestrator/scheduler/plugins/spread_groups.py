"""Groups of nodes with equal soft spreading scores, so that a run scores groups instead of nodes for each pod.

Nodes in the same domains and with equal numbers of matching pods of their own have equal scores. There are only a few
such groups: the number of zones times a few counts.
"""

import math
from collections.abc import Sequence

import numpy as np

from orchestrator.scheduler.framework import MAX_SCORE
from orchestrator.scheduler.plugins.spread_constraints import SoftConstraint
from orchestrator.scheduler.snapshot import Ints, Mask

MAX_GROUPS = 48
"""The most groups of nodes that a run uses. With more, scoring all nodes with numpy is faster."""
MAX_CODE = 2**40

GroupKey = tuple[int, ...]
"""Identifies a group by what its nodes share: whether they are scored (0 or 1), then a value for each constraint. That
is the domain or, for a constraint by hostname, the number of matching pods plus one (0: the nodes lack the label)."""


class SoftSpreadGroups:
    """The groups of the feasible nodes, with scores that follow the placed pods."""

    def __init__(
        self, constraints: Sequence[SoftConstraint], members: dict[GroupKey, Ints], participating: Mask, feasible: Mask
    ) -> None:
        self.members = members
        self._constraints = constraints
        self._participating = participating
        self._matching: list[dict[int, int]] = [{} for _ in constraints]
        for index, constraint in enumerate(constraints):
            for key, columns in members.items():
                self._matching[index][key[index + 1]] = int(constraint.matching[columns[0]])
        self.update_weights(feasible)

    def update_weights(self, feasible: Mask) -> None:
        """Updates the weights of the constraints after the feasible nodes changed."""
        scored = feasible & self._participating
        count = int(np.count_nonzero(scored))
        for constraint in self._constraints:
            constraint.update_weight(scored, count)

    def scores(self, keys: Sequence[GroupKey]) -> list[int | None]:
        """The scores of the groups. ``keys`` must be all groups with a feasible node, since scores are relative to each
        other."""
        raw_scores = [self._raw_score(key) if key[0] else -1 for key in keys]
        valid_scores = [raw for raw in raw_scores if raw >= 0]
        highest, lowest = max(valid_scores, default=0), min(valid_scores, default=0)
        if highest == 0:
            return [MAX_SCORE if raw >= 0 else 0 for raw in raw_scores]
        return [(highest + lowest - raw) * MAX_SCORE // highest if raw >= 0 else 0 for raw in raw_scores]

    def _raw_score(self, key: GroupKey) -> int:
        raw = 0.0
        for constraint, value in zip(self._constraints, key[1:], strict=True):
            raw += constraint.spread.max_skew - 1 if value else 0
        for constraint, value, counts in zip(self._constraints, key[1:], self._matching, strict=True):
            raw += (value - 1 if constraint.by_node and value else counts.get(value, 0)) * constraint.weight
        return math.floor(raw + 0.5)

    def on_pod_placed(self, column: int, key: GroupKey) -> GroupKey:
        """Counts a pod placed on a node of the group. Returns the group to which the node belongs from now on."""
        new_key = list(key)
        for index, constraint in enumerate(self._constraints):
            value = key[index + 1]
            if not value or not constraint.counts_itself or not constraint.eligible[column]:
                continue
            if constraint.by_node:
                new_key[index + 1] = value + 1
            else:
                self._matching[index][value] += 1
        return tuple(new_key)


def build_soft_groups(
    constraints: Sequence[SoftConstraint], participating: Mask, feasible: Mask
) -> SoftSpreadGroups | None:
    """Groups the feasible nodes that have equal spreading scores; None if there are too many groups to be efficient."""
    columns = np.flatnonzero(feasible)
    values = [participating[columns].astype(np.int64)]
    for constraint in constraints:
        domains = constraint.domains[columns]
        values.append(np.where(domains > 0, constraint.matching[columns] + 1, 0) if constraint.by_node else domains)
    code = np.zeros(len(columns), np.int64)
    for component in values:
        code = code * (int(component.max(initial=0)) + 1) + component
        if int(code.max(initial=0)) > MAX_CODE:
            return None
    distinct, first, inverse = np.unique(code, return_index=True, return_inverse=True)
    if len(distinct) > MAX_GROUPS:
        return None
    members: dict[GroupKey, Ints] = {}
    for index, position in enumerate(first.tolist()):
        key = tuple(int(component[position]) for component in values)
        members[key] = columns[inverse == index]
    return SoftSpreadGroups(constraints, members, participating, feasible)
