"""A cache of shapes, so that pods that placement treats alike share one."""

from collections.abc import Mapping
from dataclasses import replace

from orchestrator.apimachinery.bounded_cache import PART_BYTES, BoundedDict
from orchestrator.apimachinery.encoded import Object
from orchestrator.scheduler.constraints.siblings import SiblingIndex
from orchestrator.scheduler.constraints.terms import SYSTEM_SPREADING
from orchestrator.scheduler.framework import Profile
from orchestrator.scheduler.pod_info import PodInfo
from orchestrator.scheduler.shape import DEFAULT_SCHEDULER, DeviceClaims, Shape, build_shape, placement_spec, shape_key

MAX_SHAPES = 4096
"""The most shapes that are cached, about 3 KB each. The least recently used ones are dropped."""
EPHEMERAL = b"\xa9ephemeral"
"""The field name of an ephemeral volume in an encoded spec. The claims of such a pod are named after it, so pods that
differ only in name do not share a shape."""
RESOURCE_CLAIMS = b"\xaeresourceClaims"
"""The MessagePack encoding of the field name ``resourceClaims``, for searching an encoded spec."""


class ShapeCache:
    """Gives pods that placement treats equally the same ``Shape``.

    Pods with equal specs, labels and siblings are parsed once; pods that differ in other fields still share the shape.
    """

    def __init__(self, siblings: SiblingIndex, profiles: Mapping[str, Profile]) -> None:
        self._siblings = siblings
        self._profiles = profiles
        self._parsed: BoundedDict[object, Shape] = BoundedDict(MAX_SHAPES, PART_BYTES)
        self._interned: BoundedDict[str, Shape] = BoundedDict(MAX_SHAPES, PART_BYTES)

    def __len__(self) -> int:
        return len(self._parsed)

    def get_shape(self, info: PodInfo) -> Shape:
        default = self._find_default_selector(info)
        rest = info.rest
        pod_name = info.name if EPHEMERAL in rest else ""
        cache_key = (rest, info.namespace, frozenset(info.labels.items()), repr(default), pod_name)
        shape = self._parsed.get(cache_key)
        if shape is not None:
            self._parsed.move_to_end(cache_key)
        else:
            shape = self._parsed.put(cache_key, self._intern_shape(info, default), _measure_pod(info))
        return _add_device_claims(shape, info) if RESOURCE_CLAIMS in rest and not info.node else shape

    def _intern_shape(self, info: PodInfo, default: Object | None) -> Shape:
        reduced = placement_spec(info.spec if not info.node else {**info.spec, "nodeName": ""}, info.name)
        key = shape_key(reduced, info.namespace, info.labels, default)
        shape = self._interned.get(key)
        if shape is None:
            profile = self._profiles.get(info.scheduler or DEFAULT_SCHEDULER)
            spreading = profile.spreading if profile is not None else SYSTEM_SPREADING
            shape = build_shape(reduced, info.namespace, info.labels, default, spreading)
            self._interned.put(key, shape, _measure_pod(info))
        return shape

    def _find_default_selector(self, info: PodInfo) -> Object | None:
        profile = self._profiles.get(info.scheduler or DEFAULT_SCHEDULER)
        if profile is None or not profile.spreading.constraints:
            return None
        return self._siblings.build_selector(info.namespace, info.labels, info.owner)


def _measure_pod(info: PodInfo) -> int:
    return len(info.rest) + len(str(info.labels))


def _add_device_claims(shape: Shape, info: PodInfo) -> Shape:
    entries = info.spec.get("resourceClaims")
    if not entries:
        return shape
    generated_names = {status.name: status.resourceClaimName for status in info.claims or ()}
    templated = [entry["name"] for entry in entries if not entry.get("resourceClaimName")]
    names = (entry.get("resourceClaimName") or generated_names.get(entry["name"]) for entry in entries)
    claims = DeviceClaims(
        pod=info.name,
        uid=info.uid,
        names=tuple(dict.fromkeys(name for name in names if name)),
        generated=frozenset(name for name in map(generated_names.get, templated) if name),
        complete=all(name in generated_names for name in templated),
    )
    return replace(shape, key=f"{shape.key} {info.uid}", device_claims=claims)
