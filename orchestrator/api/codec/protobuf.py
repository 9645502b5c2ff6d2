r"""Reads `application/vnd.kubernetes.protobuf`: an envelope that begins with ``k8s\0``, with one message, as JSON.

The schema gives the field numbers. gogo, Kubernetes' encoder, writes every non-pointer field even if it is zero. Zeros
that Go would leave out of JSON are dropped here, so the result is what the same client would have sent as JSON.
"""

import base64
import struct
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from functools import cache
from typing import Any, Final, Literal

from orchestrator.api.codec.decoding import drops_empty
from orchestrator.api.codec.jsontext import BodyParseError
from orchestrator.api.codec.jsontext import parse_within_limits as parse_json
from orchestrator.api.schema import Field, Type, load_schema
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quantity import QuantityError, canonical_quantity
from orchestrator.apimachinery.quoting import shorten_quotation
from orchestrator.version import DEFAULT_MINOR

MAGIC: Final = b"k8s\x00"
"""The first bytes of every body."""

DEPTH_LIMIT: Final = 100
"""The maximum nesting depth of messages. Only schemas and embedded objects can nest without limit."""

VARINT, FIXED64, BYTES, START_GROUP, END_GROUP, FIXED32 = range(6)
EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)

Cardinality = Literal["one", "many", "map", "inline"]
ValueReader = Callable[[bytes, int, int, int], Any]
"""Reads the value ``data[start:end]``, which is nested ``depth`` messages deep."""
VarintConverter = Callable[[int], Any]
"""Converts the 64 bits of a varint to a JSON value."""


class ProtobufError(ValueError):
    """The body is no valid protobuf message of its kind. The message is for the client."""


class _FieldDecoder:
    """Describes how to decode one field of a message: its JSON name, wire type and reader."""

    __slots__ = ("cardinality", "convert", "name", "omits_empty", "read", "wire", "zero")

    def __init__(self, name: str, type: Type, cardinality: Cardinality, omits_empty: bool) -> None:
        self.name = name
        self.cardinality = cardinality
        self.omits_empty = omits_empty
        self.wire = _WIRES.get(type.kind, BYTES)
        self.convert = _CONVERTS.get(type.kind, _reject_varint)
        self.read: ValueReader = _make_value_reader(type)
        self.zero = type.kind


_MessagePlan = dict[int, _FieldDecoder]


def decode(body: bytes, minor: int = DEFAULT_MINOR) -> Object:
    """Decodes an object in its envelope, and sets kind and apiVersion. Raises `ProtobufError`."""
    try:
        return _decode_envelope(body, 0, len(body), 0, minor)
    except IndexError:
        raise ProtobufError("unexpected EOF") from None
    except (UnicodeDecodeError, OverflowError, QuantityError, BodyParseError, struct.error) as error:
        raise ProtobufError(f"proto: {error}") from None


def decode_message(data: bytes, type: Type) -> Object:
    """Decodes one message without an envelope. Raises `ProtobufError`."""
    try:
        return _decode_fields(data, 0, len(data), _build_message_plan(type), 0)
    except IndexError:
        raise ProtobufError("unexpected EOF") from None
    except (UnicodeDecodeError, OverflowError, QuantityError, BodyParseError, struct.error) as error:
        raise ProtobufError(f"proto: {error}") from None


def _decode_envelope(data: bytes, start: int, end: int, depth: int, minor: int = DEFAULT_MINOR) -> Object:
    if data[start : start + len(MAGIC)] != MAGIC:
        expected = " ".join(map(str, MAGIC))
        raise ProtobufError(f"provided data does not appear to be a protobuf message, expected prefix [{expected}]")
    unknown = _decode_fields(data, start + len(MAGIC), end, _build_envelope_plan(), depth)
    meta = unknown.get("typeMeta", {})
    api_version, kind = meta.get("apiVersion", ""), meta.get("kind", "")
    content, start, end = unknown.get("raw", (b"", 0, 0))
    if unknown.get("contentEncoding"):
        raise ProtobufError(f"content encoding {shorten_quotation(unknown['contentEncoding'])!r} is not supported")
    group, _, version = api_version.rpartition("/")
    if not load_schema(minor).has_type(group, version, kind):
        kind, api_version = shorten_quotation(kind), shorten_quotation(api_version)
        raise ProtobufError(f'no kind "{kind}" is registered for version "{api_version}"')
    content_fields = _decode_fields(
        content, start, end, _build_message_plan(load_schema(minor).type(group, version, kind)), depth
    )
    return {"kind": kind, "apiVersion": api_version, **content_fields}


