"""The functions of every template: Go's own, and those of Sprig that need neither a clock nor random numbers."""

from __future__ import annotations

import base64
import json
import math
import operator
from collections.abc import Callable, Mapping
from typing import Any

from orchestrator.apimachinery.gotemplate.errors import TemplateError
from orchestrator.apimachinery.gotemplate.values import equal, formatted, index, length, ordered, text, truth

Functions = Mapping[str, Callable[..., Any]]


def quoted(value: Any) -> str:
    """The text of a value in double quotes."""
    return json.dumps(text(value), ensure_ascii=False)


def _slice(value: Any, *bounds: int) -> Any:
    if not isinstance(value, list | str):
        raise TemplateError(f"slice of {text(value)}")
    return value[slice(*(bounds if len(bounds) > 1 else (*bounds, None)))]


def _number(value: Any) -> int:
    try:
        return int(value or 0)
    except (TypeError, ValueError):
        return 0


def _divided(divide: Callable[[int, int], int]) -> Callable[[Any, Any], int]:
    def divided(first: Any, second: Any) -> int:
        """Integer division that rounds towards zero, as in Go."""
        one, other = _number(first), _number(second)
        if not other:
            raise TemplateError("integer divide by zero")
        return divide(one, other)

    return divided


def _quotient(one: int, other: int) -> int:
    made = abs(one) // abs(other)
    return made if (one < 0) is (other < 0) else -made


def _pairs(*values: Any) -> dict[str, Any]:
    return {text(key): value for key, value in zip(values[::2], (*values[1::2], ""), strict=False)}


def _plain(values: tuple[Any, ...]) -> str:
    return " ".join(map(text, values))


BUILT_IN: Functions = {
    "eq": equal,
    "ne": lambda first, second: not equal(first, second),
    "lt": ordered(operator.lt),
    "le": ordered(operator.le),
    "gt": ordered(operator.gt),
    "ge": ordered(operator.ge),
    "index": index,
    "len": length,
    "not": lambda value: not truth(value),
    "print": lambda *values: "".join(map(text, values)),
    "printf": formatted,
    "println": lambda *values: f"{_plain(values)}\n",
    "slice": _slice,
}
SPRIG: Functions = {
    "add": lambda *values: sum(map(_number, values)),
    "add1": lambda value: _number(value) + 1,
    "b64dec": lambda value: base64.b64decode(value).decode(),
    "b64enc": lambda value: base64.b64encode(value.encode()).decode(),
    "coalesce": lambda *values: next(filter(truth, values), None),
    "contains": lambda part, value: part in value,
    "default": lambda standard, value=None: value if truth(value) else standard,
    "dict": _pairs,
    "div": _divided(_quotient),
    "empty": lambda value: not truth(value),
    "first": lambda values: values[0] if values else None,
    "get": lambda values, key: values.get(key, ""),
    "hasKey": lambda values, key: key in values,
    "hasPrefix": lambda part, value: value.startswith(part),
    "hasSuffix": lambda part, value: value.endswith(part),
    "indent": lambda count, value: "\n".join(" " * count + line for line in value.split("\n")),
    "int": _number,
    "int64": _number,
    "join": lambda separator, values: separator.join(map(text, values)),
    "keys": lambda *values: [key for one in values for key in one],
    "last": lambda values: values[-1] if values else None,
    "list": lambda *values: list(values),
    "lower": lambda value: text(value).lower(),
    "max": lambda *values: max(map(_number, values)),
    "min": lambda *values: min(map(_number, values)),
    "mod": _divided(lambda one, other: one - other * _quotient(one, other)),
    "mul": lambda *values: math.prod(map(_number, values)),
    "nindent": lambda count, value: "\n" + "\n".join(" " * count + line for line in value.split("\n")),
    "quote": lambda *values: " ".join(quoted(value) for value in values if value is not None),
    "replace": lambda old, new, value: value.replace(old, new),
    "splitList": lambda separator, value: value.split(separator),
    "squote": lambda *values: " ".join(f"'{text(value)}'" for value in values if value is not None),
    "sub": lambda first, second: _number(first) - _number(second),
    "ternary": lambda first, second, condition: first if truth(condition) else second,
    "title": lambda value: value.title(),
    "toJson": lambda value: json.dumps(value, separators=(",", ":"), sort_keys=True),
    "toString": text,
    "trim": lambda value: value.strip(),
    "trimPrefix": lambda part, value: value.removeprefix(part),
    "trimSuffix": lambda part, value: value.removesuffix(part),
    "trunc": lambda count, value: value[:count] if count >= 0 else value[count:],
    "until": lambda count: list(range(count)),
    "upper": lambda value: text(value).upper(),
}
