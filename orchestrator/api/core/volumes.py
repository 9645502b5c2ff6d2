"""Defaults, validation and table columns of PersistentVolume and PersistentVolumeClaim."""

from __future__ import annotations

from posixpath import normpath
from typing import Any

from orchestrator.api.cells import UNSET, age_of, columns, name_of
from orchestrator.api.core.claim_validation import check_claim_spec, check_data_sources, check_modes
from orchestrator.api.core.persistent_sources import source_errors, sources_of
from orchestrator.api.core.persistent_warnings import claim_warnings, volume_warnings
from orchestrator.api.core.placement_validation import validate_node_selector
from orchestrator.api.core.pod_defaults import canonicalize, default_claim_spec
from orchestrator.api.core.resource_names import is_native
from orchestrator.api.strategy import Rules, setdefault
from orchestrator.api.zeros import fill_status
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import (
    IMMUTABLE,
    FieldError,
    Path,
    forbidden,
    immutable,
    invalid,
    not_supported,
    required,
)
from orchestrator.apimachinery.names import dns_subdomain, label_key
from orchestrator.apimachinery.quantity import Quantity, QuantityError, canonical, compare

_MODE_NAMES = {"ReadWriteOnce": "RWO", "ReadOnlyMany": "ROX", "ReadWriteMany": "RWX", "ReadWriteOncePod": "RWOP"}
_CLASS_ANNOTATION = "volume.beta.kubernetes.io/storage-class"
_RESIZES = (
    *("ControllerResizeInProgress", "ControllerResizeInfeasible"),
    *("NodeResizeInProgress", "NodeResizeInfeasible", "NodeResizePending"),
)
_RECLAIM = ("Delete", "Recycle", "Retain")
_SPEC = Path("spec")
_DATA_SOURCES = ("dataSource", "dataSourceRef")
_ATTRIBUTES = "volumeAttributesClassName"


def default_volume(obj: Object) -> None:
    spec = obj.setdefault("spec", {})
    if not spec.get("persistentVolumeReclaimPolicy"):
        spec["persistentVolumeReclaimPolicy"] = "Retain"
    setdefault(spec, "volumeMode", "Filesystem")
    spec.update(sources_of(spec))
    canonicalize(spec.get("capacity"))


def default_claim(obj: Object) -> None:
    default_claim_spec(obj.setdefault("spec", {}))
    for key in _DATA_SOURCES:
        if key in obj["spec"]:
            obj["spec"][key].setdefault("apiGroup", None)


def _normalize_data_source(obj: Object) -> None:
    """Copies ``dataSource`` to its successor ``dataSourceRef``, or back, if only one of them is set. This follows the
    tracking of fields, so the copy has no manager."""
    spec = obj["spec"]
    if (spec.get("dataSourceRef") or {}).get("namespace"):
        del spec["dataSourceRef"]  # references to other namespaces are behind a feature gate
    if "dataSourceRef" not in spec and "dataSource" in spec and not _is_volume(spec["dataSource"]):
        del spec["dataSource"]  # ``dataSource`` may name only a claim or a VolumeSnapshot.
    source, reference = spec.get("dataSource"), spec.get("dataSourceRef")
    if source is not None and reference is None:
        spec["dataSourceRef"] = dict(source)
    elif reference is not None and source is None:
        spec["dataSource"] = {key: value for key, value in reference.items() if key != "namespace"}


def _is_volume(source: Object) -> bool:
    kind, group = source.get("kind"), source.get("apiGroup") or ""
    return (kind, group) in (("PersistentVolumeClaim", ""), ("VolumeSnapshot", "snapshot.storage.k8s.io"))


def _check_claim(obj: Object) -> list[FieldError]:
    return check_claim_spec(obj.get("spec") or {}, _SPEC)


