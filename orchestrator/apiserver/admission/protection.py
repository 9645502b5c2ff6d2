"""StorageObjectInUseProtection: adds the finalizer that delays the deletion of claims and volumes in use."""

from orchestrator.apiserver.writes.write import Write

FINALIZERS = {
    "PersistentVolumeClaim": "kubernetes.io/pvc-protection",
    "PersistentVolume": "kubernetes.io/pv-protection",
    "VolumeAttributesClass": "kubernetes.io/vac-protection",
}


def add_protection_finalizer(write: Write) -> None:
    obj = write.new
    assert obj is not None
    finalizer = FINALIZERS[write.resource.kind]
    finalizers = obj["metadata"].get("finalizers") or []
    if finalizer not in finalizers:
        obj["metadata"]["finalizers"] = [*finalizers, finalizer]
