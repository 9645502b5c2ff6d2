"""Go's rules for template values: which are true, how they print and compare, and their length."""

from __future__ import annotations

import json
import re
from collections.abc import Callable
from typing import Any

from orchestrator.apimachinery.gotemplate.errors import TemplateError

VERB = re.compile(r"%([-+# 0]*)(\d+)?(?:\.(\d+))?([a-zA-Z%])")
NO_VALUE = "<no value>"


def truth(value: Any) -> bool:
    """Zero, the empty string, empty collections and nil are false."""
    return bool(value)


def text(value: Any) -> str:
    """Formats a value as Go's ``fmt.Print`` does."""
    match value:
        case None:
            return NO_VALUE
        case bool():
            return "true" if value else "false"
        case dict():
            return f"map[{' '.join(f'{key}:{_inner(value[key])}' for key in sorted(value))}]"
        case list() | tuple():
            return f"[{' '.join(map(_inner, value))}]"
        case float() if value == int(value) and abs(value) < 1e21:
            return str(int(value))
    return str(value)


def _inner(value: Any) -> str:
    return "<nil>" if value is None else text(value)


def field(value: Any, name: str) -> Any:
    """The entry of a map; nil if it is missing or there is no map."""
    if value is None:
        return None
    if not isinstance(value, dict):
        raise TemplateError(f"can't evaluate field {name} in {text(value)[:40]!r}")
    return value.get(name)


def index(value: Any, *keys: Any) -> Any:
    for key in keys:
        if isinstance(value, dict):
            value = value.get(key)
        elif not isinstance(value, list | str):
            raise TemplateError(f"index of {'untyped nil' if value is None else text(value)}")
        elif not isinstance(key, int) or not 0 <= key < len(value):
            raise TemplateError(f"index out of range: {text(key)}")
        else:
            value = value[key]
    return value


def length(value: Any) -> int:
    if not isinstance(value, dict | list | str):
        raise TemplateError(f"len of {'nil' if value is None else text(value)}")
    return len(value.encode()) if isinstance(value, str) else len(value)


def equal(first: Any, *others: Any) -> bool:
    """Whether ``first`` equals one of the others."""
    return any(isinstance(first, bool) is isinstance(other, bool) and first == other for other in others)


def ordered(compare: Callable[[Any, Any], bool]) -> Callable[[Any, Any], bool]:
    def compared(first: Any, second: Any) -> bool:
        try:
            return compare(first, second)
        except TypeError as error:
            raise TemplateError(f"incompatible types for comparison: {text(first)}, {text(second)}") from error

    return compared


def formatted(pattern: str, *values: Any) -> str:
    """``fmt.Sprintf``."""
    left = list(values)

    def one(found: re.Match[str]) -> str:
        flags, width, precision, verb = found.groups()
        if verb == "%":
            return "%"
        if not left:
            return f"%!{verb}(MISSING)"
        value = left.pop(0)
        made = _verb(verb, value, precision)
        if not width:
            return made
        fill = "0" if "0" in flags and "-" not in flags else " "
        return made.ljust(int(width)) if "-" in flags else made.rjust(int(width), fill)

    return VERB.sub(one, pattern)


def _verb(verb: str, value: Any, precision: str | None) -> str:
    try:
        match verb:
            case "v" | "s" | "t":
                return _inner(value)
            case "q":
                return json.dumps(_inner(value), ensure_ascii=False)
            case "d":
                return str(int(value))
            case "x" | "X" | "o" | "b":
                return format(int(value), verb)
            case "f" | "e" | "g":
                return format(float(value), f".{precision or 6}{verb}")
    except (TypeError, ValueError):
        pass  # Like Go, report a value of the wrong type in the output.
    return f"%!{verb}({_inner(value)})"
