"""Host ports: on each node, one pod can use a protocol, address and port. 0.0.0.0 stands for every address."""

from collections.abc import Sequence

import numpy as np

from orchestrator.api.reason import Reason, format_names
from orchestrator.scheduler.framework import Block, Filter, Nodes, Scope
from orchestrator.scheduler.shape import Shape
from orchestrator.scheduler.snapshot import Mask, Snapshot

REASON = "node(s) didn't have free ports for the requested pod ports"
ANY_ADDRESS = "0.0.0.0"


class NodePorts(Filter):
    name = "NodePorts"
    scope = Scope.NODE

    def applies(self, shape: Shape, snapshot: Snapshot) -> bool:
        return bool(shape.ports)

    def blocks(self, shape: Shape, nodes: Nodes) -> Sequence[Block]:
        return [Block(nodes.cut(_find_port_conflicts(shape, nodes.snapshot)) | (np.asarray(nodes.extra) > 0), REASON)]

    def explain(self, shape: Shape, nodes: Nodes, reason: str) -> Sequence[Reason]:
        conflicts = [
            (port, f"pod/{pod.name}")
            for pod in nodes.snapshot.pods_of(nodes.indexes())
            for protocol, address, port in pod.shape.ports
            for own_protocol, own_address, own_port in shape.ports
            if (protocol, port) == (own_protocol, own_port)
            and (address == own_address or ANY_ADDRESS in (address, own_address))
        ]
        ports, users = format_names(str(port) for port, _ in conflicts), format_names(user for _, user in conflicts)
        remedy = "Use a Service instead of hostPort, or add a node."
        return [Reason(f"another pod uses its hostPort {ports} there", "hostPort", users, remedy)]


def _find_port_conflicts(shape: Shape, snapshot: Snapshot) -> Mask:
    taken = np.zeros(snapshot.size, np.bool_)
    for protocol, address, port in shape.ports:
        users = snapshot.ports.get((protocol, port), {})
        if address != ANY_ADDRESS:
            users = {column: used for column, used in users.items() if address in used or ANY_ADDRESS in used}
        taken[np.fromiter(users, np.int64)] = True
    return taken
