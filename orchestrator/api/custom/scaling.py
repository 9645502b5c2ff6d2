"""Validates the fields of a custom object that its scale subresource reads. Pure."""

from collections.abc import Iterator
from typing import Any

from orchestrator.api.ratcheting import ratchet
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, invalid
from orchestrator.apimachinery.patch.strategic_patch import format_go_value

MAX_REPLICAS = (1 << 31) - 1
"""A Scale holds its replicas in 32 bits."""
GO_TYPES = {
    str: "string",
    bool: "bool",
    int: "int64",
    float: "float64",
    list: "[]interface {}",
    dict: "map[string]interface {}",
}


def validate_scale_fields(scale: Object, new: Object, old: Object | None) -> Iterator[FieldError]:
    """The errors for replicas that no Scale can hold. A value that does not change is accepted."""
    for path in (scale["specReplicasPath"], scale["statusReplicasPath"]):
        value, unreached = resolved = _resolve_path(new, path)
        if value is None or resolved == _resolve_path(old, path):
            continue
        if unreached:
            yield _build_accessor_error(path, unreached, value, "map[string]interface{}")
        elif not _is_whole_number(value):
            yield _build_accessor_error(path, path, value, "int64")
        elif value < 0:
            yield invalid(path, value, "should be a non-negative integer")
        elif value > MAX_REPLICAS:
            yield invalid(path, value, f"should be less than or equal to {MAX_REPLICAS}")
    if path := scale.get("labelSelectorPath"):
        value, unreached = resolved = _resolve_path(new, path)
        if value is not None and (unreached or not isinstance(value, str)) and resolved != _resolve_path(old, path):
            yield from ratchet(
                [
                    _build_accessor_error(
                        path, unreached or path, value, "map[string]interface{}" if unreached else "string"
                    )
                ]
            )


def _resolve_path(value: Any, path: str) -> tuple[Any, str]:
    """The value at ``path`` and "". A value on the way that is no object comes with the path of the field it lacks."""
    keys = path.removeprefix(".").split(".")
    for depth, key in enumerate(keys, 1):
        if not isinstance(value, dict):
            return value, "." + ".".join(keys[:depth])
        value = value.get(key)
    return value, ""


def _is_whole_number(value: Any) -> bool:
    return type(value) in (int, float) and value % 1 == 0


def _build_accessor_error(path: str, place: str, value: Any, expected: str) -> FieldError:
    actual = f"{format_go_value(value)} is of the type {GO_TYPES.get(type(value), 'string')}"
    return invalid(path, 0, f"{place} accessor error: {actual}, expected {expected}")
