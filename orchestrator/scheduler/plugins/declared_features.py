"""``status.declaredFeatures``: a pod that uses a recent feature needs a node that declares the feature."""

from collections.abc import Iterator, Sequence

import numpy as np

from orchestrator.api.reason import Reason, format_names
from orchestrator.scheduler.framework import Block, Filter, Nodes, Scope
from orchestrator.scheduler.shape import Shape
from orchestrator.scheduler.snapshot import Snapshot

REASON = "node(s) didn't match Pod's required features"


class NodeDeclaredFeatures(Filter):
    name = "NodeDeclaredFeatures"
    scope = Scope.STATIC

    def applies(self, shape: Shape, snapshot: Snapshot) -> bool:
        return bool(shape.features)

    def blocks(self, shape: Shape, nodes: Nodes) -> Sequence[Block]:
        def check_nodes(columns: list[int]) -> Iterator[bool]:
            return map(bool, _iter_missing_features(shape, Nodes(nodes.snapshot, shape, np.array(columns))))

        key = (self.name, shape.features)
        lacking = nodes.snapshot.node_results.compute_results(key, np.bool_, nodes.columns, check_nodes)
        return [Block(lacking, REASON, False)]

    def explain(self, shape: Shape, nodes: Nodes, reason: str) -> Sequence[Reason]:
        missing = ", ".join(sorted(frozenset[str]().union(*_iter_missing_features(shape, nodes))))
        names = format_names(f"node/{name}" for name in nodes.names())
        return [Reason(f"the pod requires {missing}, which is not declared by {names}", "status.declaredFeatures")]


def _iter_missing_features(shape: Shape, nodes: Nodes) -> Iterator[frozenset[str]]:
    for column in nodes.indexes():
        node = nodes.snapshot.facts[column]
        yield shape.features if node is None else shape.features - node.features
