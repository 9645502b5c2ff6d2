"""Operators on numbers, texts and times, with the limits of 64 bits."""

import operator
from collections.abc import Callable
from typing import Any

from orchestrator.api.cel.errors import EvaluationError
from orchestrator.api.cel.library.overloads import Overload, declare_function
from orchestrator.api.cel.library.times import require_duration_range, require_timestamp_range
from orchestrator.api.cel.values import AssociativeList, Uint, count_steps

_MIN_INT64, _MAX_INT64 = -(2**63), 2**63 - 1


def require_int64(value: int) -> int:
    if _MIN_INT64 <= value <= _MAX_INT64:
        return value
    raise EvaluationError("integer overflow")


def require_uint64(value: int) -> Uint:
    if 0 <= value < 2**64:
        return Uint(value)
    raise EvaluationError("unsigned integer overflow")


def _divide_integers(left: int, right: int) -> int:
    if not right:
        raise EvaluationError("division by zero")
    magnitude = abs(left) // abs(right)
    return magnitude if (left < 0) == (right < 0) else -magnitude


def _modulo_integers(left: int, right: int) -> int:
    if not right:
        raise EvaluationError("modulus by zero")
    magnitude = abs(left) % abs(right)
    return -magnitude if left < 0 else magnitude


def _divide_doubles(left: float, right: float) -> float:
    if right:
        return left / right
    if not left or left != left:
        return float("nan")
    return float("inf") if (left > 0) == (str(right)[0] != "-") else float("-inf")


def _concatenate_lists(left: list[Any], right: list[Any]) -> list[Any]:
    count_steps(len(left) + len(right))
    return left.merge_with(right) if isinstance(left, AssociativeList) else [*left, *right]


def _reject_nan_operands(compare: Callable[[Any, Any], bool]) -> Callable[[Any, Any], bool]:
    def compare_numbers(left: float, right: float) -> bool:
        if left != left or right != right:
            raise EvaluationError("NaN values cannot be ordered")
        return compare(left, right)

    return compare_numbers


_NAMES = {"_<_": "less", "_<=_": "less_equals", "_>_": "greater", "_>=_": "greater_equals"}
_COMPARE = {"_<_": operator.lt, "_<=_": operator.le, "_>_": operator.gt, "_>=_": operator.ge}
_NUMBERS = {"int": "int64", "uint": "uint64", "double": "double"}
_OTHERS = ("bool", "string", "bytes", "timestamp", "duration")


def _declare_comparisons() -> list[Overload]:
    overloads = []
    for sign, name in _NAMES.items():
        compare = _COMPARE[sign]
        for kind in _OTHERS:
            overloads.append(declare_function(sign, f"{name}_{kind}", f"{kind} {kind} -> bool", compare))
        for left, left_name in _NUMBERS.items():
            for right, right_name in _NUMBERS.items():
                id = f"{name}_{left_name}" if left == right else f"{name}_{left_name}_{right_name}"
                work = _reject_nan_operands(compare) if "double" in (left, right) else compare
                overloads.append(declare_function(sign, id, f"{left} {right} -> bool", work))
    return overloads


OPERATORS = (
    declare_function("_+_", "add_bytes", "bytes bytes -> bytes", operator.add),
    declare_function("_+_", "add_double", "double double -> double", operator.add),
    declare_function(
        "_+_",
        "add_duration_duration",
        "duration duration -> duration",
        lambda a, b: require_duration_range(a.nanos + b.nanos),
    ),
    declare_function(
        "_+_",
        "add_duration_timestamp",
        "duration timestamp -> timestamp",
        lambda a, b: require_timestamp_range(a.nanos + b.nanos),
    ),
    declare_function(
        "_+_",
        "add_timestamp_duration",
        "timestamp duration -> timestamp",
        lambda a, b: require_timestamp_range(a.nanos + b.nanos),
    ),
    declare_function("_+_", "add_int64", "int int -> int", lambda a, b: require_int64(a + b)),
    declare_function("_+_", "add_list", "list(A) list(A) -> list(A)", _concatenate_lists),
    declare_function("_+_", "add_string", "string string -> string", operator.add),
    declare_function("_+_", "add_uint64", "uint uint -> uint", lambda a, b: require_uint64(a + b)),
    declare_function("_-_", "subtract_double", "double double -> double", operator.sub),
    declare_function(
        "_-_",
        "subtract_duration_duration",
        "duration duration -> duration",
        lambda a, b: require_duration_range(a.nanos - b.nanos),
    ),
    declare_function("_-_", "subtract_int64", "int int -> int", lambda a, b: require_int64(a - b)),
    declare_function(
        "_-_",
        "subtract_timestamp_duration",
        "timestamp duration -> timestamp",
        lambda a, b: require_timestamp_range(a.nanos - b.nanos),
    ),
    declare_function(
        "_-_",
        "subtract_timestamp_timestamp",
        "timestamp timestamp -> duration",
        lambda a, b: require_duration_range(a.nanos - b.nanos),
    ),
    declare_function("_-_", "subtract_uint64", "uint uint -> uint", lambda a, b: require_uint64(a - b)),
    declare_function("_*_", "multiply_double", "double double -> double", operator.mul),
    declare_function("_*_", "multiply_int64", "int int -> int", lambda a, b: require_int64(a * b)),
    declare_function("_*_", "multiply_uint64", "uint uint -> uint", lambda a, b: require_uint64(a * b)),
    declare_function("_/_", "divide_double", "double double -> double", _divide_doubles),
    declare_function("_/_", "divide_int64", "int int -> int", lambda a, b: require_int64(_divide_integers(a, b))),
    declare_function("_/_", "divide_uint64", "uint uint -> uint", lambda a, b: Uint(_divide_integers(a, b))),
    declare_function("_%_", "modulo_int64", "int int -> int", _modulo_integers),
    declare_function("_%_", "modulo_uint64", "uint uint -> uint", lambda a, b: Uint(_modulo_integers(a, b))),
    declare_function("-_", "negate_double", "double -> double", operator.neg),
    declare_function("-_", "negate_int64", "int -> int", lambda a: require_int64(-a)),
    declare_function("!_", "logical_not", "bool -> bool", operator.not_),
    *_declare_comparisons(),
)
