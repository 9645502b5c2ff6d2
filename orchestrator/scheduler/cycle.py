"""Scheduling cycles: one pod, or a run of identical pods that share their cost.

Filters and scores are evaluated once for all nodes. Each pod of the run then goes to the best node, and only what this
changes is evaluated again: the score of that node, and the domains of cluster-wide plugins. Ties are broken at random:
each column gets a random fraction below one, which is added to its integer score.
"""

import heapq
import random
from dataclasses import dataclass
from functools import cached_property

import numpy as np

from orchestrator.scheduler.decision import Diagnosis, FilterResults
from orchestrator.scheduler.framework import (
    MAX_SCORE,
    Filter,
    FilterSession,
    Nodes,
    Normalize,
    Profile,
    Scope,
    ScoreSession,
    Weighted,
    normalized,
)
from orchestrator.scheduler.plugins.hard_groups import HardSpreadGroups
from orchestrator.scheduler.plugins.spread_groups import GroupKey, SoftSpreadGroups
from orchestrator.scheduler.plugins.topology_spread import HardSpreadSession, SoftSpreadSession
from orchestrator.scheduler.score_table import BLOCKED, ScoreTable
from orchestrator.scheduler.shape import Shape
from orchestrator.scheduler.snapshot import Ints, Mask, Snapshot
from orchestrator.scheduler.tie_breaking import FloatScores, compute_fractions

MIN_GROUPED_RUN = 4
"""For runs of fewer pods, grouping the nodes costs more than it saves."""
MAX_RUN = 512
"""The most pods that one evaluation of filters and scores (a run) places. The snapshot is updated between runs."""

Heap = list[tuple[float, int]]
"""(negative sum of score and tie-breaking fraction, column)"""


@dataclass(slots=True)
class _StaticScore:
    """A normalized score that depends only on Node objects, not on pods. It changes when the last node with the highest
    raw score drops out."""

    raw: Ints
    highest: int
    holders: int