def _decode_fields(data: bytes, pos: int, end: int, plan: _MessagePlan, depth: int) -> Object:
    if depth > DEPTH_LIMIT:
        raise ProtobufError(f"proto: exceeded max depth of {DEPTH_LIMIT} messages")
    result: Object = {}
    while pos < end:
        key = data[pos]
        pos += 1
        if key > 0x7F:
            key, pos = _read_varint(data, pos - 1, end)
        entry = plan.get(key >> 3)
        wire = key & 7
        if entry is None:
            pos = _skip_field(data, pos, end, key)
            continue
        if wire == BYTES:
            size = data[pos]
            pos += 1
            if size > 0x7F:
                size, pos = _read_varint(data, pos - 1, end)
            stop = pos + size
            if stop > end:
                raise ProtobufError("unexpected EOF")
            if entry.wire != BYTES:
                _decode_packed_numbers(data, pos, stop, entry, result)
            elif entry.cardinality == "one":
                value = entry.read(data, pos, stop, depth + 1)
                if value or not (entry.omits_empty or value is None):
                    result[entry.name] = value
            else:
                _store_field_value(result, entry, entry.read(data, pos, stop, depth + 1))
            pos = stop
        elif wire != entry.wire:
            raise ProtobufError(f"proto: wrong wireType = {wire} for field {entry.name}")
        elif wire == VARINT:
            number, pos = _read_varint(data, pos, end)
            _store_field_value(result, entry, entry.convert(number))
        else:
            _store_field_value(result, entry, struct.unpack_from("<d", data, pos)[0])
            pos += 8
            if pos > end:
                raise ProtobufError("unexpected EOF")
    return result


def _store_field_value(result: Object, entry: _FieldDecoder, value: Any) -> None:
    match entry.cardinality:
        case "one":
            if value or not (entry.omits_empty or value is None):
                result[entry.name] = value
        case "many":
            result.setdefault(entry.name, []).append(value)
        case "map":
            key, item = value
            result.setdefault(entry.name, {})[key] = item
        case "inline":
            result.update(value)


def _decode_packed_numbers(data: bytes, pos: int, end: int, entry: _FieldDecoder, result: Object) -> None:
    """Reads a packed list of numbers. Go does not write them, but every decoder must accept them."""
    if entry.cardinality != "many" or entry.wire != VARINT:
        raise ProtobufError(f"proto: wrong wireType = {BYTES} for field {entry.name}")
    while pos < end:
        number, pos = _read_varint(data, pos, end)
        _store_field_value(result, entry, entry.convert(number))


def _read_varint(data: bytes, pos: int, end: int) -> tuple[int, int]:
    value = shift = 0
    while True:
        byte = data[pos]
        pos += 1
        if pos > end:
            raise ProtobufError("unexpected EOF")
        value |= (byte & 0x7F) << shift
        if byte < 0x80:
            return value & 0xFFFF_FFFF_FFFF_FFFF, pos
        shift += 7
        if shift > 63:
            raise ProtobufError("proto: integer overflow")


def _skip_field(data: bytes, pos: int, end: int, key: int) -> int:
    """Skips a field that is not in the schema. Returns the position after it."""
    wire = key & 7
    if key >> 3 == 0:
        raise ProtobufError(f"proto: illegal tag 0 (wire type {wire})")
    if wire == VARINT:
        pos = _read_varint(data, pos, end)[1]
    elif wire == BYTES:
        size, pos = _read_varint(data, pos, end)
        pos += size
    elif wire in (FIXED64, FIXED32):
        pos += 8 if wire == FIXED64 else 4
    else:
        raise ProtobufError(f"proto: illegal wireType {wire}")
    if pos > end:
        raise ProtobufError("unexpected EOF")
    return pos


