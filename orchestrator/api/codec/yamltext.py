"""Parses YAML bodies and manifests as Kubernetes does: YAML 1.1, converted to JSON by the rules of `sigs.k8s.io/yaml`.

Uses PyYAML's parser events instead of its constructors. Timestamps therefore stay strings, sexagesimal numbers do not
exist, keys become strings, duplicate keys are reported, and neither depth nor aliases can exhaust the process.
"""

import base64
import math
import re
from collections.abc import Iterator
from typing import Any, Final

import yaml

from orchestrator.api.codec.jsontext import DUPLICATE_LIMIT, BodyParseError, ParsedBody
from orchestrator.apimachinery.limits import MAX_BYTES, TooManyValues
from orchestrator.apimachinery.quoting import quote, shorten_quotation
from orchestrator.apimachinery.work_budget import charge_work

DEPTH_LIMIT: Final = 200
"""The maximum nesting depth of collections, which protects Python's stack. Manifests never come close to it."""

ALIAS_LIMIT: Final = 100_000
"""The most values that aliases may repeat in one document. Otherwise a few lines can expand to billions of values."""

_CONSTANTS: Final[dict[str, Any]] = {
    **dict.fromkeys(("", "~", "null", "Null", "NULL")),
    **dict.fromkeys(("y", "Y", "yes", "Yes", "YES", "true", "True", "TRUE", "on", "On", "ON"), True),
    **dict.fromkeys(("n", "N", "no", "No", "NO", "false", "False", "FALSE", "off", "Off", "OFF"), False),
    **dict.fromkeys((".nan", ".NaN", ".NAN"), math.nan),
    **dict.fromkeys((".inf", ".Inf", ".INF", "+.inf", "+.Inf", "+.INF"), math.inf),
    **dict.fromkeys(("-.inf", "-.Inf", "-.INF"), -math.inf),
}
_match_integer = re.compile(r"([-+]?)(?:0[xX]([0-9a-fA-F]+)|0[bB]([01]+)|0[oO]?([0-7]+)|(0|[1-9][0-9]*))").fullmatch
_match_float = re.compile(r"[-+]?(?:\.[0-9]+|[0-9]+(?:\.[0-9]*)?)(?:[eE][-+]?[0-9]+)?").fullmatch
_TAG = "tag:yaml.org,2002:"
_MERGE = "<<"
_MAX_INTEGER_DIGITS = 400
"""A longer number is no 64-bit integer, and Python refuses to convert very long ones."""


def parse(body: bytes | str) -> Any:
    """The value of the first document. The last of several duplicate keys wins. Raises `BodyParseError`."""
    return parse_strict(body).value


def parse_strict(body: bytes | str, max_values: float = math.inf) -> ParsedBody:
    """The value of the first document, and one strict error that lists its duplicate keys.

    Raises `BodyParseError`, or `TooManyValues` as soon as the document has more than ``max_values``.
    """
    reader = _YamlReader(body, max_values)
    value = next(reader.read_documents(), None)
    if not reader.duplicate_errors:
        return ParsedBody(value, [])
    return ParsedBody(value, ["yaml: unmarshal errors:\n" + "\n".join(reader.duplicate_errors)])


def parse_documents(body: bytes | str, *, empty: bool = False) -> Iterator[Any]:
    """The values of all documents in a manifest; ``empty``: with None for each empty one. Raises `BodyParseError`."""
    return (value for value in _YamlReader(body).read_documents() if empty or value is not None)


def is_read_as_string(text: str) -> bool:
    """Whether ``text`` is still a string when it is written without quotes."""
    return text not in _CONSTANTS and isinstance(_resolve_plain_scalar(text), str)


