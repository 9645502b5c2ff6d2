"""The types of custom resources, from their OpenAPI schema, and their values as expressions see them.

Source: ``apiserver/pkg/cel/common/schemas.go`` in kubernetes/kubernetes.
"""

import base64
import re
from collections.abc import Callable, Mapping
from typing import Any

import msgspec

from orchestrator.api.cel.library.times import parse_date, parse_duration, parse_timestamp
from orchestrator.api.cel.names import escape_field_name
from orchestrator.api.cel.types import (
    BOOL,
    BYTES,
    DOUBLE,
    DURATION,
    DYN,
    INT,
    STRING,
    TIMESTAMP,
    Type,
    list_of,
    map_of,
    object_type,
)
from orchestrator.api.cel.values import NANO, AssociativeList, Duration
from orchestrator.apimachinery.encoded import Object

MAX_REQUEST_BYTES = 3 * 1024 * 1024
MAX_NAME = 253
_TEXT = {"type": "string"}
_FORMATS = {
    "byte": (BYTES, 2, MAX_REQUEST_BYTES - 2),
    "duration": (DURATION, 3, 32),
    "date": (TIMESTAMP, 12, 12),
    "date-time": (TIMESTAMP, 21, 32),
}
"""For each string format: its CEL type, its minimum size in JSON and its maximum length."""
_SCALARS = {"boolean": (BOOL, 4), "number": (DOUBLE, 1), "integer": (INT, 1)}


class DeclaredType(msgspec.Struct, eq=False):
    """A type with the limits of its values."""

    type: Type
    min_json_bytes: int
    """The minimum size of a value in JSON, in bytes."""
    max_length: int = 0
    """The greatest length of a string, list or map."""
    item: DeclaredType | None = None
    key: DeclaredType | None = None
    fields: dict[str, DeclaredType] = {}
    """The types of the fields, by the fields' names in expressions."""

    def find_at_path(self, path: tuple[str, ...]) -> DeclaredType | None:
        """The declared type of the nested value at the path ``path``, whose first part is the variable's name."""
        if not path:
            return None
        current: DeclaredType | None = self
        for name in path[1:]:
            assert current is not None
            if name in ("@items", "@values"):
                current = current.item
            elif name == "@keys":
                current = current.key
            else:
                current = current.fields.get(name)
            if current is None:
                return None
        return current

    def collect_object_types(self) -> dict[str, Mapping[str, Type]]:
        """The fields of each object type nested in this type, itself included, by the type's name."""
        object_types: dict[str, Mapping[str, Type]] = {}
        if self.type.kind == "object":
            object_types[self.type.name] = {name: field.type for name, field in self.fields.items()}
        for child in (self.item, *self.fields.values()):
            if child is not None:
                object_types |= child.collect_object_types()
        return object_types


def declare_schema_type(schema: Object, name: str = "selfType", *, root: bool = False) -> DeclaredType | None:
    """The CEL type of a schema, with its size limits; None for data that expressions cannot access.

    ``root`` says that the schema describes a whole resource.
    """
    length = schema.get("maxLength")
    if schema.get("x-kubernetes-int-or-string"):
        return DeclaredType(DYN, 1, max(length, 0) * 4 if length is not None else MAX_REQUEST_BYTES - 2)
    if root:
        schema = add_metadata_fields(schema)
    kind = schema.get("type")
    if kind == "array":
        return _declare_array(schema, name)
    if kind == "object":
        return _declare_object(schema, name)
    if kind == "string":
        return _declare_string(schema, length)
    if kind in _SCALARS:
        return DeclaredType(*_SCALARS[kind])
    return None


def _declare_string(schema: Object, length: int | None) -> DeclaredType:
    kind = schema.get("format")
    if kind in _FORMATS:
        type, min_bytes, max_length = _FORMATS[kind]
        return DeclaredType(type, min_bytes, max(length, 0) if kind == "byte" and length is not None else max_length)
    if length is not None:
        return DeclaredType(STRING, 2, max(length, 0) * 4)
    if schema.get("enum"):
        return DeclaredType(STRING, 2, max(len(str(choice).encode()) for choice in schema["enum"]))
    return DeclaredType(STRING, 2, MAX_REQUEST_BYTES - 2)


def _declare_nested(schema: Any, name: str) -> DeclaredType | None:
    if not isinstance(schema, dict):
        return None
    return declare_schema_type(schema, name, root=bool(schema.get("x-kubernetes-embedded-resource")))


def _declare_array(schema: Object, name: str) -> DeclaredType | None:
    item = _declare_nested(schema.get("items"), f"{name}.@idx")
    if item is None:
        return None
    max_items = schema.get("maxItems")
    count = (MAX_REQUEST_BYTES - 2) // (item.min_json_bytes + 1) if max_items is None else max(max_items, 0)
    return DeclaredType(list_of(item.type), 2, count, item)


