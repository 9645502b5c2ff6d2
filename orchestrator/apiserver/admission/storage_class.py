"""DefaultStorageClass: sets the newest default StorageClass on claims that name none."""

from __future__ import annotations

from collections.abc import Iterable

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.timestamps import parse_time
from orchestrator.apiserver.mirror import ObjectMirror
from orchestrator.apiserver.writes.write import Write

DEFAULTS = ("storageclass.kubernetes.io/is-default-class", "storageclass.beta.kubernetes.io/is-default-class")
BETA_CLASS = "volume.beta.kubernetes.io/storage-class"


def set_storage_class(mirror: ObjectMirror, write: Write) -> None:
    obj = write.new
    assert obj is not None
    spec, annotations = obj["spec"], obj["metadata"].get("annotations") or {}
    if spec.get("storageClassName") is not None or BETA_CLASS in annotations:
        return
    name = find_newest_default(mirror.items("storage.k8s.io", "storageclasses"), DEFAULTS)
    if name:
        spec["storageClassName"] = name


def find_newest_default(classes: Iterable[Object], annotation_keys: tuple[str, ...]) -> str:
    """The name of the newest class with one of the annotations ``annotation_keys``, "" for none. Among classes created
    in the same second, the first by name wins."""
    defaults = [
        (-parse_time(metadata["creationTimestamp"]), metadata["name"])
        for metadata in (candidate["metadata"] for candidate in classes)
        if any((metadata.get("annotations") or {}).get(key) == "true" for key in annotation_keys)
    ]
    return min(defaults)[1] if defaults else ""
