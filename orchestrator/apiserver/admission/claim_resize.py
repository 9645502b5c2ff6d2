"""PersistentVolumeClaimResize: a claim may grow only if it is bound and its StorageClass allows expansion."""

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quantity import compare_quantities
from orchestrator.apiserver.admission.storage_class import BETA_CLASS
from orchestrator.apiserver.keys import object_key
from orchestrator.apiserver.mirror import ObjectMirror
from orchestrator.apiserver.writes.write import Write


def check_claim_resize(mirror: ObjectMirror, write: Write) -> None:
    new, old = write.new, write.old
    if new is None or old is None or compare_quantities(_get_requested_storage(new), _get_requested_storage(old)) <= 0:
        return
    if (old.get("status") or {}).get("phase") != "Bound":
        raise write.forbidden("Only bound persistent volume claims can be expanded")
    name = _get_storage_class(new)
    storage_class = mirror.get(object_key("storage.k8s.io", "storageclasses", "", name)) if name else None
    if storage_class is None or name != _get_storage_class(old) or not storage_class.get("allowVolumeExpansion"):
        raise write.forbidden(
            "only dynamically provisioned pvc can be resized and the storageclass that provisions the pvc must "
            "support resize"
        )


def _get_requested_storage(claim: Object) -> str:
    return str(((claim["spec"].get("resources") or {}).get("requests") or {}).get("storage", "0"))


def _get_storage_class(claim: Object) -> str:
    annotations = claim["metadata"].get("annotations") or {}
    name: str = annotations.get(BETA_CLASS) or claim["spec"].get("storageClassName") or ""
    return name
