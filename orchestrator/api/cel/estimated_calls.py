"""Estimates the cost of a call, without that of its arguments, and the size of its result.

Source: ``apiserver/pkg/cel/library/cost.go`` in kubernetes/kubernetes, ``checker/cost.go`` and ``ext/lists.go`` in
google/cel-go.
"""

import math
from collections.abc import Callable
from typing import Any, NamedTuple

from orchestrator.api.cel.ranges import ANY, MAX_UINT64, NONE, ONE, Range, add_ranges, multiply_ranges, scale_range
from orchestrator.api.cel.types import CIDR, FORMAT, IP, QUANTITY, SEMVER, URL, Type

STRING_COST_FACTOR = 0.1
"""The cost for each character of a string that a function reads."""
REGEX_COST_FACTOR = 0.25
"""The cost factor for each character of a regular expression. It is multiplied by the cost of reading the text."""
CHECK_COST = 350_000
"""The cost of an access check. The cost limit of one expression allows two checks."""
MAX_PATTERN = 128
MAX_FORMAT = 64


class ArgumentEstimate(NamedTuple):
    size: Range
    type: Type
    item: Type | None
    """The first type parameter of ``type``, such as the item type of a list."""
    item_size: Range | None
    value: Any
    """The argument's value, if the argument is a literal."""


Estimate = tuple[Range, Range | None]
"""The estimated cost of a call, and the size of its result if that is known."""
Arguments = list[ArgumentEstimate]


def estimate_call(function: str, overload: str, target: ArgumentEstimate | None, arguments: Arguments) -> Estimate:
    all_arguments = [target, *arguments] if target else arguments
    estimator = _BY_OVERLOAD.get(overload)
    if estimator is None and function in ("_==_", "_!=_"):
        return _estimate_equality(function, arguments), None
    if estimator is None:
        estimator = _BY_FUNCTION.get(function)
    return estimator(all_arguments) if estimator else (ONE, None)


def _make_string_scan_estimator(factor: float, *, keeps_length: bool = False) -> Callable[[Arguments], Estimate]:
    """The estimate for a function that reads its first argument. ``keeps_length``: the result has the same length."""

    def estimate(arguments: Arguments) -> Estimate:
        input_size = arguments[0].size
        return scale_range(input_size, factor), input_size if keeps_length else None

    return estimate


def _estimate_traversal(arguments: Arguments) -> Estimate:
    """The cost estimate for a function that compares or adds all items of a list."""
    target = arguments[0]
    if target.item is None:
        return scale_range(target.size, STRING_COST_FACTOR), None
    item_cost = ONE
    if target.item.kind in ("string", "bytes"):
        item_cost = add_ranges(ONE, scale_range(target.item_size or ANY, STRING_COST_FACTOR))
    return multiply_ranges(target.size, item_cost), None


def _estimate_includes(arguments: Arguments) -> Estimate:
    return _estimate_traversal(arguments) if arguments[0].item else (arguments[0].size, None)


def _estimate_replace(arguments: Arguments) -> Estimate:
    text, old, new = (argument.size for argument in arguments[:3])
    if old[0] == 0:
        count, max_retained = min(text[1] + 1, MAX_UINT64), text[1]
    elif new[1] <= old[0]:
        count, max_retained = 0, text[1]
    else:
        count, max_retained = min(math.ceil(float(text[1]) / old[0]), MAX_UINT64), 0
    if old[1] == 0:
        min_count, min_retained = min(text[0] + 1, MAX_UINT64), text[0]
    elif old[1] <= new[0]:
        min_count, min_retained = 0, text[0]
    else:
        min_count, min_retained = math.ceil(float(text[0]) / old[1]), 0
    return scale_range(text, 2 * STRING_COST_FACTOR), add_ranges(
        multiply_ranges((min_count, count), new), (min_retained, max_retained)
    )


def _estimate_split(arguments: Arguments) -> Estimate:
    limit = arguments[2].value if len(arguments) > 2 else None
    max_parts = limit % 2**64 if isinstance(limit, int) else arguments[0].size[1]
    return scale_range(arguments[0].size, 2 * STRING_COST_FACTOR), (0, max_parts)


def _estimate_join(arguments: Arguments) -> Estimate:
    count = arguments[0].size
    result_size = multiply_ranges(count, arguments[0].item_size or ANY) if arguments[0].item else NONE
    if len(arguments) > 1:
        result_size = add_ranges(
            result_size, multiply_ranges(arguments[1].size, (max(count[0] - 1, 0), max(count[1] - 1, 0)))
        )
    return scale_range(result_size, STRING_COST_FACTOR), result_size


