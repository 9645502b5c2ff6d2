"""The functions of every template: Go's own, and those of Sprig that need neither a clock nor random numbers."""

# mypy 2.5 cannot infer the type of a lambda whose context is ``Callable[..., Any]``.
# mypy: disable-error-code="misc"

import base64
import json
import math
import operator
from collections.abc import Callable, Mapping
from typing import Any

from orchestrator.apimachinery.gotemplate.budget import check_length
from orchestrator.apimachinery.gotemplate.errors import TemplateError
from orchestrator.apimachinery.gotemplate.values import (
    equals_any,
    format_value,
    get_length,
    index_value,
    is_truthy,
    make_comparison,
    sprintf,
)

Functions = Mapping[str, Callable[..., Any]]


def quote_value(value: Any) -> str:
    """The text of a value in double quotes."""
    return json.dumps(format_value(value), ensure_ascii=False)


def _slice_value(value: Any, *bounds: int) -> Any:
    if not isinstance(value, list | str):
        raise TemplateError(f"slice of {format_value(value)}")
    return value[slice(*(bounds if len(bounds) > 1 else (*bounds, None)))]


def _to_integer(value: Any) -> int:
    try:
        return (int(value or 0) + (1 << 63)) % (1 << 64) - (1 << 63)  # Go's integers wrap around.
    except TypeError, ValueError:
        return 0


def _indent_lines(count: int, text: str) -> str:
    lines = text.split("\n")
    check_length(count * len(lines))
    return "\n".join(" " * count + line for line in lines)


def _replace_text(old: str, new: str, text: str) -> str:
    check_length(text.count(old) * (len(new) - len(old)))
    return text.replace(old, new)


def _join_values(separator: str, values: list[Any]) -> str:
    check_length(len(separator) * len(values))
    return separator.join(map(format_value, values))


def _make_division_function(divide: Callable[[int, int], int]) -> Callable[[Any, Any], int]:
    def checked_divide(first: Any, second: Any) -> int:
        """Integer division that rounds towards zero, as in Go."""
        dividend, divisor = _to_integer(first), _to_integer(second)
        if not divisor:
            raise TemplateError("integer divide by zero")
        return divide(dividend, divisor)

    return checked_divide


def _divide_toward_zero(dividend: int, divisor: int) -> int:
    magnitude = abs(dividend) // abs(divisor)
    return magnitude if (dividend < 0) is (divisor < 0) else -magnitude


def _build_dict(*values: Any) -> dict[str, Any]:
    return {format_value(key): value for key, value in zip(values[::2], (*values[1::2], ""), strict=False)}


def _join_with_spaces(values: tuple[Any, ...]) -> str:
    return " ".join(map(format_value, values))


BUILT_IN: Functions = {
    "eq": equals_any,
    "ne": lambda first, second: not equals_any(first, second),
    "lt": make_comparison(operator.lt),
    "le": make_comparison(operator.le),
    "gt": make_comparison(operator.gt),
    "ge": make_comparison(operator.ge),
    "index": index_value,
    "len": get_length,
    "not": lambda value: not is_truthy(value),
    "print": lambda *values: "".join(map(format_value, values)),
    "printf": sprintf,
    "println": lambda *values: f"{_join_with_spaces(values)}\n",
    "slice": _slice_value,
}
SPRIG: Functions = {
    "add": lambda *values: sum(map(_to_integer, values)),
    "add1": lambda value: _to_integer(value) + 1,
    "b64dec": lambda value: base64.b64decode(value).decode(),
    "b64enc": lambda value: base64.b64encode(value.encode()).decode(),
    "coalesce": lambda *values: next(filter(is_truthy, values), None),
    "contains": lambda part, value: part in value,
    "default": lambda standard, value=None: value if is_truthy(value) else standard,
    "dict": _build_dict,
    "div": _make_division_function(_divide_toward_zero),
    "empty": lambda value: not is_truthy(value),
    "first": lambda values: values[0] if values else None,
    "get": lambda values, key: values.get(key, ""),
    "hasKey": lambda values, key: key in values,
    "hasPrefix": lambda part, value: value.startswith(part),
    "hasSuffix": lambda part, value: value.endswith(part),
    "indent": _indent_lines,
    "int": _to_integer,
    "int64": _to_integer,
    "join": _join_values,
    "keys": lambda *values: [key for operand in values for key in operand],
    "last": lambda values: values[-1] if values else None,
    "list": lambda *values: list(values),
    "lower": lambda value: format_value(value).lower(),
    "max": lambda *values: max(map(_to_integer, values)),
    "min": lambda *values: min(map(_to_integer, values)),
    "mod": _make_division_function(lambda operand, other: operand - other * _divide_toward_zero(operand, other)),
    "mul": lambda *values: _to_integer(math.prod(map(_to_integer, values))),
    "nindent": lambda count, value: "\n" + _indent_lines(count, value),
    "quote": lambda *values: " ".join(quote_value(value) for value in values if value is not None),
    "replace": _replace_text,
    "splitList": lambda separator, value: value.split(separator),
    "squote": lambda *values: " ".join(f"'{format_value(value)}'" for value in values if value is not None),
    "sub": lambda first, second: _to_integer(first) - _to_integer(second),
    "ternary": lambda first, second, condition: first if is_truthy(condition) else second,
    "title": lambda value: value.title(),
    "toJson": lambda value: json.dumps(value, separators=(",", ":"), sort_keys=True),
    "toString": format_value,
    "trim": lambda value: value.strip(),
    "trimPrefix": lambda part, value: value.removeprefix(part),
    "trimSuffix": lambda part, value: value.removesuffix(part),
    "trunc": lambda count, value: value[:count] if count >= 0 else value[count:],
    "until": lambda count: list(range(check_length(count))),
    "upper": lambda value: format_value(value).upper(),
}