@cache
def _build_message_plan(type: Type) -> _MessagePlan:
    """How to read each field, by number. Lookup of nested types is deferred, because types can contain themselves."""
    plan: _MessagePlan = {}
    for field in type.own_fields:
        if field.number:
            plan[field.number] = _build_field_decoder(field)
    for field in type.inlined:
        plan[field.number] = _FieldDecoder(field.name, field.type, "inline", False)
    return plan


def _build_field_decoder(field: Field) -> _FieldDecoder:
    type = field.type
    if type.kind == "list" and not type.wrapped:
        assert type.items is not None
        return _FieldDecoder(field.name, type.items, "many", False)
    if type.kind == "map":
        return _FieldDecoder(field.name, type, "map", False)
    return _FieldDecoder(field.name, type, "one", drops_empty(field))


@cache
def _build_envelope_plan() -> _MessagePlan:
    plan = dict(_build_message_plan(load_schema().get_named_type("io.k8s.apimachinery.pkg.runtime.Unknown")))
    meta = Type("object")
    meta.own_fields = (
        Field("apiVersion", number=1, type=Type("string")),
        Field("kind", number=2, type=Type("string")),
    )
    plan[1] = _FieldDecoder("typeMeta", meta, "one", False)
    plan[2] = _FieldDecoder("raw", Type("bytes"), "one", False)
    plan[2].read = lambda data, start, end, depth: (data, start, end)
    for number, name in ((3, "contentEncoding"), (4, "contentType")):
        plan[number] = _FieldDecoder(name, Type("string"), "one", False)
    return plan


def _make_value_reader(type: Type) -> ValueReader:
    match type.kind:
        case "object":
            return lambda data, start, end, depth: _decode_fields(data, start, end, _build_message_plan(type), depth)
        case "map":
            return _make_map_entry_reader(type)
        case "list":
            items = Type("object")
            items.own_fields = (Field("items", number=1, type=_copy_unwrapped(type)),)
            return lambda data, start, end, depth: _decode_fields(
                data, start, end, _build_message_plan(items), depth
            ).get("items", [])
        case "schema_or_array" | "schema_or_bool" | "schema_or_strings":
            return lambda data, start, end, depth: _unwrap_schema_union(
                _decode_fields(data, start, end, _build_message_plan(type), depth)
            )
    return _READERS.get(type.kind, _reject_unsupported_kind)


def _copy_unwrapped(type: Type) -> Type:
    plain = type.copy()
    plain.wrapped = False
    return plain


def _make_map_entry_reader(type: Type) -> ValueReader:
    assert type.items is not None
    value = _FieldDecoder("value", type.items, "one", False)
    plan = {1: _FieldDecoder("key", Type("string"), "one", False), 2: value}
    zero = _ZEROS.get(type.items.kind, dict)

    def read_entry(data: bytes, start: int, end: int, depth: int) -> tuple[str, Any]:
        pair = _decode_fields(data, start, end, plan, depth)
        return pair.get("key", ""), pair["value"] if "value" in pair else zero()

    return read_entry


def _unwrap_schema_union(message: Object) -> Any:
    """Converts a union message to the alternative that is set: a JSON schema, a list or a boolean."""
    for name in ("jSONSchemas", "property", "schema"):
        if message.get(name) is not None:
            return message[name]
    return message.get("allows")


def _reject_varint(_number: int) -> Any:
    raise ProtobufError("proto: wrong wireType = 0")


def _reject_unsupported_kind(_data: bytes, _start: int, _end: int, _depth: int) -> Any:
    raise ProtobufError("proto: a field of a kind that protobuf does not carry")


def _to_int64(number: int) -> int:
    return number - (1 << 64) if number >> 63 else number


