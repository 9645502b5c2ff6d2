"""``spec.unschedulable`` (cordon) excludes a node, unless the pod tolerates the taint for unschedulable nodes."""

from collections.abc import Sequence

from orchestrator.api.reason import Reason, format_names
from orchestrator.scheduler.constraints.taints import NO_SCHEDULE, UNSCHEDULABLE, Taint, is_tolerated
from orchestrator.scheduler.framework import Block, Filter, Nodes, Scope
from orchestrator.scheduler.shape import Shape
from orchestrator.scheduler.snapshot import Snapshot

REASON = "node(s) were unschedulable"
_TAINT = Taint(UNSCHEDULABLE, "", NO_SCHEDULE)


class NodeUnschedulable(Filter):
    name = "NodeUnschedulable"
    scope = Scope.STATIC

    def applies(self, shape: Shape, snapshot: Snapshot) -> bool:
        return not is_tolerated(_TAINT, shape.tolerations)

    def blocks(self, shape: Shape, nodes: Nodes) -> Sequence[Block]:
        return [Block(nodes.cut(nodes.snapshot.unschedulable), REASON, False)]

    def explain(self, shape: Shape, nodes: Nodes, reason: str) -> Sequence[Reason]:
        titles = [f"node/{name}" for name in nodes.names()]
        text = f"{format_names(titles)} {'accepts' if len(titles) == 1 else 'accept'} no pods"
        return [Reason(text, "spec.unschedulable", remedy=f"kubectl uncordon {min(nodes.names())}")]
