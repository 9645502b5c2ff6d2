"""Validation of the files in a volume: their paths and modes, and the items of plain and projected sources."""

from orchestrator.api.pod.field_references import validate_field_reference, validate_resource_reference
from orchestrator.api.pod.security_validation import MAX_ID
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, invalid, required

MAX_MODE = 0o777
FILE_FIELDS = ("metadata.annotations", "metadata.labels", "metadata.name", "metadata.namespace", "metadata.uid")
"""The pod fields that a file in a downward API volume can expose."""


def validate_descending_path(target: str, path: Path) -> list[FieldError]:
    """Validates a relative path that must not contain ``..``."""
    errors = [invalid(path, target, "must be a relative path")] if target.startswith("/") else []
    return errors + validate_no_backsteps(target, path)


def validate_no_backsteps(target: str, path: Path) -> list[FieldError]:
    return [invalid(path, target, "must not contain '..'")] if ".." in target.split("/") else []


def validate_volume_file_path(target: str, path: Path) -> list[FieldError]:
    """Validates the path of a generated file. The names of a volume's own files begin with two dots."""
    errors = validate_descending_path(target, path)
    if target.startswith("..") and not target.startswith("../"):
        errors.append(invalid(path, target, "must not start with '..'"))
    return errors


def validate_mode(parent: Object, field: str, path: Path) -> list[FieldError]:
    mode = parent.get(field)
    if mode is None or 0 <= mode <= MAX_MODE:
        return []
    return [invalid(path.child(field), mode, "must be a number between 0 and 0777 (octal), both inclusive")]


def validate_file_owner(parent: Object, field: str, path: Path) -> list[FieldError]:
    user = parent.get(field)
    if user is None or 0 <= user <= MAX_ID:
        return []
    return [invalid(path.child(field), user, f"must be between 0 and {MAX_ID}, inclusive")]


def validate_file_items(kind: str, source: Object, path: Path) -> list[FieldError]:
    errors: list[FieldError] = []
    for position, item in enumerate(source.get("items") or ()):
        if kind == "downwardAPI":
            errors.extend(_validate_downward_api_file(item, path))
            continue
        place = path.child("items").index(position)
        if not item.get("key"):
            errors.append(required(place.child("key")))
        errors.extend(_validate_path_and_mode(item, place))
    return errors


def validate_required_file_path(target: str | None, path: Path) -> list[FieldError]:
    return validate_volume_file_path(target, path) if target else [required(path)]


def _validate_path_and_mode(item: Object, path: Path) -> list[FieldError]:
    errors = validate_required_file_path(item.get("path"), path.child("path"))
    return errors + validate_mode(item, "mode", path) + validate_file_owner(item, "user", path)


def _validate_downward_api_file(item: Object, path: Path) -> list[FieldError]:
    """Validates a file of the downward API. As upstream, its errors have the path of the volume."""
    errors = _validate_path_and_mode(item, path)
    field, resource = item.get("fieldRef"), item.get("resourceFieldRef")
    if field is not None:
        errors.extend(validate_field_reference(field, path.child("fieldRef"), FILE_FIELDS))
        if resource is not None:
            text = "fieldRef and resourceFieldRef can not be specified simultaneously"
            errors.append(invalid(path, "resource", text))
    elif resource is not None:
        errors.extend(validate_resource_reference(resource, path.child("resourceFieldRef"), in_volume=True))
    else:
        errors.append(required(path, "one of fieldRef and resourceFieldRef is required"))
    return errors
