"""Defaults, validation and table columns of PersistentVolume and PersistentVolumeClaim."""

from collections.abc import Iterator
from posixpath import normpath
from typing import Any

from orchestrator.api.codec.zeros import fill_status_zero_values
from orchestrator.api.groups.core.claim_validation import (
    validate_access_modes,
    validate_claim_spec,
    validate_data_sources,
)
from orchestrator.api.groups.core.persistent_sources import (
    copy_defaulted_sources,
    validate_iscsi_interface,
    validate_mount_annotation,
    validate_volume_source,
)
from orchestrator.api.groups.core.persistent_warnings import claim_warnings, volume_warnings
from orchestrator.api.groups.core.resource_names import is_native
from orchestrator.api.pod.defaults import canonicalize_quantities, default_claim_spec
from orchestrator.api.pod.placement_validation import validate_node_selector
from orchestrator.api.ratcheting import ratchet
from orchestrator.api.strategy import Rules, setdefault
from orchestrator.api.table_cells import UNSET, format_object_age, name_of, parse_columns
from orchestrator.apimachinery.differences import format_refused_changes
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import (
    IMMUTABLE,
    FieldError,
    Path,
    forbidden,
    invalid,
    not_supported,
    required,
    validate_immutable,
)
from orchestrator.apimachinery.names import check_dns_subdomain, check_label_key
from orchestrator.apimachinery.quantity import Quantity, QuantityError, canonical_quantity, compare_quantities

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
    spec.update(copy_defaulted_sources(spec))
    canonicalize_quantities(spec.get("capacity"))


def default_claim(obj: Object) -> None:
    default_claim_spec(obj.setdefault("spec", {}))
    for key in _DATA_SOURCES:
        if key in obj["spec"]:
            obj["spec"][key].setdefault("apiGroup", None)


def _normalize_data_source(obj: Object, old: Object | None = None) -> None:
    """Copies ``dataSource`` to its successor ``dataSourceRef``, or back, if only one of them is set. This follows the
    tracking of fields, so the copy has no manager."""
    spec = obj["spec"]
    if (spec.get("dataSourceRef") or {}).get("namespace"):
        return  # ``dataSource`` cannot refer to another namespace.
    is_new_source = "dataSource" in spec and (old is None or old["spec"].keys().isdisjoint(_DATA_SOURCES))
    if is_new_source and "dataSourceRef" not in spec and not _is_claim_or_snapshot(spec["dataSource"]):
        del spec["dataSource"]  # Alone, ``dataSource`` may name only a claim or a VolumeSnapshot.
    source, reference = spec.get("dataSource"), spec.get("dataSourceRef")
    if source is not None and reference is None:
        spec["dataSourceRef"] = dict(source)
    elif reference is not None and source is None:
        spec["dataSource"] = {key: value for key, value in reference.items() if key != "namespace"}


def _is_claim_or_snapshot(source: Object) -> bool:
    kind, group = source.get("kind"), source.get("apiGroup") or ""
    return (kind, group) in (("PersistentVolumeClaim", ""), ("VolumeSnapshot", "snapshot.storage.k8s.io"))


def _validate_claim(obj: Object) -> list[FieldError]:
    return validate_claim_spec(obj.get("spec") or {}, _SPEC)


def _validate_claim_update(new: Object, old: Object) -> list[FieldError]:
    """Only the size and the attributes class of a bound claim may change. Volume and storage class may be set once."""
    new_spec, old_spec, status = new.get("spec") or {}, old.get("spec") or {}, new.get("status") or {}
    bound = status.get("phase") == "Bound"
    new_immutable, old_immutable = (
        _extract_immutable_fields(new_spec, bound),
        _extract_immutable_fields(old_spec, bound),
    )
    if not old_immutable.get("volumeName"):
        old_immutable["volumeName"] = new_immutable.get("volumeName")
    if old_immutable.get("storageClassName") is None:
        old_immutable["storageClassName"] = new_immutable.get("storageClassName")
    gains_source = "dataSourceRef" in new_spec and old_spec.keys().isdisjoint(_DATA_SOURCES)
    errors = validate_data_sources(new_spec, _SPEC) if gains_source else []
    # These are pointers in Go, where an empty value differs from none.
    differs = any(new_immutable.get(key) != old_immutable.get(key) for key in ("selector", _ATTRIBUTES))
    if gains_source or differs or _drop_empty_values(new_immutable) != _drop_empty_values(old_immutable):
        text = (
            "spec is immutable after creation except resources.requests and volumeAttributesClassName for bound claims"
        )
        errors.append(forbidden("spec", text + format_refused_changes(old_immutable, new_immutable, _SPEC)))
    capacity = (status.get("capacity") or {}).get("storage") or "0"
    if (
        compare_quantities(_get_requested_storage(new_spec), _get_requested_storage(old_spec)) < 0
        and compare_quantities(_get_requested_storage(new_spec), capacity) <= 0
    ):
        text = "field can not be less than status.capacity"
        errors.append(forbidden("spec.resources.requests.storage", text))
    errors.extend(validate_immutable("volumeMode", new_spec.get("volumeMode"), old_spec.get("volumeMode")))
    return errors + _validate_claim_class_update(new, old)


