"""DefaultStorageClass: sets the newest default StorageClass on claims that name none."""

from __future__ import annotations

from collections.abc import Iterable

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.timestamps import parse_time
from orchestrator.apiserver.mirror import Mirror
from orchestrator.apiserver.writes.write import Write

DEFAULTS = ("storageclass.kubernetes.io/is-default-class", "storageclass.beta.kubernetes.io/is-default-class")
BETA_CLASS = "volume.beta.kubernetes.io/storage-class"


def set_storage_class(mirror: Mirror, write: Write) -> None:
    obj = write.new
    assert obj is not None
    spec, annotations = obj["spec"], obj["metadata"].get("annotations") or {}
    if spec.get("storageClassName") is not None or BETA_CLASS in annotations:
        return
    name = newest_default(mirror.items("storage.k8s.io", "storageclasses"), DEFAULTS)
    if name:
        spec["storageClassName"] = name


def newest_default(classes: Iterable[Object], marks: tuple[str, ...]) -> str:
    """The name of the newest class with one of the annotations ``marks``, "" for none. Among classes created in the
    same second, the first by name wins."""
    defaults = [
        (-parse_time(metadata["creationTimestamp"]), metadata["name"])
        for metadata in (one["metadata"] for one in classes)
        if any((metadata.get("annotations") or {}).get(mark) == "true" for mark in marks)
    ]
    return min(defaults)[1] if defaults else ""
