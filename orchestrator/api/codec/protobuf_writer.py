"""Writes `application/vnd.kubernetes.protobuf`: the inverse of `protobuf`, with the same bytes as Go's gogo encoder.

Non-pointer fields are always written, even if zero. Fields are sorted by number, maps by key.
"""

from __future__ import annotations

import base64
import struct
from collections.abc import Iterator
from functools import cache
from typing import Any, Final

import orjson

from orchestrator.api.codec.protobuf import BYTES, FIXED64, MAGIC, VARINT
from orchestrator.api.codec.wire import encode_delimited_field, encode_string_field, encode_varint
from orchestrator.api.schema import Field, Type, load_schema
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.timestamps import parse_time
from orchestrator.version import DEFAULT_MINOR

_WIRES: Final = {"boolean": VARINT, "int32": VARINT, "int64": VARINT, "number": FIXED64}
_NULLABLE: Final = frozenset({"bytes", "raw", "any"})
"""Kinds whose zero value in Go is nil: an absent value is not written, although the field is no pointer."""


def encode(obj: Object, minor: int = DEFAULT_MINOR) -> bytes:
    """Encodes an object in its envelope. Raises KeyError if the schema does not have its kind."""
    api_version, kind = obj.get("apiVersion", ""), obj.get("kind", "")
    group, _, version = api_version.rpartition("/")
    meta = encode_string_field(1, api_version) + encode_string_field(2, kind)
    raw = encode_message(obj, load_schema(minor).type(group, version, kind))
    return (
        MAGIC
        + encode_delimited_field(1, meta)
        + encode_delimited_field(2, raw)
        + encode_string_field(3, "")
        + encode_string_field(4, "")
    )


def encode_message(value: Object, type: Type) -> bytes:
    """Encodes one message without an envelope. Fields without a number in the schema are left out."""
    return b"".join(
        _encode_embedded_struct(value, field) if field.name == "" else _encode_field(value, field)
        for field in _sort_fields_by_number(type)
    )


@cache
def _sort_fields_by_number(type: Type) -> tuple[Field, ...]:
    return tuple(
        sorted((field for field in (*type.own_fields, *type.inlined) if field.number), key=lambda field: field.number)
    )


def _encode_embedded_struct(value: Object, field: Field) -> bytes:
    """Writes an embedded struct, which JSON flattens. Behind a pointer it is written only if a field is set."""
    if field.pointer and value.keys().isdisjoint(field.type.fields):
        return b""
    return encode_delimited_field(field.number, encode_message(value, field.type))


def _encode_field(value: Object, field: Field) -> bytes:
    item, type = value.get(field.name), field.type
    if type.kind == "list" and not type.wrapped:
        assert type.items is not None
        return b"".join(_encode_tagged_value(field.number, element, type.items) for element in item or ())
    if type.kind == "map":
        return b"".join(encode_delimited_field(field.number, pair) for pair in _encode_map_entries(item or {}, type))
    if item is None and (field.pointer or type.wrapped or type.kind in _NULLABLE):
        return b""
    return _encode_tagged_value(field.number, item, type)


def _encode_map_entries(value: Object, type: Type) -> Iterator[bytes]:
    assert type.items is not None
    for key in sorted(value):
        yield encode_string_field(1, key) + _encode_tagged_value(2, value[key], type.items)


def _encode_tagged_value(number: int, item: Any, type: Type) -> bytes:
    wire = _WIRES.get(type.kind, BYTES)
    if wire == VARINT:
        return encode_varint(number << 3) + encode_varint((item or 0) & 0xFFFF_FFFF_FFFF_FFFF)
    if wire == FIXED64:
        return encode_varint(number << 3 | FIXED64) + struct.pack("<d", item or 0)
    return encode_delimited_field(number, _encode_delimited_content(item, type))


def _encode_delimited_content(item: Any, type: Type) -> bytes:
    """The content of a length-delimited field. None stands for the zero value of its kind."""
    match type.kind:
        case "object":
            return encode_message(item or {}, type)
        case "bytes":
            return base64.b64decode(item or "")
        case "quantity":
            return encode_string_field(1, item or "0")
        case "int_or_string":
            is_text = isinstance(item, str)
            number = 0 if is_text else (item or 0) & 0xFFFF_FFFF_FFFF_FFFF
            return (
                b"\x08"
                + encode_varint(is_text)
                + b"\x10"
                + encode_varint(number)
                + encode_string_field(3, item if is_text else "")
            )
        case "time" | "micro_time":
            return _encode_timestamp(item) if item else b""
        case "raw" | "fields" | "json" | "any":
            return encode_delimited_field(1, orjson.dumps(item))
        case "list":
            assert type.items is not None
            return b"".join(_encode_tagged_value(1, element, type.items) for element in item or ())
        case "schema_or_array" | "schema_or_bool" | "schema_or_strings":
            return _encode_schema_union(item, type)
    return (item or "").encode()


def _encode_schema_union(item: Any, type: Type) -> bytes:
    """Writes a JSON schema or one of its short forms."""
    if isinstance(item, bool):
        return b"\x08" + encode_varint(item)
    name = "schema" if isinstance(item, dict) else "property" if type.kind == "schema_or_strings" else "jSONSchemas"
    allows = {"allows": True} if type.kind == "schema_or_bool" else {}
    return encode_message({name: item, **allows}, type)


def _encode_timestamp(stamp: str) -> bytes:
    micros = round(parse_time(stamp) * 1_000_000)
    seconds, micros = divmod(micros, 1_000_000)
    return b"\x08" + encode_varint(seconds & 0xFFFF_FFFF_FFFF_FFFF) + b"\x10" + encode_varint(micros * 1000)
