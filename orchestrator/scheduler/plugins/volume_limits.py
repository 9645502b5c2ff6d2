"""Whether a node has the CSI drivers of a pod's volumes, and how many volumes they can attach (``CSINode``)."""

from collections.abc import Iterable, Iterator, Sequence
from functools import partial

import numpy as np

from orchestrator.api.reason import Reason, format_names
from orchestrator.scheduler.framework import Block, Filter, Nodes
from orchestrator.scheduler.shape import Shape
from orchestrator.scheduler.snapshot import Snapshot

REASON = "node(s) exceed max volume count"
REASON_MISSING_DRIVER = " CSI driver is not installed on the node"
"""The reason that follows the name of the driver."""
USAGE_DTYPE = np.dtype([("installed", np.bool_), ("free", np.float64), ("attached", object)])


class NodeVolumeLimits(Filter):
    name = "NodeVolumeLimits"

    def applies(self, shape: Shape, snapshot: Snapshot) -> bool:
        return bool(shape.claims and (snapshot.volumes.limits or snapshot.volumes.required_drivers))

    def blocks(self, shape: Shape, nodes: Nodes) -> Sequence[Block]:
        requested = dict(_iter_attachable_volumes(shape, nodes.snapshot))
        snapshot, blocks, rejected, full = nodes.snapshot, [], nodes.none(), nodes.none()
        for driver in sorted(set(requested.values())):
            measure = partial(_measure_driver_usage, driver, snapshot)
            usage = snapshot.node_results.compute_results((self.name, driver), USAGE_DTYPE, nodes.columns, measure)
            if driver in snapshot.volumes.required_drivers:
                blocks.append(Block(~usage["installed"] & ~rejected, driver + REASON_MISSING_DRIVER))
                rejected |= ~usage["installed"]
            names = {name for name, volume_driver in requested.items() if volume_driver == driver}
            tight = usage["free"] < len(names)
            new_counts = np.fromiter(map(len, map(names.difference, usage["attached"][tight])), np.int64)
            full[tight] |= new_counts > usage["free"][tight]
        return [*blocks, Block(full & ~rejected, REASON)]

    def explain(self, shape: Shape, nodes: Nodes, reason: str) -> Sequence[Reason]:
        if reason != REASON:
            driver = reason.removesuffix(REASON_MISSING_DRIVER)
            text, remedy = f"the CSI driver {driver} is not installed there", "Start the driver's node plugin."
            return [Reason(text, "spec.preventPodSchedulingIfMissing", f"csidriver/{driver}", remedy)]
        owner = format_names(f"csinode/{name}" for name in nodes.names())
        text, remedy = "no more volumes can be attached", "Add a node, or use fewer volumes."
        return [Reason(text, "spec.drivers.allocatable.count", owner, remedy)]


def _measure_driver_usage(
    driver: str, snapshot: Snapshot, columns: list[int]
) -> Iterator[tuple[bool, float, set[str]]]:
    """For each node: whether it has the driver, how many more volumes fit, and the volumes that count to the limit."""
    for column in columns:
        node = snapshot.names[column]
        limit = snapshot.volumes.limits.get(node, {}).get(driver, np.inf)
        attached = {
            name
            for pod in snapshot.pods_of([column] if limit < np.inf else [])
            for name, volume_driver in _iter_attachable_volumes(pod.shape, snapshot)
            if volume_driver == driver
        }
        yield driver in snapshot.volumes.installed_drivers.get(node, ()), max(limit - len(attached), 0), attached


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
