"""Reads annotations one at a time, so that a name that only type checkers know affects no other annotation."""

import annotationlib
import inspect
import sys
import types
from collections.abc import Callable
from contextlib import suppress
from typing import Any, get_type_hints


def read_annotations(owner: Any) -> dict[str, Any]:
    """The annotations of a class without its bases, or of a function. Unknown names stay forward references."""
    return annotationlib.get_annotations(owner, format=annotationlib.Format.FORWARDREF)


def read_signature(function: Callable[..., Any]) -> inspect.Signature:
    return inspect.signature(function, annotation_format=annotationlib.Format.FORWARDREF)


def evaluate_annotation(owner: Any, hint: Any, *, include_extras: bool = False) -> Any:
    """Evaluate one annotation of a class or function. Raises whatever the annotation's expression raises."""
    if isinstance(hint, type):
        return hint
    scope = {parameter.__name__: parameter for parameter in getattr(owner, "__type_params__", ())}
    if isinstance(owner, type):
        module_globals = getattr(sys.modules.get(owner.__module__), "__dict__", {})
        # As in ``get_type_hints``, a field such as ``date: date = None`` does not hide the module's name.
        members = vars(owner).items()
        scope |= {name: value for name, value in members if name not in module_globals or isinstance(value, type)}
    else:
        module_globals = getattr(inspect.unwrap(owner), "__globals__", {})
    holder = types.SimpleNamespace(__annotations__={"hint": hint})
    return get_type_hints(holder, module_globals, scope, include_extras=include_extras)["hint"]


def read_type_hints(owner: Any, *, include_extras: bool = False) -> dict[str, Any]:
    """Like ``get_type_hints``, but an annotation that cannot be evaluated is returned as it is."""
    with suppress(Exception):
        return get_type_hints(owner, include_extras=include_extras)
    hints = {}
    for part in reversed(owner.__mro__) if isinstance(owner, type) else [owner] if inspect.isfunction(owner) else []:
        for name, hint in read_annotations(part).items():
            try:
                hints[name] = evaluate_annotation(part, hint, include_extras=include_extras)
            except Exception:
                hints[name] = hint
    return hints
