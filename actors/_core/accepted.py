"""Finds the message types in the annotation of an actor's ``receive``, so that other types are refused, not lost."""

from contextlib import suppress
from functools import lru_cache
from typing import Any, Protocol

from actors.encoding.annotations import (
    Bindings,
    find_bindings,
    find_class,
    list_union_members,
    read_annotations,
    read_first_parameter,
)

MAX_CACHED_METHODS = 256


def find_accepted_types(cls: type, root: type) -> tuple[type, ...] | None:
    """The types accepted by ``receive`` of ``cls`` and its bases below ``root``; None if it may accept any.

    It may accept any type if it has no annotation, or if the annotation is ``Any``, a type variable or a type that is
    not known at run time. The result is also None for a class without ``receive``, because its constructor may assign
    the method.
    """
    accepted: list[type] = []
    for base in cls.__mro__[: cls.__mro__.index(root)]:
        receive = vars(base).get("receive")
        if receive is None:
            continue
        types = None
        with suppress(Exception):  # The annotation cannot be evaluated, or uses a name that only type checkers know.
            types = _read_message_types(receive, base)
        if types is None:
            return None
        accepted += types
    return tuple(accepted) or None


@lru_cache(MAX_CACHED_METHODS)
def _read_message_types(receive: Any, base: type) -> list[type] | None:
    """The result is cached and shared, because many classes inherit one ``receive``. Failures are not cached."""
    code = receive.__code__
    if code.co_argcount < 2 or code.co_varnames[1] not in read_annotations(receive):
        return None  # A decorator with other parameters may handle further messages.
    variables = (*getattr(base, "__parameters__", ()), *receive.__type_params__)
    return _read_types(receive, dict.fromkeys(variables, Any))


def read_annotated_types(method: Any, cls: type, base: type) -> list[type] | None:
    """The types in the annotation of the argument of a method that ``cls`` has from ``base``; None for any type."""
    if not hasattr(method, "__code__"):
        return None
    try:
        return _read_types(method, find_bindings(cls).get(base))
    except Exception:  # as for ``receive``
        return None


def _read_types(method: Any, bindings: Bindings | None) -> list[type] | None:
    hint, error, _ = read_first_parameter(method, bindings, skipped=1)
    if error is not None:
        raise error
    types = list(map(find_class, list_union_members(hint)))
    if not all(isinstance(type_, type) and type_ not in (Any, object) for type_ in types):
        return None
    if any(Protocol in type_.__bases__ for type_ in types):
        return None
    return types
