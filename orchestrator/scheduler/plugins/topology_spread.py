"""Topology spread constraints: hard and soft ones of the pod (KEP-895), and default ones (KEP-1258).

A session keeps the number of matching pods by domain during a run: placing a pod changes one domain.
"""

from collections.abc import Sequence

import numpy as np
from numpy.typing import NDArray

from orchestrator.api.reason import Reason
from orchestrator.scheduler.framework import MAX_SCORE, Block, Filter, Nodes, Scope, Score
from orchestrator.scheduler.plugins.hard_groups import HardSpreadGroups, build_hard_groups
from orchestrator.scheduler.plugins.spread_constraints import HardConstraint, SoftConstraint, labelled_nodes
from orchestrator.scheduler.plugins.spread_groups import SoftSpreadGroups, build_soft_groups
from orchestrator.scheduler.shape import Shape
from orchestrator.scheduler.snapshot import Ints, Mask, Snapshot

REASON = "node(s) didn't match pod topology spread constraints"
REASON_LABEL = f"{REASON} (missing required label)"


class TopologySpread(Filter):
    name = "PodTopologySpread"
    scope = Scope.CLUSTER

    def applies(self, shape: Shape, snapshot: Snapshot) -> bool:
        return any(spread.hard for spread in shape.spreads)

    def blocks(self, shape: Shape, nodes: Nodes) -> Sequence[Block]:
        blocks = self.session(shape, nodes.snapshot).blocks()
        return [Block(nodes.cut(block.nodes), block.reason, block.resolvable) for block in blocks]

    def session(self, shape: Shape, snapshot: Snapshot) -> HardSpreadSession:
        return HardSpreadSession(shape, snapshot)

    def explain(self, shape: Shape, nodes: Nodes, reason: str) -> Sequence[Reason]:
        return self.session(shape, nodes.snapshot).explain(shape, nodes, unlabelled=reason == REASON_LABEL)


class SpreadScore(Score):
    name = "PodTopologySpread"
    scope = Scope.CLUSTER

    def applies(self, shape: Shape, snapshot: Snapshot) -> bool:
        return any(not spread.hard for spread in shape.spreads)

    def score(self, shape: Shape, nodes: Nodes) -> Ints:
        feasible = nodes.snapshot.present[: nodes.snapshot.size]
        return nodes.cut(self.session(shape, nodes.snapshot).scores(feasible))

    def session(self, shape: Shape, snapshot: Snapshot) -> SoftSpreadSession:
        return SoftSpreadSession(shape, snapshot)


class HardSpreadSession:
    def __init__(self, shape: Shape, snapshot: Snapshot) -> None:
        hard = [spread for spread in shape.spreads if spread.hard]
        labelled = labelled_nodes(hard, snapshot)
        self._constraints = [HardConstraint(spread, shape, snapshot, labelled) for spread in hard]

    def blocks(self) -> Sequence[Block]:
        blocks: list[Block] = []
        size = len(self._constraints[0].domains)
        feasible = np.ones(size, np.bool_)
        for constraint in self._constraints:
            unlabelled = constraint.domains == 0
            blocks.append(Block(feasible & unlabelled, REASON_LABEL, False))
            feasible &= ~unlabelled
            over = feasible & constraint.nodes_over_max_skew()
            blocks.append(Block(over, REASON))
            feasible &= ~over
        return blocks

    def placed(self, column: int) -> None:
        for constraint in self._constraints:
            constraint.on_pod_placed(column)

    def explain(self, shape: Shape, nodes: Nodes, *, unlabelled: bool) -> list[Reason]:
        """The reasons of the constraints that reject some of these nodes, for a missing label or for their skew."""
        from orchestrator.scheduler.plugins.spread_reasons import explain_missing_label, explain_skew

        constraints = self._constraints
        if unlabelled:
            return [explain_missing_label(rule, nodes) for rule in constraints if not nodes.cut(rule.domains).all()]
        return [explain_skew(rule, shape, nodes) for rule in constraints if nodes.cut(rule.nodes_over_max_skew()).any()]

    def group_nodes(self, candidates: Mask) -> HardSpreadGroups | None:
        """Groups the candidate nodes that this filter treats alike, so that a run checks each group once.

        Returns None if grouping is impossible or gives more than ``MAX_GROUPS`` groups. Used only when no other plugin
        depends on the pods of other nodes.
        """
        return build_hard_groups(self._constraints, candidates)


class SoftSpreadSession:
    """The fewer matching pods in a node's domains, the higher its score, scaled by the best and the worst node as
    upstream."""

    def __init__(self, shape: Shape, snapshot: Snapshot) -> None:
        soft = [spread for spread in shape.spreads if not spread.hard]
        present = snapshot.present[: snapshot.size]
        self._participating = present if shape.spread_defaulted else labelled_nodes(soft, snapshot)
        # A topology that no node has adds to no score. This is usual for the default constraint on zones.
        used = [spread for spread in soft if np.count_nonzero(snapshot.domains(spread.topology))]
        self._constraints = [SoftConstraint(spread, shape, snapshot, self._participating) for spread in used]
        self._base = np.zeros(snapshot.size)
        for constraint in self._constraints:
            self._base += np.where(constraint.domains > 0, constraint.spread.max_skew - 1, 0)
        self._raw: NDArray[np.float64] = self._base
        self._feasible: Mask = np.zeros(0, np.bool_)
        self._scored: Mask = present

    def group_nodes(self, feasible: Mask) -> SoftSpreadGroups | None:
        """Groups the feasible nodes that have equal scores, for a run without other cluster-wide plugins.

        Returns None if there are too many groups to be efficient.
        """
        return build_soft_groups(self._constraints, self._participating, feasible)

    def scores(self, feasible: Mask) -> Ints:
        if not np.array_equal(feasible, self._feasible):
            self._update_weights(feasible)
        raw, scored = self._raw, self._scored
        raw_scores = raw[scored]
        if not len(raw_scores):
            return np.zeros(len(raw), np.int64)
        highest, lowest = raw_scores.max(), raw_scores.min()
        if highest == 0:
            return np.where(scored, MAX_SCORE, 0)
        scaled = np.floor((highest + lowest - raw) * MAX_SCORE / highest)
        return np.where(scored, scaled, 0).astype(np.int64)

    def _update_weights(self, feasible: Mask) -> None:
        """Recomputes the constraints' weights, which depend on the number of domains with feasible nodes."""
        self._feasible = feasible.copy()
        self._scored = feasible & self._participating
        scored = int(np.count_nonzero(self._scored))
        for constraint in self._constraints:
            constraint.update_weight(self._scored, scored)
        self._raw = self._compute_raw_scores(slice(None))

    def _compute_raw_scores(self, columns: slice | Ints | int) -> NDArray[np.float64]:
        raw = self._base[columns]
        for constraint in self._constraints:
            raw = raw + constraint.matching[columns] * constraint.weight
        return np.floor(raw + 0.5)

    def placed(self, column: int) -> None:
        for constraint in self._constraints:
            changed = constraint.on_pod_placed(column)
            if changed is not None:
                self._raw[changed] = self._compute_raw_scores(changed)