def _check_claim_update(new: Object, old: Object) -> list[FieldError]:
    """Only the size and the attributes class of a bound claim may change. Volume and storage class may be set once."""
    new_spec, old_spec, status = new.get("spec") or {}, old.get("spec") or {}, new.get("status") or {}
    bound = status.get("phase") == "Bound"
    fixed, was = _fixed(new_spec, bound), _fixed(old_spec, bound)
    if not was.get("volumeName"):
        was["volumeName"] = fixed.get("volumeName")
    if was.get("storageClassName") is None:
        was["storageClassName"] = fixed.get("storageClassName")
    gains_source = "dataSourceRef" in new_spec and old_spec.keys().isdisjoint(_DATA_SOURCES)
    errors = check_data_sources(new_spec, _SPEC) if gains_source else []
    # These are pointers in Go, where an empty value differs from none.
    differs = any(fixed.get(key) != was.get(key) for key in ("selector", _ATTRIBUTES))
    if gains_source or differs or _set(fixed) != _set(was):
        text = (
            "spec is immutable after creation except resources.requests and volumeAttributesClassName for bound claims"
        )
        errors.append(forbidden("spec", text))
    capacity = (status.get("capacity") or {}).get("storage") or "0"
    if compare(_size(new_spec), _size(old_spec)) < 0 and compare(_size(new_spec), capacity) <= 0:
        text = "field can not be less than status.capacity"
        errors.append(forbidden("spec.resources.requests.storage", text))
    errors.extend(immutable("volumeMode", new_spec.get("volumeMode"), old_spec.get("volumeMode")))
    return errors + _check_claim_classes(new, old)


def _check_claim_classes(new: Object, old: Object) -> list[FieldError]:
    """The class annotation may only give way to the field. An attributes class in effect cannot be removed."""
    spec, before, errors = new.get("spec") or {}, old.get("spec") or {}, []
    named, was = ((each["metadata"].get("annotations") or {}).get(_CLASS_ANNOTATION) or "" for each in (new, old))
    moved = not named and "storageClassName" not in before and spec.get("storageClassName") == was
    if named != was and not moved:
        errors.append(invalid(f"metadata.annotations.{_CLASS_ANNOTATION}", named, IMMUTABLE))
    wanted, in_effect = spec.get(_ATTRIBUTES), "currentVolumeAttributesClassName" in (old.get("status") or ())
    if in_effect and not wanted and wanted != before.get(_ATTRIBUTES):
        value = "nil" if wanted is None else "empty string"
        text = f"update to {value} is forbidden when status.currentVolumeAttributesClassName is not nil"
        errors.append(forbidden(_SPEC.child(_ATTRIBUTES), text))
    return errors


def _complete_phase(obj: Object) -> None:
    status = obj.setdefault("status", {})
    setdefault(status, "phase", "Pending")
    status.pop("healthStatus", None)  # this field is behind a feature gate
    fill_status("v1", obj.get("kind") or "PersistentVolumeClaim", status)


def _check_claim_status(new: Object, old: Object) -> list[FieldError]:
    status, path = new.get("status") or {}, Path("status")
    errors: list[FieldError] = []
    for name, amount in (status.get("capacity") or {}).items():
        if compare(amount, "0") < 0:
            place = path.child("capacity").key(name)
            errors.append(invalid(place, Quantity.parse(amount).value(), "must be a valid resource quantity"))
    for key in ("allocatedResourceStatuses", "allocatedResources"):
        for name in status.get(key) or ():
            if texts := label_key(name):
                errors.extend(invalid(path.child(key), name, text) for text in texts)
            elif name != "storage" and is_native(name):
                errors.append(not_supported(path.child(key), name, ("storage",)))
    for name, state in (status.get("allocatedResourceStatuses") or {}).items():
        if state not in _RESIZES:
            errors.append(not_supported(path.child("allocatedResourceStatuses"), name, _RESIZES))
    return errors


def _set(fields: Object) -> Object:
    """A copy of ``fields`` without the empty values."""
    return {key: value for key, value in fields.items() if value}


def _size(spec: Object) -> str:
    return str(((spec.get("resources") or {}).get("requests") or {}).get("storage") or "0")


def _fixed(spec: Object, bound: bool) -> Object:
    """The immutable fields of a claim's spec. A bound claim may change its size and its attributes class."""
    copy, resources = dict(spec), dict(spec.get("resources") or {})
    if bound:
        copy.pop("volumeAttributesClassName", None)
        resources["requests"] = {
            key: value for key, value in (resources.get("requests") or {}).items() if key != "storage"
        }
    copy.update({key: _set(spec[key]) for key in _DATA_SOURCES if spec.get(key)})
    copy["resources"] = {key: value for key, value in resources.items() if value}
    return copy


