"""Compares and merges versions of a stored value, decoded without its type."""

from collections.abc import Iterator
from typing import Any

from actors.codec import Codec
from actors.encoding.supplement import CLASS_KEY, UNSET_KEY


def is_library_key(key: object) -> bool:
    return str(key).startswith("//")


def walk_paths(value: Any, path: str) -> Iterator[str]:
    """``path``, and the paths of all nested fields and class names in ``value``."""
    yield path
    if isinstance(value, dict):
        for key, item in value.items():
            if key == CLASS_KEY:
                yield f"{path}:{item}"
            elif not is_library_key(key):
                yield from walk_paths(item, f"{path}.{key}")
    elif isinstance(value, list):
        for item in value:
            yield from walk_paths(item, f"{path}[]")


def walk_keys(value: Any) -> Iterator[Any]:
    """The keys of all maps in ``value``."""
    if isinstance(value, dict):
        yield from value
    for item in value.values() if isinstance(value, dict) else value if isinstance(value, list) else ():
        yield from walk_keys(item)


def list_extra_paths(codec: Codec, body: bytes, other: bytes, path: str) -> list[str]:
    """The paths of the nested fields that the encoded value ``body`` has and ``other`` lacks."""
    if body == other:
        return []
    return sorted(set(_walk_extra_paths(codec.decode_value(body), codec.decode_value(other), path)))


def _walk_extra_paths(value: Any, other: Any, path: str) -> Iterator[str]:
    if isinstance(value, dict) and isinstance(other, dict):
        for key, item in value.items():
            if key in other:
                yield from _walk_extra_paths(item, other[key], f"{path}.{key}")
            elif not is_library_key(key):
                yield f"{path}.{key}"
    elif isinstance(value, list) and isinstance(other, list):
        for item, other_item in zip(value, other, strict=False):
            yield from _walk_extra_paths(item, other_item, f"{path}[]")
        if len(value) > len(other):
            yield f"{path}[{len(other)}]"


def merge_unknown_data(codec: Codec, stored: bytes, known: bytes, current: bytes) -> bytes:
    """Add to ``current`` the nested fields of ``stored`` that were dropped when it was decoded to ``known``.

    Returns a plain form. Raises ``ValueError`` if decoding has changed the length of a list.
    """
    return codec.encode_raw(_merge(codec, *map(codec.decode_value, (stored, known, current))))


def _merge(codec: Codec, stored: Any, known: Any, current: Any) -> Any:
    if isinstance(stored, dict) and isinstance(known, dict) and isinstance(current, dict):
        common = [key for key in current if key in stored and key in known and key != UNSET_KEY]
        merged = current | {key: _merge(codec, stored[key], known[key], current[key]) for key in common}
        return merged | {key: item for key, item in stored.items() if key not in known and key not in current}
    if isinstance(stored, list) and isinstance(known, list) and isinstance(current, list):
        originals: dict[bytes, list[Any]] = {}  # List items have no identity, so only unchanged items are matched.
        for known_item, stored_item in zip(reversed(known), reversed(stored), strict=True):
            originals.setdefault(codec.encode_raw(known_item), []).append(stored_item)
        matches = ((item, originals.get(codec.encode_raw(item))) for item in current)
        return [_merge(codec, found.pop(), item, item) if found else item for item, found in matches]
    return current
