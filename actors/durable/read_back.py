"""Checks that an encoded value will be read back as it is, before the value is stored."""

from __future__ import annotations

import dataclasses
import reprlib
from collections.abc import Callable, Iterable
from datetime import UTC, datetime
from typing import Any

from actors.codec import Codec
from actors.encoding.custom_types import is_pydantic_model


def check_read_back(codec: Codec, annotation: Any, value: Any, body: bytes) -> None:
    """Raise ``ValueError`` unless decoding ``body`` as ``annotation`` gives a value equal to ``value``."""
    try:
        decoded = codec.decode_as(annotation, body)
    except Exception as error:
        raise ValueError(f"it could not be read back: {error}") from error
    # The lengths differ if a lenient ``__eq__`` hides that the fields of a subclass were lost.
    if _are_equal(value, decoded) and len(codec.encode_raw(decoded)) == len(body):
        return
    difference = _find_difference(value, decoded, codec.encode_raw)
    if difference is not None:
        raise ValueError(difference)


def _are_equal(value: Any, decoded: Any) -> bool:
    try:
        return bool(value == decoded)
    except (ValueError, ArithmeticError):  # Arrays and signaling NaNs refuse the comparison.
        return False


def _find_difference(value: Any, decoded: Any, encode: Callable[[Any], bytes]) -> str | None:
    """Describe the first difference. NaN equals NaN here, and objects without ``__eq__`` are compared by content."""
    if _is_aware_datetime(value) and _is_aware_datetime(decoded):
        # A local time that a change of the clocks repeats or skips equals no time of another zone (PEP 495).
        value, decoded = value.astimezone(UTC), decoded.astimezone(UTC)
    pairs = _pair_members(value, decoded)
    if pairs is not None:
        return next(filter(None, (_find_difference(*pair, encode) for pair in pairs)), None)
    if type(value) is not type(decoded):
        if _are_equal(value, decoded) and _list_field_names(value) is None:
            return None
        return f"a value of type {type(value).__qualname__} would be read back as {type(decoded).__qualname__}"
    if _are_equal(value, decoded):
        return None
    has_no_equality = not any("__eq__" in vars(cls) for cls in type(value).__mro__[:-1])
    if (has_no_equality or not _are_equal(value, value)) and encode(value) == encode(decoded):
        return None
    return f"{reprlib.repr(value)} would be read back as {reprlib.repr(decoded)}"


def _is_aware_datetime(value: Any) -> bool:
    return isinstance(value, datetime) and value.utcoffset() is not None


def _pair_members(value: Any, decoded: Any) -> Iterable[tuple[Any, Any]] | None:
    """The corresponding members of two containers or records of the same shape; otherwise None."""
    if isinstance(value, dict) and isinstance(decoded, dict) and len(value) == len(decoded):
        if value.keys() == decoded.keys():
            return ((item, decoded[key]) for key, item in value.items())
        return zip(value.items(), decoded.items(), strict=True)
    if type(value) is not type(decoded):
        return None
    if isinstance(value, list | tuple) and len(value) == len(decoded):
        return zip(value, decoded, strict=True)
    names = _list_field_names(value)
    return None if names is None else ((getattr(value, name, None), getattr(decoded, name, None)) for name in names)


def _list_field_names(value: Any) -> Iterable[str] | None:
    cls = type(value)
    if dataclasses.is_dataclass(cls):
        return [field.name for field in dataclasses.fields(cls)]
    if is_pydantic_model(cls):
        return [*cls.model_fields, "__pydantic_extra__", "__pydantic_private__"]
    if hasattr(cls, "__attrs_attrs__"):
        return [attribute.name for attribute in cls.__attrs_attrs__]
    return getattr(cls, "__struct_fields__", None)
