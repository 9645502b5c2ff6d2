"""What the evaluation of a call costs, without its arguments. Calls that are not here cost 1.

Source: as for ``estimated_calls``.
"""

from __future__ import annotations

import math
from collections.abc import Callable
from typing import Any

from orchestrator.api.cel.estimated_calls import CHECK_COST, PATTERN, TEXT
from orchestrator.api.cel.values import size

Charge = Callable[[list[Any], Any], int]
"""A function that computes the cost of a call from its arguments and its result."""


def charge_of(function: str, overload: str) -> Charge | None:
    """The cost function of a call, if it has one. ``overload`` is "" if the overload is chosen at run time."""
    return _BY_OVERLOAD.get(overload) or _BY_FUNCTION.get(function)


BY_ONE = {"starts_with_string": 1, "ends_with_string": 1}
"""For each overload whose cost depends on only one argument, usually a constant: the index of that argument."""


def _read(place: int, factor: float = TEXT) -> Charge:
    return lambda arguments, result: math.ceil(size(arguments[place]) * factor)


def compared(left: Any, right: Any) -> int:
    """The cost of an equality or of a comparison."""
    return math.ceil(min(size(left), size(right)) * TEXT)


def _traversed(value: Any) -> int:
    if isinstance(value, (str, bytes)):
        length = len(value) if isinstance(value, bytes) or value.isascii() else len(value.encode())
        return int(length * TEXT)
    if isinstance(value, list):
        return sum(map(_traversed, value))
    if isinstance(value, dict):
        return sum(_traversed(key) + _traversed(item) for key, item in value.items())
    return 1


def _matched(arguments: list[Any], result: Any) -> int:
    return math.ceil((1.0 + size(arguments[0])) * TEXT) * math.ceil(size(arguments[1]) * PATTERN)


def _validated(arguments: list[Any], result: Any) -> int:
    length: int = arguments[0].pattern_length
    return math.ceil((1.0 + size(arguments[1])) * TEXT) * math.ceil(length * PATTERN)


def _selector(arguments: list[Any], result: Any) -> int:
    length = size(arguments[1])
    return 10 + math.ceil(length * TEXT) + math.ceil(length * 0.5) * 50


def _in_network(more: int, *, text: bool) -> Charge:
    return lambda arguments, result: 1 + more + (math.ceil(size(arguments[1]) * TEXT) if text else 0)


def _list_made(factor: float, length: int) -> int:
    return int(length * factor) + 11


def _squared(place: int) -> Charge:
    def charge(arguments: list[Any], result: Any) -> int:
        items = arguments[place]
        factor = 2 + TEXT if items and isinstance(items[0], (str, bytes)) else 2.0
        return _list_made(factor, len(items) ** 2)

    return charge


def _made(arguments: list[Any], result: Any) -> int:
    return _list_made(1, len(result))


def _flattened(arguments: list[Any], result: Any) -> int:
    return _list_made(float(arguments[1]) if len(arguments) == 2 else 1.0, len(arguments[0]))


def _sets(factor: int) -> Charge:
    return lambda arguments, result: 1 + len(arguments[0]) * len(arguments[1]) * factor


def _contained(arguments: list[Any], result: Any) -> int:
    return math.ceil(size(arguments[0]) * TEXT) * math.ceil(size(arguments[1]) * TEXT)


_KINDS = ("int", "uint", "double", "bool", "duration", "timestamp", "string", "bytes")

_BY_OVERLOAD: dict[str, Charge] = {
    "list_slice": _made,
    "list_flatten": _flattened,
    "list_flatten_int": _flattened,
    "lists_range": _made,
    "list_reverse": _made,
    "list_distinct": _squared(0),
    **{f"list_{kind}_sort": _squared(0) for kind in _KINDS},
    **{f"list_{kind}_sortByAssociatedKeys": _squared(1) for kind in _KINDS},
    "list_sets_contains_list": _sets(1),
    "list_sets_intersects_list": _sets(1),
    "list_sets_equivalent_list": _sets(2),
    "cidr_ip": lambda arguments, result: 1,
    "cidr_contains_ip_string": _in_network(0, text=True),
    "cidr_contains_ip_ip": _in_network(0, text=False),
    "cidr_contains_cidr_string": _in_network(2, text=True),
    "cidr_contains_cidr": _in_network(2, text=False),
    "starts_with_string": _read(1),
    "ends_with_string": _read(1),
    **dict.fromkeys(("string_to_bytes", "bytes_to_string", "strings_quote", "string_format"), _read(0)),
    "add_string": lambda arguments, result: math.ceil(len(result) * TEXT),
    "add_bytes": lambda arguments, result: math.ceil(len(result) * TEXT),
    "matches": _matched,
    "matches_string": _matched,
    "contains_string": _contained,
    **{
        f"{name}_{kind}": lambda arguments, result: compared(*arguments)
        for name in ("less", "less_equals", "greater", "greater_equals")
        for kind in ("string", "bytes")
    },
}

_BY_FUNCTION: dict[str, Charge] = {
    "check": lambda arguments, result: CHECK_COST,
    "fieldSelector": _selector,
    "labelSelector": _selector,
    **dict.fromkeys(
        ("isSorted", "sum", "max", "min", "indexOf", "lastIndexOf", "includes"),
        lambda arguments, result: _traversed(arguments[0]),
    ),
    **dict.fromkeys(("url", "lowerAscii", "upperAscii", "substring", "trim", "jsonpatch.escapeKey"), _read(0)),
    "replace": _read(0, 2 * TEXT),
    "split": _read(0, 2 * TEXT),
    "join": lambda arguments, result: math.ceil(len(result) * 2 * TEXT),
    "find": _matched,
    "findAll": _matched,
    **dict.fromkeys(("cidr", "isIP", "isCIDR", "ip", "quantity", "isQuantity", "semver", "isSemver"), _read(0)),
    "ip.isCanonical": _read(0, 2 * TEXT),
    "validate": _validated,
}
