"""The JSON of stored values, which are decoded without their types.

What JSON lacks, or ``jq`` would round, is an object with one tag as its key, such as ``{"$bytes": "aGk="}``.
"""

import base64
import math
from collections.abc import Hashable
from datetime import datetime
from typing import Any

import msgspec

from actors.codec import REF
from actors.encoding.typed import Formats

MAX_EXACT_INTEGER = 1 << 53
TAGS = frozenset(("$bytes", "$time", "$ref", "$int", "$float", "$map", "$msgpack"))
DECODE_ERRORS = (ValueError, TypeError, LookupError, OverflowError, RecursionError, msgspec.MsgspecError)
"""What damaged or foreign data can raise."""


class Opaque:
    """An encoded value that is not taken apart."""

    def __init__(self, body: bytes) -> None:
        self.body = body

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Opaque) and self.body == other.body

    def __hash__(self) -> int:
        return hash(self.body)


def _keep_extension(code: int, data: memoryview | bytes) -> Opaque:
    return Opaque(msgspec.msgpack.encode(msgspec.msgpack.Ext(code, bytes(data))))


_decode = msgspec.msgpack.Decoder(ext_hook=_keep_extension).decode
encode_value = msgspec.msgpack.Encoder(enc_hook=lambda opaque: msgspec.Raw(opaque.body)).encode
FORMATS = Formats(encode_value, lambda type_: _decode, _decode)


def decode_value(body: bytes) -> Any:
    """Python has no value for some, such as a map whose keys are maps. These stay opaque."""
    try:
        return _decode(body)
    except DECODE_ERRORS:
        return Opaque(body)


def to_json(value: Any) -> Any:
    kind = type(value)
    if kind is str or kind is bool or value is None:
        return value
    if kind is dict:
        if all(type(key) is str for key in value) and not _is_tagged(value):
            return {key: to_json(item) for key, item in value.items()}
        return {"$map": [[to_json(key), to_json(item)] for key, item in value.items()]}
    if kind is list or kind is tuple:
        return list(map(to_json, value))
    if kind is int:
        return value if abs(value) <= MAX_EXACT_INTEGER else {"$int": str(value)}
    if kind is float:
        return value if math.isfinite(value) else {"$float": str(value)}
    if kind is bytes:
        return {"$bytes": base64.b64encode(value).decode()}
    if kind is datetime:
        return {"$time": value.isoformat().replace("+00:00", "Z")}
    return _describe_opaque(value.body)


def _describe_opaque(body: bytes) -> dict[str, str]:
    try:
        extension = msgspec.msgpack.decode(body, type=msgspec.msgpack.Ext)
        if extension.code == REF:
            return {"$ref": bytes(extension.data).decode()}
    except DECODE_ERRORS:
        pass
    return {"$msgpack": base64.b64encode(body).decode()}


def from_json(data: Any) -> Any:
    """The inverse of ``to_json``. Raises ``ValueError``."""
    if isinstance(data, list):
        return list(map(from_json, data))
    if not isinstance(data, dict):
        return data
    if (pairs := list_pairs(data)) is not None:
        return {key: from_json(item) for key, item in pairs}
    match data:
        case {"$bytes": str(text)}:
            return base64.b64decode(text, validate=True)
        case {"$time": str(text)} if datetime.fromisoformat(text).tzinfo is not None:
            return datetime.fromisoformat(text)
        case {"$ref": str(text)}:
            return _keep_extension(REF, text.encode())
        case {"$int": str(text)}:
            return int(text)
        case {"$float": str(text)}:
            return float(text)
        case {"$msgpack": str(text)}:
            return Opaque(bytes(msgspec.msgpack.decode(base64.b64decode(text, validate=True), type=msgspec.Raw)))
    raise ValueError(f"{msgspec.json.encode(data).decode()[:200]} is not valid; a time needs an offset")


def list_pairs(data: Any) -> list[tuple[Any, Any]] | None:
    """If ``data`` is the JSON of a map: its keys, each with the JSON of its value."""
    if not isinstance(data, dict):
        return None
    if not _is_tagged(data):
        return list(data.items())
    if "$map" not in data:
        return None
    return [(_make_key(from_json(key)), item) for key, item in msgspec.convert(data["$map"], list[tuple[Any, Any]])]


def _make_key(value: Any) -> Any:
    return tuple(map(_make_key, value)) if isinstance(value, list) else value


def _is_tagged(data: dict[Any, Any]) -> bool:
    return len(data) == 1 and next(iter(data)) in TAGS


def is_same(one: Any, other: Any) -> bool:
    """Whether two JSON values are equal, although a program may have sorted their keys or written 1.0 as 1."""
    return msgspec.json.encode(one) == msgspec.json.encode(other) or freeze(one) == freeze(other)


def freeze(data: Any) -> Hashable:
    """A key that is equal for the values that ``is_same`` accepts."""
    if isinstance(data, dict):
        return frozenset((key, freeze(item)) for key, item in data.items())
    if isinstance(data, list):
        return (list, *map(freeze, data))
    return (bool, data) if isinstance(data, bool) else float(data) if isinstance(data, int) else data
