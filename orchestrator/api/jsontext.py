"""Parses JSON bodies, and finds duplicate keys if strict validation is requested."""

from __future__ import annotations

import json
from typing import Any, Final, NamedTuple

import orjson

from orchestrator.apimachinery.quoting import quote

DUPLICATE_LIMIT: Final = 100
"""The maximum number of strict decoding errors that are reported, as in Kubernetes' decoder."""


class TextError(ValueError):
    """The body is not valid for its media type. The message is for the client."""


ORDER_LIMIT: Final = 10_000
"""The maximum number of entries that ``order`` returns."""


class Parsed(NamedTuple):
    """A parsed value, and its strict errors such as ``duplicate field "metadata.labels.a"``."""

    value: Any
    duplicates: list[str]


def parse(body: bytes | str) -> Any:
    """The parsed value. The last of several duplicate keys wins. Raises `TextError`."""
    try:
        return orjson.loads(body)
    except orjson.JSONDecodeError as error:
        raise TextError(f"json: {error}") from None


def parse_strict(body: bytes | str) -> Parsed:
    """The parsed value with its duplicate keys. Raises `TextError`."""
    value = parse(body)
    return Parsed(value, [] if _keeps_every_field(value, body) else duplicates(body))


def _keeps_every_field(value: Any, body: bytes | str) -> bool:
    """Whether ``value`` certainly has every field of the text. This test takes a tenth of the time of ``duplicates``.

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


def duplicates(body: bytes | str) -> list[str]:
    """The duplicate keys in a text that `parse` accepts, as errors in the order of the text."""
    return [error for error in _fields(body) if error.startswith("duplicate")][:DUPLICATE_LIMIT]


def order(body: bytes | str) -> list[str]:
    """The possible strict errors of a text with duplicate keys, in text order: each duplicate key, and ``unknown field
    ...`` for every field.

    Go finds both kinds of errors in one pass. Here only later code, which knows the type, can tell which fields are
    really unknown.
    """
    return _fields(body)[:ORDER_LIMIT]


def _fields(body: bytes | str) -> list[str]:
    found: list[_Doubled] = []

    def build(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
        made = dict(pairs)
        if len(made) == len(pairs):
            return made
        found.append(doubled := _Doubled(made))
        doubled.pairs = pairs
        return doubled

    try:
        root = json.loads(body, object_pairs_hook=build)
    except RecursionError:
        raise TextError("json: exceeded max depth") from None
    if not found:
        return []
    errors: dict[str, None] = {}
    _collect(root, "", errors)
    return list(errors)


class _Doubled(dict[str, Any]):
    """An object with duplicate keys. ``pairs`` has all of them."""

    __slots__ = ("pairs",)
    pairs: list[tuple[str, Any]]


def _collect(value: Any, path: str, errors: dict[str, None]) -> None:
    if isinstance(value, list):
        for index, item in enumerate(value):
            _collect(item, f"{path}[{index}]", errors)
    elif isinstance(value, dict):
        seen: set[str] = set()
        for key, item in value.pairs if isinstance(value, _Doubled) else value.items():
            below = f"{path}.{key}" if path else key
            errors[f"{'duplicate' if key in seen else 'unknown'} field {quote(below)}"] = None
            seen.add(key)
            _collect(item, below, errors)
