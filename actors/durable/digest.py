"""The digest by which an actor recognizes the repeat of a message.

The encoded message cannot serve: the order of a set differs between processes, and the next version of the class may
have another field with a default.
"""

from __future__ import annotations

import dataclasses
import hashlib
from collections.abc import Callable, Mapping
from contextlib import suppress
from functools import lru_cache
from typing import Any

import msgspec

from actors.encoding.custom_types import is_pydantic_model
from actors.message import type_name

DIGEST_BYTES = 8

Encode = Callable[[Any], bytes]
Field = tuple[str, str, Any]
"""The attribute, its stored name, and its default or ``NODEFAULT``."""


def compute_digest(message: Any, encode: Encode) -> bytes:
    """Stored digests depend on this function, so its result for a message must never change."""
    cls: type = type(message)
    fields = _encode_fields(message, _list_fields(cls) or (), encode)
    return hashlib.blake2b(encode((type_name(cls), fields)), digest_size=DIGEST_BYTES).digest()


def _encode_value(value: Any, encode: Encode) -> bytes:
    if isinstance(value, Mapping):
        items = sorted((_encode_value(key, encode), _encode_value(item, encode)) for key, item in value.items())
        return encode({"map": items})
    if isinstance(value, set | frozenset):
        return encode({"set": sorted(_encode_value(item, encode) for item in value)})
    if isinstance(value, list | tuple):
        return encode([_encode_value(item, encode) for item in value])
    cls: type = type(value)
    if (fields := _list_fields(cls)) is not None:
        with suppress(Exception):  # Only the model or its registered function may be able to encode a field.
            return encode({cls.__name__: _encode_fields(value, fields, encode)})
    return encode(value)


def _encode_fields(record: Any, fields: tuple[Field, ...], encode: Encode) -> list[tuple[str, bytes]]:
    """The fields that differ from their defaults."""
    extra = getattr(record, "__pydantic_extra__", None) or {}
    encoded = [(name, _encode_value(value, encode)) for name, value in extra.items()]
    for attribute, name, default in fields:
        value = getattr(record, attribute, default)
        if value is not default and value is not msgspec.UNSET:
            body = _encode_value(value, encode)
            if type(value) is not type(default) or body != _encode_value(default, encode):
                encoded.append((name, body))
    return sorted(encoded)


@lru_cache(maxsize=4096)
def _list_fields(cls: Any) -> tuple[Field, ...] | None:
    """None unless ``cls`` is a struct, a dataclass, an attrs class or a pydantic model."""
    if issubclass(cls, msgspec.Struct):
        return tuple((field.name, field.encode_name, _find_default(field)) for field in msgspec.structs.fields(cls))
    if is_pydantic_model(cls):
        return tuple((name, name, _find_default(field)) for name, field in cls.model_fields.items())
    fields: Any = dataclasses.fields(cls) if dataclasses.is_dataclass(cls) else getattr(cls, "__attrs_attrs__", None)
    return None if fields is None else tuple((field.name, field.name, _find_default(field)) for field in fields)


def _find_default(field: Any) -> Any:
    """Another factory than that of an empty collection may give a new value each time."""
    factory = getattr(field, "default_factory", None)
    return factory() if factory in (list, dict, set, frozenset, tuple) else field.default
