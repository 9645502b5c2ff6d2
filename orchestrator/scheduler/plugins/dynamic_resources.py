"""Nodes where the pod's ResourceClaims can get devices, and a score for their preferred alternatives.

The work is done in ``scheduler/devices/``, which is imported when the first pod needs it.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

import numpy as np

from orchestrator.scheduler.framework import Block, Filter, Nodes, Normalize, Score
from orchestrator.scheduler.node_info import NodeInfo
from orchestrator.scheduler.shape import Shape
from orchestrator.scheduler.snapshot import Ints, Snapshot

NAME = "DynamicResources"


class DynamicResources(Filter):
    """Accepts the nodes on which the pod's ResourceClaims can get devices.

    It has no ``FilterSession``, so pods are placed one at a time: each must see the devices that the last one took.
    """

    name = NAME

    def applies(self, shape: Shape, snapshot: Snapshot) -> bool:
        return snapshot.devices is not None and snapshot.devices.concerns(shape)

    def refuses(self, shape: Shape, snapshot: Snapshot) -> str:
        assert snapshot.devices is not None
        return snapshot.devices.refusal(shape)

    def blocks(self, shape: Shape, nodes: Nodes) -> Sequence[Block]:
        assert nodes.snapshot.devices is not None
        rejected: dict[str, Block] = {}
        for index, (reason, _) in enumerate(nodes.snapshot.devices.verdicts(shape, _iter_node_infos(nodes))):
            if reason:
                if reason not in rejected:
                    rejected[reason] = Block(nodes.none(), reason, False)
                rejected[reason].nodes[index] = True
        return list(rejected.values())


class PreferredDevices(Score):
    name = NAME
    normalize = Normalize.HIGHEST_IS_BEST

    def applies(self, shape: Shape, snapshot: Snapshot) -> bool:
        devices = snapshot.devices
        return devices is not None and not devices.refusal(shape) and devices.has_alternatives(shape)

    def score(self, shape: Shape, nodes: Nodes) -> Ints:
        assert nodes.snapshot.devices is not None
        return np.fromiter(nodes.snapshot.devices.scores(shape, _iter_node_infos(nodes)), np.int64)


def _iter_node_infos(nodes: Nodes) -> Iterator[NodeInfo | None]:
    return (nodes.snapshot.facts[column] for column in nodes.indexes())