def _to_int32(number: int) -> int:
    number &= 0xFFFF_FFFF
    return number - (1 << 32) if number >> 31 else number


def _read_string(data: bytes, start: int, end: int, _depth: int) -> str:
    return data[start:end].decode()


def _read_bytes(data: bytes, start: int, end: int, _depth: int) -> str:
    return base64.b64encode(data[start:end]).decode()


def _build_scalar_plan(*kinds: tuple[int, str, Any]) -> _MessagePlan:
    return {number: _FieldDecoder(name, Type(kind), "one", False) for number, name, kind in kinds}


def _read_quantity(data: bytes, start: int, end: int, depth: int) -> str:
    text = _decode_fields(data, start, end, _QUANTITY_PLAN, depth).get("string", "")
    return canonical_quantity(text) if text else "0"


def _read_time(data: bytes, start: int, end: int, depth: int) -> str | None:
    """Reads a timestamp as RFC 3339 text; None for an empty message, which means that no time is set."""
    if start == end:
        return None
    timestamp = EPOCH + timedelta(seconds=_decode_fields(data, start, end, _TIME_PLAN, depth).get("seconds", 0))
    return f"{timestamp:%Y-%m-%dT%H:%M:%SZ}".rjust(20, "0")


def _read_micro_time(data: bytes, start: int, end: int, depth: int) -> str | None:
    if start == end:
        return None
    message = _decode_fields(data, start, end, _TIME_PLAN, depth)
    micros = message.get("nanos", 0) // 1000
    timestamp = EPOCH + timedelta(seconds=message.get("seconds", 0), microseconds=micros)
    return f"{timestamp:%Y-%m-%dT%H:%M:%S.%fZ}".rjust(27, "0")


def _read_int_or_string(data: bytes, start: int, end: int, depth: int) -> int | str:
    message = _decode_fields(data, start, end, _INT_OR_STRING_PLAN, depth)
    value: int | str = message.get("strVal", "") if message.get("type") else message.get("intVal", 0)
    return value


def _read_raw_extension(data: bytes, start: int, end: int, depth: int) -> Any:
    """Reads an embedded object that is encoded as JSON or as a protobuf envelope; None if the message is empty."""
    raw = _decode_fields(data, start, end, _RAW_PLAN, depth).get("raw")
    if raw is None:
        return None
    content, start, end = raw
    if content[start : start + len(MAGIC)] == MAGIC:
        return _decode_envelope(content, start, end, depth)
    return parse_json(content[start:end]) if end > start else None


_CONVERTS: Final[dict[str, VarintConverter]] = {"boolean": bool, "int32": _to_int32, "int64": _to_int64}
_WIRES: Final = {"boolean": VARINT, "int32": VARINT, "int64": VARINT, "number": FIXED64}
_READERS: Final[dict[str, ValueReader]] = {
    "string": _read_string,
    "bytes": _read_bytes,
    "quantity": _read_quantity,
    "time": _read_time,
    "micro_time": _read_micro_time,
    "int_or_string": _read_int_or_string,
    "raw": _read_raw_extension,
    "fields": _read_raw_extension,
    "json": _read_raw_extension,
}
_ZEROS: Final[dict[str, Callable[[], Any]]] = {
    "string": str,
    "bytes": str,
    "boolean": bool,
    "int32": int,
    "int64": int,
    "number": int,
    "int_or_string": int,
    "quantity": lambda: "0",
    "list": list,
}
_QUANTITY_PLAN: Final = _build_scalar_plan((1, "string", "string"))
_TIME_PLAN: Final = _build_scalar_plan((1, "seconds", "int64"), (2, "nanos", "int32"))
_INT_OR_STRING_PLAN: Final = _build_scalar_plan((1, "type", "int64"), (2, "intVal", "int32"), (3, "strVal", "string"))
_RAW_PLAN: Final = _build_scalar_plan((1, "raw", "bytes"))
_RAW_PLAN[1].read = lambda data, start, end, depth: (data, start, end)
