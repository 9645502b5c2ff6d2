"""Types that msgspec does not know in messages, replies and state: pydantic models and registered types."""

from __future__ import annotations

import sys
from collections.abc import Callable
from typing import Any, TypeVar, get_origin

T = TypeVar("T")

_encoders: dict[type, Callable[[Any], Any]] = {}
_decoders: dict[type, Callable[[Any], Any]] = {}


def register_type(cls: type[T], encode: Callable[[T], Any], decode: Callable[[Any], T]) -> None:
    """Allow values of ``cls`` in messages, replies, events and durable fields whose annotations name ``cls``.

    ``encode`` converts a value to plain data, such as a string or a dictionary, and ``decode`` converts the data back.
    Every process that handles such values must register the type. Types that msgspec supports keep their encoding.
    """
    if not isinstance(cls, type):
        raise TypeError(f"expected a class to register, found {cls!r}")
    _encoders[cls], _decoders[cls] = encode, decode


def encode_custom_value(value: Any) -> Any:
    """Convert ``value`` to data that msgspec can encode. Raises ``TypeError`` if its type is not supported."""
    for cls in type(value).__mro__:
        if cls in _encoders:
            return _encoders[cls](value)
    if is_pydantic_model(type(value)):
        from actors.encoding.pydantic_models import dump_model  # pydantic is optional

        return dump_model(value, tuple(_encoders))
    raise TypeError(f"expected a type that msgspec can encode or a Ref, found {type(value).__qualname__}")


def decode_custom_value(annotation: Any, data: Any) -> Any:
    """Convert ``data`` to a value of the annotated type. msgspec rejects a result of any other type."""
    cls = get_origin(annotation) or annotation
    if cls in _decoders:
        return _decoders[cls](data)
    if is_pydantic_model(cls):
        from actors.encoding.pydantic_models import load_model  # pydantic is optional

        return load_model(cls, data)
    return data


def is_pydantic_model(cls: Any) -> bool:
    """Whether ``cls`` is a subclass of ``pydantic.BaseModel``. This function does not import pydantic."""
    module = sys.modules.get("pydantic.main")
    return module is not None and isinstance(cls, type) and issubclass(cls, module.BaseModel)
