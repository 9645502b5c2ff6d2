"""Types that msgspec does not know in messages, replies and state: pydantic models and registered types."""

import dataclasses
import sys
from collections.abc import Callable, Coroutine, Sequence
from typing import Annotated, Any, get_origin

from actors.encoding.supplement import CLASS_KEY

SCALAR_TYPES = frozenset((type(None), bool, int, float, str, bytes))
Exact = Annotated[Any, "exact"]
"""Where the application cannot write an annotation. The standard value types and registered types keep their class."""

_encoders: dict[type, Callable[[Any], Any]] = {}
_decoders: dict[type, Callable[[Any], Any]] = {}


class Address:
    """Base class of ``Ref``: an object that messages contain as an address."""

    __slots__ = ()

    @property
    def address(self) -> bytes:
        """The address as UTF-8 bytes: the node's name, a slash and the actor's path."""
        raise NotImplementedError


class NamedModel:
    """A pydantic model in a union, which is written with the name of its class."""

    __slots__ = ("model", "name")

    def __init__(self, name: str, model: Any) -> None:
        self.name = name
        self.model = model


def register_type[T](cls: type[T], encode: Callable[[T], Any], decode: Callable[[Any], T]) -> None:
    """Allow values of ``cls`` in messages, replies, events and durable fields whose annotations name ``cls``.

    ``encode`` converts a value to plain data, such as a string or a dictionary, and ``decode`` converts the data back.
    Every process that handles such values must register the type. Types that msgspec supports keep their encoding.
    """
    if not isinstance(cls, type):
        raise TypeError(f"expected a class to register, found {cls!r}")
    _encoders[cls], _decoders[cls] = encode, decode


def encode_custom_value(value: Any) -> Any:
    """Convert ``value`` to data that msgspec can encode. Raises ``TypeError`` if its type is not supported."""
    registered = find_registered_base(type(value))
    if registered is not None:
        return _encoders[registered](value)
    if is_pydantic_model(type(value)):
        import actors.encoding.pydantic_models as models  # pydantic is optional

        return models.dump_model(value, tuple(_encoders))
    if type(value) is NamedModel:
        data = encode_custom_value(value.model)
        is_record_data = isinstance(data, dict) and not value.model.__pydantic_root_model__
        return {CLASS_KEY: value.name, **data} if is_record_data else data
    hint = "; an await is missing" if isinstance(value, Coroutine) else ""
    raise TypeError(f"expected a type that msgspec can encode or a Ref, found {type(value).__qualname__}{hint}")


def decode_custom_value(annotation: Any, data: Any) -> Any:
    """Convert ``data`` to a value of the annotated type. msgspec rejects a result of any other type."""
    cls = annotation if type(data) is annotation else get_origin(annotation) or annotation
    if type(data) is cls and cls not in _decoders:  # A supplement has restored the value.
        return data
    if cls in _decoders:
        return _decoders[cls](data)
    if is_pydantic_model(cls):
        from actors.encoding.pydantic_models import load_model  # pydantic is optional

        return load_model(cls, data)
    return data


def decode_stored_value(annotation: Any, data: Any) -> Any:
    """Like ``decode_custom_value``, but a model's validators cannot reject values of the right types."""
    cls = get_origin(annotation) or annotation
    if cls not in _decoders and is_pydantic_model(cls):
        from actors.encoding.pydantic_models import load_stored_model  # pydantic is optional

        return load_stored_model(cls, data, decode_stored_value)
    return decode_custom_value(annotation, data)


def find_registered_base(cls: type) -> type | None:
    """The registered class whose functions convert instances of ``cls``, if any."""
    for base in cls.__mro__ if _encoders else ():
        if base in _encoders:
            return base
    return None


def list_registered_types() -> list[type]:
    return list(_encoders)


def list_record_fields(cls: type) -> Sequence[str] | None:
    """The field names of a struct, dataclass, attrs class or named tuple; None for any other class."""
    if dataclasses.is_dataclass(cls):
        return [field.name for field in dataclasses.fields(cls)]
    if hasattr(cls, "__attrs_attrs__"):
        return [attribute.name for attribute in cls.__attrs_attrs__]
    names: Sequence[str] | None = getattr(cls, "_fields" if issubclass(cls, tuple) else "__struct_fields__", None)
    return names if isinstance(names, tuple) else None  # The metaclass of structs has a descriptor of that name.


def is_record(cls: type) -> bool:
    return list_record_fields(cls) is not None


def is_pydantic_model(cls: Any) -> bool:
    """Whether ``cls`` is a subclass of ``pydantic.BaseModel``. This function does not import pydantic."""
    module = sys.modules.get("pydantic.main")
    return module is not None and isinstance(cls, type(module.BaseModel))  # faster than ``issubclass`` of an ABC
