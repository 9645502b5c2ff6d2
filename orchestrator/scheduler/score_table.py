"""The scores of nodes after one, two, three more pods of a shape, computed ahead for many nodes at once.

Scoring one column with numpy costs nearly as much as scoring all of them. When a run needs the next score of a chosen
column, the plugins therefore score a whole level (all columns, each with that many more pods) or, while only a few
columns are chosen again and again (packing strategies), many levels of that one column. Later pods reuse the scores.
"""

from collections.abc import Sequence

import numpy as np

from orchestrator.scheduler.framework import Filter, Nodes, Weighted
from orchestrator.scheduler.shape import Shape
from orchestrator.scheduler.snapshot import Ints, Snapshot

DEEP_LEVELS = 16
"""How many successive scores of one node (after one more pod, two more, and so on) are computed at once."""
WIDE_AFTER = 3
"""Once more columns than this have needed the same level, that level is computed for all columns at once."""

BLOCKED = -1
"""The score of a node that cannot take the pod."""


class ScoreTable:
    """Weighted sums of scores that depend on the node alone, by column and number of added pods."""

    def __init__(self, snapshot: Snapshot, shape: Shape, filters: Sequence[Filter], scores: Sequence[Weighted]) -> None:
        self._snapshot = snapshot
        self._shape = shape
        self._filters = filters
        self._scores = scores
        self._added_pods: dict[int, int] = {}
        self._scores_by_level: dict[int, Ints] = {}
        self._level_requests: dict[int, int] = {}
        self._scores_by_column: dict[int, tuple[int, list[int]]] = {}

    def add_scores(self, base: Ints, nodes: Nodes) -> Ints:
        """``base`` plus the weighted scores of the nodes, whether or not the pod fits."""
        total = base.copy()
        for weighted in self._scores:
            scores = weighted.plugin.score(self._shape, nodes)
            total += scores if weighted.weight == 1 else weighted.weight * scores
        return total

    def add_pod_and_score(self, column: int) -> int:
        """The score of the column after one more pod was placed there; ``BLOCKED`` if no further pod fits."""
        level = self._added_pods[column] = self._added_pods.get(column, 0) + 1
        wide = self._scores_by_level.get(level)
        if wide is not None:
            return int(wide[column])
        start, scores = self._scores_by_column.get(column, (0, []))
        if not 0 <= level - start < len(scores):
            request_count = self._level_requests[level] = self._level_requests.get(level, 0) + 1
            if request_count > WIDE_AFTER:
                wide = self._scores_by_level[level] = self._filter_and_score(
                    Nodes(self._snapshot, self._shape, None, level)
                )
                return int(wide[column])
            start, scores = level, self._score_column_levels(column, level)
            self._scores_by_column[column] = (start, scores)
        return scores[level - start]

    def _score_column_levels(self, column: int, level: int) -> list[int]:
        columns = np.full(DEEP_LEVELS, column, np.int64)
        scores: list[int] = self._filter_and_score(
            Nodes(self._snapshot, self._shape, columns, np.arange(level, level + DEEP_LEVELS, dtype=np.int64))
        ).tolist()
        return scores

    def _filter_and_score(self, nodes: Nodes) -> Ints:
        blocked = nodes.none()
        for plugin in self._filters:
            for block in plugin.blocks(self._shape, nodes):
                blocked |= block.nodes
        return np.where(blocked, BLOCKED, self.add_scores(np.zeros(len(nodes), np.int64), nodes))
