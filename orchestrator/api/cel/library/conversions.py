"""Conversions between types: ``int('3')``, ``string(4)``, ``timestamp(...)``."""

import math
from collections.abc import Callable
from typing import Any

from orchestrator.api.cel.errors import EvaluationError
from orchestrator.api.cel.library.arithmetic import require_int64, require_uint64
from orchestrator.api.cel.library.overloads import Overload, declare_function
from orchestrator.api.cel.library.times import (
    format_duration,
    format_timestamp,
    parse_duration,
    parse_timestamp,
    require_timestamp_range,
)
from orchestrator.api.cel.types import DURATION, TIMESTAMP
from orchestrator.api.cel.values import NANO, runtime_type

_BOOLS = {
    **dict.fromkeys(("1", "t", "T", "true", "TRUE", "True"), True),
    **dict.fromkeys(("0", "f", "F", "false", "FALSE", "False"), False),
}


def format_double(value: float) -> str:
    """The shortest text that gives the same number, with an exponent from 1e+06 on and below 1e-4, as Go's ``%g``."""
    if math.isinf(value) or math.isnan(value):
        return "NaN" if math.isnan(value) else "+Inf" if value > 0 else "-Inf"
    digits, _, exponent = f"{value!r}".partition("e")
    whole, _, fraction = digits.lstrip("-").partition(".")
    significant = (whole + fraction).lstrip("0").rstrip("0") or "0"
    leading = len(whole + fraction) - len((whole + fraction).lstrip("0"))
    power = int(exponent or "0") + len(whole) - leading - 1 if value else 0
    sign = "-" if digits[0] == "-" else ""
    if power < -4 or power >= 6:
        rest = f".{significant[1:]}" if len(significant) > 1 else ""
        return f"{sign}{significant[0]}{rest}e{'-' if power < 0 else '+'}{abs(power):02}"
    if power < 0:
        return f"{sign}0.{'0' * (-power - 1)}{significant}"
    padded = significant.ljust(power + 1, "0")
    return f"{sign}{padded[: power + 1]}" + (f".{padded[power + 1 :]}" if len(padded) > power + 1 else "")


def _make_string_conversion(parse: Callable[[str], Any], name: str) -> Callable[[str], Any]:
    def convert(text: str) -> Any:
        try:
            return parse(text)
        except (ValueError, KeyError) as error:
            raise EvaluationError(f"type conversion error from 'string' to '{name}'") from error

    return convert


def _parse_int64(text: str) -> int:
    if not text.lstrip("+-").isdecimal() or not text.isascii():
        raise ValueError(text)
    value = int(text)
    if not -(2**63) <= value < 2**63:
        raise ValueError(text)
    return value


def _parse_uint64(text: str) -> int:
    if not text.isdecimal() or not text.isascii():
        raise ValueError(text)
    return require_uint64(int(text))


def _parse_double(text: str) -> float:
    if text != text.strip() or "_" in text:
        raise ValueError(text)
    return float(text)


def _convert_double_to_int(value: float) -> int:
    if math.isnan(value) or not -(2.0**63) < value < 2.0**63:
        raise EvaluationError("integer overflow")
    return int(value)


def _convert_double_to_uint(value: float) -> int:
    if math.isnan(value) or not 0 <= value < 2.0**64:
        raise EvaluationError("unsigned integer overflow")
    return require_uint64(int(value))


def _decode_utf8(value: bytes) -> str:
    try:
        return value.decode()
    except UnicodeDecodeError as error:
        raise EvaluationError("invalid UTF-8 in bytes, cannot convert to string") from error


def _return_unchanged(value: Any) -> Any:
    return value


CONVERSIONS: tuple[Overload, ...] = (
    declare_function("bool", "bool_to_bool", "bool -> bool", _return_unchanged),
    declare_function("bool", "string_to_bool", "string -> bool", _make_string_conversion(_BOOLS.__getitem__, "bool")),
    declare_function("bytes", "bytes_to_bytes", "bytes -> bytes", _return_unchanged),
    declare_function("bytes", "string_to_bytes", "string -> bytes", str.encode),
    declare_function("double", "double_to_double", "double -> double", _return_unchanged),
    declare_function("double", "int64_to_double", "int -> double", float),
    declare_function(
        "double", "string_to_double", "string -> double", _make_string_conversion(_parse_double, "double")
    ),
    declare_function("double", "uint64_to_double", "uint -> double", float),
    declare_function("duration", "duration_to_duration", "duration -> duration", _return_unchanged),
    declare_function(
        "duration", "string_to_duration", "string -> duration", _make_string_conversion(parse_duration, DURATION.name)
    ),
    declare_function("dyn", "to_dyn", "A -> dyn", _return_unchanged),
    declare_function("int", "int64_to_int64", "int -> int", _return_unchanged),
    declare_function("int", "double_to_int64", "double -> int", _convert_double_to_int),
    declare_function("int", "duration_to_int64", "duration -> int", lambda value: value.nanos),
    declare_function("int", "string_to_int64", "string -> int", _make_string_conversion(_parse_int64, "int")),
    declare_function("int", "timestamp_to_int64", "timestamp -> int", lambda value: value.nanos // NANO),
    declare_function("int", "uint64_to_int64", "uint -> int", lambda value: require_int64(int(value))),
    declare_function("string", "string_to_string", "string -> string", _return_unchanged),
    declare_function("string", "bool_to_string", "bool -> string", lambda value: "true" if value else "false"),
    declare_function("string", "bytes_to_string", "bytes -> string", _decode_utf8),
    declare_function("string", "double_to_string", "double -> string", format_double),
    declare_function("string", "duration_to_string", "duration -> string", format_duration),
    declare_function("string", "int64_to_string", "int -> string", str),
    declare_function("string", "timestamp_to_string", "timestamp -> string", format_timestamp),
    declare_function("string", "uint64_to_string", "uint -> string", str),
    declare_function("timestamp", "timestamp_to_timestamp", "timestamp -> timestamp", _return_unchanged),
    declare_function(
        "timestamp", "int64_to_timestamp", "int -> timestamp", lambda value: require_timestamp_range(value * NANO)
    ),
    declare_function(
        "timestamp",
        "string_to_timestamp",
        "string -> timestamp",
        _make_string_conversion(parse_timestamp, TIMESTAMP.name),
    ),
    declare_function("uint", "uint64_to_uint64", "uint -> uint", _return_unchanged),
    declare_function("uint", "double_to_uint64", "double -> uint", _convert_double_to_uint),
    declare_function("uint", "int64_to_uint64", "int -> uint", require_uint64),
    declare_function("uint", "string_to_uint64", "string -> uint", _make_string_conversion(_parse_uint64, "uint")),
    declare_function("type", "type", "A -> type(A)", runtime_type),
)
CONVERTING = frozenset(overload.function for overload in CONVERSIONS)
"""Functions whose calls with a constant are evaluated once."""