def _validate_claim_class_update(new: Object, old: Object) -> list[FieldError]:
    """Validates changes to a claim's classes. The storage class annotation may only be replaced by the field, and an
    attributes class in effect cannot be removed."""
    spec, before, errors = new.get("spec") or {}, old.get("spec") or {}, []
    new_class, old_class = (
        (claim["metadata"].get("annotations") or {}).get(_CLASS_ANNOTATION) or "" for claim in (new, old)
    )
    moved = not new_class and "storageClassName" not in before and spec.get("storageClassName") == old_class
    if new_class != old_class and not moved:
        errors.append(invalid(f"metadata.annotations.{_CLASS_ANNOTATION}", new_class, IMMUTABLE))
    attributes_class, in_effect = spec.get(_ATTRIBUTES), "currentVolumeAttributesClassName" in (old.get("status") or ())
    if in_effect and not attributes_class and attributes_class != before.get(_ATTRIBUTES):
        value = "nil" if attributes_class is None else "empty string"
        text = f"update to {value} is forbidden when status.currentVolumeAttributesClassName is not nil"
        errors.append(forbidden(_SPEC.child(_ATTRIBUTES), text))
    return errors


def _fill_status_defaults(obj: Object) -> None:
    status = obj.setdefault("status", {})
    setdefault(status, "phase", "Pending")
    fill_status_zero_values("v1", obj.get("kind") or "PersistentVolumeClaim", status)


def _validate_status_amounts(status: Object, key: str) -> Iterator[FieldError]:
    for name, amount in (status.get(key) or {}).items():
        if compare_quantities(amount, "0") < 0:
            yield invalid(
                Path("status", key).key(name), Quantity.parse(amount).value(), "must be a valid resource quantity"
            )


def _validate_claim_status(new: Object, old: Object) -> list[FieldError]:
    status, path = new.get("status") or {}, Path("status")
    errors = list(_validate_status_amounts(status, "capacity"))
    errors += ratchet(_validate_status_amounts(status, "allocatedResources"))
    for key in ("allocatedResourceStatuses", "allocatedResources"):
        for name in status.get(key) or ():
            if texts := check_label_key(name):
                errors.extend(invalid(path.child(key), name, text) for text in texts)
            elif name != "storage" and is_native(name):
                errors.append(not_supported(path.child(key), name, ("storage",)))
    for name, state in (status.get("allocatedResourceStatuses") or {}).items():
        if state not in _RESIZES:
            errors.append(not_supported(path.child("allocatedResourceStatuses"), name, _RESIZES))
    return errors


def _drop_empty_values(fields: Object) -> Object:
    """A copy of ``fields`` without the empty values."""
    return {key: value for key, value in fields.items() if value}


def _get_requested_storage(spec: Object) -> str:
    return str(((spec.get("resources") or {}).get("requests") or {}).get("storage") or "0")


def _extract_immutable_fields(spec: Object, bound: bool) -> Object:
    """The immutable fields of a claim's spec. A bound claim may change its size and its attributes class."""
    copy, resources = dict(spec), dict(spec.get("resources") or {})
    if bound:
        copy.pop("volumeAttributesClassName", None)
        resources["requests"] = {
            key: value for key, value in (resources.get("requests") or {}).items() if key != "storage"
        }
    copy.update({key: _drop_empty_values(spec[key]) for key in _DATA_SOURCES if spec.get(key)})
    copy["resources"] = {key: value for key, value in resources.items() if value}
    return copy