def _check_volume(obj: Object) -> list[FieldError]:
    spec = obj.get("spec") or {}
    errors = check_modes(spec.get("accessModes") or [], _SPEC.child("accessModes"))
    capacity = spec.get("capacity") or {}
    if not capacity:
        errors.append(required(_SPEC.child("capacity")))
    if list(capacity) != ["storage"]:
        errors.append(not_supported(_SPEC.child("capacity"), capacity or None, ("storage",)))
    for name, amount in capacity.items():
        path = _SPEC.child("capacity").key(name)
        if compare(amount, "0") < 0:
            errors.append(invalid(path, Quantity.parse(amount).value(), "must be a valid resource quantity"))
        if compare(amount, "0") <= 0:
            errors.append(invalid(path, str(amount), "must be greater than zero"))
    policy = spec.get("persistentVolumeReclaimPolicy")
    if policy not in _RECLAIM:
        errors.append(not_supported(_SPEC.child("persistentVolumeReclaimPolicy"), policy, _RECLAIM))
    errors.extend(_check_use(spec))
    return errors


def _check_use(spec: Object) -> list[FieldError]:
    """Validates where and how the volume can be used."""
    errors: list[FieldError] = []
    if next(iter(sources_of(spec)), "") == "local" and "nodeAffinity" not in spec:
        errors.append(required(_SPEC.child("nodeAffinity"), "Local volume requires node affinity"))
    name = spec.get("storageClassName")
    if name:
        errors.extend(invalid(_SPEC.child("storageClassName"), name, text) for text in dns_subdomain(name))
    if spec.get("volumeMode") not in (None, "Block", "Filesystem"):
        errors.append(not_supported(_SPEC.child("volumeMode"), spec["volumeMode"], ("Block", "Filesystem")))
    return errors


def _check_new_volume(obj: Object) -> list[FieldError]:
    """Source and node affinity are immutable, so they are validated once: a volume that an earlier release accepted
    can still bind."""
    spec = obj.get("spec") or {}
    errors = _check_affinity(spec.get("nodeAffinity")) + source_errors(spec, _SPEC)
    return errors + _check_recycling(spec) + _check_attributes(spec)


def _check_recycling(spec: Object) -> list[FieldError]:
    folder = (spec.get("hostPath") or {}).get("path") or ""
    is_root = folder.startswith("/") and not normpath(folder).strip("/")
    if is_root and spec.get("persistentVolumeReclaimPolicy") == "Recycle":
        return [forbidden("spec.persistentVolumeReclaimPolicy", "may not be 'recycle' for a hostPath mount of '/'")]
    return []


def _check_attributes(spec: Object) -> list[FieldError]:
    name, path = spec.get(_ATTRIBUTES), _SPEC.child(_ATTRIBUTES)
    if name is None:
        return []
    errors = [invalid(path, name, text) for text in dns_subdomain(name)]
    if not name:
        errors = [required(path, "an empty string is disallowed")]
    if "csi" not in spec:
        errors.append(required(_SPEC.child("csi"), f"has to be specified when using {_ATTRIBUTES}"))
    return errors


def _check_affinity(affinity: Object | None) -> list[FieldError]:
    path = _SPEC.child("nodeAffinity", "required")
    if affinity is None:
        return []
    if affinity.get("required") is None:
        return [required(path, "must specify required node constraints")]
    return validate_node_selector(affinity["required"], path)


def _check_volume_update(new: Object, old: Object) -> list[FieldError]:
    new_spec, old_spec = new.get("spec") or {}, old.get("spec") or {}
    before, after = sources_of(old_spec), sources_of(new_spec)
    if "csi" in before and "csi" in after and "controllerExpandSecretRef" not in before["csi"]:
        after["csi"].pop("controllerExpandSecretRef", None)  # it may be added later
    errors = source_errors(new_spec, _SPEC) if before != sources_of(new_spec) else []
    if new_spec.get("persistentVolumeReclaimPolicy") != old_spec.get("persistentVolumeReclaimPolicy"):
        errors.extend(_check_recycling(new_spec))
    if _ATTRIBUTES in old_spec and _ATTRIBUTES not in new_spec:
        errors.append(forbidden(_SPEC.child(_ATTRIBUTES), "update from non-nil value to nil is forbidden"))
    elif new_spec.get(_ATTRIBUTES) != old_spec.get(_ATTRIBUTES):
        errors.extend(_check_attributes(new_spec))
    if before != after:
        errors.append(
            forbidden("spec.persistentvolumesource", "spec.persistentvolumesource is immutable after creation")
        )
    errors.extend(immutable("volumeMode", new_spec.get("volumeMode"), old_spec.get("volumeMode")))
    affinity = new_spec.get("nodeAffinity")
    if affinity != old_spec.get("nodeAffinity"):
        errors.extend(_check_affinity(affinity))
    if old_spec.get("nodeAffinity") not in (None, affinity):
        text = f"{IMMUTABLE}, except for updating from beta label to GA"
        errors.append(invalid("nodeAffinity", affinity, text))
    return errors


