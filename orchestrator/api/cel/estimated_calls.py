"""Estimates the cost of a call, without that of its arguments, and the size of its result.

Source: ``apiserver/pkg/cel/library/cost.go`` in kubernetes/kubernetes, ``checker/cost.go`` and ``ext/lists.go`` in
google/cel-go.
"""

from __future__ import annotations

import math
from collections.abc import Callable
from typing import Any, NamedTuple

from orchestrator.api.cel.ranges import ANY, MOST, NONE, ONE, Range, plus, scaled, times
from orchestrator.api.cel.types import CIDR, FORMAT, IP, QUANTITY, SEMVER, URL, Type

TEXT = 0.1
"""The cost for each character of a string that a function reads."""
PATTERN = 0.25
"""The cost factor for each character of a regular expression. It is multiplied by the cost of reading the text."""
CHECK_COST = 350_000
"""The cost of an access check. The cost limit of one expression allows two checks."""
MAX_PATTERN = 128
MAX_FORMAT = 64


class Argument(NamedTuple):
    size: Range
    type: Type
    item: Type | None
    """The first type parameter of ``type``, such as the item type of a list."""
    item_size: Range | None
    value: Any
    """The argument's value, if the argument is a literal."""


Estimate = tuple[Range, Range | None]
"""The estimated cost of a call, and the size of its result if that is known."""
Arguments = list[Argument]


def call_estimate(function: str, overload: str, target: Argument | None, arguments: Arguments) -> Estimate:
    all_arguments = [target, *arguments] if target else arguments
    found = _BY_OVERLOAD.get(overload)
    if found is None and function in ("_==_", "_!=_"):
        return _equality(function, arguments), None
    if found is None:
        found = _BY_FUNCTION.get(function)
    return found(all_arguments) if found else (ONE, None)


def _read(factor: float, *, keeps: bool = False) -> Callable[[Arguments], Estimate]:
    """The estimate for a function that reads its first argument. ``keeps``: the result has the same length."""

    def estimate(arguments: Arguments) -> Estimate:
        found = arguments[0].size
        return scaled(found, factor), found if keeps else None

    return estimate


def _traversed(arguments: Arguments) -> Estimate:
    """The cost estimate for a function that compares or adds all items of a list."""
    target = arguments[0]
    if target.item is None:
        return scaled(target.size, TEXT), None
    each = ONE
    if target.item.kind in ("string", "bytes"):
        each = plus(ONE, scaled(target.item_size or ANY, TEXT))
    return times(target.size, each), None


def _includes(arguments: Arguments) -> Estimate:
    return _traversed(arguments) if arguments[0].item else (arguments[0].size, None)


def _replace(arguments: Arguments) -> Estimate:
    text, old, new = (each.size for each in arguments[:3])
    if old[0] == 0:
        count, kept = min(text[1] + 1, MOST), text[1]
    elif new[1] <= old[0]:
        count, kept = 0, text[1]
    else:
        count, kept = min(math.ceil(float(text[1]) / old[0]), MOST), 0
    if old[1] == 0:
        least, least_kept = min(text[0] + 1, MOST), text[0]
    elif old[1] <= new[0]:
        least, least_kept = 0, text[0]
    else:
        least, least_kept = math.ceil(float(text[0]) / old[1]), 0
    return scaled(text, 2 * TEXT), plus(times((least, count), new), (least_kept, kept))


def _split(arguments: Arguments) -> Estimate:
    limit = arguments[2].value if len(arguments) > 2 else None
    most = limit % 2**64 if isinstance(limit, int) else arguments[0].size[1]
    return scaled(arguments[0].size, 2 * TEXT), (0, most)


def _join(arguments: Arguments) -> Estimate:
    count = arguments[0].size
    found = times(count, arguments[0].item_size or ANY) if arguments[0].item else NONE
    if len(arguments) > 1:
        found = plus(found, times(arguments[1].size, (max(count[0] - 1, 0), max(count[1] - 1, 0))))
    return scaled(found, TEXT), found


def _matched(arguments: Arguments) -> Estimate:
    text = scaled(plus(arguments[0].size, ONE), TEXT)
    return times(text, scaled(arguments[1].size, PATTERN)), None


def _found(arguments: Arguments) -> Estimate:
    return _matched(arguments)[0], (0, arguments[0].size[1])


def _contained(arguments: Arguments) -> Estimate:
    return times(scaled(arguments[0].size, TEXT), scaled(arguments[1].size, TEXT)), None


def _validated(arguments: Arguments) -> Estimate:
    return scaled(scaled(arguments[1].size, TEXT), MAX_PATTERN * PATTERN), None


def _selector(arguments: Arguments) -> Estimate:
    length = arguments[1].size
    return plus((10, 10), scaled(length, TEXT), scaled(scaled(length, 0.5), 50)), None


def _in_network(more: Range, *, text: bool) -> Callable[[Arguments], Estimate]:
    """The estimator for a CIDR containment test. ``text``: the second argument is a string that must be parsed."""

    def estimate(arguments: Arguments) -> Estimate:
        cost = plus(scaled((8, 32), TEXT), more)
        return plus(cost, scaled(arguments[1].size, TEXT)) if text else cost, None

    return estimate


def _added(arguments: Arguments) -> Estimate:
    found = plus(arguments[0].size, arguments[1].size)
    return scaled(found, TEXT), found


