"""Whether a node has the CSI drivers of a pod's volumes, and how many volumes they can attach (``CSINode``)."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Sequence

from orchestrator.api.reason import Reason, format_names
from orchestrator.scheduler.framework import Block, Filter, Nodes
from orchestrator.scheduler.shape import Shape
from orchestrator.scheduler.snapshot import Snapshot

REASON = "node(s) exceed max volume count"
REASON_MISSING_DRIVER = " CSI driver is not installed on the node"
"""The reason that follows the name of the driver."""


class NodeVolumeLimits(Filter):
    name = "NodeVolumeLimits"

    def applies(self, shape: Shape, snapshot: Snapshot) -> bool:
        return bool(shape.claims and (snapshot.volumes.limits or snapshot.volumes.required_drivers))

    def blocks(self, shape: Shape, nodes: Nodes) -> Sequence[Block]:
        requested = dict(_iter_attachable_volumes(shape, nodes.snapshot))
        volumes, blocks, rejected = nodes.snapshot.volumes, [], nodes.none()
        for driver in sorted(volumes.required_drivers.intersection(requested.values())):
            lacking = nodes.none()
            lacking[:] = [driver not in volumes.installed_drivers.get(name, ()) for name in nodes.names()]
            blocks.append(Block(lacking & ~rejected, driver + REASON_MISSING_DRIVER))
            rejected |= lacking
        full = nodes.none()
        for index, name in enumerate(nodes.names()):
            limits = volumes.limits.get(name)
            if limits:
                full[index] = _exceeds_volume_limit(requested, limits, nodes.snapshot, nodes.snapshot.columns[name])
        return [*blocks, Block(full & ~rejected, REASON)]

    def explain(self, shape: Shape, nodes: Nodes, reason: str) -> Sequence[Reason]:
        if reason != REASON:
            driver = reason.removesuffix(REASON_MISSING_DRIVER)
            text, remedy = f"the CSI driver {driver} is not installed there", "Start the driver's node plugin."
            return [Reason(text, "spec.preventPodSchedulingIfMissing", f"csidriver/{driver}", remedy)]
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