def modes_text(modes: list[str] | None) -> str:
    """The abbreviated access modes in a fixed order, such as ``RWO,ROX``."""
    return ",".join(short for mode, short in _MODE_NAMES.items() if mode in (modes or ()))


def _class_of(obj: Object) -> str:
    annotations = obj["metadata"].get("annotations") or {}
    return annotations.get(_CLASS_ANNOTATION) or (obj.get("spec") or {}).get("storageClassName") or ""


def _phase(obj: Object) -> str:
    if obj["metadata"].get("deletionTimestamp"):
        return "Terminating"
    return (obj.get("status") or {}).get("phase") or ""


def _shown(amount: Any) -> str:
    try:
        return canonical(str(amount)) if amount is not None else "0"
    except QuantityError:
        return str(amount)


def _volume_row(obj: Object, now: float) -> list[Any]:
    spec, status = obj.get("spec") or {}, obj.get("status") or {}
    claim = spec.get("claimRef")
    return [
        name_of(obj),
        _shown((spec.get("capacity") or {}).get("storage")),
        modes_text(spec.get("accessModes")),
        spec.get("persistentVolumeReclaimPolicy") or "",
        _phase(obj),
        f"{claim.get('namespace', '')}/{claim.get('name', '')}" if claim else "",
        _class_of(obj),
        spec.get("volumeAttributesClassName") or UNSET,
        status.get("reason") or "",
        age_of(obj, now),
        spec.get("volumeMode") or UNSET,
    ]


def _claim_row(obj: Object, now: float) -> list[Any]:
    spec, status = obj.get("spec") or {}, obj.get("status") or {}
    bound = bool(spec.get("volumeName"))
    return [
        name_of(obj),
        _phase(obj),
        spec.get("volumeName") or "",
        _shown((status.get("capacity") or {}).get("storage")) if bound else "",
        modes_text(status.get("accessModes")) if bound else "",
        _class_of(obj),
        spec.get("volumeAttributesClassName") or UNSET,
        age_of(obj, now),
        spec.get("volumeMode") or UNSET,
    ]


RULES = (
    Rules(
        group="",
        kind="PersistentVolume",
        namespaced=False,
        has_status=True,
        initial_status=lambda _obj: {"phase": "Pending"},
        default=default_volume,
        complete=_complete_phase,
        warn=volume_warnings,
        check=_check_volume,
        check_new=_check_new_volume,
        check_update=_check_volume_update,
        columns=columns(
            "Name",
            "Capacity",
            "Access Modes",
            "Reclaim Policy",
            "Status",
            "Claim",
            "StorageClass",
            "VolumeAttributesClass",
            "Reason",
            "Age",
            "VolumeMode*",
        ),
        row=_volume_row,
    ),
    Rules(
        group="",
        kind="PersistentVolumeClaim",
        has_status=True,
        initial_status=lambda _obj: {"phase": "Pending"},
        default=default_claim,
        create=_normalize_data_source,
        update=lambda new, _old: _normalize_data_source(new),
        complete=_complete_phase,
        warn=claim_warnings,
        check=_check_claim,
        check_new=lambda obj: check_data_sources(obj.get("spec") or {}, _SPEC),
        check_update=_check_claim_update,
        check_status=_check_claim_status,
        columns=columns(
            "Name",
            "Status",
            "Volume",
            "Capacity",
            "Access Modes",
            "StorageClass",
            "VolumeAttributesClass",
            "Age",
            "VolumeMode*",
        ),
        row=_claim_row,
    ),
)
