"""What the evaluation of a call costs, without its arguments. Calls that are not here cost 1.

Source: as for ``estimated_calls``.
"""

import math
from collections.abc import Callable
from typing import Any

from orchestrator.api.cel.estimated_calls import CHECK_COST, REGEX_COST_FACTOR, STRING_COST_FACTOR
from orchestrator.api.cel.values import measure_size

CostFunction = Callable[[list[Any], Any], int]
"""A function that computes the cost of a call from its arguments and its result."""


def find_cost_function(function: str, overload: str) -> CostFunction | None:
    """The cost function of a call, if it has one. ``overload`` is "" if the overload is chosen at run time."""
    return _BY_OVERLOAD.get(overload) or _BY_FUNCTION.get(function)


COST_ARGUMENT_INDEX = {"starts_with_string": 1, "ends_with_string": 1}
"""For each overload whose cost depends on only one argument, usually a constant: the index of that argument."""


def _make_string_scan_cost(index: int, factor: float = STRING_COST_FACTOR) -> CostFunction:
    return lambda arguments, result: math.ceil(measure_size(arguments[index]) * factor)


def compute_comparison_cost(left: Any, right: Any) -> int:
    """The cost of an equality or of a comparison."""
    return math.ceil(min(measure_size(left), measure_size(right)) * STRING_COST_FACTOR)


def _compute_traversal_cost(value: Any) -> int:
    if isinstance(value, (str, bytes)):
        length = len(value) if isinstance(value, bytes) or value.isascii() else len(value.encode())
        return int(length * STRING_COST_FACTOR)
    if isinstance(value, list):
        return sum(map(_compute_traversal_cost, value))
    if isinstance(value, dict):
        return sum(_compute_traversal_cost(key) + _compute_traversal_cost(item) for key, item in value.items())
    return 1


def _compute_regex_cost(arguments: list[Any], result: Any) -> int:
    return math.ceil((1.0 + measure_size(arguments[0])) * STRING_COST_FACTOR) * math.ceil(
        measure_size(arguments[1]) * REGEX_COST_FACTOR
    )


def _compute_format_validation_cost(arguments: list[Any], result: Any) -> int:
    length: int = arguments[0].pattern_length
    return math.ceil((1.0 + measure_size(arguments[1])) * STRING_COST_FACTOR) * math.ceil(length * REGEX_COST_FACTOR)


def _compute_selector_cost(arguments: list[Any], result: Any) -> int:
    length = measure_size(arguments[1])
    return 10 + math.ceil(length * STRING_COST_FACTOR) + math.ceil(length * 0.5) * 50


def _make_cidr_contains_cost(extra_cost: int, *, text: bool) -> CostFunction:
    return lambda arguments, result: (
        1 + extra_cost + (math.ceil(measure_size(arguments[1]) * STRING_COST_FACTOR) if text else 0)
    )


def _compute_list_creation_cost(factor: float, length: int) -> int:
    return int(length * factor) + 11


def _make_quadratic_cost(index: int) -> CostFunction:
    def compute_cost(arguments: list[Any], result: Any) -> int:
        items = arguments[index]
        factor = 2 + STRING_COST_FACTOR if items and isinstance(items[0], (str, bytes)) else 2.0
        return _compute_list_creation_cost(factor, len(items) ** 2)

    return compute_cost


def _compute_result_list_cost(arguments: list[Any], result: Any) -> int:
    return _compute_list_creation_cost(1, len(result))


def _compute_flatten_cost(arguments: list[Any], result: Any) -> int:
    return _compute_list_creation_cost(float(arguments[1]) if len(arguments) == 2 else 1.0, len(arguments[0]))


def _make_set_operation_cost(factor: int) -> CostFunction:
    return lambda arguments, result: 1 + len(arguments[0]) * len(arguments[1]) * factor


def _compute_substring_search_cost(arguments: list[Any], result: Any) -> int:
    return math.ceil(measure_size(arguments[0]) * STRING_COST_FACTOR) * math.ceil(
        measure_size(arguments[1]) * STRING_COST_FACTOR
    )


_KINDS = ("int", "uint", "double", "bool", "duration", "timestamp", "string", "bytes")

_BY_OVERLOAD: dict[str, CostFunction] = {
    "list_slice": _compute_result_list_cost,
    "list_flatten": _compute_flatten_cost,
    "list_flatten_int": _compute_flatten_cost,
    "lists_range": _compute_result_list_cost,
    "list_reverse": _compute_result_list_cost,
    "list_distinct": _make_quadratic_cost(0),
    **{f"list_{kind}_sort": _make_quadratic_cost(0) for kind in _KINDS},
    **{f"list_{kind}_sortByAssociatedKeys": _make_quadratic_cost(1) for kind in _KINDS},
    "list_sets_contains_list": _make_set_operation_cost(1),
    "list_sets_intersects_list": _make_set_operation_cost(1),
    "list_sets_equivalent_list": _make_set_operation_cost(2),
    "cidr_ip": lambda arguments, result: 1,
    "cidr_contains_ip_string": _make_cidr_contains_cost(0, text=True),
    "cidr_contains_ip_ip": _make_cidr_contains_cost(0, text=False),
    "cidr_contains_cidr_string": _make_cidr_contains_cost(2, text=True),
    "cidr_contains_cidr": _make_cidr_contains_cost(2, text=False),
    "starts_with_string": _make_string_scan_cost(1),
    "ends_with_string": _make_string_scan_cost(1),
    **dict.fromkeys(
        ("string_to_bytes", "bytes_to_string", "strings_quote", "string_format"), _make_string_scan_cost(0)
    ),
    "add_string": lambda arguments, result: math.ceil(len(result) * STRING_COST_FACTOR),
    "add_bytes": lambda arguments, result: math.ceil(len(result) * STRING_COST_FACTOR),
    "matches": _compute_regex_cost,
    "matches_string": _compute_regex_cost,
    "contains_string": _compute_substring_search_cost,
    **{
        f"{name}_{kind}": lambda arguments, result: compute_comparison_cost(*arguments)
        for name in ("less", "less_equals", "greater", "greater_equals")
        for kind in ("string", "bytes")
    },
}

_BY_FUNCTION: dict[str, CostFunction] = {
    "check": lambda arguments, result: CHECK_COST,
    "fieldSelector": _compute_selector_cost,
    "labelSelector": _compute_selector_cost,
    **dict.fromkeys(
        ("isSorted", "sum", "max", "min", "indexOf", "lastIndexOf", "includes"),
        lambda arguments, result: _compute_traversal_cost(arguments[0]),
    ),
    **dict.fromkeys(
        ("url", "lowerAscii", "upperAscii", "substring", "trim", "jsonpatch.escapeKey"), _make_string_scan_cost(0)
    ),
    "replace": _make_string_scan_cost(0, 2 * STRING_COST_FACTOR),
    "split": _make_string_scan_cost(0, 2 * STRING_COST_FACTOR),
    "join": lambda arguments, result: math.ceil(len(result) * 2 * STRING_COST_FACTOR),
    "find": _compute_regex_cost,
    "findAll": _compute_regex_cost,
    **dict.fromkeys(
        ("cidr", "isIP", "isCIDR", "ip", "quantity", "isQuantity", "semver", "isSemver"), _make_string_scan_cost(0)
    ),
    "ip.isCanonical": _make_string_scan_cost(0, 2 * STRING_COST_FACTOR),
    "validate": _compute_format_validation_cost,
}
