"""Nodes where the pod's ResourceClaims can get devices, and a score for their preferred alternatives.

The work is done in ``scheduler/devices/``, which is imported when the first pod needs it.
"""

from collections.abc import Iterator, Sequence

import numpy as np

from orchestrator.scheduler.framework import Block, Filter, Nodes, Normalize, Score
from orchestrator.scheduler.node_info import NodeInfo
from orchestrator.scheduler.plugins.node_affinity import match_any_term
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
        from orchestrator.scheduler.devices.state import FAILED, UNAVAILABLE

        snapshot, devices = nodes.snapshot, nodes.snapshot.devices
        assert devices is not None
        reachable, columns = nodes.every(), nodes.cut(np.arange(snapshot.size))
        for terms in devices.list_node_selectors(shape):
            if terms is not None:
                reachable &= match_any_term(terms, nodes)
        reasons = np.array([UNAVAILABLE], object).repeat(len(nodes))
        reasons[reachable] = snapshot.node_results.compute_results(
            ("device verdicts", devices.describe_claims(shape)),
            object,
            columns[reachable],
            lambda stale: (verdict.reason for verdict in devices.verdicts(shape, _iter_node_infos(snapshot, stale))),
        )
        blocks = [Block(reasons == reason, reason, False) for reason in dict.fromkeys(reasons.tolist()) if reason]
        for block in blocks:
            if block.reason.startswith(FAILED):  # The message names this pod's claim.
                snapshot.node_results.invalidate_columns(columns[block.nodes])
        return blocks


class PreferredDevices(Score):
    name = NAME
    normalize = Normalize.HIGHEST_IS_BEST

    def applies(self, shape: Shape, snapshot: Snapshot) -> bool:
        devices = snapshot.devices
        return devices is not None and not devices.refusal(shape) and devices.has_alternatives(shape)

    def score(self, shape: Shape, nodes: Nodes) -> Ints:
        snapshot, devices = nodes.snapshot, nodes.snapshot.devices
        assert devices is not None
        return snapshot.node_results.compute_results(
            ("device scores", devices.describe_claims(shape)),
            np.int64,
            nodes.columns,
            lambda stale: devices.scores(shape, _iter_node_infos(snapshot, stale)),
        )


def _iter_node_infos(snapshot: Snapshot, columns: list[int]) -> Iterator[NodeInfo | None]:
    return (snapshot.facts[column] for column in columns)
