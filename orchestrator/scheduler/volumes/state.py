"""Claims and volumes for placement: their state in the API, and decisions that the watch has not confirmed yet.

Pure state, like the arrays of ``snapshot``. The plugins (``plugins/volume_*.py``) read it, the engine changes it.
"""

from collections.abc import Hashable, Iterable, Iterator
from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import TYPE_CHECKING

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.node_terms import matches_node
from orchestrator.scheduler.constraints.label_index import AnchorIndex
from orchestrator.scheduler.node_info import NodeInfo
from orchestrator.scheduler.node_results import NodeResults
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

if TYPE_CHECKING:
    from orchestrator.scheduler.volumes.node_storage import NodeStorage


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


@dataclass(eq=False)
class VolumeState:
    """The claims, volumes and storage classes that the scheduler knows, by key or name.

    ``users`` maps a claim's key to the placed pods that use it, each as its uid and its node's snapshot column.
    """

    node_results: NodeResults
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
    reservations: AnchorIndex[str] = field(default_factory=AnchorIndex)
    """The names of the volumes by the key of the claim for which they are reserved or assumed."""
    claims_by_volume: AnchorIndex[str] = field(default_factory=AnchorIndex)
    """The keys of the claims by the volume that they name."""
    assumed_volumes: dict[str, ClaimInfo] = field(default_factory=dict)
    """Volumes that were assigned to a claim, until the watch confirms it."""
    assumed_nodes: dict[str, str] = field(default_factory=dict)
    """The node that was selected for a claim, until the watch confirms it."""
    changed_claims: dict[str, None] = field(default_factory=dict)
    changed_reservations: dict[str, None] = field(default_factory=dict)
    """The keys of the claims whose volume has changed, and "" if a free volume has changed."""

    @cached_property
    def free_volumes(self) -> NodeStorage:
        from orchestrator.scheduler.volumes.node_storage import NodeStorage

        return NodeStorage(self.node_results)

    @cached_property
    def reported_storage(self) -> NodeStorage:
        from orchestrator.scheduler.volumes.node_storage import NodeStorage

        return NodeStorage(self.node_results)

    # updates from the watch

    def set_claim(self, key: str, claim: ClaimInfo | None) -> None:
        self._invalidate_users(key)
        self.changed_claims[key] = None
        if (before := self.claims.get(key)) is not None:
            self.claims_by_volume.remove(key, [before.volume])
        if claim is None:
            self.claims.pop(key, None)
            self.assumed_nodes.pop(key, None)
            return
        self.claims[key] = claim
        self.claims_by_volume.add(key, [claim.volume])
        if claim.selected_node or claim.volume or (before is not None and before.uid != claim.uid):
            self.assumed_nodes.pop(key, None)

    def set_volume(self, name: str, volume: VolumeInfo | None) -> None:
        for claim_key in self.claims_by_volume.iter_items([name]):
            self._invalidate_users(claim_key)
            self.changed_reservations[claim_key] = None
        self._replace_volume(name, volume, self.assumed_volumes.get(name))

    def _replace_volume(self, name: str, volume: VolumeInfo | None, assumed: ClaimInfo | None) -> None:
        before, assumed_before = self.volumes.pop(name, None), self.assumed_volumes.pop(name, None)
        if before is not None:
            if claim_key := assumed_before.key if assumed_before else before.claim:
                self.reservations.remove(name, [claim_key])
                self.changed_reservations[claim_key] = None
            else:
                self.free_volumes.remove(name, before)
        if volume is None:
            return
        self.volumes[name] = volume
        if assumed is not None and not volume.claim:
            self.assumed_volumes[name] = assumed
        if claim_key := volume.claim or (assumed.key if assumed else ""):
            self.reservations.add(name, [claim_key])
        else:
            self.free_volumes.add(name, volume)
        self.changed_reservations[claim_key] = None

    def _invalidate_users(self, claim_key: str) -> None:
        if claim_key in self.users:
            self.node_results.invalidate_columns(list(self.users[claim_key].values()))

    def set_class(self, name: str, storage_class: StorageClassInfo | None) -> None:
        self.node_results.invalidate_nodes()
        self.classes.pop(name, None)
        if storage_class is not None:
            self.classes[name] = storage_class

    def set_capacity(self, key: str, capacity: StorageCapacityInfo | None) -> None:
        if key in self.capacities:
            self.reported_storage.remove(key, self.capacities.pop(key))
        if capacity is not None:
            self.capacities[key] = capacity
            self.reported_storage.add(key, capacity)

    def set_csi_node(self, node: str, csi_node: Object | None) -> None:
        self.node_results.invalidate_nodes([(None, node)])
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
            self._replace_volume(volume.name, self.volumes.get(volume.name), claim)
        for claim in plan.to_provision:
            self.assumed_nodes[claim.key] = node

    def forget(self, plan: VolumePlan) -> None:
        for volume, _ in plan.static_bindings:
            self._replace_volume(volume.name, self.volumes.get(volume.name), None)
        for claim in plan.to_provision:
            self.assumed_nodes.pop(claim.key, None)
            self.changed_claims[claim.key] = None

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

    def find_reserved_volume(self, claim: ClaimInfo) -> VolumeInfo | None:
        for name in self.reservations.iter_items([claim.key]):
            volume = self.volumes[name]
            fits = name in self.assumed_volumes or (volume.is_reserved_for(claim) and volume.size >= claim.size)
            if fits and volume.storage_class == claim.storage_class:
                return volume
        return None

    def iter_candidates(self, claim: ClaimInfo, node: NodeInfo | None = None) -> Iterator[VolumeInfo]:
        """The volumes that the claim could use on the node: its reserved volume, or else the free volumes by size."""
        reserved = self.find_reserved_volume(claim)
        if reserved is None:
            free = self.free_volumes.iter_reachable(claim.storage_class, claim.size, node)
            yield from (self.volumes[name] for _, name in free if self.volumes[name].satisfies(claim))
        elif node is None or matches_node({}, reserved.terms, node.name, node.labels):
            yield reserved

    def describe_claim(self, key: str) -> Hashable:
        """Claims with equal descriptions can get the same volumes."""
        claim = self.claim(key)
        if claim is None or claim.volume or claim.selected_node:
            return key
        if (reserved := self.find_reserved_volume(claim)) is not None:
            return reserved.name, reserved.size, reserved.terms
        return claim.storage_class, claim.attributes_class, claim.volume_mode, claim.modes, claim.size, claim.selector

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
    claims: Iterable[ClaimInfo], volumes: VolumeState, node: NodeInfo
) -> tuple[list[tuple[VolumeInfo, ClaimInfo]], list[ClaimInfo]]:
    """Assigns volumes on the node to claims, the smallest claims first. Returns the pairs and the remaining claims."""
    matched: list[tuple[VolumeInfo, ClaimInfo]] = []
    unmatched: list[ClaimInfo] = []
    used: set[str] = set()
    for claim in sorted(claims, key=lambda claim: claim.size):
        fitting = (v for v in volumes.iter_candidates(claim, node) if v.name not in used)
        volume = next(fitting, None)
        if volume is None:
            unmatched.append(claim)
            continue
        used.add(volume.name)
        matched.append((volume, claim))
    return matched, unmatched
