"""``'%s and %d'.format([...])``."""

from __future__ import annotations

import math
import re
from collections.abc import Callable
from typing import Any

from orchestrator.api.cel.errors import EvaluationError
from orchestrator.api.cel.library.conversions import CONVERSIONS
from orchestrator.api.cel.types import Type
from orchestrator.api.cel.values import runtime_type, spend, spend_text
from orchestrator.apimachinery.quoting import quote

MAX_PRECISION = 1000
_CLAUSE = re.compile(r"%(?:(%)|(?:\.(\d*))?(.?))", re.DOTALL)
_TO_TEXT: dict[str, Callable[[Any], str]] = {
    each.parameters[0].kind: each.work for each in CONVERSIONS if each.function == "string"
}
_RAISED = str.maketrans("0123456789-", "⁰¹²³⁴⁵⁶⁷⁸⁹⁻")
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
_WHAT = {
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


def clauses(text: str) -> list[tuple[str, str]]:
    """The precision and letter of each ``%`` clause in a format string. Raises EvaluationError for an invalid one."""
    found = []
    for clause in _CLAUSE.finditer(text):
        if clause[1]:
            continue
        if clause[3] not in ACCEPTED or not clause[3]:
            what = f'unrecognized formatting clause "{clause[3]}"' if clause[3] else "unexpected end of string"
            raise EvaluationError(f"could not parse formatting clause: {what}")
        if len(clause[2] or "") > 4 or int(clause[2] or "0") > MAX_PRECISION:
            raise EvaluationError(f"precision {clause[2]} exceeds maximum allowed precision {MAX_PRECISION}")
        found.append((clause[2] or "", clause[3]))
    return found


def refusal(letter: str, type: Type) -> str:
    return f"error during formatting: {_WHAT[letter]}, was given {type.name}"


def formatted(text: str, values: list[Any]) -> str:
    given = clauses(text)
    if len(given) > len(values):
        raise EvaluationError(f"index {len(values)} out of range")
    made: list[str] = []
    for (precision, letter), value in zip(given, values, strict=False):
        made.append(_clause(letter, precision, value))
        spend_text(len(made[-1]))
    pieces = iter(made)
    return _CLAUSE.sub(lambda clause: clause[1] or next(pieces), text)


def _clause(letter: str, precision: str, value: Any) -> str:
    found = runtime_type(value)
    if found.kind not in ACCEPTED[letter]:
        raise EvaluationError(refusal(letter, found))
    if letter == "s":
        return _shown(value, quoted=False)
    if letter in "fe":
        return _double(letter, int(precision or "6"), value)
    if letter in "xX" and isinstance(value, (str, bytes)):
        made = (value.encode() if isinstance(value, str) else value).hex()
        return made.upper() if letter == "X" else made
    return f"{int(value):{letter}}"


def _double(letter: str, precision: int, value: Any) -> str:
    number = float(value)
    if math.isnan(number) or math.isinf(number):
        return "NaN" if math.isnan(number) else "∞" if number > 0 else "-∞"
    if letter == "f":
        return f"{number:,.{precision}f}"
    digits, _, exponent = f"{number:.{precision}e}".partition("e")
    sign = "-" if exponent[0] == "-" else ""
    return f"{digits}×10{(sign + exponent[1:]).translate(_RAISED)}"


def _shown(value: Any, *, quoted: bool = True) -> str:
    """Formats a value as text. ``quoted`` selects the form that it has inside a list or a map."""
    kind = runtime_type(value).kind
    if kind == "null":
        return "null"
    if kind in ("list", "map"):
        spend(len(value))
    if kind == "list":
        return f"[{', '.join(map(_shown, value))}]"
    if kind == "map":
        return f"{{{', '.join(sorted(f'{_shown(key)}:{_shown(item)}' for key, item in value.items()))}}}"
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


def quoted(text: str) -> str:
    """``strings.quote``: the text as a literal."""
    made = text.replace("\\", "\\\\").replace('"', '\\"')
    return f'"{"".join(_ESCAPES.get(each, each) for each in made)}"'
