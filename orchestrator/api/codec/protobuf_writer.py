"""Writes `application/vnd.kubernetes.protobuf`: the inverse of `protobuf`, with the same bytes as Go's gogo encoder.

Non-pointer fields are always written, even if zero. Fields are sorted by number, maps by key. Most fields of a message
are absent, so the writer of a type is generated with code only for the fields that its values have had so far.
"""

import base64
import struct
from collections.abc import Callable
from functools import cache, lru_cache, partial
from typing import Any, Final

import msgspec
import orjson

from orchestrator.api.codec.protobuf import BYTES, FIXED64, MAGIC, VARINT
from orchestrator.api.codec.wire import (
    encode_delimited_field,
    encode_field_header,
    encode_repeated_field,
    encode_string_field,
    encode_varint,
)
from orchestrator.api.schema import Field, Type, load_schema
from orchestrator.apimachinery.bounded_cache import bounded_cache
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quoting import escape_like_go
from orchestrator.apimachinery.timestamps import CACHE_SIZE, parse_time
from orchestrator.version import DEFAULT_MINOR

Writer = Callable[[Any], bytes]
"""Encodes a value in its JSON form. None stands for the zero value."""

_WIRES: Final = {"boolean": VARINT, "int32": VARINT, "int64": VARINT, "number": FIXED64}
_NULLABLE: Final = frozenset({"bytes", "raw", "any"})
"""Kinds whose zero value in Go is nil: an absent value is not written, although the field is no pointer."""
_REUSED_FIELDS: Final = frozenset(
    {"projected", "tolerations", "resources", "ports", "ownerReferences", "livenessProbe", "readinessProbe"}
)
"""Fields whose values are often equal in different objects. Their encodings are cached."""
_MAX_REUSED_VALUES: Final = 1024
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
    return value if isinstance(value, bytes) else _get_message_writer(type).write(value or {})


class _MessageWriter:
    """``write`` encodes a dictionary. It is generated again when a value has a new field, so at most once a field."""

    def __init__(self, type: Type) -> None:
        self._fields = sorted((f for f in (*type.own_fields, *type.inlined) if f.number), key=lambda f: f.number)
        self._unseen = frozenset(field.name for field in self._fields if field.name)
        self.write: Writer = self._extend_and_write

    def _extend_and_write(self, value: Object) -> bytes:
        unseen = self._unseen = self._unseen.difference(value)
        names: dict[str, Any] = {"unseen": unseen, "extend": self._extend_and_write}
        lines, zeros = ["if not unseen.isdisjoint(value): return extend(value)"], b""
        for field in self._fields:
            if field.name in unseen:
                zeros += _encode_absent_field(field)
                continue
            lines += [f"out.append({zeros!r})"] * bool(zeros) + _generate_field(field, names)
            zeros = b""
        write = self.write = _compile_writer(lines + [f"out.append({zeros!r})"] * bool(zeros), names)
        return write(value)


_get_message_writer = cache(_MessageWriter)


@bounded_cache(_MAX_REUSED_VALUES)
def _encode_packed_field(packed: bytes, *, field: Field) -> bytes:
    return _build_field_writer(field)({field.name: msgspec.msgpack.decode(packed)})


@cache
def _build_field_writer(field: Field) -> Writer:
    names: dict[str, Any] = {}
    return _compile_writer(_generate_field(field, names, reuses=False), names)


def _compile_writer(lines: list[str], names: dict[str, Any]) -> Writer:
    """The lines contain text of the schema, but never of a value."""
    names |= {"pack": struct.pack, "varint": encode_varint}
    exec("\n ".join(["def write(value):", "out = []", *lines, "return b''.join(out)"]), names)
    write: Writer = names["write"]
    return write


