"""The number of volumes of a CSI driver that can be attached to a node (``CSINode``)."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Sequence

from orchestrator.api.reason import Reason, format_names
from orchestrator.scheduler.framework import Block, Filter, Nodes
from orchestrator.scheduler.shape import Shape
from orchestrator.scheduler.snapshot import Snapshot

REASON = "node(s) exceed max volume count"


class NodeVolumeLimits(Filter):
    name = "NodeVolumeLimits"

    def applies(self, shape: Shape, snapshot: Snapshot) -> bool:
        return bool(shape.claims and snapshot.volumes.limits)

    def blocks(self, shape: Shape, nodes: Nodes) -> Sequence[Block]:
        requested = dict(_iter_attachable_volumes(shape, nodes.snapshot))
        full = nodes.none()
        for index, name in enumerate(nodes.names()):
            limits = nodes.snapshot.volumes.limits.get(name)
            if limits:
                full[index] = _exceeds_volume_limit(requested, limits, nodes.snapshot, nodes.snapshot.columns[name])
        return [Block(full, REASON)]

    def explain(self, shape: Shape, nodes: Nodes, reason: str) -> Sequence[Reason]:
        owner = format_names(f"csinode/{name}" for name in nodes.names())
        text, remedy = "no more volumes can be attached", "Add a node, or use fewer volumes."
        return [Reason(text, "spec.drivers.allocatable.count", owner, remedy)]


def _exceeds_volume_limit(requested: dict[str, str], limits: dict[str, int], snapshot: Snapshot, column: int) -> bool:
    pods = snapshot.on_node[column].values()
    attached = {
        volume: driver
        for pod in pods
        if pod.shape.claims
        for volume, driver in _iter_attachable_volumes(pod.shape, snapshot)
    }
    attached_counts = Counter(attached.values())
    new_counts = Counter(driver for volume, driver in requested.items() if volume not in attached)
    return any(
        driver in limits and attached_counts[driver] + count > limits[driver] for driver, count in new_counts.items()
    )


def _iter_attachable_volumes(shape: Shape, snapshot: Snapshot) -> Iterable[tuple[str, str]]:
    """(unique name, driver) of the volume of each claim. An unbound claim counts for the provisioner of its class."""
    volumes = snapshot.volumes
    for mount in shape.claims:
        claim = volumes.claims.get(f"{shape.namespace}/{mount.name}")
        if claim is None:
            continue
        volume = volumes.volumes.get(claim.volume)
        if volume is None:
            storage_class = volumes.classes.get(claim.storage_class)
            if storage_class is not None and storage_class.can_provision:
                yield f"{storage_class.provisioner}/{claim.key}", storage_class.provisioner
        elif volume.driver:
            yield f"{volume.driver}/{volume.handle}", volume.driver
