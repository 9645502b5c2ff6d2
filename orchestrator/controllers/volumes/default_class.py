"""The default StorageClass, which a cluster creates before the provisioner is loaded."""

from orchestrator.api.volumes import DEFAULT_CLASS, LOCAL_PROVISIONER
from orchestrator.apimachinery.encoded import Object


def build_default_storage_class() -> Object:
    """The StorageClass ``standard`` of a new cluster."""
    metadata = {"name": DEFAULT_CLASS, "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}}
    return {
        "apiVersion": "storage.k8s.io/v1",
        "kind": "StorageClass",
        "metadata": metadata,
        "provisioner": LOCAL_PROVISIONER,
        "reclaimPolicy": "Delete",
        "volumeBindingMode": "Immediate",
    }
