"""The fields of claims, volumes, storage classes and CSI nodes that placement reads. Updates that leave them equal are
ignored."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from orchestrator.api.volumes import BETA_CLASS, BIND_COMPLETED, FOLLOWS_FIRST_POD, NO_PROVISIONER, SELECTED_NODE, WAIT
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.node_terms import NodeTerm, parse_node_term
from orchestrator.apimachinery.quantity import Quantity
from orchestrator.apimachinery.selectors import Selector, from_label_selector
from orchestrator.scheduler.constraints.terms import Labels

READ_WRITE_ONCE_POD = "ReadWriteOncePod"

Topology = tuple[tuple[str, frozenset[str]], ...]
"""One term of ``allowedTopologies``: each label must have one of its values."""


@dataclass(frozen=True, slots=True)
class ClaimInfo:
    """A PersistentVolumeClaim. ``bound``: its volume is named and the volume controller has completed the binding."""

    namespace: str
    name: str
    uid: str
    revision: int
    volume: str
    bound: bool
    lost: bool
    deleting: bool
    storage_class: str
    selected_node: str
    size: int
    """Requested bytes."""
    modes: frozenset[str]
    volume_mode: str
    selector: Selector | None
    owner: str
    """The pod for which an ephemeral claim was created."""
    attributes_class: str = ""

    @property
    def key(self) -> str:
        return f"{self.namespace}/{self.name}"


@dataclass(frozen=True, slots=True)
class VolumeInfo:
    """A PersistentVolume."""

    name: str
    revision: int
    labels: Labels
    deleting: bool
    available: bool
    claim: str
    """``namespace/name`` of the claim for which the volume is bound or reserved; "" if it is free."""
    claim_uid: str
    storage_class: str
    size: int
    modes: frozenset[str]
    volume_mode: str
    terms: tuple[NodeTerm, ...] | None
    """The nodes where the volume can be used; None: all."""
    driver: str
    handle: str
    attributes_class: str = ""
    follows_first_pod: bool = False
    """Whether the volume has no ``terms`` yet, and will get the node of its first pod."""

    def is_reserved_for(self, claim: ClaimInfo) -> bool:
        return self.claim == claim.key and self.claim_uid in ("", claim.uid)

    def satisfies(self, claim: ClaimInfo) -> bool:
        return (
            not self.deleting
            and self.available
            and self.storage_class == claim.storage_class
            and self.attributes_class == claim.attributes_class
            and self.volume_mode == claim.volume_mode
            and claim.modes <= self.modes
            and self.size >= claim.size
            and (claim.selector is None or claim.selector.matches(self.labels))
        )


@dataclass(frozen=True, slots=True)
class StorageClassInfo:
    """A StorageClass."""

    provisioner: str
    waits_for_consumer: bool
    """``WaitForFirstConsumer``: the scheduler binds the claim together with its first pod."""
    topologies: tuple[Topology, ...]

    @property
    def can_provision(self) -> bool:
        return self.provisioner not in ("", NO_PROVISIONER)


@dataclass(frozen=True, slots=True)
class StorageCapacityInfo:
    """A CSIStorageCapacity: the largest volume of a class that can be provisioned for some nodes."""

    storage_class: str
    size: int
    terms: tuple[NodeTerm, ...] | None
    """The node selector terms for the nodes that can use this storage; None means all nodes."""


def read_claim_info(claim: Object) -> ClaimInfo:
    metadata, spec, status = claim["metadata"], claim.get("spec") or {}, claim.get("status") or {}
    annotations = metadata.get("annotations") or {}
    volume = spec.get("volumeName") or ""
    selector = spec.get("selector")
    owners = [reference for reference in metadata.get("ownerReferences") or () if reference.get("controller")]
    return ClaimInfo(
        namespace=metadata["namespace"],
        name=metadata["name"],
        uid=metadata.get("uid", ""),
        revision=int(metadata.get("resourceVersion") or 0),
        volume=volume,
        bound=bool(volume) and BIND_COMPLETED in annotations,
        lost=status.get("phase") == "Lost",
        deleting="deletionTimestamp" in metadata,
        storage_class=_read_storage_class(annotations, spec),
        selected_node=annotations.get(SELECTED_NODE, ""),
        size=_read_storage_bytes((spec.get("resources") or {}).get("requests")),
        modes=frozenset(spec.get("accessModes") or ()),
        volume_mode=spec.get("volumeMode") or "Filesystem",
        selector=from_label_selector(selector) if selector else None,
        owner=owners[0]["name"] if owners else "",
        attributes_class=spec.get("volumeAttributesClassName") or "",
    )


def read_volume_info(volume: Object) -> VolumeInfo:
    metadata, spec, status = volume["metadata"], volume.get("spec") or {}, volume.get("status") or {}
    reference = spec.get("claimRef") or {}
    required = (spec.get("nodeAffinity") or {}).get("required")
    csi = spec.get("csi") or {}
    return VolumeInfo(
        name=metadata["name"],
        revision=int(metadata.get("resourceVersion") or 0),
        labels=metadata.get("labels") or {},
        deleting="deletionTimestamp" in metadata,
        available=status.get("phase") == "Available",
        claim=f"{reference.get('namespace', '')}/{reference.get('name', '')}" if reference else "",
        claim_uid=reference.get("uid", ""),
        storage_class=_read_storage_class(metadata.get("annotations") or {}, spec),
        size=_read_storage_bytes(spec.get("capacity")),
        modes=frozenset(spec.get("accessModes") or ()),
        volume_mode=spec.get("volumeMode") or "Filesystem",
        terms=None if required is None else tuple(map(parse_node_term, required.get("nodeSelectorTerms") or ())),
        driver=csi.get("driver", ""),
        handle=csi.get("volumeHandle", ""),
        attributes_class=spec.get("volumeAttributesClassName") or "",
        follows_first_pod=required is None and FOLLOWS_FIRST_POD in (metadata.get("annotations") or {}),
    )


def read_class_info(storage_class: Object) -> StorageClassInfo:
    topologies = tuple(
        tuple(
            (expression["key"], frozenset(expression["values"]))
            for expression in term.get("matchLabelExpressions") or ()
        )
        for term in storage_class.get("allowedTopologies") or ()
    )
    waits = storage_class.get("volumeBindingMode") == WAIT
    return StorageClassInfo(storage_class.get("provisioner", ""), waits, topologies)


def read_capacity_info(capacity: Object) -> StorageCapacityInfo | None:
    """The placement fields of a CSIStorageCapacity; None if it has no size or no topology, which means that no storage
    is available."""
    topology, limit = capacity.get("nodeTopology"), capacity.get("maximumVolumeSize") or capacity.get("capacity")
    if topology is None or limit is None:
        return None
    labels = [
        {"key": key, "operator": "In", "values": [value]} for key, value in (topology.get("matchLabels") or {}).items()
    ]
    expressions = [*labels, *(topology.get("matchExpressions") or ())]
    terms = (parse_node_term({"matchExpressions": expressions}),) if expressions else None
    return StorageCapacityInfo(capacity["storageClassName"], Quantity.parse(str(limit)).value(), terms)


def reports_capacity(csi_driver: Object) -> bool:
    """Whether volumes of the driver may only be provisioned where a CSIStorageCapacity says that there is room."""
    return bool((csi_driver.get("spec") or {}).get("storageCapacity"))


def is_driver_required(csi_driver: Object) -> bool:
    """Whether pods with volumes of the driver may only be placed on nodes where the driver has registered."""
    return bool((csi_driver.get("spec") or {}).get("preventPodSchedulingIfMissing"))


def read_installed_drivers(csi_node: Object) -> frozenset[str]:
    return frozenset(driver["name"] for driver in (csi_node.get("spec") or {}).get("drivers") or ())


def read_volume_limits(csi_node: Object) -> dict[str, int]:
    """The number of volumes of each driver that can be attached to the node. Drivers without a limit are left out."""
    drivers = (csi_node.get("spec") or {}).get("drivers") or ()
    counts = {driver["name"]: (driver.get("allocatable") or {}).get("count") for driver in drivers}
    return {name: count for name, count in counts.items() if count is not None}


def _read_storage_class(annotations: Mapping[str, str], spec: Object) -> str:
    return str(annotations.get(BETA_CLASS) or spec.get("storageClassName") or "")


def _read_storage_bytes(resources: Mapping[str, Any] | None) -> int:
    return Quantity.parse(str((resources or {}).get("storage", "0"))).value()