def _validate_volume(obj: Object) -> list[FieldError]:
    spec = obj.get("spec") or {}
    errors = validate_access_modes(spec.get("accessModes") or [], _SPEC.child("accessModes"))
    capacity = spec.get("capacity") or {}
    if not capacity:
        errors.append(required(_SPEC.child("capacity")))
    if list(capacity) != ["storage"]:
        errors.append(not_supported(_SPEC.child("capacity"), capacity or None, ("storage",)))
    for name, amount in capacity.items():
        path = _SPEC.child("capacity").key(name)
        if compare_quantities(amount, "0") < 0:
            errors.append(invalid(path, Quantity.parse(amount).value(), "must be a valid resource quantity"))
        if compare_quantities(amount, "0") <= 0:
            errors.append(invalid(path, str(amount), "must be greater than zero"))
    policy = spec.get("persistentVolumeReclaimPolicy")
    if policy not in _RECLAIM:
        errors.append(not_supported(_SPEC.child("persistentVolumeReclaimPolicy"), policy, _RECLAIM))
    errors.extend(_validate_volume_usage(spec))
    return errors


def _validate_volume_usage(spec: Object) -> list[FieldError]:
    """Validates where and how the volume can be used."""
    errors: list[FieldError] = []
    if next(iter(copy_defaulted_sources(spec)), "") == "local" and "nodeAffinity" not in spec:
        errors.append(required(_SPEC.child("nodeAffinity"), "Local volume requires node affinity"))
    name = spec.get("storageClassName")
    if name:
        errors.extend(invalid(_SPEC.child("storageClassName"), name, text) for text in check_dns_subdomain(name))
    if spec.get("volumeMode") not in (None, "Block", "Filesystem"):
        errors.append(not_supported(_SPEC.child("volumeMode"), spec["volumeMode"], ("Block", "Filesystem")))
    return errors


def _validate_new_volume(obj: Object) -> list[FieldError]:
    """Source and node affinity are immutable, so they are validated once: a volume that an earlier release accepted
    can still bind."""
    spec = obj.get("spec") or {}
    errors = _validate_node_affinity(spec.get("nodeAffinity")) + validate_volume_source(spec, _SPEC)
    errors += validate_iscsi_interface(spec, name_of(obj), _SPEC.child("iscsi", "targetportal"))
    errors += validate_mount_annotation(obj)
    return errors + _validate_recycle_policy(spec) + _validate_attributes_class(spec)


def _validate_recycle_policy(spec: Object) -> list[FieldError]:
    folder = (spec.get("hostPath") or {}).get("path") or ""
    is_root = folder.startswith("/") and not normpath(folder).strip("/")
    if is_root and spec.get("persistentVolumeReclaimPolicy") == "Recycle":
        return [forbidden("spec.persistentVolumeReclaimPolicy", "may not be 'recycle' for a hostPath mount of '/'")]
    return []


def _validate_attributes_class(spec: Object) -> list[FieldError]:
    name, path = spec.get(_ATTRIBUTES), _SPEC.child(_ATTRIBUTES)
    if name is None:
        return []
    errors = [invalid(path, name, text) for text in check_dns_subdomain(name)]
    if not name:
        errors = [required(path, "an empty string is disallowed")]
    if "csi" not in spec:
        errors.append(required(_SPEC.child("csi"), f"has to be specified when using {_ATTRIBUTES}"))
    return errors


def _validate_node_affinity(affinity: Object | None) -> list[FieldError]:
    path = _SPEC.child("nodeAffinity", "required")
    if affinity is None:
        return []
    if affinity.get("required") is None:
        return [required(path, "must specify required node constraints")]
    return validate_node_selector(affinity["required"], path)


