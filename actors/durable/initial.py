"""The initial values of durable fields, and whether the next instance of the actor would get the same values."""

import ast
import dataclasses
from contextlib import suppress
from copy import deepcopy
from functools import lru_cache
from typing import Any
from uuid import UUID

import msgspec

from actors.durable.large.mapping import LargeDict
from actors.durable.lookalikes import parse_method
from actors.encoding.annotations import find_class, list_union_members
from actors.ref import name_of_key

MAX_CACHED_CLASSES = 256


def set_defaults(actor: Any, field_types: dict[str, Any], actor_name: str) -> list[str]:
    """Give ``actor`` its own copy of each field that its constructor has not set. Raises ``TypeError``.

    Returns the fields whose initial value is not known to be constant, such as a random ID or the time of creation.
    """
    generated = []
    for name, type_ in field_types.items():
        if name in vars(actor):
            if not _is_constant_of_constructor(actor, name, actor_name):
                generated.append(name)
            continue
        default = getattr(type(actor), name, None)
        if type(default).__name__ in ("Field", "FieldInfo") and hasattr(default, "default_factory"):
            raise TypeError(f"{name}: write a default such as [], in place of field(); each actor gets a copy")
        value = _build_empty_value(actor, name, type_) if default is None else deepcopy(default)
        setattr(actor, name, value)
        if _generates_values(value.__class__):
            generated.append(name)
    return generated


def _build_empty_value(actor: Any, name: str, type_: Any) -> Any:
    """The value of a field without a default, such as 0 or an empty list."""
    if type(None) in map(find_class, list_union_members(type_)):
        return None
    try:
        return find_class(type_)()
    except TypeError as error:
        raise TypeError(f"{type(actor).__qualname__}.{name} needs a default: {error}") from error


def _is_constant_of_constructor(actor: Any, name: str, actor_name: str) -> bool:
    """Whether the field holds an empty collection, the actor's key, or a literal of the constructor."""
    value = getattr(actor, name)
    if isinstance(value, list | dict | set | LargeDict) and not value:
        return True
    if isinstance(value, str | int | UUID) and name_of_key(str(value)) == actor_name:
        return True
    return (name, type(value), value) in _list_assigned_literals(actor.__class__)


@lru_cache(MAX_CACHED_CLASSES)
def _list_assigned_literals(cls: type) -> list[tuple[str, type, Any]]:
    """The attribute, type and value of each unconditional statement such as ``self.total = 0`` in the constructors."""
    literals = []
    for base in cls.__mro__:
        for statement in parse_method(vars(base).get("__init__")):
            match statement:
                case ast.Assign([ast.Attribute(attr=name)], expression) | ast.AnnAssign(
                    ast.Attribute(attr=name), value=ast.expr() as expression
                ):
                    with suppress(ValueError, TypeError):
                        value = ast.literal_eval(expression)
                        literals.append((name, type(value), value))
    return literals


@lru_cache(MAX_CACHED_CLASSES)
def _generates_values(cls: type) -> bool:
    """Whether a struct, dataclass or model calls a function of the application to initialize its fields."""
    if hasattr(cls, "__post_init__") or getattr(cls, "__pydantic_post_init__", None):
        return True
    fields: Any
    if issubclass(cls, msgspec.Struct):
        fields = msgspec.structs.fields(cls)
    else:
        fields = dataclasses.fields(cls) if dataclasses.is_dataclass(cls) else getattr(cls, "model_fields", {}).values()
    factories = [field.default_factory for field in fields if callable(field.default_factory)]
    return any(not isinstance(factory, type) or _generates_values(factory) for factory in factories)
