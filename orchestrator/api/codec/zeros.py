"""Zero values that Go writes for unset fields: non-pointer structs, and fields without ``omitempty``.

Clients with strict models need them: ``currentMetrics: null``, ``disruptionsAllowed: 0``, ``loadBalancer: {}``.
"""

from functools import cache
from typing import Any

from orchestrator.api.schema import Field, Type, load_schema
from orchestrator.apimachinery.copying import deep_copy
from orchestrator.apimachinery.encoded import Object

_SCALARS: dict[str, Any] = {"string": "", "boolean": False, "int32": 0, "int64": 0, "number": 0, "quantity": "0"}
_METADATA = "metadata"


def fill_zero_values(obj: Object, type: Type) -> None:
    """Adds the zero values that Go would write to ``obj``, in place and at every depth."""
    for name, zero in _list_zero_fields(type):
        if name not in obj:
            obj[name] = deep_copy(zero)
    for name, child in _list_nested_fields(type):
        value = obj.get(name)
        if value is None:
            continue
        if child.kind == "object":
            if isinstance(value, dict):
                fill_zero_values(value, child)
        elif child.items is not None and child.items.kind == "object":
            for item in value.values() if child.kind == "map" else value:
                if isinstance(item, dict):
                    fill_zero_values(item, child.items)


def fill_object_zero_values(obj: Object) -> None:
    """Adds zero values to a whole object, by its apiVersion and kind."""
    group, _, version = obj["apiVersion"].rpartition("/")
    fill_zero_values(obj, load_schema().type(group, version, obj["kind"]))


@cache
def _find_status_field(api_version: str, kind: str) -> Field | None:
    group, _, version = api_version.rpartition("/")
    if not load_schema().has_type(group, version, kind):
        return None
    return load_schema().type(group, version, kind).fields.get("status")


def build_zero_status(obj: Object) -> Object | None:
    """The status that Go writes for a new object; None if it writes none."""
    field = _find_status_field(obj["apiVersion"], obj["kind"])
    if field is None or field.pointer or field.type.kind != "object":
        return None
    status: Object = deep_copy(_build_zero_object(field.type))
    return status


def fill_status_zero_values(api_version: str, kind: str, status: Object) -> None:
    """Adds the zero values that Go would write to a status, in place."""
    field = _find_status_field(api_version, kind)
    if field is not None and field.type.kind == "object":
        fill_zero_values(status, field.type)


@cache
def _list_zero_fields(type: Type) -> tuple[tuple[str, Any], ...]:
    return tuple(
        (name, _build_field_zero(field))
        for name, field in type.fields.items()
        if name != _METADATA and _is_always_written(field)
    )


@cache
def _list_nested_fields(type: Type) -> tuple[tuple[str, Type], ...]:
    """The fields that can contain objects."""
    result: list[tuple[str, Type]] = []
    for name, field in type.fields.items():
        inner = field.type if field.type.kind == "object" else field.type.items
        if name != _METADATA and inner is not None and inner.kind == "object" and inner.fields:
            result.append((name, field.type))
    return tuple(result)


def _is_always_written(field: Field) -> bool:
    if field.type.kind == "object" and not field.pointer:
        return bool(field.type.fields)
    if field.type.kind in ("time", "micro_time") and not field.pointer:
        return True
    return not field.omit_empty


def _build_field_zero(field: Field) -> Any:
    if field.pointer or field.type.kind in ("time", "micro_time"):
        return None
    return _build_zero_object(field.type) if field.type.kind == "object" else _SCALARS.get(field.type.kind)


def _build_zero_object(type: Type) -> Object:
    return {name: deep_copy(zero) for name, zero in _list_zero_fields(type)}
