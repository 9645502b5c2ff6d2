"""One encoding for all values that are equal. Stored fingerprints depend on it, so its results must never change."""

import dataclasses
import math
from abc import ABC, abstractmethod
from collections import deque
from collections.abc import Callable, Mapping
from contextlib import suppress
from datetime import time, timedelta
from decimal import Decimal
from enum import Enum
from functools import lru_cache
from typing import Any, NamedTuple
from zlib import crc32

import msgspec

from actors.encoding.custom_types import encode_custom_value, find_registered_base, is_pydantic_model

Encode = Callable[[Any], bytes]
GENERATED = object()
"""The default of a field whose factory may give a new value each time."""

_CANONICAL_TYPES = frozenset((type(None), bool, int, str, bytes))
_EMPTY_FACTORIES = (list, dict, set, frozenset, tuple, bytearray)
_MAX_INTEGER = 1 << 64


class Field(NamedTuple):
    attribute: str
    name: str
    default: Any


class CanonicalEncoder(ABC):
    """Its subclasses choose the fields that count, and the labels of classes.

    The *place* of a value is the name of the field that contains it. A *mark* is a checksum: a name mark covers a
    record's place and label and the name of one of its fields, and a value mark also covers that field's value.
    """

    def __init__(self, encode: Encode) -> None:
        self._encode = encode

    @abstractmethod
    def find_label(self, cls: type, place: str) -> int:
        """What distinguishes ``cls`` from the other classes that could be in its place; 0 if there are none."""

    @abstractmethod
    def includes(self, name_mark: int, value_mark: int, *, is_default: bool, is_generated: bool) -> bool:
        """Whether a field is part of the encoding."""

    def encode_fields(self, record: Any, place: str = "", label: int = 0) -> bytes:
        cls: type = type(record)
        extra = getattr(record, "__pydantic_extra__", None) or {}
        encoded = [(name, self._encode_value(value, name)) for name, value in extra.items()]
        for attribute, name, default in _list_fields(cls) or ():
            value = getattr(record, attribute, msgspec.UNSET)
            if value is msgspec.UNSET:
                continue
            try:
                body = self._encode_value(value, name)
            except Exception:  # Only the model's own serializer can convert the value.
                data = encode_custom_value(record)
                body = self._encode_value(data.get(name) if isinstance(data, dict) else data, name)
            mark = crc32(f"{place} {label} {name}".encode())
            is_default = self._is_default(value, body, default, name)
            if self.includes(mark, crc32(body, mark), is_default=is_default, is_generated=default is GENERATED):
                encoded.append((name, body))
        return self._encode({"record": (label, sorted(encoded))})

    def _encode_value(self, value: Any, place: str) -> bytes:
        cls: type = type(value)
        encode = self._encode
        if cls in _CANONICAL_TYPES:
            return encode(value)
        if isinstance(value, Enum):
            return self._encode_value(value.value, place)
        if isinstance(value, float | Decimal):
            return encode(_normalize_number(value))
        if _list_fields(cls) is not None and not (is_pydantic_model(cls) and find_registered_base(cls)):
            return self.encode_fields(value, place, self.find_label(cls, place))
        if isinstance(value, Mapping):
            pairs = ((self._encode_value(key, place), self._encode_value(item, place)) for key, item in value.items())
            return encode({"map": sorted(pairs)})
        if isinstance(value, set | frozenset):
            return encode({"set": sorted(self._encode_value(item, place) for item in value)})
        if isinstance(value, list | tuple | deque):
            return encode([self._encode_value(item, place) for item in value])
        if isinstance(value, time) and (offset := value.utcoffset()) is not None:
            local = timedelta(hours=value.hour, minutes=value.minute, seconds=value.second)
            return encode({"time": (local - offset, value.microsecond)})
        if find_registered_base(cls) is not None:
            return self._encode_value(encode_custom_value(value), place)
        with suppress(TypeError):
            return encode(value)
        return self._encode_value(_convert_pydantic_value(value), place)

    def _is_default(self, value: Any, body: bytes, default: Any, place: str) -> bool:
        """Decoding may have converted the default, as it does the tuple in ``tags: list[str] = ()``."""
        if default is not msgspec.NODEFAULT and default is not GENERATED:
            with suppress(Exception):  # A default need not be encodable.
                return value is default or body == self._encode_value(default, place)
        return False


def _normalize_number(number: float | Decimal) -> Any:
    """An integer or a float if one equals ``number``. ``Decimal.normalize`` would round."""
    if isinstance(number, float):
        return int(number) if number.is_integer() and -_MAX_INTEGER // 2 <= number < _MAX_INTEGER else float(number)
    if number.is_nan():
        return math.nan
    if -_MAX_INTEGER // 2 <= number < _MAX_INTEGER and number == int(number):
        return int(number)
    if Decimal.from_float(float(number)) == number:
        return float(number)
    digits = "".join(map(str, number.as_tuple().digits)).rstrip("0")
    return {"number": (number.is_signed(), digits, number.adjusted())}


def _convert_pydantic_value(value: Any) -> Any:
    """A value that can occur only inside a model, such as a secret or a URL. Raises ``TypeError``, ``ValueError``."""
    if hasattr(value, "get_secret_value"):
        return value.get_secret_value()
    try:
        from pydantic_core import to_jsonable_python  # pydantic is optional
    except ImportError:
        raise TypeError(f"expected a type that msgspec can encode, found {type(value).__qualname__}") from None
    return to_jsonable_python(value)


@lru_cache(maxsize=4096)
def _list_fields(cls: Any) -> tuple[Field, ...] | None:
    """The fields that ``==`` compares. None unless ``cls`` is a record or a pydantic model."""
    if issubclass(cls, msgspec.Struct):
        return tuple(
            Field(field.name, field.encode_name, _find_default(field)) for field in msgspec.structs.fields(cls)
        )
    if is_pydantic_model(cls):
        return tuple(Field(name, name, _find_default(field)) for name, field in cls.model_fields.items())
    if issubclass(cls, tuple) and hasattr(cls, "_fields"):
        named: Any = cls
        return tuple(Field(name, name, named._field_defaults.get(name, msgspec.NODEFAULT)) for name in named._fields)
    if dataclasses.is_dataclass(cls):
        compared = [field for field in dataclasses.fields(cls) if field.compare]
    elif hasattr(cls, "__attrs_attrs__"):
        compared = [field for field in cls.__attrs_attrs__ if field.eq]
    else:
        return None
    return tuple(Field(field.name, field.name, _find_default(field)) for field in compared)


def _find_default(field: Any) -> Any:
    factory = getattr(field, "default_factory", None) or getattr(field.default, "factory", None)  # The latter is attrs.
    if callable(factory):
        return factory() if factory in _EMPTY_FACTORIES else GENERATED
    is_required = field.is_required() if hasattr(field, "is_required") else field.default is dataclasses.MISSING
    return msgspec.NODEFAULT if is_required else field.default
