"""``spec.nodeName``: only the named node can take the pod."""

from collections.abc import Sequence

from orchestrator.scheduler.framework import Block, Filter, Nodes, Scope
from orchestrator.scheduler.plugins.node_affinity import match_names
from orchestrator.scheduler.shape import Shape
from orchestrator.scheduler.snapshot import Snapshot

REASON = "node(s) didn't match the requested node name"


class NodeName(Filter):
    name = "NodeName"
    scope = Scope.STATIC

    def applies(self, shape: Shape, snapshot: Snapshot) -> bool:
        return bool(shape.node_name)

    def blocks(self, shape: Shape, nodes: Nodes) -> Sequence[Block]:
        return [Block(~match_names([shape.node_name], nodes), REASON, False)]
