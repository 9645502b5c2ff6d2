"""The fields of a Node that placement reads, and whether an update changes any of them."""

from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Any

import msgspec

from orchestrator.apimachinery.bounded_cache import PART_BYTES, bounded_cache
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.meta import TOPOLOGY_LABELS
from orchestrator.client.view import View
from orchestrator.scheduler.constraints.taints import Taint, read_taints
from orchestrator.scheduler.constraints.terms import Labels
from orchestrator.scheduler.requests import Amounts, parse_amounts
from orchestrator.scheduler.shape import normal_image

MAX_ALLOCATABLES = 256
"""The most distinct sets of allocatable resources, and of declared features, that are cached."""
_NO_IMAGES: dict[str, int] = {}


@dataclass(frozen=True, slots=True)
class NodeInfo:
    """The fields of a Node that placement reads. Equal values mean that an update does not matter here."""

    name: str
    labels: Labels
    taints: tuple[Taint, ...]
    unschedulable: bool
    allocatable: Amounts
    images: Mapping[str, int]
    """Size in bytes by image name. An image can have several names."""
    topology: tuple[tuple[str, str], ...] = ()
    """The node's zone and region labels, which are copied to its pods."""
    features: frozenset[str] = frozenset()
    """The features that the node declares."""


def read_node_info(node: Object) -> NodeInfo:
    metadata, spec, status = node["metadata"], node.get("spec") or {}, node.get("status") or {}
    images = {
        normal_image(name): image.get("sizeBytes", 0)
        for image in status.get("images") or ()
        for name in image.get("names") or ()
    }
    labels = metadata.get("labels") or {}
    return NodeInfo(
        name=metadata["name"],
        labels=labels,
        taints=read_taints(spec),
        unschedulable=bool(spec.get("unschedulable")),
        allocatable=_intern_allocatable(*(status.get("allocatable") or status.get("capacity") or {}).items()),
        images=images or _NO_IMAGES,
        topology=tuple((key, labels[key]) for key in TOPOLOGY_LABELS if key in labels),
        features=_intern_features(*(status.get("declaredFeatures") or ())),
    )


def node_info_from_view(view: View) -> NodeInfo:
    """The ``NodeInfo`` of a cached Node. It shares its name and labels with the cache, to save memory."""
    return replace(read_node_info(view.object), name=view.name, labels=view.labels)


@bounded_cache(MAX_ALLOCATABLES, PART_BYTES)
def _intern_allocatable(*resources: tuple[str, Any]) -> Amounts:
    """Nodes with equal resources share one object, to save memory."""
    return parse_amounts(dict(resources))


@bounded_cache(MAX_ALLOCATABLES, PART_BYTES)
def _intern_features(*features: str) -> frozenset[str]:
    return frozenset(features)


class _NodeStatusFields(msgspec.Struct):
    """The fields of a Node's status that placement reads. They stay encoded, because they are only compared."""

    allocatable: msgspec.Raw = msgspec.Raw()
    capacity: msgspec.Raw = msgspec.Raw()
    declaredFeatures: msgspec.Raw = msgspec.Raw()
    images: msgspec.Raw = msgspec.Raw()


_decode_status = msgspec.msgpack.Decoder(_NodeStatusFields).decode


def is_node_unchanged(old: View, new: View) -> bool:
    """Whether an update changes nothing that placement reads. Most updates of a node are heartbeats."""
    if old.uid != new.uid or old.labels != new.labels or old.encoded.rest != new.encoded.rest:
        return False
    before, after = old.encoded.status, new.encoded.status
    if before == after:
        return True
    return bool(before and after) and _decode_status(before) == _decode_status(after)
