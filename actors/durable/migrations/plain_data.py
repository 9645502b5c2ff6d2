"""Compares and marks the versions of a stored value, decoded without its type."""

from collections import defaultdict
from collections.abc import Iterator
from itertools import islice, zip_longest
from typing import Any

from actors.codec import Codec
from actors.encoding.supplement import CLASS_KEY

HIDDEN_KEY = "//hidden"
"""Lists the keys of a map that are hidden defaults of another class. It exists only in memory."""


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


def has_written_extras(stored: Any, known: Any) -> bool:
    """Whether ``stored`` has a nested field that ``known`` lacks, and that is no hidden default."""
    return stored != known and any(_walk_extra_paths(remove_marks(stored, with_defaults=True), known, ""))


def mark_hidden_defaults(stored: Any, written: Any, known: Any) -> None:
    """Add a ``HIDDEN_KEY`` to each map in ``stored`` that has keys which neither ``written`` nor ``known`` has."""
    if isinstance(stored, dict):
        written, known = (form if isinstance(form, dict) else {} for form in (written, known))
        hidden = [key for key in stored if key not in written and key not in known]
        for key in stored.keys() - hidden:
            mark_hidden_defaults(stored[key], written.get(key), known.get(key))
        if hidden:
            stored[HIDDEN_KEY] = hidden
    elif isinstance(stored, list):
        written, known = (form if isinstance(form, list) else [] for form in (written, known))
        for item, written_item, known_item in islice(zip_longest(stored, written, known), len(stored)):
            mark_hidden_defaults(item, written_item, known_item)


def remove_marks(data: Any, *, with_defaults: bool) -> Any:
    """``data`` without each ``HIDDEN_KEY``, and ``with_defaults`` also without the keys that it lists."""
    if isinstance(data, dict):
        removed = (HIDDEN_KEY, *data.get(HIDDEN_KEY, ())) if with_defaults else (HIDDEN_KEY,)
        return {
            key: remove_marks(item, with_defaults=with_defaults) for key, item in data.items() if key not in removed
        }
    return [remove_marks(item, with_defaults=with_defaults) for item in data] if isinstance(data, list) else data


def pair_by_content(stored: list[Any], known: list[Any]) -> tuple[list[Any], list[tuple[Any, Any]]]:
    """The stored form of each item of ``known``, if decoding has changed their order or number, as that of a set does.

    Also returns each further stored item that was decoded to one of ``known``, with that item.
    """
    maps = [
        item if isinstance(item, dict) else dict(enumerate(item)) if isinstance(item, list) else {0: item}
        for item in (*stored, *known)
    ]
    keys = (
        [key for key in maps[0] if all(isinstance(item.get(key), str | int | bytes) for item in maps)] if maps else []
    )
    signatures = [tuple(item[key] for key in keys) for item in maps]
    candidates = defaultdict[Any, list[Any]](list)
    for signature, item in zip(signatures, stored, strict=False):
        candidates[signature].append(item)
    paired, twins = [], list[tuple[Any, Any]]()
    for signature, item in zip(signatures[len(stored) :], known, strict=True):
        found = [candidate for candidate in candidates[signature] if includes(candidate, item)]
        paired.append(found[0] if found else item)
        twins += [(twin, item) for twin in found[1:]]
    return paired, twins


def includes(stored: Any, known: Any) -> bool:
    """Whether ``stored`` has the values of ``known``, in all fields that both have."""
    if isinstance(stored, dict) and isinstance(known, dict):
        return all(includes(stored[key], item) for key, item in known.items() if key in stored)
    if isinstance(stored, list) and isinstance(known, list):
        if len(stored) == len(known) and all(map(includes, stored, known, strict=True)):
            return True
        return all(any(includes(candidate, item) for candidate in stored) for item in known)
    return bool(stored == known)
