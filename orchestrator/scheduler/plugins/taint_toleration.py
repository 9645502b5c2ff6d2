"""Taints: ``NoSchedule`` and ``NoExecute`` exclude a node, ``PreferNoSchedule`` lowers its score.

Tolerations are matched once for each distinct set of taints, not for each node.
"""

from __future__ import annotations

from collections.abc import Sequence

import numpy as np

from orchestrator.scheduler.constraints.taints import (
    PREFER_NO_SCHEDULE,
    Toleration,
    count_untolerated_soft_taints,
    has_untolerated_taint,
)
from orchestrator.scheduler.framework import Block, Filter, Nodes, Normalize, Scope, Score
from orchestrator.scheduler.shape import Shape
from orchestrator.scheduler.snapshot import Ints, Snapshot

REASON = "node(s) had untolerated taint(s)"


class TaintToleration(Filter):
    name = "TaintToleration"
    scope = Scope.STATIC

    def applies(self, shape: Shape, snapshot: Snapshot) -> bool:
        return len(snapshot.taint_sets) > 1

    def blocks(self, shape: Shape, nodes: Nodes) -> Sequence[Block]:
        verdicts = np.array([has_untolerated_taint(taints, shape.tolerations) for taints in nodes.snapshot.taint_sets])
        return [Block(verdicts[nodes.cut(nodes.snapshot.taint_ids)], REASON, False)]


class TaintScore(Score):
    name = "TaintToleration"
    weight = 3
    scope = Scope.STATIC
    normalize = Normalize.LOWEST_IS_BEST

    def score(self, shape: Shape, nodes: Nodes) -> Ints:
        soft = _select_soft_tolerations(shape.tolerations)
        counts = np.array(
            [count_untolerated_soft_taints(taints, soft) for taints in nodes.snapshot.taint_sets], np.int64
        )
        scores: Ints = counts[nodes.cut(nodes.snapshot.taint_ids)]
        return scores


def _select_soft_tolerations(tolerations: Sequence[Toleration]) -> list[Toleration]:
    return [toleration for toleration in tolerations if toleration.effect in ("", PREFER_NO_SCHEDULE)]
