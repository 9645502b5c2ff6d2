"""Finds the message types in the annotation of an actor's ``receive``, so that other types are refused, not lost."""

from functools import lru_cache
from types import UnionType
from typing import Any, Protocol, Union, get_args, get_origin

from actors.encoding.annotations import evaluate_annotation, read_annotations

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
        types = read_annotated_types(receive)
        if types is None:
            return None
        accepted += types
    return tuple(accepted) or None


def read_annotated_types(receive: Any) -> list[type] | None:
    """The types in the annotation of the method's argument; None if it has no annotation or accepts any type."""
    code = getattr(receive, "__code__", None)
    if code is None or code.co_argcount < 2:
        return None
    try:
        return _evaluate_annotation(receive, code.co_varnames[1])
    except Exception:  # The annotation cannot be evaluated, or uses a name that only type checkers know.
        return None


@lru_cache(MAX_CACHED_METHODS)
def _evaluate_annotation(receive: Any, argument: str) -> list[type] | None:
    """The result is cached and shared, because many classes inherit one ``receive``. Failures are not cached."""
    hint = evaluate_annotation(receive, read_annotations(receive).get(argument, object))
    hint = getattr(hint, "__value__", hint)  # Resolves an alias declared with ``type``.
    hints = get_args(hint) if get_origin(hint) in (Union, UnionType) else (hint,)
    types = [get_origin(hint) or hint for hint in hints]
    if not all(isinstance(type_, type) and type_ not in (Any, object) for type_ in types):
        return None
    if any(Protocol in type_.__bases__ for type_ in types):
        return None
    return types
