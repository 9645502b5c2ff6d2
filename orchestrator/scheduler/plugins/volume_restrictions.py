"""Disks that two pods on a node cannot share, and ReadWriteOncePod claims, which only one pod of the cluster can
use."""

from collections.abc import Sequence

import numpy as np

from orchestrator.api.reason import Reason, format_names
from orchestrator.scheduler.framework import Block, Filter, Nodes
from orchestrator.scheduler.shape import Shape
from orchestrator.scheduler.snapshot import Mask, Snapshot
from orchestrator.scheduler.volumes.info import READ_WRITE_ONCE_POD

REASON_DISK = "node(s) had no available disk"
REASON_CLAIM = (
    "node(s) unavailable due to PersistentVolumeClaim with ReadWriteOncePod access mode already in-use by another pod"
)


class VolumeRestrictions(Filter):
    name = "VolumeRestrictions"

    def applies(self, shape: Shape, snapshot: Snapshot) -> bool:
        return bool(shape.claims or shape.disks)

    def refuses(self, shape: Shape, snapshot: Snapshot) -> str:
        return snapshot.volumes.missing(shape)

    def blocks(self, shape: Shape, nodes: Nodes) -> Sequence[Block]:
        claimed = nodes.every() if _is_exclusive_claim_in_use(shape, nodes.snapshot) else nodes.none()
        return [Block(disk := _find_disk_conflicts(shape, nodes), REASON_DISK), Block(claimed & ~disk, REASON_CLAIM)]

    def explain(self, shape: Shape, nodes: Nodes, reason: str) -> Sequence[Reason]:
        snapshot = nodes.snapshot
        if reason == REASON_DISK:
            users = format_names(
                f"pod/{pod.name}"
                for pod in snapshot.pods_of(nodes.indexes())
                if any(requested.clashes(existing) for requested in shape.disks for existing in pod.shape.disks)
            )
            return [Reason("another pod uses its disk there", "spec.volumes", users, "Give each pod its own disk.")]
        return [
            Reason(
                f"it needs persistentvolumeclaim/{claim.name}, which pod/{snapshot.placed[uid].name} uses and only "
                f"one pod may (accessModes {READ_WRITE_ONCE_POD})",
                "accessModes",
                f"persistentvolumeclaim/{claim.name}",
                f"Wait until pod/{snapshot.placed[uid].name} is gone, or give each pod a claim of its own.",
            )
            for mount in shape.claims
            if (claim := snapshot.volumes.claims.get(f"{shape.namespace}/{mount.name}"))
            and READ_WRITE_ONCE_POD in claim.modes
            for uid in snapshot.volumes.users.get(claim.key, ())
        ]


def _is_exclusive_claim_in_use(shape: Shape, snapshot: Snapshot) -> bool:
    volumes = snapshot.volumes
    for mount in shape.claims:
        key = f"{shape.namespace}/{mount.name}"
        claim = volumes.claims.get(key)
        if not mount.ephemeral and claim and READ_WRITE_ONCE_POD in claim.modes and volumes.users.get(key):
            return True
    return False


def _find_disk_conflicts(shape: Shape, nodes: Nodes) -> Mask:
    snapshot = nodes.snapshot
    clashing = np.zeros(snapshot.size, np.bool_)
    for disk in shape.disks:
        for pod in snapshot.disk_users.iter_items([disk.identity]):
            clashing[snapshot.columns[pod.node]] |= any(map(disk.clashes, pod.shape.disks))
    return nodes.cut(clashing)
