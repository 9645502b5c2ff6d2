"""Writes `application/vnd.kubernetes.protobuf`: the inverse of `protobuf`, with the same bytes as Go's gogo encoder.

Non-pointer fields are always written, even if zero. Fields are sorted by number, maps by key. Most fields of a message
are absent, so the writer of a type starts from the encoded zero values, and visits only the fields that a value has.
"""

from __future__ import annotations

import base64
import struct
from collections.abc import Callable
from functools import cache, lru_cache, partial
from typing import Any, Final

import orjson

from orchestrator.api.codec.protobuf import BYTES, FIXED64, MAGIC, VARINT
from orchestrator.api.codec.wire import encode_delimited_field, encode_field_header, encode_string_field, encode_varint
from orchestrator.api.schema import Field, Type, load_schema
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quoting import escape_like_go
from orchestrator.apimachinery.timestamps import CACHE_SIZE, parse_time
from orchestrator.version import DEFAULT_MINOR

Writer = Callable[[Any], bytes]
"""Encodes a value in its JSON form. None stands for the zero value."""

_WIRES: Final = {"boolean": VARINT, "int32": VARINT, "int64": VARINT, "number": FIXED64}
_NULLABLE: Final = frozenset({"bytes", "raw", "any"})
"""Kinds whose zero value in Go is nil: an absent value is not written, although the field is no pointer."""
_UINT64_MASK: Final = 0xFFFF_FFFF_FFFF_FFFF


def encode(obj: Object, minor: int = DEFAULT_MINOR) -> bytes:
    """Encodes an object in its envelope. Raises KeyError if the schema does not have its kind."""
    api_version, kind = obj.get("apiVersion", ""), obj.get("kind", "")
    message = encode_message(obj, find_type(api_version, kind, minor))
    start, end = encode_envelope(api_version, kind, len(message))
    return b"".join((start, message, end))


def find_type(api_version: str, kind: str, minor: int) -> Type:
    group, _, version = api_version.rpartition("/")
    return load_schema(minor).type(group, version, kind)


def encode_envelope(api_version: str, kind: str, size: int) -> tuple[bytes, bytes]:
    """What precedes and what follows a message of ``size`` bytes."""
    type_meta = encode_string_field(1, api_version) + encode_string_field(2, kind)
    start = MAGIC + encode_delimited_field(1, type_meta) + encode_field_header(2, size)
    return start, encode_string_field(3, "") + encode_string_field(4, "")


def encode_message(value: Object | bytes | None, type: Type) -> bytes:
    """Encodes one message without an envelope. Fields without a number in the schema are left out.

    ``bytes`` in the place of a message, at any depth, are that message in encoded form.
    """
    return _build_message_writer(type)(value)


@cache
def _build_message_writer(type: Type) -> Writer:
    fields = sorted((field for field in (*type.own_fields, *type.inlined) if field.number), key=lambda f: f.number)
    writers = {field.name: (slot, _build_field_writer(field)) for slot, field in enumerate(fields) if field.name}
    embedded = [(slot, field) for slot, field in enumerate(fields) if not field.name]
    zeros = [writers[field.name][1](None) if _is_always_written(field) else b"" for field in fields]

    def write_message(value: Object | bytes | None) -> bytes:
        if isinstance(value, bytes):
            return value
        pieces, value = zeros[:], value or {}
        for name, item in value.items():
            if item is not None and name in writers:
                slot, write = writers[name]
                pieces[slot] = write(item)
        for slot, field in embedded:  # JSON flattens these structs. A pointer is written only if a field is set.
            if not field.pointer or not value.keys().isdisjoint(field.type.fields):
                pieces[slot] = encode_delimited_field(field.number, encode_message(value, field.type))
        return b"".join(pieces)

    return write_message


def _is_always_written(field: Field) -> bool:
    return bool(field.name) and not field.pointer and field.type.kind not in {"list", "map", *_NULLABLE}


def _build_field_writer(field: Field) -> Writer:
    type, number = field.type, field.number
    if type.kind == "list" and not type.wrapped:
        return _build_list_writer(number, type)
    if type.kind != "map":
        return _build_tagged_writer(number, type)
    assert type.items is not None
    write_key, write_value = _build_tagged_writer(1, Type("string")), _build_tagged_writer(2, type.items)
    return lambda value: b"".join(
        [encode_delimited_field(number, write_key(key) + write_value(value[key])) for key in sorted(value)]
    )


def _build_list_writer(number: int, type: Type) -> Writer:
    assert type.items is not None
    write_item = _build_tagged_writer(number, type.items)
    return lambda items: b"".join(map(write_item, items or ()))


def _build_tagged_writer(number: int, type: Type) -> Writer:
    wire = _WIRES.get(type.kind, BYTES)
    tag = encode_varint(number << 3 | wire)
    if wire == VARINT:
        return lambda item: tag + encode_varint((item or 0) & _UINT64_MASK)
    if wire == FIXED64:
        return lambda item: tag + struct.pack("<d", item or 0)
    headers = _list_short_headers(tag)
    write_content: Writer | None = None

    def write_string(item: str | None) -> bytes:
        size = len(content := (item or "").encode())
        return (headers[size] if size < 0x80 else tag + encode_varint(size)) + content

    def write_delimited(item: Any) -> bytes:
        nonlocal write_content
        if write_content is None:  # Deferred, because types can contain themselves.
            write_content = _build_content_writer(type)
        size = len(content := write_content(item))
        return (headers[size] if size < 0x80 else tag + encode_varint(size)) + content

    return write_string if type.kind == "string" else write_delimited


@cache
def _list_short_headers(tag: bytes) -> list[bytes]:
    """The tag with each length that takes one byte."""
    return [tag + encode_varint(size) for size in range(0x80)]


def _build_content_writer(type: Type) -> Writer:
    """The writer for the content of a length-delimited field."""
    match type.kind:
        case "bytes":
            return lambda item: base64.b64decode(item or "")
        case "quantity":
            return lambda item: encode_string_field(1, item or "0")
        case "int_or_string":
            return _encode_int_or_string
        case "time" | "micro_time":
            return _encode_timestamp
        case "raw" | "fields" | "json" | "any":
            return lambda item: encode_delimited_field(1, escape_like_go(orjson.dumps(item)))
        case "list":
            return _build_list_writer(1, type)
        case "schema_or_array" | "schema_or_bool" | "schema_or_strings":
            return partial(_encode_schema_union, type=type)
    return _build_message_writer(type)


def _encode_int_or_string(item: int | str | None) -> bytes:
    if isinstance(item, str):
        return b"\x08\x01\x10\x00" + encode_string_field(3, item)
    return b"\x08\x00\x10" + encode_varint((item or 0) & _UINT64_MASK) + encode_string_field(3, "")


def _encode_schema_union(item: Any, type: Type) -> bytes:
    """Writes a JSON schema or one of its short forms."""
    if isinstance(item, bool):
        return b"\x08" + encode_varint(item)
    name = "schema" if isinstance(item, dict) else "property" if type.kind == "schema_or_strings" else "jSONSchemas"
    allows = {"allows": True} if type.kind == "schema_or_bool" else {}
    return encode_message({name: item, **allows}, type)


@lru_cache(CACHE_SIZE)
def _encode_timestamp(stamp: str | None) -> bytes:
    if not stamp:
        return b""
    seconds, micros = divmod(round(parse_time(stamp) * 1_000_000), 1_000_000)
    return b"\x08" + encode_varint(seconds & _UINT64_MASK) + b"\x10" + encode_varint(micros * 1000)
