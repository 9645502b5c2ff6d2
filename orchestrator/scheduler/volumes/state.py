"""Claims and volumes for placement: their state in the API, and decisions that the watch has not confirmed yet.

Pure state, like the arrays of ``snapshot``. The plugins (``plugins/volume_*.py``) read it, the engine changes it.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field, replace

from orchestrator.apimachinery.encoded import Object
from orchestrator.scheduler.shape import Shape
from orchestrator.scheduler.volumes.info import (
    ClaimInfo,
    StorageCapacityInfo,
    StorageClassInfo,
    VolumeInfo,
    is_driver_required,
    read_installed_drivers,
    read_volume_limits,
    reports_capacity,
)


@dataclass(frozen=True, slots=True)
class PodClaims:
    """The claims of a pod: those with a volume, and those that the scheduler binds together with the pod."""

    bound: tuple[ClaimInfo, ...]
    delayed: tuple[ClaimInfo, ...]


@dataclass(frozen=True, slots=True)
class VolumePlan:
    """Writes that must precede the binding of a pod. ``static_bindings``: free volumes for claims; ``to_provision``:
    claims to provision."""

    static_bindings: tuple[tuple[VolumeInfo, ClaimInfo], ...] = ()
    to_provision: tuple[ClaimInfo, ...] = ()

    def __bool__(self) -> bool:
        return bool(self.static_bindings or self.to_provision)


@dataclass(slots=True, eq=False)
class VolumeState:
    """The claims, volumes and storage classes that the scheduler knows, by key or name.

    ``users`` maps a claim's key to the placed pods that use it, each as its uid and its node's snapshot column.
    """

    claims: dict[str, ClaimInfo] = field(default_factory=dict)
    volumes: dict[str, VolumeInfo] = field(default_factory=dict)
    classes: dict[str, StorageClassInfo] = field(default_factory=dict)
    limits: dict[str, dict[str, int]] = field(default_factory=dict)
    """The number of attachable volumes, by node and driver."""
    installed_drivers: dict[str, frozenset[str]] = field(default_factory=dict)
    """The CSI drivers of each node."""
    required_drivers: set[str] = field(default_factory=set)
    """The drivers that a node must have before pods with their volumes are placed on it."""
    reporting: set[str] = field(default_factory=set)
    """The drivers that report how much storage they have left."""
    capacities: dict[str, StorageCapacityInfo] = field(default_factory=dict)
    users: dict[str, dict[str, int]] = field(default_factory=dict)
    by_class_and_claim: dict[tuple[str, str], dict[str, None]] = field(default_factory=dict)
    """The names of the volumes by storage class and by the claim for which they are reserved, which is "" if free."""
    assumed_volumes: dict[str, ClaimInfo] = field(default_factory=dict)
    """Volumes that were assigned to a claim, until the watch confirms it."""
    assumed_nodes: dict[str, str] = field(default_factory=dict)
    """The node that was selected for a claim, until the watch confirms it."""

    # updates from the watch

    def set_claim(self, key: str, claim: ClaimInfo | None) -> None:
        if claim is None:
            self.claims.pop(key, None)
            self.assumed_nodes.pop(key, None)
            return
        self.claims[key] = claim
        if claim.selected_node or claim.volume:
            self.assumed_nodes.pop(key, None)

    def set_volume(self, name: str, volume: VolumeInfo | None) -> None:
        before = self.volumes.pop(name, None)
        if before is not None:
            names = self.by_class_and_claim[before.storage_class, before.claim]
            del names[name]
            if not names:
                del self.by_class_and_claim[before.storage_class, before.claim]
        if volume is None:
            self.assumed_volumes.pop(name, None)
            return
        self.volumes[name] = volume
        self.by_class_and_claim.setdefault((volume.storage_class, volume.claim), {})[name] = None
        if volume.claim:
            self.assumed_volumes.pop(name, None)

    def set_csi_node(self, node: str, csi_node: Object | None) -> None:
        self.limits.pop(node, None)
        self.installed_drivers.pop(node, None)
        if csi_node is not None:
            self.installed_drivers[node] = read_installed_drivers(csi_node)
            if limits := read_volume_limits(csi_node):
                self.limits[node] = limits

    def set_csi_driver(self, name: str, csi_driver: Object | None) -> None:
        (self.reporting.add if reports_capacity(csi_driver or {}) else self.reporting.discard)(name)
        (self.required_drivers.add if is_driver_required(csi_driver or {}) else self.required_drivers.discard)(name)

    # decisions

    def assume(self, plan: VolumePlan, node: str) -> None:
        for volume, claim in plan.static_bindings:
            self.assumed_volumes[volume.name] = claim
        for claim in plan.to_provision:
            self.assumed_nodes[claim.key] = node

    def forget(self, plan: VolumePlan) -> None:
        for volume, _ in plan.static_bindings:
            self.assumed_volumes.pop(volume.name, None)
        for claim in plan.to_provision:
            self.assumed_nodes.pop(claim.key, None)

    # queries of placement

    def claim(self, key: str) -> ClaimInfo | None:
        """The claim, with its selected node even if that is not written yet."""
        claim = self.claims.get(key)
        node = self.assumed_nodes.get(key)
        return replace(claim, selected_node=node) if claim is not None and node is not None else claim

    def missing(self, shape: Shape) -> str:
        """The API's error for the first claim of the pod that does not exist; "" if all exist."""
        for mount in shape.claims:
            if not mount.ephemeral and f"{shape.namespace}/{mount.name}" not in self.claims:
                return f'persistentvolumeclaim "{mount.name}" not found'
        return ""

    def pod_claims(self, shape: Shape) -> PodClaims | str:
        """The pod's claims, or a message why no node can take the pod at the moment."""
        bound: list[ClaimInfo] = []
        delayed: list[ClaimInfo] = []
        unready = False
        for mount in shape.claims:
            claim = self.claim(f"{shape.namespace}/{mount.name}")
            if claim is None:
                return self.missing(shape) or (
                    f'waiting for ephemeral volume controller to create the persistentvolumeclaim "{mount.name}"'
                )
            error = _check_claim_usable(claim, mount.ephemeral and mount.pod)
            if error:
                return error
            if claim.bound:
                bound.append(claim)
            elif self._waits_for_consumer(claim) and not claim.volume:
                delayed.append(claim)
            elif claim.storage_class and claim.storage_class not in self.classes:
                return f'storageclass.storage.k8s.io "{claim.storage_class}" not found'
            else:
                unready = True
        if unready:
            return "pod has unbound immediate PersistentVolumeClaims"
        return PodClaims(tuple(bound), tuple(delayed))

    def _waits_for_consumer(self, claim: ClaimInfo) -> bool:
        storage_class = self.classes.get(claim.storage_class)
        return storage_class is not None and storage_class.waits_for_consumer

    def candidates(self, claim: ClaimInfo) -> Sequence[VolumeInfo]:
        """The volumes that the claim could use: the one reserved for it, or else all free ones, smallest first."""
        free: list[VolumeInfo] = []
        index, storage_class = self.by_class_and_claim, claim.storage_class
        for name in (*index.get((storage_class, claim.key), ()), *index.get((storage_class, ""), ())):
            volume = self.volumes[name]
            assumed = self.assumed_volumes.get(name)
            if assumed is not None:
                if assumed.key == claim.key:
                    return [volume]
            elif volume.claim:
                if volume.is_reserved_for(claim) and volume.size >= claim.size:
                    return [volume]
            elif volume.satisfies(claim):
                free.append(volume)
        return sorted(free, key=lambda volume: (volume.size, volume.name))

    # claims in use

    def mount(self, shape: Shape, uid: str, column: int) -> None:
        for claim_mount in shape.claims:
            self.users.setdefault(f"{shape.namespace}/{claim_mount.name}", {})[uid] = column

    def unmount(self, shape: Shape, uid: str) -> None:
        for claim_mount in shape.claims:
            key = f"{shape.namespace}/{claim_mount.name}"
            users = self.users.get(key, {})
            users.pop(uid, None)
            if not users:
                self.users.pop(key, None)


