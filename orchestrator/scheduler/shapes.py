"""A cache of shapes, so that pods that placement treats alike share one."""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Mapping
from dataclasses import replace

from orchestrator.apimachinery.encoded import Object
from orchestrator.scheduler.framework import Profile
from orchestrator.scheduler.pod_facts import PodFacts
from orchestrator.scheduler.shape import DEFAULT_SCHEDULER, DeviceClaims, Shape, shape_key, shape_of
from orchestrator.scheduler.siblings import Siblings
from orchestrator.scheduler.terms import SYSTEM_SPREADING

MAX_SHAPES = 4096
"""The most shapes that are cached, about 3 KB each. The least recently used ones are dropped."""
EPHEMERAL = b"\xa9ephemeral"
"""The field name of an ephemeral volume in an encoded spec. The claims of such a pod are named after it, so pods that
differ only in name do not share a shape."""
RESOURCE_CLAIMS = b"\xaeresourceClaims"
"""The MessagePack encoding of the field name ``resourceClaims``, for searching an encoded spec."""


class Shapes:
    """Pods with equal specs, labels and siblings are parsed once; pods that differ in other fields still share the
    shape."""

    def __init__(self, siblings: Siblings, profiles: Mapping[str, Profile]) -> None:
        self._siblings = siblings
        self._profiles = profiles
        self._parsed: OrderedDict[object, Shape] = OrderedDict()
        self._interned: OrderedDict[str, Shape] = OrderedDict()

    def __len__(self) -> int:
        return len(self._parsed)

    def of(self, facts: PodFacts) -> Shape:
        default = self._default_selector(facts)
        rest = facts.rest
        named = facts.name if EPHEMERAL in rest else ""
        alike = (rest, facts.namespace, frozenset(facts.labels.items()), repr(default), named)
        shape = self._parsed.get(alike)
        if shape is not None:
            self._parsed.move_to_end(alike)
        else:
            shape = self._parsed[alike] = self._intern(facts, default)
            for cache in (self._parsed, self._interned):
                if len(cache) > MAX_SHAPES:
                    cache.popitem(last=False)
        return _with_claims(shape, facts) if RESOURCE_CLAIMS in rest and not facts.node else shape

    def _intern(self, facts: PodFacts, default: Object | None) -> Shape:
        spec = facts.spec if not facts.node else {**facts.spec, "nodeName": ""}
        key = shape_key(spec, facts.namespace, facts.labels, default, facts.name)
        shape = self._interned.get(key)
        if shape is None:
            profile = self._profiles.get(facts.scheduler or DEFAULT_SCHEDULER)
            spreading = profile.spreading if profile is not None else SYSTEM_SPREADING
            shape = self._interned[key] = shape_of(
                spec, facts.namespace, facts.labels, default, pod=facts.name, spreading=spreading
            )
        return shape

    def _default_selector(self, facts: PodFacts) -> Object | None:
        profile = self._profiles.get(facts.scheduler or DEFAULT_SCHEDULER)
        if profile is None or not profile.spreading.constraints:
            return None
        return self._siblings.selector(facts.namespace, facts.labels, facts.owner)


def _with_claims(shape: Shape, facts: PodFacts) -> Shape:
    entries = facts.spec.get("resourceClaims")
    if not entries:
        return shape
    made = {status.name: status.resourceClaimName for status in facts.claims or ()}
    templated = [entry["name"] for entry in entries if not entry.get("resourceClaimName")]
    names = (entry.get("resourceClaimName") or made.get(entry["name"]) for entry in entries)
    claims = DeviceClaims(
        pod=facts.name,
        uid=facts.uid,
        names=tuple(dict.fromkeys(name for name in names if name)),
        generated=frozenset(name for name in map(made.get, templated) if name),
        complete=all(name in made for name in templated),
    )
    return replace(shape, key=f"{shape.key} {facts.uid}", device_claims=claims)
