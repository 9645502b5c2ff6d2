"""The zone and region labels of a bound volume must match those of the node, if the node has any."""

from collections.abc import Sequence

import numpy as np

from orchestrator.api.reason import Reason
from orchestrator.scheduler.framework import Block, Filter, Nodes
from orchestrator.scheduler.shape import Shape
from orchestrator.scheduler.snapshot import Mask, Snapshot

REASON = "node(s) had no available volume zone"
DEPRECATED_LABELS = {
    "failure-domain.beta.kubernetes.io/zone": "topology.kubernetes.io/zone",
    "failure-domain.beta.kubernetes.io/region": "topology.kubernetes.io/region",
}
ZONE_LABELS = (*DEPRECATED_LABELS, *DEPRECATED_LABELS.values())
SEPARATOR = "__"
"""Separates the zones in the label of a volume that is in several."""


class VolumeZone(Filter):
    name = "VolumeZone"

    def applies(self, shape: Shape, snapshot: Snapshot) -> bool:
        return bool(shape.claims)

    def blocks(self, shape: Shape, nodes: Nodes) -> Sequence[Block]:
        zoned = nodes.none()
        for key in ZONE_LABELS:
            zoned |= nodes.cut(nodes.snapshot.label(key).ids) > 0
        allowed = nodes.every()
        for key, values in _read_volume_zones(shape, nodes.snapshot):
            allowed &= _match_zone_label(key, values, nodes)
        return [Block(zoned & ~allowed, REASON, False)]

    def explain(self, shape: Shape, nodes: Nodes, reason: str) -> Sequence[Reason]:
        volumes = nodes.snapshot.volumes
        claims = filter(None, (volumes.claims.get(f"{shape.namespace}/{mount.name}") for mount in shape.claims))
        remedy = "Add a node in that zone."
        return [
            Reason(f"its volume is in {key}={zones}", "metadata.labels", f"persistentvolume/{volume.name}", remedy)
            for volume in filter(None, (volumes.volumes.get(claim.volume) for claim in claims))
            for key, zones in volume.labels.items()
            if key in ZONE_LABELS and not _match_zone_label(key, zones.split(SEPARATOR), nodes).all()
        ]


def _read_volume_zones(shape: Shape, snapshot: Snapshot) -> Sequence[tuple[str, list[str]]]:
    volumes = snapshot.volumes
    claims = (volumes.claims.get(f"{shape.namespace}/{mount.name}") for mount in shape.claims)
    bound = (volumes.volumes.get(claim.volume) for claim in claims if claim is not None)
    return [
        (key, [zone.strip() for zone in volume.labels[key].split(SEPARATOR)])
        for volume in bound
        if volume is not None
        for key in ZONE_LABELS
        if key in volume.labels
    ]


def _match_zone_label(key: str, values: Sequence[str], nodes: Nodes) -> Mask:
    """The nodes whose label has one of the values. If a node lacks the deprecated label, its replacement is
    compared."""
    labels = nodes.snapshot.label(key)
    ids = nodes.cut(labels.ids)
    matching: Mask = np.isin(ids, [labels.values[value] for value in values if value in labels.values])
    if key not in DEPRECATED_LABELS:
        return matching
    return np.where(ids > 0, matching, _match_zone_label(DEPRECATED_LABELS[key], values, nodes))
