"""Drops the fields of pod specs whose feature gates are off by default in Kubernetes.

This runs after field tracking, as upstream. A stored object keeps the fields that it already has: otherwise every
update of it would change an immutable spec. ``lifecycle.stopSignal`` is not dropped, because Podium's nodes honour it.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator
from dataclasses import dataclass

from orchestrator.apimachinery.copying import deep
from orchestrator.apimachinery.encoded import Object

_OF_SPEC = ("schedulingGroup", "evictionResponders")
_LISTS = ("initContainers", "containers", "ephemeralContainers")
_PROBES = ("livenessProbe", "readinessProbe", "startupProbe")
_FILES = frozenset(("configMap", "secret", "downwardAPI", "projected"))

Place = tuple[Object, str]
"""A dict and one of its keys."""


@dataclass(frozen=True, slots=True)
class DisabledFields:
    """The hooks ``create`` and ``update`` of a kind that has a pod spec at ``keys``."""

    keys: tuple[str, ...]

    def create(self, obj: Object) -> None:
        self._drop(obj, kept=())

    def update(self, new: Object, old: Object) -> None:
        before = self._spec(old)
        if self._spec(new) != before:
            self._drop(new, kept={key for _, key in _places(before)})

    def _spec(self, obj: Object) -> Object:
        for key in self.keys:
            obj = obj.get(key) or {}
        return obj

    def _drop(self, obj: Object, kept: Collection[str]) -> None:
        if not _places(self._spec(obj)):
            return
        obj[self.keys[0]] = deep(obj[self.keys[0]])  # it may share parts with the stored object
        for holder, key in _places(self._spec(obj)):
            if key not in kept:
                del holder[key]


OF_POD = DisabledFields(("spec",))
OF_WORKLOAD = DisabledFields(("spec", "template", "spec"))


def _places(spec: Object) -> list[Place]:
    """The disabled fields that are set."""
    found = [(spec, key) for key in _OF_SPEC if key in spec]
    for key in _LISTS:
        for container in spec.get(key) or ():
            found += _in_container(container)
    for volume in spec.get("volumes") or ():
        found += _in_volume(volume)
    return found


def _in_container(container: Object) -> Iterator[Place]:
    for mount in container.get("volumeMounts") or ():
        if "bindMountOptions" in mount:
            yield mount, "bindMountOptions"
    for key in _PROBES:
        if probe := container.get(key):
            yield from _in_handler(probe)
    if lifecycle := container.get("lifecycle"):
        for key in ("postStart", "preStop"):
            yield from _in_handler(lifecycle.get(key) or {})


def _in_handler(handler: Object) -> Iterator[Place]:
    for action, key in (("httpGet", "protocol"), ("grpc", "mode")):
        if key in (handler.get(action) or ()):
            yield handler[action], key


def _in_volume(volume: Object) -> Iterator[Place]:
    if "mode" in (volume.get("emptyDir") or ()):
        yield volume["emptyDir"], "mode"
    for key in _FILES.intersection(volume):
        sources = [volume[key]]
        for projection in volume[key].get("sources") or ():
            sources += projection.values()
        for source in sources:
            if "defaultUser" in source:
                yield source, "defaultUser"
            for file in source.get("items") or (source,):
                if "user" in file:
                    yield file, "user"
