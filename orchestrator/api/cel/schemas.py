"""The types of custom resources, from their OpenAPI schema, and their values as expressions see them.

Source: ``apiserver/pkg/cel/common/schemas.go`` in kubernetes/kubernetes.
"""

from __future__ import annotations

import base64
import re
from collections.abc import Callable, Mapping
from typing import Any

import msgspec

from orchestrator.api.cel.library.times import parse_date, parse_duration, parse_timestamp
from orchestrator.api.cel.names import escaped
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


class Declared(msgspec.Struct, eq=False):
    """A type with the limits of its values."""

    type: Type
    least: int
    """The minimum size of a value in JSON, in bytes."""
    most: int = 0
    """The greatest length of a string, list or map."""
    item: Declared | None = None
    key: Declared | None = None
    fields: dict[str, Declared] = {}
    """The types of the fields, by the fields' names in expressions."""

    def at(self, place: tuple[str, ...]) -> Declared | None:
        """The declared type of the nested value at the path ``place``, whose first part is the variable's name."""
        if not place:
            return None
        found: Declared | None = self
        for name in place[1:]:
            assert found is not None
            if name in ("@items", "@values"):
                found = found.item
            elif name == "@keys":
                found = found.key
            else:
                found = found.fields.get(name)
            if found is None:
                return None
        return found

    def objects(self) -> dict[str, Mapping[str, Type]]:
        """The fields of each object type nested in this type, itself included, by the type's name."""
        found: dict[str, Mapping[str, Type]] = {}
        if self.type.kind == "object":
            found[self.type.name] = {name: each.type for name, each in self.fields.items()}
        for below in (self.item, *self.fields.values()):
            if below is not None:
                found |= below.objects()
        return found


def declared(schema: Object, name: str = "selfType", *, root: bool = False) -> Declared | None:
    """The CEL type of a schema, with its size limits; None for data that expressions cannot access.

    ``root`` says that the schema describes a whole resource.
    """
    length = schema.get("maxLength")
    if schema.get("x-kubernetes-int-or-string"):
        return Declared(DYN, 1, max(length, 0) * 4 if length is not None else MAX_REQUEST_BYTES - 2)
    if root:
        schema = with_metadata(schema)
    kind = schema.get("type")
    if kind == "array":
        return _array(schema, name)
    if kind == "object":
        return _object(schema, name)
    if kind == "string":
        return _string(schema, length)
    if kind in _SCALARS:
        return Declared(*_SCALARS[kind])
    return None


def _string(schema: Object, length: int | None) -> Declared:
    kind = schema.get("format")
    if kind in _FORMATS:
        type, least, most = _FORMATS[kind]
        return Declared(type, least, max(length, 0) if kind == "byte" and length is not None else most)
    if length is not None:
        return Declared(STRING, 2, max(length, 0) * 4)
    if schema.get("enum"):
        return Declared(STRING, 2, max(len(str(each).encode()) for each in schema["enum"]))
    return Declared(STRING, 2, MAX_REQUEST_BYTES - 2)


def _below(schema: Any, name: str) -> Declared | None:
    if not isinstance(schema, dict):
        return None
    return declared(schema, name, root=bool(schema.get("x-kubernetes-embedded-resource")))


def _array(schema: Object, name: str) -> Declared | None:
    item = _below(schema.get("items"), f"{name}.@idx")
    if item is None:
        return None
    most = schema.get("maxItems")
    count = (MAX_REQUEST_BYTES - 2) // (item.least + 1) if most is None else max(most, 0)
    return Declared(list_of(item.type), 2, count, item)


def _object(schema: Object, name: str) -> Declared | None:
    if isinstance(schema.get("additionalProperties"), dict):
        item = _below(schema["additionalProperties"], f"{name}.@elem")
        if item is None:
            return None
        most = schema.get("maxProperties")
        count = (MAX_REQUEST_BYTES - 2) // (item.least + 6) if most is None else max(most, 0)
        return Declared(map_of(STRING, item.type), 2, count, item, Declared(STRING, 2))
    fields, least, required = {}, 2, set(schema.get("required") or ())
    for field, below in (schema.get("properties") or {}).items():
        spelled = escaped(field)
        made = _below(below, f"{name}.{spelled}")
        if made is None:
            continue
        if spelled:
            fields[spelled] = made
        if field in required and below.get("default") is None:
            least += len(field.encode()) + made.least + 4
    return Declared(object_type(name), least, fields=fields)


