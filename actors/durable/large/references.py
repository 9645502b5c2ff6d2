"""Finds out whether the application can still change a value without looking it up again.

A handler may keep a value, or a list inside it, in a variable across ``commit``, or in an attribute across messages.
Such a reference shows in the reference count of that part.
"""

import sys
from collections import deque
from collections.abc import Container, Iterable
from gc import get_referents
from typing import Any
from weakref import getweakrefcount

from actors.encoding.custom_types import SCALAR_TYPES, find_registered_base, is_pydantic_model, list_record_fields


def is_exposed(container: dict[Any, Any], key: Any, followed: Container[int]) -> bool:
    """Whether anything besides ``container`` leads to a mutable part of its value at ``key``.

    The library itself has one reference to each object whose ID is in ``followed``.
    """
    parts = [(container[key], False)]
    while parts:
        is_reachable = _count_references(parts[-1]) > _UNSHARED + (id(parts[-1][0]) in followed)
        part, has_shared_parent = parts.pop()
        if hasattr(part, "__dict__") and is_shared(part, "__dict__"):  # The application has kept ``vars(part)``.
            return True
        is_mutable, members = _describe(part)
        is_reachable |= has_shared_parent
        if is_mutable and (is_reachable or getweakrefcount(part)):
            return True
        parts += [(member, is_reachable) for member in members if type(member) not in SCALAR_TYPES]
        del members
    return False


def is_shared(holder: Any, attribute: str) -> bool:
    """Whether anything else refers to the object in an attribute of ``holder``."""
    return _count_references((getattr(holder, attribute),)) > _UNSHARED


def has_other_owner(box: tuple[Any, ...]) -> bool:
    """Whether more than one reference besides ``box`` leads to its first item."""
    return _count_references(box) > _UNSHARED


def _count_references(box: tuple[Any, ...]) -> int:
    return sys.getrefcount(box[0])


def _measure_unshared() -> int:
    """The count for an object with one owner, which depends on the version of Python."""
    owner = [object()]
    return _count_references((owner[0],))


_UNSHARED = _measure_unshared()


def _describe(part: Any) -> tuple[bool, Iterable[Any]]:
    """Whether ``part`` itself can change, and its members."""
    cls: Any = type(part)
    if isinstance(part, dict):
        return True, part.values()
    if isinstance(part, list | set | deque | tuple | frozenset):
        return not isinstance(part, tuple | frozenset), part
    if is_pydantic_model(cls):
        is_frozen = cls.model_config.get("frozen") and not cls.__private_attributes__
        return not is_frozen, [*vars(part).values(), part.__pydantic_extra__, part.__pydantic_private__]
    options = getattr(cls, "__struct_config__", None) or getattr(cls, "__dataclass_params__", None)
    is_frozen = bool(options and options.frozen)
    if find_registered_base(cls) is not None:  # A class of the application may hash an ID, and change all the same.
        is_value = cls.__hash__ not in (None, object.__hash__) and cls.__module__ in sys.stdlib_module_names
        members = [] if is_value else [item for item in get_referents(part) if item is not cls]
        return not (is_value or is_frozen), members
    if (names := list_record_fields(cls)) is None:
        return cls.__hash__ is None, ()
    return not is_frozen, [getattr(part, name, None) for name in names]