def _declare_object(schema: Object, name: str) -> DeclaredType | None:
    if isinstance(schema.get("additionalProperties"), dict):
        item = _declare_nested(schema["additionalProperties"], f"{name}.@elem")
        if item is None:
            return None
        max_properties = schema.get("maxProperties")
        count = (
            (MAX_REQUEST_BYTES - 2) // (item.min_json_bytes + 6) if max_properties is None else max(max_properties, 0)
        )
        return DeclaredType(map_of(STRING, item.type), 2, count, item, DeclaredType(STRING, 2))
    fields, min_bytes, required = {}, 2, set(schema.get("required") or ())
    for field, field_schema in (schema.get("properties") or {}).items():
        escaped_name = escape_field_name(field)
        field_type = _declare_nested(field_schema, f"{name}.{escaped_name}")
        if field_type is None:
            continue
        if escaped_name:
            fields[escaped_name] = field_type
        if field in required and field_schema.get("default") is None:
            min_bytes += len(field.encode()) + field_type.min_json_bytes + 4
    return DeclaredType(object_type(name), min_bytes, fields=fields)


def add_metadata_fields(schema: Object) -> Object:
    """A resource's schema plus ``kind``, ``apiVersion``, ``metadata.name`` and ``metadata.generateName``."""
    properties = schema.get("properties") or {}
    metadata = (properties.get("metadata") or {}).get("properties") or {}
    standard_fields = [
        properties.get("kind"),
        properties.get("apiVersion"),
        metadata.get("name"),
        metadata.get("generateName"),
    ]
    if all(field is not None and field.get("type") == "string" for field in standard_fields):
        return schema
    names = {
        name: _TEXT | {"maxLength": min(max_length, (metadata.get(name) or {}).get("maxLength", max_length))}
        for name, max_length in (("name", MAX_NAME), ("generateName", MAX_NAME - 1))
    }
    added = {"kind": _TEXT, "apiVersion": _TEXT, "metadata": {"type": "object", "properties": names}}
    return {**schema, "properties": {**properties, **added}}


ValueConverter = Callable[[Any], Any]


def make_value_converter(schema: Object, *, exact: bool) -> ValueConverter | None:
    """A function that converts JSON to the values of expressions; None if no conversion is needed.

    ``exact``: lists are compared or passed on, so that it matters which are sets.
    Values of another type than the schema's stay as they are: an old object may have been valid by an older schema.
    """
    if schema.get("x-kubernetes-int-or-string"):
        return None
    kind = schema.get("type")
    if kind == "number":
        return _convert_number
    if kind == "string":
        return _STRING_CONVERTERS.get(schema.get("format") or "")
    if kind == "array" and isinstance(schema.get("items"), dict):
        return _make_list_converter(schema, exact)
    if kind != "object":
        return None
    rest = schema.get("additionalProperties")
    return _make_map_converter(rest, exact) if isinstance(rest, dict) else _make_object_converter(schema, exact)


def _convert_number(value: Any) -> Any:
    try:
        return float(value) if type(value) is int else value
    except OverflowError:
        return value


def _make_list_converter(schema: Object, exact: bool) -> ValueConverter | None:
    convert_item = make_value_converter(schema["items"], exact=exact)
    if exact and schema.get("x-kubernetes-list-type") in ("map", "set"):
        keys = tuple(schema.get("x-kubernetes-list-map-keys") or ())
        return _restrict_to_class(
            list, lambda value: AssociativeList(value if convert_item is None else list(map(convert_item, value)), keys)
        )
    return None if convert_item is None else _restrict_to_class(list, lambda value: list(map(convert_item, value)))


def _make_map_converter(value_schema: Object, exact: bool) -> ValueConverter | None:
    convert_item = make_value_converter(value_schema, exact=exact)
    return (
        None
        if convert_item is None
        else _restrict_to_class(dict, lambda value: {name: convert_item(item) for name, item in value.items()})
    )


def _make_object_converter(schema: Object, exact: bool) -> ValueConverter | None:
    candidates = {
        name: make_value_converter(field_schema, exact=exact)
        for name, field_schema in (schema.get("properties") or {}).items()
    }
    converters = {name: converter for name, converter in candidates.items() if converter is not None}
    if not converters:
        return None
    return _restrict_to_class(
        dict,
        lambda value: {name: converters[name](item) if name in converters else item for name, item in value.items()},
    )


def _restrict_to_class(kind: type, convert: ValueConverter) -> ValueConverter:
    return lambda value: convert(value) if isinstance(value, kind) else value


_NUMBER_AND_UNIT = re.compile(r"(\d+) *(\w+?)s?")
_UNITS = {
    **dict.fromkeys(("w", "week"), 7 * 86400),
    **dict.fromkeys(("d", "day"), 86400),
    **dict.fromkeys(("h", "hr", "hour"), 3600),
    **dict.fromkeys(("m", "min", "minute"), 60),
    **dict.fromkeys(("", "sec", "second"), 1),
}
"""The length in seconds of each unit that the format ``duration`` allows besides Go's units."""


def _parse_openapi_duration(text: str) -> Duration:
    try:
        return parse_duration(text)
    except ValueError:
        match = _NUMBER_AND_UNIT.fullmatch(text)
        if match is None or match[2] not in _UNITS:
            raise
        return Duration(int(match[1]) * _UNITS[match[2]] * NANO)


def _make_string_converter(parse: Callable[[str], Any]) -> ValueConverter:
    def convert(text: Any) -> Any:
        try:
            return parse(text) if isinstance(text, str) else text
        except ValueError:
            return text

    return convert


_STRING_CONVERTERS = {
    "byte": _make_string_converter(base64.b64decode),
    "duration": _make_string_converter(_parse_openapi_duration),
    "date": _make_string_converter(parse_date),
    "date-time": _make_string_converter(parse_timestamp),
}