def with_metadata(schema: Object) -> Object:
    """A resource's schema plus ``kind``, ``apiVersion``, ``metadata.name`` and ``metadata.generateName``."""
    properties = schema.get("properties") or {}
    metadata = (properties.get("metadata") or {}).get("properties") or {}
    given = [properties.get("kind"), properties.get("apiVersion"), metadata.get("name"), metadata.get("generateName")]
    if all(each is not None and each.get("type") == "string" for each in given):
        return schema
    names = {
        name: _TEXT | {"maxLength": min(most, (metadata.get(name) or {}).get("maxLength", most))}
        for name, most in (("name", MAX_NAME), ("generateName", MAX_NAME - 1))
    }
    known = {"kind": _TEXT, "apiVersion": _TEXT, "metadata": {"type": "object", "properties": names}}
    return {**schema, "properties": {**properties, **known}}


Read = Callable[[Any], Any]


def reader(schema: Object, *, exact: bool) -> Read | None:
    """A function that converts JSON to the values of expressions; None if no conversion is needed.

    ``exact``: lists are compared or passed on, so that it matters which are sets.
    Values of another type than the schema's stay as they are: an old object may have been valid by an older schema.
    """
    if schema.get("x-kubernetes-int-or-string"):
        return None
    kind = schema.get("type")
    if kind == "number":
        return _number
    if kind == "string":
        return _TEXTS.get(schema.get("format") or "")
    if kind == "array" and isinstance(schema.get("items"), dict):
        return _list_reader(schema, exact)
    if kind != "object":
        return None
    rest = schema.get("additionalProperties")
    return _map_reader(rest, exact) if isinstance(rest, dict) else _object_reader(schema, exact)


def _number(value: Any) -> Any:
    try:
        return float(value) if type(value) is int else value
    except OverflowError:
        return value


def _list_reader(schema: Object, exact: bool) -> Read | None:
    each = reader(schema["items"], exact=exact)
    if exact and schema.get("x-kubernetes-list-type") in ("map", "set"):
        keys = tuple(schema.get("x-kubernetes-list-map-keys") or ())
        return _reads(list, lambda value: AssociativeList(value if each is None else list(map(each, value)), keys))
    return None if each is None else _reads(list, lambda value: list(map(each, value)))


def _map_reader(rest: Object, exact: bool) -> Read | None:
    each = reader(rest, exact=exact)
    return None if each is None else _reads(dict, lambda value: {name: each(item) for name, item in value.items()})


def _object_reader(schema: Object, exact: bool) -> Read | None:
    found = {name: reader(below, exact=exact) for name, below in (schema.get("properties") or {}).items()}
    made = {name: each for name, each in found.items() if each is not None}
    if not made:
        return None
    return _reads(
        dict, lambda value: {name: made[name](item) if name in made else item for name, item in value.items()}
    )


def _reads(kind: type, read: Read) -> Read:
    return lambda value: read(value) if isinstance(value, kind) else value


_WORDS = re.compile(r"(\d+) *(\w+?)s?")
_UNITS = {
    **dict.fromkeys(("w", "week"), 7 * 86400),
    **dict.fromkeys(("d", "day"), 86400),
    **dict.fromkeys(("h", "hr", "hour"), 3600),
    **dict.fromkeys(("m", "min", "minute"), 60),
    **dict.fromkeys(("", "sec", "second"), 1),
}
"""The length in seconds of each unit that the format ``duration`` allows besides Go's units."""


def _duration(text: str) -> Duration:
    try:
        return parse_duration(text)
    except ValueError:
        found = _WORDS.fullmatch(text)
        if found is None or found[2] not in _UNITS:
            raise
        return Duration(int(found[1]) * _UNITS[found[2]] * NANO)


def _text_reader(parse: Callable[[str], Any]) -> Read:
    def read(text: Any) -> Any:
        try:
            return parse(text) if isinstance(text, str) else text
        except ValueError:
            return text

    return read


_TEXTS = {
    "byte": _text_reader(base64.b64decode),
    "duration": _text_reader(_duration),
    "date": _text_reader(parse_date),
    "date-time": _text_reader(parse_timestamp),
}