class _YamlReader:
    """Builds values from the parser's events, one document at a time."""

    def __init__(self, body: bytes | str, max_values: float = math.inf) -> None:
        self.duplicate_errors: list[str] = []
        self._max_values = max_values
        self._depth = 0
        self._anchors: dict[str, tuple[Any, int, int]] = {}
        """Each anchored value, with the number of its values and of its bytes."""
        self._values = self._bytes = 0
        """The size of all that has been read, with aliases expanded."""
        self._repeated_values = self._repeated_bytes = 0
        """The part of that size that comes from aliases."""
        self._keys = 0
        try:
            self._parser = yaml.CSafeLoader(body)
        except yaml.YAMLError as error:
            raise _convert_yaml_error(error) from None

    def read_documents(self) -> Iterator[Any]:
        while not isinstance(event := self._next_event(), yaml.StreamEndEvent):
            if isinstance(event, yaml.DocumentStartEvent):
                self._anchors.clear()
                yield self._read_value(self._next_event())

    def _next_event(self) -> Any:
        try:
            return self._parser.get_event()
        except yaml.YAMLError as error:
            raise _convert_yaml_error(error) from None
        except UnicodeDecodeError:
            raise BodyParseError("yaml: invalid Unicode character") from None

    def _read_value(self, event: Any) -> Any:
        if isinstance(event, yaml.AliasEvent):
            return self._resolve_alias(event)
        values_before, bytes_before = self._values, self._bytes
        self._values += 1
        if isinstance(event, yaml.ScalarEvent):
            self._bytes += len(event.value.encode())
            value = _convert_scalar(event)
        else:
            value = self._read_collection(event)
        if self._values - self._keys - self._repeated_values > self._max_values:
            raise TooManyValues
        if event.anchor is not None:
            self._anchors[event.anchor] = value, self._values - values_before, self._bytes - bytes_before
        return value

    def _resolve_alias(self, event: Any) -> Any:
        if event.anchor not in self._anchors:
            raise BodyParseError(f"yaml: unknown anchor '{shorten_quotation(event.anchor)}' referenced")
        value, values, size = self._anchors[event.anchor]
        self._values += values
        self._bytes += size
        self._repeated_values += values
        self._repeated_bytes += size
        if self._repeated_values > ALIAS_LIMIT or self._repeated_bytes > MAX_BYTES:
            raise BodyParseError("yaml: document contains excessive aliasing")
        charge_work(values)
        return value

    def _read_collection(self, event: Any) -> Any:
        self._depth += 1
        if self._depth > DEPTH_LIMIT:
            raise BodyParseError(f"yaml: line {event.start_mark.line + 1}: exceeded max depth of {DEPTH_LIMIT}")
        collection = self._read_sequence() if isinstance(event, yaml.SequenceStartEvent) else self._read_mapping()
        self._depth -= 1
        return collection

    def _read_sequence(self) -> list[Any]:
        items = []
        while not isinstance(event := self._next_event(), yaml.SequenceEndEvent):
            items.append(self._read_value(event))
        return items

    def _read_mapping(self) -> dict[str, Any]:
        mapping: dict[str, Any] = {}
        merged: list[dict[str, Any]] = []
        while not isinstance(event := self._next_event(), yaml.MappingEndEvent):
            if _is_merge(event):
                merged += _list_merge_sources(self._read_value(self._next_event()))
                continue
            self._keys += 1
            key = self._read_value(event)
            name = _stringify_key(key)
            if name in mapping and len(self.duplicate_errors) < DUPLICATE_LIMIT:
                key_text = quote(shorten_quotation(key)) if isinstance(key, str) else name
                self.duplicate_errors.append(f"  line {event.start_mark.line + 1}: key {key_text} already set in map")
            mapping[name] = self._read_value(self._next_event())
        if not merged:
            return mapping
        return {key: value for source in (*reversed(merged), mapping) for key, value in source.items()}


def _is_merge(event: Any) -> bool:
    return isinstance(event, yaml.ScalarEvent) and event.value == _MERGE and event.implicit[0]


def _list_merge_sources(value: Any) -> list[dict[str, Any]]:
    """The maps that the value of a YAML merge key (``<<``) names. Earlier ones take precedence."""
    sources = value if isinstance(value, list) else [value]
    if not all(isinstance(source, dict) for source in sources):
        raise BodyParseError("yaml: map merge requires map or sequence of maps as the value")
    return list(sources)


def _stringify_key(key: Any) -> str:
    if isinstance(key, str):
        return key
    if isinstance(key, bool):
        return "true" if key else "false"
    if isinstance(key, (int, float)):
        return str(key)
    raise BodyParseError(f"error converting YAML to JSON: unsupported map key of type: {type(key).__name__}")


def _convert_scalar(event: Any) -> Any:
    text: str = event.value
    if event.tag == f"{_TAG}binary":
        return _decode_binary(text)
    is_plain = event.implicit[0] and event.tag is None
    if is_plain or (event.tag or "").removeprefix(_TAG) in ("int", "float", "bool", "null"):
        return _resolve_plain_scalar(text)
    return text


def _resolve_plain_scalar(text: str) -> Any:
    """The value of a plain scalar in YAML 1.1, with numbers as in JSON."""
    value = _CONSTANTS.get(text, text)
    if value.__class__ is float:
        raise BodyParseError(f"error converting YAML to JSON: json: unsupported value: {text}")
    if value is not text or (text and text[0] not in "+-.0123456789"):
        return value
    digits = text.replace("_", "") if text[0] != "." else text
    if len(digits) <= _MAX_INTEGER_DIGITS and (integer := _match_integer(digits)):
        sign, hexadecimal, binary, octal, decimal = integer.groups()
        whole = next(int(group, base) for group, base in _pair_with_bases(hexadecimal, binary, octal, decimal) if group)
        whole = -whole if sign == "-" else whole
        if -(2**63) <= whole < 2**64:
            return whole
    return _parse_float(digits, text)


def _pair_with_bases(hexadecimal: str, binary: str, octal: str, decimal: str) -> tuple[tuple[str, int], ...]:
    return (hexadecimal, 16), (binary, 2), (octal, 8), (decimal, 10)


def _parse_float(digits: str, text: str) -> Any:
    """A float. A whole number becomes an int, because Go's JSON encoder writes 1.0 as 1."""
    if not _match_float(digits):
        return text
    value = float(digits)
    if math.isinf(value):
        return text
    return int(value) if value.is_integer() and abs(value) < 1e21 else value


def _decode_binary(text: str) -> str:
    try:
        return base64.b64decode("".join(text.split()), validate=True).decode("utf-8", "replace")
    except ValueError:
        raise BodyParseError("yaml: !!binary value contains invalid base64 data") from None


def _convert_yaml_error(error: yaml.YAMLError) -> BodyParseError:
    reason = getattr(error, "problem", None) or getattr(error, "reason", None) or str(error)
    line = _find_error_line(error)
    return BodyParseError(f"yaml: line {line}: {reason}" if line else f"yaml: {reason}")


def _find_error_line(error: yaml.YAMLError) -> int:
    """The line number that Go's parser reports: from 0, or from 1 for scanner errors. 0 means no line."""
    problem_mark, context_mark = getattr(error, "problem_mark", None), getattr(error, "context_mark", None)
    if problem_mark is not None and problem_mark.line:
        return int(problem_mark.line) + isinstance(error, yaml.scanner.ScannerError)
    return int(context_mark.line) if context_mark is not None else 0