def _estimate_regex_match(arguments: Arguments) -> Estimate:
    text = scale_range(add_ranges(arguments[0].size, ONE), STRING_COST_FACTOR)
    return multiply_ranges(text, scale_range(arguments[1].size, REGEX_COST_FACTOR)), None


def _estimate_regex_find(arguments: Arguments) -> Estimate:
    return _estimate_regex_match(arguments)[0], (0, arguments[0].size[1])


def _estimate_substring_search(arguments: Arguments) -> Estimate:
    return multiply_ranges(
        scale_range(arguments[0].size, STRING_COST_FACTOR), scale_range(arguments[1].size, STRING_COST_FACTOR)
    ), None


def _estimate_format_validation(arguments: Arguments) -> Estimate:
    return scale_range(scale_range(arguments[1].size, STRING_COST_FACTOR), MAX_PATTERN * REGEX_COST_FACTOR), None


def _estimate_selector(arguments: Arguments) -> Estimate:
    length = arguments[1].size
    return add_ranges(
        (10, 10), scale_range(length, STRING_COST_FACTOR), scale_range(scale_range(length, 0.5), 50)
    ), None


def _make_cidr_contains_estimator(extra_cost: Range, *, text: bool) -> Callable[[Arguments], Estimate]:
    """The estimator for a CIDR containment test. ``text``: the second argument is a string that must be parsed."""

    def estimate(arguments: Arguments) -> Estimate:
        cost = add_ranges(scale_range((8, 32), STRING_COST_FACTOR), extra_cost)
        return add_ranges(cost, scale_range(arguments[1].size, STRING_COST_FACTOR)) if text else cost, None

    return estimate


def _estimate_concatenation(arguments: Arguments) -> Estimate:
    result_size = add_ranges(arguments[0].size, arguments[1].size)
    return scale_range(result_size, STRING_COST_FACTOR), result_size


def _estimate_list_concatenation(arguments: Arguments) -> Estimate:
    return ONE, add_ranges(arguments[0].size, arguments[1].size)


def _estimate_comparison(arguments: Arguments) -> Range:
    shorter = min(arguments[0].size[1], arguments[1].size[1])
    return scale_range((1 if shorter else 0, shorter), STRING_COST_FACTOR)


_NOMINAL = {IP, CIDR, QUANTITY, SEMVER}


def _estimate_equality(function: str, arguments: Arguments) -> Range:
    left, right = arguments[0].type, arguments[1].type
    if function == "_==_" and left == right:
        if left in _NOMINAL or left.name.startswith("kubernetes.authorization."):
            return ONE
        if left == FORMAT:
            return scale_range((1, MAX_FORMAT), STRING_COST_FACTOR)
        if left == URL:
            return scale_range((1, arguments[1].size[1]), STRING_COST_FACTOR)
    return _estimate_comparison(arguments)


def _get_literal_int(argument: ArgumentEstimate, default: int) -> int:
    return max(argument.value, 0) if type(argument.value) is int else default


def _estimate_list_creation(factor: float, size: Range) -> Estimate:
    return add_ranges(scale_range(size, factor), (11, 11)), size


def _estimate_slice(arguments: Arguments) -> Estimate:
    length = (_get_literal_int(arguments[2], arguments[0].size[1]) - _get_literal_int(arguments[1], 0)) % 2**64
    return _estimate_list_creation(1, (length, length))


def _estimate_flatten(arguments: Arguments) -> Estimate:
    return _estimate_list_creation(
        _get_literal_int(arguments[1], MAX_UINT64) if len(arguments) > 1 else 1, arguments[0].size
    )


def _make_sort_estimator(index: int, factor: float) -> Callable[[Arguments], Estimate]:
    return lambda arguments: _estimate_list_creation(
        factor, multiply_ranges(arguments[index].size, arguments[index].size)
    )


def _estimate_range(arguments: Arguments) -> Estimate:
    length = _get_literal_int(arguments[0], MAX_UINT64)
    return _estimate_list_creation(1, (length, length))


def _make_set_operation_estimator(factor: float) -> Callable[[Arguments], Estimate]:
    return lambda arguments: (
        add_ranges(scale_range(multiply_ranges(arguments[0].size, arguments[1].size), factor), ONE),
        None,
    )


