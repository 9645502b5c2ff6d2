"""Parses JSON bodies, and finds duplicate keys if strict validation is requested."""

import json
from typing import Any, Final, NamedTuple

import orjson

from orchestrator.apimachinery.field import MAX_PATH_CHARACTERS
from orchestrator.apimachinery.limits import MAX_DEPTH, MAX_VALUES, TooManyValues, check_document
from orchestrator.apimachinery.quoting import quote

DUPLICATE_LIMIT: Final = 100
"""The maximum number of strict decoding errors that are reported, as in Kubernetes' decoder."""


class BodyParseError(ValueError):
    """The body is not valid for its media type. The message is for the client."""


ORDER_LIMIT: Final = 10_000
"""The maximum number of entries that ``list_strict_errors_in_order`` returns."""


class ParsedBody(NamedTuple):
    """A parsed value, and its strict errors such as ``duplicate field "metadata.labels.a"``."""

    value: Any
    duplicates: list[str]


def parse(body: bytes | str) -> Any:
    """The parsed value. The last of several duplicate keys wins. Raises `BodyParseError`."""
    try:
        return orjson.loads(body)
    except orjson.JSONDecodeError as error:
        raise BodyParseError(f"json: {error}") from None


def parse_within_limits(body: bytes) -> Any:
    """Like ``parse``, for a request. Also raises `LimitError`; a text with too many values is not even parsed."""
    collections = body.count(b"{") + body.count(b"[")
    may_be_large = collections + body.count(b",") >= MAX_VALUES
    if may_be_large and _count_values(body) > MAX_VALUES:
        raise TooManyValues
    value = parse(body)
    if may_be_large or collections > MAX_DEPTH:
        check_document(value)
    return value


def _count_values(text: bytes) -> int:
    """The number of values in a JSON text, from the punctuation outside its strings."""
    unescaped = text.replace(b"\\\\", b"").replace(b'\\"', b"")
    if (strings := unescaped.count(b'"') // 2) > 2 * MAX_VALUES:  # Each value has at most one key.
        return strings
    marks = b"s".join(unescaped.split(b'"')[::2]).translate(None, b" \t\r\n")
    return 1 + marks.count(b",") + marks.count(b"{") - marks.count(b"{}") + marks.count(b"[") - marks.count(b"[]")


def parse_strict(body: bytes | str) -> ParsedBody:
    """The parsed value with its duplicate keys. Raises `BodyParseError` or `LimitError`."""
    value = parse_within_limits(body.encode() if isinstance(body, str) else body)
    return ParsedBody(value, [] if _keeps_every_field(value, body) else find_duplicate_keys(body))


def _keeps_every_field(value: Any, body: bytes | str) -> bool:
    """Whether ``value`` certainly has every field of the text. This test takes a tenth of the time of
    ``find_duplicate_keys``.

    It compares the number of colons in the text and in the re-encoded value. Each field adds one colon, and colons
    inside strings occur in both, so the value has fewer colons if a duplicate field was dropped.
    """
    text = body.encode() if isinstance(body, str) else body
    if b"\\u003a" in text or b"\\u003A" in text:  # escaped colons would falsify the comparison of the counts
        return False
    try:
        return orjson.dumps(value).count(b":") == text.count(b":")
    except TypeError:  # nested too deep
        return False


def find_duplicate_keys(body: bytes | str) -> list[str]:
    """The duplicate keys in a text that `parse` accepts, as errors in the order of the text."""
    return [error for error in _scan_field_errors(body) if error.startswith("duplicate")][:DUPLICATE_LIMIT]


def list_strict_errors_in_order(body: bytes | str) -> list[str]:
    """The possible strict errors of a text with duplicate keys, in text order: each duplicate key, and ``unknown field
    ...`` for every field.

    Go finds both kinds of errors in one pass. Here only later code, which knows the type, can tell which fields are
    really unknown.
    """
    return _scan_field_errors(body)[:ORDER_LIMIT]


def _scan_field_errors(body: bytes | str) -> list[str]:
    objects_with_duplicates: list[_ObjectWithDuplicates] = []

    def build_object(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
        mapping = dict(pairs)
        if len(mapping) == len(pairs):
            return mapping
        objects_with_duplicates.append(with_duplicates := _ObjectWithDuplicates(mapping))
        with_duplicates.pairs = pairs
        return with_duplicates

    try:
        root = json.loads(body, object_pairs_hook=build_object)
    except RecursionError:
        raise BodyParseError("json: exceeded max depth") from None
    if not objects_with_duplicates:
        return []
    errors: dict[str, None] = {}
    _collect_field_errors(root, "", errors)
    return list(errors)


class _ObjectWithDuplicates(dict[str, Any]):
    """An object with duplicate keys. ``pairs`` has all of them."""

    __slots__ = ("pairs",)
    pairs: list[tuple[str, Any]]


def _collect_field_errors(value: Any, path: str, errors: dict[str, None]) -> None:
    if isinstance(value, list):
        for index, item in enumerate(value):
            _collect_field_errors(item, f"{path}[{index}]", errors)
    elif isinstance(value, dict):
        seen: set[str] = set()
        for key, item in value.pairs if isinstance(value, _ObjectWithDuplicates) else value.items():
            child_path = f"{path}.{key}" if path else key
            child_path = child_path[:MAX_PATH_CHARACTERS]
            if len(errors) < ORDER_LIMIT + (DUPLICATE_LIMIT if key in seen else 0):
                errors[f"{'duplicate' if key in seen else 'unknown'} field {quote(child_path)}"] = None
            seen.add(key)
            _collect_field_errors(item, child_path, errors)
