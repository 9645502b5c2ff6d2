"""Warnings for PersistentVolumes and PersistentVolumeClaims."""

from orchestrator.api.kind_warnings import warn_deprecated_label_keys
from orchestrator.api.pod.volumes.warnings import fractional_storage_warnings
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import Path

_CLASS = {"volume.beta.kubernetes.io/storage-class": 'deprecated since v1.8; use "storageClassName" attribute instead'}
_OPTIONS = {"volume.beta.kubernetes.io/mount-options": 'deprecated since v1.31; use "mountOptions" attribute instead'}
_RETIRED = (
    ("cephfs", 28, 31),
    ("photonPersistentDisk", 11, 16),
    ("scaleIO", 16, 22),
    ("storageOS", 22, 25),
    ("glusterfs", 25, 26),
    ("rbd", 28, 31),
)
"""Volume sources, with the minor versions that deprecated and removed them."""
_TERMS = Path("spec", "nodeAffinity", "required", "nodeSelectorTerms")


def volume_warnings(obj: Object) -> list[str]:
    spec, warnings = obj.get("spec") or {}, _warn_deprecated_annotations(obj, _CLASS | _OPTIONS)
    if spec.get("persistentVolumeReclaimPolicy") == "Recycle":
        warnings.append(
            "spec.persistentVolumeReclaimPolicy: The Recycle reclaim policy is deprecated. "
            "Instead, the recommended approach is to use dynamic provisioning."
        )
    terms = ((spec.get("nodeAffinity") or {}).get("required") or {}).get("nodeSelectorTerms") or ()
    for position, term in enumerate(terms):
        warnings.extend(
            warn_deprecated_label_keys(term.get("matchExpressions"), _TERMS.index(position).child("matchExpressions"))
        )
    for name, deprecated, removed in _RETIRED:
        if name in spec or name.lower() in spec:
            warnings.append(f"spec.{name}: deprecated in v1.{deprecated}, non-functional in v1.{removed}+")
    return warnings


def claim_warnings(obj: Object) -> list[str]:
    return [*_warn_deprecated_annotations(obj, _CLASS), *fractional_storage_warnings(obj, Path("spec"))]


def _warn_deprecated_annotations(obj: Object, texts: dict[str, str]) -> list[str]:
    annotations = obj["metadata"].get("annotations") or ()
    return [f"metadata.annotations[{key}]: {text}" for key, text in texts.items() if key in annotations]
