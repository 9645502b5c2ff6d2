"""String formatting, as in ``'%s and %d'.format([...])``."""

import math
import re
from collections.abc import Callable
from typing import Any

from orchestrator.api.cel.errors import EvaluationError
from orchestrator.api.cel.library.conversions import CONVERSIONS
from orchestrator.api.cel.types import Type
from orchestrator.api.cel.values import count_steps, count_string_steps, runtime_type
from orchestrator.apimachinery.quoting import quote

MAX_PRECISION = 1000
_CLAUSE = re.compile(r"%(?:(%)|(?:\.(\d*))?(.?))", re.DOTALL)
_TO_TEXT: dict[str, Callable[[Any], str]] = {
    overload.parameters[0].kind: overload.implementation for overload in CONVERSIONS if overload.function == "string"
}
_SUPERSCRIPTS = str.maketrans("0123456789-", "⁰¹²³⁴⁵⁶⁷⁸⁹⁻")
_ESCAPES = {"\a": "\\a", "\b": "\\b", "\f": "\\f", "\n": "\\n", "\r": "\\r", "\t": "\\t", "\v": "\\v"}
_INTEGERS = ("int", "uint")
ACCEPTED = {
    "d": _INTEGERS,
    "f": ("double", "string"),
    "e": ("double", "string"),
    "b": (*_INTEGERS, "bool"),
    "o": _INTEGERS,
    "x": (*_INTEGERS, "string", "bytes"),
    "X": (*_INTEGERS, "string", "bytes"),
    "s": (*_TO_TEXT, "null", "list", "map", "type"),
}
"""For each conversion letter of a format string, such as ``s`` in ``%s``: the kinds of types that it accepts."""
_CLAUSE_ERRORS = {
    "d": "decimal clause can only be used on integers",
    "f": "fixed-point clause can only be used on doubles",
    "e": "scientific clause can only be used on doubles",
    "b": "only integers and bools can be formatted as binary",
    "o": "octal clause can only be used on integers",
    "x": "only integers, byte buffers, and strings can be formatted as hex",
    "X": "only integers, byte buffers, and strings can be formatted as hex",
    "s": "string clause can only be used on strings, bools, bytes, ints, doubles, maps, lists, types, durations,"
    " and timestamps",
}


def parse_clauses(text: str) -> list[tuple[str, str]]:
    """The precision and letter of each ``%`` clause in a format string. Raises EvaluationError for an invalid one."""
    parsed = []
    for clause in _CLAUSE.finditer(text):
        if clause[1]:
            continue
        if clause[3] not in ACCEPTED or not clause[3]:
            message = f'unrecognized formatting clause "{clause[3]}"' if clause[3] else "unexpected end of string"
            raise EvaluationError(f"could not parse formatting clause: {message}")
        if len(clause[2] or "") > 4 or int(clause[2] or "0") > MAX_PRECISION:
            raise EvaluationError(f"precision {clause[2]} exceeds maximum allowed precision {MAX_PRECISION}")
        parsed.append((clause[2] or "", clause[3]))
    return parsed


def describe_clause_mismatch(letter: str, type: Type) -> str:
    return f"error during formatting: {_CLAUSE_ERRORS[letter]}, was given {type.name}"


def format_string(text: str, values: list[Any]) -> str:
    parsed = parse_clauses(text)
    if len(parsed) > len(values):
        raise EvaluationError(f"index {len(values)} out of range")
    rendered: list[str] = []
    for (precision, letter), value in zip(parsed, values, strict=False):
        rendered.append(_format_clause(letter, precision, value))
        count_string_steps(len(rendered[-1]))
    replacements = iter(rendered)
    return _CLAUSE.sub(lambda clause: clause[1] or next(replacements), text)


def _format_clause(letter: str, precision: str, value: Any) -> str:
    value_type = runtime_type(value)
    if value_type.kind not in ACCEPTED[letter]:
        raise EvaluationError(describe_clause_mismatch(letter, value_type))
    if letter == "s":
        return _format_value(value, quoted=False)
    if letter in "fe":
        return _format_double_clause(letter, int(precision or "6"), value)
    if letter in "xX" and isinstance(value, (str, bytes)):
        digits = (value.encode() if isinstance(value, str) else value).hex()
        return digits.upper() if letter == "X" else digits
    return f"{int(value):{letter}}"


def _format_double_clause(letter: str, precision: int, value: Any) -> str:
    number = float(value)
    if math.isnan(number) or math.isinf(number):
        return "NaN" if math.isnan(number) else "∞" if number > 0 else "-∞"
    if letter == "f":
        return f"{number:,.{precision}f}"
    digits, _, exponent = f"{number:.{precision}e}".partition("e")
    sign = "-" if exponent[0] == "-" else ""
    return f"{digits}×10{(sign + exponent[1:]).translate(_SUPERSCRIPTS)}"


def _format_value(value: Any, *, quoted: bool = True) -> str:
    """Formats a value as text. ``quoted`` selects the form that it has inside a list or a map."""
    kind = runtime_type(value).kind
    if kind == "null":
        return "null"
    if kind in ("list", "map"):
        count_steps(len(value))
    if kind == "list":
        return f"[{', '.join(map(_format_value, value))}]"
    if kind == "map":
        return f"{{{', '.join(sorted(f'{_format_value(key)}:{_format_value(item)}' for key, item in value.items()))}}}"
    if kind == "type":
        return str(value.name)
    if not quoted:
        return _TO_TEXT[kind](value) if kind in _TO_TEXT else str(value)
    if kind == "double":
        return f"{value:.6f}" if math.isfinite(value) else f'"{_TO_TEXT[kind](value)}"'
    if kind in ("timestamp", "duration"):
        return f'{kind}("{_TO_TEXT[kind](value)}")'
    if kind in ("string", "bytes"):
        return ("b" if kind == "bytes" else "") + quote(_TO_TEXT[kind](value))
    if kind not in _TO_TEXT:
        raise EvaluationError(f"error during formatting: no formatting function for {runtime_type(value).name}")
    return _TO_TEXT[kind](value)


def quote_string(text: str) -> str:
    """Implements ``strings.quote``: returns the text as a literal."""
    escaped = text.replace("\\", "\\\\").replace('"', '\\"')
    return f'"{"".join(_ESCAPES.get(character, character) for character in escaped)}"'
