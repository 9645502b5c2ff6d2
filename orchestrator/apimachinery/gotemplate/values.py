"""Go's rules for template values: which are true, how they print and compare, and their length."""

import json
import re
from collections.abc import Callable
from typing import Any

from orchestrator.apimachinery.gotemplate.budget import check_length
from orchestrator.apimachinery.gotemplate.errors import TemplateError

VERB = re.compile(r"%([-+# 0]*+)(\d++)?(?:\.(\d+))?([a-zA-Z%])")
NO_VALUE = "<no value>"


def is_truthy(value: Any) -> bool:
    """Zero, the empty string, empty collections and nil are false."""
    return bool(value)


def format_value(value: Any) -> str:
    """Formats a value as Go's ``fmt.Print`` does."""
    match value:
        case None:
            return NO_VALUE
        case bool():
            return "true" if value else "false"
        case dict():
            return f"map[{' '.join(f'{key}:{_format_nested_value(value[key])}' for key in sorted(value))}]"
        case list() | tuple():
            return f"[{' '.join(map(_format_nested_value, value))}]"
        case float() if value.is_integer() and abs(value) < 1e21:
            return str(int(value))
    return str(value)


def _format_nested_value(value: Any) -> str:
    return "<nil>" if value is None else format_value(value)


def get_field(value: Any, name: str) -> Any:
    """The entry of a map; nil if it is missing or there is no map."""
    if value is None:
        return None
    if not isinstance(value, dict):
        raise TemplateError(f"can't evaluate field {name} in {format_value(value)[:40]!r}")
    return value.get(name)


def index_value(value: Any, *keys: Any) -> Any:
    for key in keys:
        if isinstance(value, dict):
            value = value.get(key)
        elif not isinstance(value, list | str):
            raise TemplateError(f"index of {'untyped nil' if value is None else format_value(value)}")
        elif not isinstance(key, int) or not 0 <= key < len(value):
            raise TemplateError(f"index out of range: {format_value(key)}")
        else:
            value = value[key]
    return value


def get_length(value: Any) -> int:
    if not isinstance(value, dict | list | str):
        raise TemplateError(f"len of {'nil' if value is None else format_value(value)}")
    return len(value.encode()) if isinstance(value, str) else len(value)


def equals_any(first: Any, *others: Any) -> bool:
    """Whether ``first`` equals one of the others."""
    return any(isinstance(first, bool) is isinstance(other, bool) and first == other for other in others)


def make_comparison(compare: Callable[[Any, Any], bool]) -> Callable[[Any, Any], bool]:
    def checked_compare(first: Any, second: Any) -> bool:
        try:
            return compare(first, second)
        except TypeError as error:
            raise TemplateError(
                f"incompatible types for comparison: {format_value(first)}, {format_value(second)}"
            ) from error

    return checked_compare


def sprintf(pattern: str, *values: Any) -> str:
    """Formats the values as Go's ``fmt.Sprintf`` does."""
    remaining = list(values)

    def substitute_verb(match: re.Match[str]) -> str:
        flags, width, precision, verb = match.groups()
        if verb == "%":
            return "%"
        if not remaining:
            return f"%!{verb}(MISSING)"
        value = remaining.pop(0)
        check_length((int(width or 0) + int(precision or 0)) * len(values))
        formatted_value = _format_verb(verb, value, precision)
        if not width:
            return formatted_value
        fill = "0" if "0" in flags and "-" not in flags else " "
        return formatted_value.ljust(int(width)) if "-" in flags else formatted_value.rjust(int(width), fill)

    return VERB.sub(substitute_verb, pattern)


def _format_verb(verb: str, value: Any, precision: str | None) -> str:
    try:
        match verb:
            case "v" | "s" | "t":
                return _format_nested_value(value)
            case "q":
                return json.dumps(_format_nested_value(value), ensure_ascii=False)
            case "d":
                return str(int(value))
            case "x" | "X" | "o" | "b":
                return format(int(value), verb)
            case "f" | "e" | "g":
                return format(float(value), f".{precision or 6}{verb}")
    except TypeError, ValueError:
        pass  # Like Go, report a value of the wrong type in the output.
    return f"%!{verb}({_format_nested_value(value)})"