_KINDS = ("int", "uint", "double", "bool", "duration", "timestamp", "string", "bytes")

_BY_OVERLOAD: dict[str, Callable[[Arguments], Estimate]] = {
    "list_slice": _estimate_slice,
    "list_flatten": _estimate_flatten,
    "list_flatten_int": _estimate_flatten,
    "lists_range": _estimate_range,
    "list_reverse": lambda arguments: _estimate_list_creation(1, arguments[0].size),
    "list_distinct": _make_sort_estimator(0, 2),
    **{
        f"list_{kind}_sort": _make_sort_estimator(0, 2 + STRING_COST_FACTOR * (kind in ("string", "bytes")))
        for kind in _KINDS
    },
    **{
        f"list_{kind}_sortByAssociatedKeys": _make_sort_estimator(
            1, 2 + STRING_COST_FACTOR * (kind in ("string", "bytes"))
        )
        for kind in _KINDS
    },
    "list_sets_contains_list": _make_set_operation_estimator(1),
    "list_sets_intersects_list": _make_set_operation_estimator(1),
    "list_sets_equivalent_list": _make_set_operation_estimator(2),
    "cidr_ip": lambda arguments: (ONE, None),
    "cidr_contains_ip_string": _make_cidr_contains_estimator(NONE, text=True),
    "cidr_contains_ip_ip": _make_cidr_contains_estimator(NONE, text=False),
    "cidr_contains_cidr_string": _make_cidr_contains_estimator(
        add_ranges(scale_range((4, 16), STRING_COST_FACTOR), ONE), text=True
    ),
    "cidr_contains_cidr": _make_cidr_contains_estimator(
        add_ranges(scale_range((4, 16), STRING_COST_FACTOR), ONE), text=False
    ),
    "string_to_bytes": lambda arguments: (
        scale_range(arguments[0].size, STRING_COST_FACTOR),
        (arguments[0].size[0], arguments[0].size[1] * 4 % 2**64),
    ),
    "bytes_to_string": lambda arguments: (
        scale_range(arguments[0].size, STRING_COST_FACTOR),
        (arguments[0].size[0] // 4, arguments[0].size[1]),
    ),
    "string_format": _make_string_scan_estimator(STRING_COST_FACTOR),
    "starts_with_string": lambda arguments: (scale_range(arguments[1].size, STRING_COST_FACTOR), None),
    "ends_with_string": lambda arguments: (scale_range(arguments[1].size, STRING_COST_FACTOR), None),
    "strings_quote": lambda arguments: (
        scale_range(arguments[0].size, STRING_COST_FACTOR),
        (arguments[0].size[0] + 2, (arguments[0].size[1] * 2 + 2) % 2**64),
    ),
    "in_list": lambda arguments: (arguments[1].size, None),
    "matches": _estimate_regex_match,
    "matches_string": _estimate_regex_match,
    "contains_string": _estimate_substring_search,
    "add_string": _estimate_concatenation,
    "add_bytes": _estimate_concatenation,
    "add_list": _estimate_list_concatenation,
    **{
        f"{name}_{kind}": lambda arguments: (_estimate_comparison(arguments), None)
        for name in ("less", "less_equals", "greater", "greater_equals")
        for kind in ("string", "bytes")
    },
}

_BY_FUNCTION: dict[str, Callable[[Arguments], Estimate]] = {
    "check": lambda arguments: ((CHECK_COST, CHECK_COST), None),
    "fieldSelector": _estimate_selector,
    "labelSelector": _estimate_selector,
    **dict.fromkeys(("isSorted", "sum", "max", "min", "indexOf", "lastIndexOf"), _estimate_traversal),
    "includes": _estimate_includes,
    **dict.fromkeys(
        ("url", "jsonpatch.escapeKey", "lowerAscii", "upperAscii", "substring", "trim"),
        _make_string_scan_estimator(STRING_COST_FACTOR, keeps_length=True),
    ),
    "replace": _estimate_replace,
    "split": _estimate_split,
    "join": _estimate_join,
    "find": _estimate_regex_find,
    "findAll": _estimate_regex_find,
    **dict.fromkeys(
        ("cidr", "isIP", "isCIDR", "ip", "quantity", "isQuantity", "semver", "isSemver"),
        _make_string_scan_estimator(STRING_COST_FACTOR),
    ),
    "ip.isCanonical": _make_string_scan_estimator(2 * STRING_COST_FACTOR),
    "validate": _estimate_format_validation,
}