def _added_lists(arguments: Arguments) -> Estimate:
    return ONE, plus(arguments[0].size, arguments[1].size)


def _compared(arguments: Arguments) -> Range:
    shorter = min(arguments[0].size[1], arguments[1].size[1])
    return scaled((1 if shorter else 0, shorter), TEXT)


_NOMINAL = {IP, CIDR, QUANTITY, SEMVER}


def _equality(function: str, arguments: Arguments) -> Range:
    left, right = arguments[0].type, arguments[1].type
    if function == "_==_" and left == right:
        if left in _NOMINAL or left.name.startswith("kubernetes.authorization."):
            return ONE
        if left == FORMAT:
            return scaled((1, MAX_FORMAT), TEXT)
        if left == URL:
            return scaled((1, arguments[1].size[1]), TEXT)
    return _compared(arguments)


def _number(argument: Argument, otherwise: int) -> int:
    return max(argument.value, 0) if type(argument.value) is int else otherwise


def _list_made(factor: float, size: Range) -> Estimate:
    return plus(scaled(size, factor), (11, 11)), size


def _sliced(arguments: Arguments) -> Estimate:
    length = (_number(arguments[2], arguments[0].size[1]) - _number(arguments[1], 0)) % 2**64
    return _list_made(1, (length, length))


def _flattened(arguments: Arguments) -> Estimate:
    return _list_made(_number(arguments[1], MOST) if len(arguments) > 1 else 1, arguments[0].size)


def _sorted(place: int, factor: float) -> Callable[[Arguments], Estimate]:
    return lambda arguments: _list_made(factor, times(arguments[place].size, arguments[place].size))


def _ranged(arguments: Arguments) -> Estimate:
    length = _number(arguments[0], MOST)
    return _list_made(1, (length, length))


def _sets(factor: float) -> Callable[[Arguments], Estimate]:
    return lambda arguments: (plus(scaled(times(arguments[0].size, arguments[1].size), factor), ONE), None)


_KINDS = ("int", "uint", "double", "bool", "duration", "timestamp", "string", "bytes")

_BY_OVERLOAD: dict[str, Callable[[Arguments], Estimate]] = {
    "list_slice": _sliced,
    "list_flatten": _flattened,
    "list_flatten_int": _flattened,
    "lists_range": _ranged,
    "list_reverse": lambda arguments: _list_made(1, arguments[0].size),
    "list_distinct": _sorted(0, 2),
    **{f"list_{kind}_sort": _sorted(0, 2 + TEXT * (kind in ("string", "bytes"))) for kind in _KINDS},
    **{f"list_{kind}_sortByAssociatedKeys": _sorted(1, 2 + TEXT * (kind in ("string", "bytes"))) for kind in _KINDS},
    "list_sets_contains_list": _sets(1),
    "list_sets_intersects_list": _sets(1),
    "list_sets_equivalent_list": _sets(2),
    "cidr_ip": lambda arguments: (ONE, None),
    "cidr_contains_ip_string": _in_network(NONE, text=True),
    "cidr_contains_ip_ip": _in_network(NONE, text=False),
    "cidr_contains_cidr_string": _in_network(plus(scaled((4, 16), TEXT), ONE), text=True),
    "cidr_contains_cidr": _in_network(plus(scaled((4, 16), TEXT), ONE), text=False),
    "string_to_bytes": lambda arguments: (
        scaled(arguments[0].size, TEXT),
        (arguments[0].size[0], arguments[0].size[1] * 4 % 2**64),
    ),
    "bytes_to_string": lambda arguments: (
        scaled(arguments[0].size, TEXT),
        (arguments[0].size[0] // 4, arguments[0].size[1]),
    ),
    "string_format": _read(TEXT),
    "starts_with_string": lambda arguments: (scaled(arguments[1].size, TEXT), None),
    "ends_with_string": lambda arguments: (scaled(arguments[1].size, TEXT), None),
    "strings_quote": lambda arguments: (
        scaled(arguments[0].size, TEXT),
        (arguments[0].size[0] + 2, (arguments[0].size[1] * 2 + 2) % 2**64),
    ),
    "in_list": lambda arguments: (arguments[1].size, None),
    "matches": _matched,
    "matches_string": _matched,
    "contains_string": _contained,
    "add_string": _added,
    "add_bytes": _added,
    "add_list": _added_lists,
    **{
        f"{name}_{kind}": lambda arguments: (_compared(arguments), None)
        for name in ("less", "less_equals", "greater", "greater_equals")
        for kind in ("string", "bytes")
    },
}

_BY_FUNCTION: dict[str, Callable[[Arguments], Estimate]] = {
    "check": lambda arguments: ((CHECK_COST, CHECK_COST), None),
    "fieldSelector": _selector,
    "labelSelector": _selector,
    **dict.fromkeys(("isSorted", "sum", "max", "min", "indexOf", "lastIndexOf"), _traversed),
    "includes": _includes,
    **dict.fromkeys(
        ("url", "jsonpatch.escapeKey", "lowerAscii", "upperAscii", "substring", "trim"), _read(TEXT, keeps=True)
    ),
    "replace": _replace,
    "split": _split,
    "join": _join,
    "find": _found,
    "findAll": _found,
    **dict.fromkeys(("cidr", "isIP", "isCIDR", "ip", "quantity", "isQuantity", "semver", "isSemver"), _read(TEXT)),
    "ip.isCanonical": _read(2 * TEXT),
    "validate": _validated,
}
