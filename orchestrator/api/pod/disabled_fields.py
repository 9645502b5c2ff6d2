"""Drops the fields of pod specs whose feature gates are off by default in Kubernetes.

This runs after field tracking, as upstream. A stored object keeps the fields that it already has: otherwise every
update of it would change an immutable spec.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator
from dataclasses import dataclass

from orchestrator.apimachinery.copying import deep_copy
from orchestrator.apimachinery.encoded import Object

_DISABLED_SPEC_FIELDS = ("schedulingGroup", "evictionResponders")
_LISTS = ("initContainers", "containers", "ephemeralContainers")
_PROBES = ("livenessProbe", "readinessProbe", "startupProbe")
_FILES = frozenset(("configMap", "secret", "downwardAPI", "projected"))

FieldLocation = tuple[Object, str]
"""A dict and one of its keys."""


@dataclass(frozen=True, slots=True)
class DisabledFields:
    """Drops disabled fields: the hooks ``create`` and ``update`` of a kind that has a pod spec at ``keys``."""

    keys: tuple[str, ...]

    def drop_on_create(self, obj: Object) -> None:
        self._drop_fields(obj, retained=())

    def drop_on_update(self, new: Object, old: Object) -> None:
        before = self._get_pod_spec(old)
        if self._get_pod_spec(new) != before:
            self._drop_fields(new, retained={key for _, key in _find_disabled_fields(before)})

    def _get_pod_spec(self, obj: Object) -> Object:
        for key in self.keys:
            obj = obj.get(key) or {}
        return obj

    def _drop_fields(self, obj: Object, retained: Collection[str]) -> None:
        if not _find_disabled_fields(self._get_pod_spec(obj)):
            return
        obj[self.keys[0]] = deep_copy(obj[self.keys[0]])  # it may share parts with the stored object
        for holder, key in _find_disabled_fields(self._get_pod_spec(obj)):
            if key not in retained:
                del holder[key]
                if key == "stopSignal" and not holder:
                    _drop_lifecycle(self._get_pod_spec(obj), holder)


POD_DISABLED_FIELDS = DisabledFields(("spec",))
WORKLOAD_DISABLED_FIELDS = DisabledFields(("spec", "template", "spec"))


def _find_disabled_fields(spec: Object) -> list[FieldLocation]:
    """The disabled fields that are set."""
    locations = [(spec, key) for key in _DISABLED_SPEC_FIELDS if key in spec]
    for key in _LISTS:
        for container in spec.get(key) or ():
            locations += _find_in_container(container)
    for volume in spec.get("volumes") or ():
        locations += _find_in_volume(volume)
    return locations


def _drop_lifecycle(spec: Object, lifecycle: Object) -> None:
    """Remove a ``lifecycle`` that has lost its only field from its container."""
    for key in _LISTS:
        for container in spec.get(key) or ():
            if container.get("lifecycle") is lifecycle:
                del container["lifecycle"]


def _find_in_container(container: Object) -> Iterator[FieldLocation]:
    for mount in container.get("volumeMounts") or ():
        if "bindMountOptions" in mount:
            yield mount, "bindMountOptions"
    for key in _PROBES:
        if probe := container.get(key):
            yield from _find_in_handler(probe)
    if lifecycle := container.get("lifecycle"):
        if "stopSignal" in lifecycle:
            yield lifecycle, "stopSignal"
        for key in ("postStart", "preStop"):
            yield from _find_in_handler(lifecycle.get(key) or {})


def _find_in_handler(handler: Object) -> Iterator[FieldLocation]:
    for action, key in (("httpGet", "protocol"), ("grpc", "mode")):
        if key in (handler.get(action) or ()):
            yield handler[action], key


def _find_in_volume(volume: Object) -> Iterator[FieldLocation]:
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