def _validate_volume_update(new: Object, old: Object) -> list[FieldError]:
    new_spec, old_spec = new.get("spec") or {}, old.get("spec") or {}
    before, after = copy_defaulted_sources(old_spec), copy_defaulted_sources(new_spec)
    if "csi" in before and "csi" in after and "controllerExpandSecretRef" not in before["csi"]:
        after["csi"].pop("controllerExpandSecretRef", None)  # it may be added later
    errors = validate_volume_source(new_spec, _SPEC) if before != copy_defaulted_sources(new_spec) else []
    errors += validate_mount_annotation(new)
    if new_spec.get("persistentVolumeReclaimPolicy") != old_spec.get("persistentVolumeReclaimPolicy"):
        errors.extend(_validate_recycle_policy(new_spec))
    if _ATTRIBUTES in old_spec and _ATTRIBUTES not in new_spec:
        errors.append(forbidden(_SPEC.child(_ATTRIBUTES), "update from non-nil value to nil is forbidden"))
    elif new_spec.get(_ATTRIBUTES) != old_spec.get(_ATTRIBUTES):
        errors.extend(_validate_attributes_class(new_spec))
    if before != after:
        text = "spec.persistentvolumesource is immutable after creation"
        errors.append(forbidden("spec.persistentvolumesource", text + format_refused_changes(before, after, _SPEC)))
    errors.extend(validate_immutable("volumeMode", new_spec.get("volumeMode"), old_spec.get("volumeMode")))
    affinity = new_spec.get("nodeAffinity")
    if affinity != old_spec.get("nodeAffinity"):
        errors.extend(_validate_node_affinity(affinity))
    if old_spec.get("nodeAffinity") not in (None, affinity):
        text = f"{IMMUTABLE}, except for updating from beta label to GA"
        errors.append(invalid("nodeAffinity", affinity, text))
    return errors


def format_access_modes(modes: list[str] | None) -> str:
    """The abbreviated access modes in a fixed order, such as ``RWO,ROX``."""
    return ",".join(short for mode, short in _MODE_NAMES.items() if mode in (modes or ()))


def _get_storage_class(obj: Object) -> str:
    annotations = obj["metadata"].get("annotations") or {}
    return annotations.get(_CLASS_ANNOTATION) or (obj.get("spec") or {}).get("storageClassName") or ""


def _format_phase(obj: Object) -> str:
    if obj["metadata"].get("deletionTimestamp"):
        return "Terminating"
    return (obj.get("status") or {}).get("phase") or ""


def _format_quantity(amount: Any) -> str:
    try:
        return canonical_quantity(str(amount)) if amount is not None else "0"
    except QuantityError:
        return str(amount)


def _build_volume_row(obj: Object, now: float) -> list[Any]:
    spec, status = obj.get("spec") or {}, obj.get("status") or {}
    claim = spec.get("claimRef")
    return [
        name_of(obj),
        _format_quantity((spec.get("capacity") or {}).get("storage")),
        format_access_modes(spec.get("accessModes")),
        spec.get("persistentVolumeReclaimPolicy") or "",
        _format_phase(obj),
        f"{claim.get('namespace', '')}/{claim.get('name', '')}" if claim else "",
        _get_storage_class(obj),
        spec.get("volumeAttributesClassName") or UNSET,
        status.get("reason") or "",
        format_object_age(obj, now),
        spec.get("volumeMode") or UNSET,
    ]


def _build_claim_row(obj: Object, now: float) -> list[Any]:
    spec, status = obj.get("spec") or {}, obj.get("status") or {}
    bound = bool(spec.get("volumeName"))
    return [
        name_of(obj),
        _format_phase(obj),
        spec.get("volumeName") or "",
        _format_quantity((status.get("capacity") or {}).get("storage")) if bound else "",
        format_access_modes(status.get("accessModes")) if bound else "",
        _get_storage_class(obj),
        spec.get("volumeAttributesClassName") or UNSET,
        format_object_age(obj, now),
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
        fill_status=_fill_status_defaults,
        warn=volume_warnings,
        check=_validate_volume,
        check_new=_validate_new_volume,
        check_update=_validate_volume_update,
        columns=parse_columns(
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
        row=_build_volume_row,
    ),
    Rules(
        group="",
        kind="PersistentVolumeClaim",
        has_status=True,
        initial_status=lambda _obj: {"phase": "Pending"},
        default=default_claim,
        on_create=_normalize_data_source,
        on_update=_normalize_data_source,
        fill_status=_fill_status_defaults,
        warn=claim_warnings,
        check=_validate_claim,
        check_new=lambda obj: validate_data_sources(obj.get("spec") or {}, _SPEC),
        check_update=_validate_claim_update,
        check_status=_validate_claim_status,
        columns=parse_columns(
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
        row=_build_claim_row,
    ),
)