def _generate_field(field: Field, names: dict[str, Any], *, reuses: bool = True) -> list[str]:
    """The lines that append a field of ``value`` to ``out``. The objects that they need are added to ``names``."""
    type, number = field.type, field.number
    if not field.name:  # JSON flattens embedded structs. A pointer is written only if a field is set.
        names[f"fields{number}"] = frozenset(type.fields)
        condition = f"if not fields{number}.isdisjoint(value): " if field.pointer else ""
        return [f"{condition}item = value; {_generate_item(number, type, names)}"]
    lines = [f"if (item := value.get({field.name!r})) is not None:"]
    if reuses and field.name in _REUSED_FIELDS:
        names |= {"reuse": _encode_packed_field, "to_key": msgspec.msgpack.encode, f"field{number}": field}
        lines.append(f" out.append(reuse(to_key(item), field=field{number}))")
    elif type.kind == "map":
        assert type.items is not None
        assert type.items.kind not in _WIRES, "no map of the API has numbers or booleans"
        lines += [
            " for key, item in sorted(item.items()):",
            f"  key = key.encode(); item = {_generate_content(number, type.items, names)}",
            f"  item = {_generate_header(1, 'key', names)} + key + {_generate_header(2, 'item', names)} + item",
            f"  out += ({_generate_header(number, 'item', names)}, item)",
        ]
    elif type.kind == "list" and not type.wrapped:
        assert type.items is not None
        lines.append(f" for item in item: {_generate_item(number, type.items, names)}")
    else:
        lines.append(f" {_generate_item(number, type, names)}")
    zero = _encode_absent_field(field)
    return [*lines, f"else: out.append({zero!r})"] if zero else lines


def _generate_item(number: int, type: Type, names: dict[str, Any]) -> str:
    """The statements that append ``item`` with its tag."""
    wire = _WIRES.get(type.kind, BYTES)
    if wire == BYTES:
        content = _generate_content(number, type, names)
        return f"item = {content}; out += ({_generate_header(number, 'item', names)}, item)"
    tag = encode_varint(number << 3 | wire)
    if type.kind == "boolean":
        return f"out.append({tag + bytes([1])!r} if item else {tag + bytes([0])!r})"
    content = f"varint((item or 0) & {_UINT64_MASK})" if wire == VARINT else "pack('<d', item or 0)"
    return f"out.append({tag!r} + {content})"


def _generate_header(number: int, variable: str, names: dict[str, Any]) -> str:
    """The expression for the tag and the length of ``variable``."""
    tag = encode_varint(number << 3 | BYTES)
    names[f"headers{number}"] = _list_short_headers(tag)
    return f"(headers{number}[size] if (size := len({variable})) < 0x80 else {tag!r} + varint(size))"


@cache
def _list_short_headers(tag: bytes) -> list[bytes]:
    """The tag with each length that takes one byte."""
    return [tag + encode_varint(size) for size in range(0x80)]


def _generate_content(number: int, type: Type, names: dict[str, Any]) -> str:
    """The expression for the content of the length-delimited ``item``."""
    if type.kind == "string":
        return "item.encode() if item else b''"
    if type.kind == "object":
        names[f"message{number}"] = _get_message_writer(type)
        return f"item if type(item) is bytes else message{number}.write(item or {{}})"
    names[f"write{number}"] = _build_content_writer(type)
    return f"write{number}(item)"


def _encode_absent_field(field: Field) -> bytes:
    if not _is_always_written(field):
        return b""
    type, wire = field.type, _WIRES.get(field.type.kind, BYTES)
    if wire == BYTES:
        return encode_delimited_field(field.number, _build_content_writer(type)(None))
    return encode_varint(field.number << 3 | wire) + bytes(8 if wire == FIXED64 else 1)


def _is_always_written(field: Field) -> bool:
    return bool(field.name) and not field.pointer and field.type.kind not in {"list", "map", *_NULLABLE}


def _build_content_writer(type: Type) -> Writer:
    """The writer for the content of a length-delimited field."""
    match type.kind:
        case "string":
            return lambda item: (item or "").encode()
        case "bytes":
            return lambda item: base64.b64decode(item or "")
        case "quantity":
            return lambda item: _wrap_content((item or "0").encode())
        case "int_or_string":
            return _encode_int_or_string
        case "time" | "micro_time":
            return _encode_timestamp
        case "raw" | "fields" | "json" | "any":
            return lambda item: _wrap_content(escape_like_go(orjson.dumps(item)))
        case "list":
            assert type.items is not None
            write_item = _build_content_writer(type.items)
            return lambda items: encode_repeated_field(1, map(write_item, items or ()))
        case "schema_or_array" | "schema_or_bool" | "schema_or_strings":
            return partial(_encode_schema_union, type=type)
    return partial(encode_message, type=type)


def _wrap_content(content: bytes) -> bytes:
    """The message whose only field is ``content``."""
    return b"\x0a" + encode_varint(len(content)) + content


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