def _check_claim_usable(claim: ClaimInfo, pod: str | bool) -> str:
    if claim.lost:
        return f'persistentvolumeclaim "{claim.name}" bound to non-existent persistentvolume "{claim.volume}"'
    if claim.deleting:
        return f'persistentvolumeclaim "{claim.name}" is being deleted'
    if pod and claim.owner != pod:
        return f"PVC {claim.key} was not created for pod {claim.namespace}/{pod} (pod is not owner)"
    return ""


def match_volumes(
    claims: Iterable[ClaimInfo], volumes: VolumeState, usable: dict[str, bool]
) -> tuple[list[tuple[VolumeInfo, ClaimInfo]], list[ClaimInfo]]:
    """Assigns volumes to claims, the smallest claims first. Returns the assigned pairs and the remaining claims.

    ``usable`` says for each volume name whether the node in question can use that volume.
    """
    matched: list[tuple[VolumeInfo, ClaimInfo]] = []
    unmatched: list[ClaimInfo] = []
    used: set[str] = set()
    for claim in sorted(claims, key=lambda claim: claim.size):
        fitting = (v for v in volumes.candidates(claim) if v.name not in used and usable[v.name])
        volume = next(fitting, None)
        if volume is None:
            unmatched.append(claim)
            continue
        used.add(volume.name)
        matched.append((volume, claim))
    return matched, unmatched
