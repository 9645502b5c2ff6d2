"""The digest of a message in the format of 0.7.0, which depends on the defaults and on the names of nested classes.

Each record has one beside its fingerprint, so that a key can move to a system with 0.7.0. The records that such a
system has written have nothing else.
"""

import dataclasses
import hashlib
from collections.abc import Collection, Iterator, Mapping
from contextlib import suppress
from functools import lru_cache
from itertools import combinations
from typing import Any

import msgspec

from actors.durable.canonical import Encode
from actors.encoding.custom_types import is_pydantic_model
from actors.message import type_name

DIGEST_BYTES = 8
MAX_SEARCH_BYTES = 256 << 10
"""How much is encoded in search of a digest's defaults and names. The search blocks the event loop."""

Field = tuple[str, str, Any]
"""The attribute, its stored name, and its default or ``NODEFAULT``."""
ClassField = tuple[type, str]


def compute_digest(message: Any, encode: Encode) -> bytes:
    """Stored digests depend on this function, so its result for a message must never change."""
    return _hash(DigestEncoder(encode).encode_message(message))


def matches_earlier_digest(message: Any, encode: Encode, digest: bytes) -> bool:
    """Whether ``message`` had ``digest`` before its values became defaults, or its classes were renamed."""
    today, searched_bytes = DigestEncoder(encode), 0
    today.encode_message(message)
    for kept in _iter_subsets(list(today.omitted)):
        for uses_wire_names in (False, True) if today.has_renamed_class else (False,):
            body = DigestEncoder(encode, kept, uses_wire_names=uses_wire_names).encode_message(message)
            if _hash(body) == digest:
                return True
            searched_bytes += len(body)
        if kept and searched_bytes > MAX_SEARCH_BYTES:
            break
    return False


def _iter_subsets(fields: list[ClassField]) -> Iterator[Collection[ClassField]]:
    """The smallest come first, because a deployment changes few defaults."""
    for size in range(len(fields) + 1):
        yield from combinations(fields, size)


def _hash(body: bytes) -> bytes:
    return hashlib.blake2b(body, digest_size=DIGEST_BYTES).digest()


class DigestEncoder:
    """Omits the fields that have their defaults, except those in ``kept``."""

    def __init__(self, encode: Encode, kept: Collection[ClassField] = (), *, uses_wire_names: bool = False) -> None:
        self._encode = encode
        self._kept = kept
        self._uses_wire_names = uses_wire_names
        self.omitted: dict[ClassField, None] = {}
        self.has_renamed_class = False

    def encode_message(self, message: Any) -> bytes:
        cls: type = type(message)
        return self._encode((type_name(cls), self._encode_fields(message, _list_fields(cls) or ())))

    def _encode_value(self, value: Any) -> bytes:
        encode = self._encode
        if isinstance(value, Mapping):
            items = sorted((self._encode_value(key), self._encode_value(item)) for key, item in value.items())
            return encode({"map": items})
        if isinstance(value, set | frozenset):
            return encode({"set": sorted(map(self._encode_value, value))})
        if isinstance(value, list | tuple):
            return encode([self._encode_value(item) for item in value])
        cls: type = type(value)
        if (fields := _list_fields(cls)) is not None:
            with suppress(Exception):  # Only the model or its registered function may be able to encode a field.
                return encode({self._find_name(cls): self._encode_fields(value, fields)})
        return encode(value)

    def _find_name(self, cls: type) -> str:
        """The wire name of a renamed class ends with its earlier name."""
        earlier_name = type_name(cls).rpartition(".")[2]
        self.has_renamed_class |= earlier_name != cls.__name__
        return earlier_name if self._uses_wire_names else cls.__name__

    def _encode_fields(self, record: Any, fields: tuple[Field, ...]) -> list[tuple[str, bytes]]:
        extra = getattr(record, "__pydantic_extra__", None) or {}
        encoded = [(name, self._encode_value(value)) for name, value in extra.items()]
        for attribute, name, default in fields:
            value = getattr(record, attribute, default)
            if value is msgspec.UNSET:
                continue
            if (type(record), name) in self._kept:
                encoded.append((name, self._encode_value(value)))
            elif (body := self._encode_unless_default(value, default)) is not None:
                encoded.append((name, body))
            else:
                self.omitted[type(record), name] = None
        return sorted(encoded)

    def _encode_unless_default(self, value: Any, default: Any) -> bytes | None:
        if value is default:
            return None
        body = self._encode_value(value)
        return None if type(value) is type(default) and body == self._encode_value(default) else body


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
