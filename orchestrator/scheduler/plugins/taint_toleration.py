"""Taints: ``NoSchedule`` and ``NoExecute`` exclude a node, ``PreferNoSchedule`` lowers its score."""

from collections.abc import Sequence

import numpy as np

from orchestrator.api.reason import Reason, format_names
from orchestrator.scheduler.constraints.taint_index import HARD, SOFT
from orchestrator.scheduler.constraints.taints import (
    UNSCHEDULABLE,
    Taint,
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
        verdicts = nodes.snapshot.taints.count_untolerated(shape.tolerations, HARD) > 0
        return [Block(verdicts[nodes.cut(nodes.snapshot.taint_ids)], REASON, False)]

    def explain(self, shape: Shape, nodes: Nodes, reason: str) -> Sequence[Reason]:
        nodes_by_taint: dict[Taint, list[str]] = {}
        for node in filter(None, (nodes.snapshot.facts[column] for column in nodes.indexes())):
            for taint in node.taints:
                is_cordon = node.unschedulable and taint.key == UNSCHEDULABLE  # NodeUnschedulable explains this taint.
                if not is_cordon and has_untolerated_taint((taint,), shape.tolerations):
                    nodes_by_taint.setdefault(taint, []).append(node.name)
        return [_explain_taint(taint, names) for taint, names in nodes_by_taint.items()]


class TaintScore(Score):
    name = "TaintToleration"
    scope = Scope.STATIC
    normalize = Normalize.LOWEST_IS_BEST

    def score(self, shape: Shape, nodes: Nodes) -> Ints:
        if len(nodes.snapshot.taint_sets) == 1:
            return np.zeros(len(nodes), np.int64)
        counts = nodes.snapshot.taints.count_untolerated(shape.tolerations, SOFT)
        scores: Ints = counts[nodes.cut(nodes.snapshot.taint_ids)]
        return scores


def _explain_taint(taint: Taint, node_names: Sequence[str]) -> Reason:
    text = f"it does not tolerate the taints of the nodes: {taint.key}{taint.value and '='}{taint.value}:{taint.effect}"
    owner, first_node = format_names(f"node/{name}" for name in node_names), min(node_names)
    remedy = f"Add a toleration to spec.tolerations, or remove the taint: kubectl taint nodes {first_node} {taint.key}-"
    reflects_condition = taint.key.startswith("node.kubernetes.io/")
    return Reason(text, "spec.taints", owner, remedy, f"node/{first_node}" if reflects_condition else "")