class SchedulingRun:
    """Places pods of one shape. The snapshot must not change during a run."""

    def __init__(self, snapshot: Snapshot, shape: Shape, profile: Profile, ties: random.Random) -> None:
        self._snapshot = snapshot
        self._shape = shape
        self._ties = ties
        filters = [plugin for plugin in profile.filters if plugin.applies(shape, snapshot)]
        self._scores = [weighted for weighted in profile.scores if weighted.plugin.applies(shape, snapshot)]
        self._node_filters = [plugin for plugin in filters if plugin.scope is Scope.NODE]
        self._filter_sessions: list[FilterSession] = []
        self.repeatable = True
        """False: some plugin cannot be updated after each placed pod, so the run ends with its first pod."""
        self._nodes = Nodes(snapshot, shape)
        self._run_filters(filters)
        self._tie_seed = ties.getrandbits(64)

    @cached_property
    def _jitter(self) -> FloatScores:
        return compute_fractions(self._tie_seed, np.arange(self._snapshot.size))

    def _run_filters(self, filters: list[Filter]) -> None:
        snapshot, shape = self._snapshot, self._shape
        rejections = FilterResults(snapshot.present[: snapshot.size])
        for plugin in filters:
            reason = plugin.refuses(shape, snapshot)
            if reason:
                rejections.reject_all(plugin.name, reason)
                filters = []
                break
        self._locally_feasible: Mask = rejections.feasible.copy()
        """The nodes that pass all filters except the cluster-wide ones, whose results can change during a run."""
        for plugin in filters:
            session = plugin.session(shape, snapshot) if plugin.scope is Scope.CLUSTER else None
            if session is not None:
                self._filter_sessions.append(session)
            elif plugin.scope is Scope.CLUSTER:
                self.repeatable = False
            blocks = session.blocks() if session is not None else plugin.blocks(shape, self._nodes)
            if not (blocks := [block for block in blocks if np.count_nonzero(block.nodes)]):
                continue
            rejections.add_blocks(plugin.name, blocks)
            if session is None:
                for block in blocks:
                    self._locally_feasible &= ~block.nodes
        self.feasible: Mask = rejections.feasible
        """The nodes that can take the next pod."""
        self.diagnosis: Diagnosis = rejections.diagnosis

    def place(self, count: int) -> list[int]:
        """The nodes for up to ``count`` pods, as columns of the snapshot. If it finds fewer, the caller adds these pods
        to the snapshot and starts a new run."""
        if not np.count_nonzero(self.feasible):
            return []
        self._run_scores()
        if not self.repeatable:
            count = 1
        if count == 1 and not self._score_sessions:
            return [self._choose_best_node()]
        if self._filter_sessions or self._score_sessions:
            grouped = self._place_by_node_groups(count) if count >= MIN_GROUPED_RUN else None
            return grouped if grouped is not None else self._place_one_by_one(count)
        return self._place_with_independent_scores(count)

    def _run_scores(self) -> None:
        self._score_sessions: list[tuple[int, ScoreSession]] = []
        self._static_scores: list[_StaticScore] = []
        node_scores: list[Weighted] = []
        fixed = np.zeros(self._snapshot.size, np.int64)
        for weighted in self._scores:
            plugin = weighted.plugin
            session = plugin.session(self._shape, self._snapshot) if plugin.scope is Scope.CLUSTER else None
            if session is not None:
                self._score_sessions.append((weighted.weight, session))
            elif plugin.scope is Scope.NODE and plugin.normalize is Normalize.NONE:
                node_scores.append(weighted)
            else:
                self.repeatable = self.repeatable and plugin.scope is Scope.STATIC
                fixed += weighted.weight * self._compute_fixed_score(weighted)
        self._table = ScoreTable(self._snapshot, self._shape, self._node_filters, node_scores)
        self._fixed_sum = fixed
        self._local_scores: Ints = self._table.add_scores(fixed, self._nodes)
        """The entries of infeasible nodes have no meaning."""

    def _compute_fixed_score(self, weighted: Weighted) -> Ints | int:
        plugin = weighted.plugin
        raw = plugin.score(self._shape, self._nodes)
        if not np.count_nonzero(raw):
            return MAX_SCORE if plugin.normalize is Normalize.LOWEST_IS_BEST else 0
        if plugin.normalize is not Normalize.NONE:
            feasible_scores = raw[self.feasible]
            highest = int(feasible_scores.max(initial=0))
            self._static_scores.append(_StaticScore(raw, highest, int(np.count_nonzero(feasible_scores == highest))))
        return normalized(raw, self.feasible, plugin.normalize)

    # each score depends on its node alone

    def _choose_best_node(self) -> int:
        candidates = self.feasible.nonzero()[0]
        scores = self._local_scores[candidates]
        tied = candidates[scores == scores[scores.argmax()]]
        return int(tied[compute_fractions(self._tie_seed, tied).argmax() if len(tied) > 1 else 0])

    def _place_with_independent_scores(self, count: int) -> list[int]:
        """Keeps a heap of the ``count`` best nodes. No other node can overtake them, since only scores of chosen nodes
        change."""
        heap = self._build_heap(count)
        columns: list[int] = []
        while heap and len(columns) < count:
            _, column = heap[0]
            columns.append(column)
            if len(columns) == count:
                break
            score = self._table.add_pod_and_score(column)
            if score != BLOCKED:
                heapq.heapreplace(heap, (-(score + int(self._fixed_sum[column]) + self._ties.random()), column))
                continue
            heapq.heappop(heap)
            self.feasible[column] = False
            if self._remove_from_top_scorers(column):
                return columns
        return columns

    def _build_heap(self, count: int, candidates: Ints | None = None) -> Heap:
        """The best ``count`` candidates, best first. ``candidates`` None: all feasible nodes."""
        if candidates is None:
            candidates = np.flatnonzero(self.feasible)
        keys = self._local_scores[candidates] + self._jitter[candidates]
        if count < len(candidates):
            best = np.argpartition(keys, len(keys) - count)[len(keys) - count :]
            candidates, keys = candidates[best], keys[best]
        order = np.argsort(-keys)
        return list(zip((-keys[order]).tolist(), candidates[order].tolist(), strict=True))

    def _remove_from_top_scorers(self, column: int) -> bool:
        """Whether the node was the last one with a plugin's highest raw score. If so, all scores change and the run
        must end."""
        lost = False
        for static in self._static_scores:
            if static.raw[column] == static.highest:
                static.holders -= 1
                lost = lost or (static.holders == 0 and bool(static.highest))
        return lost

    # scores depend on topology domains: nodes with equal spreading scores share a heap

    def _place_by_node_groups(self, count: int) -> list[int] | None:
        """The columns of the chosen nodes. None if several plugins look at topology domains, or if there are too many
        groups of nodes with equal scores."""
        weight, groups = self._group_nodes()
        if groups is None:
            return None
        heaps = {key: self._build_heap(count, columns) for key, columns in groups.members.items()}
        columns: list[int] = []
        while len(columns) < count:
            _, key = _find_best_group(heaps, weight, groups)
            if key is None:
                break
            _, column = heapq.heappop(heaps[key])
            columns.append(column)
            if not heaps[key]:
                del heaps[key]
            moved = groups.on_pod_placed(column, key)
            score = self._table.add_pod_and_score(column)
            if score != BLOCKED:
                entry = (-(score + int(self._fixed_sum[column]) + self._ties.random()), column)
                heapq.heappush(heaps.setdefault(moved, []), entry)
                continue
            self.feasible[column] = False
            groups.update_weights(self.feasible)
            if self._remove_from_top_scorers(column):
                break
        return columns

    def _group_nodes(self) -> tuple[int, SoftSpreadGroups | HardSpreadGroups | None]:
        """The weight of the groups' scores, and the groups of nodes; the groups are None if this run cannot use any."""
        if not self._filter_sessions and len(self._score_sessions) == 1:
            weight, soft = self._score_sessions[0]
            return weight, soft.group_nodes(self.feasible) if isinstance(soft, SoftSpreadSession) else None
        if self._score_sessions or len(self._filter_sessions) != 1 or not self._has_uniform_scores():
            return 0, None
        hard = self._filter_sessions[0]
        return 1, hard.group_nodes(self._locally_feasible) if isinstance(hard, HardSpreadSession) else None

    def _has_uniform_scores(self) -> bool:
        """Whether all raw scores are equal, so that normalized scores do not depend on which nodes are feasible."""
        scores = [static.raw[self._locally_feasible] for static in self._static_scores]
        return all(bool((raw == raw[:1]).all()) for raw in scores)

    # all other cases, where placing a pod can change the score of every node

    def _place_one_by_one(self, count: int) -> list[int]:
        keys: FloatScores = np.where(self.feasible, self._local_scores + self._jitter, -np.inf)
        columns: list[int] = []
        while len(columns) < count:
            total = keys
            if self._score_sessions:
                total = keys.copy()
                for weight, session in self._score_sessions:
                    total += weight * session.scores(self.feasible)
            column = int(total.argmax())
            if total[column] == -np.inf:
                break
            columns.append(column)
            if len(columns) == count:
                break
            for _, session in self._score_sessions:
                session.placed(column)
            if not self._update_after_placement(column, keys):
                break
        return columns

    def _update_after_placement(self, column: int, keys: FloatScores) -> bool:
        """Updates scores and feasibility after a pod was placed on the node at index ``column``. False: stop here."""
        score = self._table.add_pod_and_score(column)
        if score == BLOCKED:
            self._locally_feasible[column] = self.feasible[column] = False
            keys[column] = -np.inf
            if self._remove_from_top_scorers(column):
                return False
        else:
            self._local_scores[column] = score + int(self._fixed_sum[column])
            self._jitter[column] = self._ties.random()
            keys[column] = self._local_scores[column] + self._jitter[column]
        if not self._filter_sessions:
            return True
        feasible = self._locally_feasible.copy()
        for session in self._filter_sessions:
            session.placed(column)
            for block in session.blocks():
                feasible &= ~block.nodes
        return self._set_feasible(feasible, keys)

    def _set_feasible(self, feasible: Mask, keys: FloatScores) -> bool:
        """Applies the changed results of cluster-wide filters. False: the run must end."""
        closed = np.flatnonzero(self.feasible & ~feasible)
        opened = np.flatnonzero(feasible & ~self.feasible)
        self.feasible = feasible
        keys[closed] = -np.inf
        keys[opened] = self._local_scores[opened] + self._jitter[opened]
        for static in self._static_scores:
            if len(opened) and int(static.raw[opened].max()) > static.highest:
                return False
            static.holders += int((static.raw[opened] == static.highest).sum())
        return sum(self._remove_from_top_scorers(column) for column in closed.tolist()) == 0


def _find_best_group(
    heaps: dict[GroupKey, Heap], weight: int, groups: SoftSpreadGroups | HardSpreadGroups
) -> tuple[float, GroupKey | None]:
    """The score of the best feasible node of all groups, and its group."""
    keys = list(heaps)
    best, best_key = -np.inf, None
    for key, score in zip(keys, groups.scores(keys), strict=True):
        if score is not None and weight * score - heaps[key][0][0] > best:
            best, best_key = weight * score - heaps[key][0][0], key
    return best, best_key
