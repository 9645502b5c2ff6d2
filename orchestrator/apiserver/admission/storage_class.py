"""DefaultStorageClass: sets the newest default StorageClass on claims that name none."""

from orchestrator.api.volumes import DEFAULT_CLASS, DEFAULT_CLASS_ANNOTATIONS
from orchestrator.apimachinery.meta import find_newest_default
from orchestrator.apiserver.mirror import ObjectMirror
from orchestrator.apiserver.writes.write import Write

BETA_CLASS = "volume.beta.kubernetes.io/storage-class"


def set_storage_class(mirror: ObjectMirror, write: Write) -> None:
    obj = write.new
    assert obj is not None
    spec, annotations = obj["spec"], obj["metadata"].get("annotations") or {}
    if spec.get("storageClassName") is not None or BETA_CLASS in annotations:
        return
    name = find_newest_default(
        mirror.items("storage.k8s.io", "storageclasses"), DEFAULT_CLASS_ANNOTATIONS, DEFAULT_CLASS
    )
    if name:
        spec["storageClassName"] = name
