"""Finds the message types in the annotation of an actor's ``receive``, so that other types are refused, not lost."""

from functools import lru_cache
from typing import Any, Protocol

from actors.encoding.annotations import find_bindings, find_class, list_union_members, read_first_parameter

MAX_CACHED_METHODS = 256


def find_accepted_types(cls: type, root: type) -> tuple[type, ...] | None:
    """The types accepted by ``receive`` of ``cls`` and its bases below ``root``; None if it may accept any.

    It may accept any type if it has no annotation, or if the annotation is ``Any`` or a type that is not known at run
    time. The result is also None for a class without ``receive``, because its constructor may assign the method.
    """
    accepted: list[type] = []
    for base in cls.__mro__[: cls.__mro__.index(root)]:
        receive = vars(base).get("receive")
        if receive is None:
            continue
        types = read_annotated_types(receive, cls, base)
        if types is None:
            return None
        accepted += types
    return tuple(accepted) or None


def read_annotated_types(method: Any, cls: type, base: type) -> list[type] | None:
    """The types in the annotation of the argument of a method that ``cls`` has from ``base``; None for any type."""
    if not hasattr(method, "__code__"):
        return None
    try:
        return _read_types(method, cls if getattr(base, "__parameters__", ()) else base, base)
    except Exception:  # The annotation cannot be evaluated, or uses a name that only type checkers know.
        return None


@lru_cache(MAX_CACHED_METHODS)
def _read_types(method: Any, cls: type, base: type) -> list[type] | None:
    """The result is cached and shared, because many classes inherit one ``receive``. Failures are not cached."""
    hint, error, _ = read_first_parameter(method, find_bindings(cls).get(base), skipped=1)
    if error is not None:
        raise error
    types = list(map(find_class, list_union_members(hint)))
    if not all(isinstance(type_, type) and type_ not in (Any, object) for type_ in types):
        return None
    if any(Protocol in type_.__bases__ for type_ in types):
        return None
    return types
