"""MessagePack templates: a value is encoded once, with placeholders in place of some strings.

Each copy fills the placeholders with its own strings.
"""

import re
from collections.abc import Iterator, Mapping, Sequence
from functools import reduce
from operator import getitem
from typing import Any

import msgspec

Path = tuple[str | int, ...]
"""The path to a nested value, as field names and list indexes."""
Placeholder = tuple[int, str]
"""The index of the string that fills a placeholder, and a ``%`` format for it."""
ANY_ELEMENT = "*"
"""The path element that stands for every element of a list."""

_encode = msgspec.msgpack.Encoder().encode
_MARK = b"\xc1" * 9
"""No encoded JSON value has these bytes: 0xC1 is neither a type of MessagePack nor UTF-8, and a number has 8 bytes."""
_split_at_marks = re.compile(b"\xc4." + _MARK + b"(.{4})", re.DOTALL).split


class MsgpackTemplate:
    """An encoded MessagePack value with placeholders that ``fill`` replaces with the strings that it is given.

    ``segments`` alternates between fixed bytes and placeholders. ``value_indexes`` has, for each placeholder, the index
    of its string. Each entry of ``formatted`` (an index and a ``%`` format) derives one more string, which is numbered
    after the given strings.
    """

    __slots__ = ("formatted", "segments", "value_indexes")

    def __init__(
        self, segments: list[bytes], value_indexes: tuple[int, ...], formatted: tuple[Placeholder, ...]
    ) -> None:
        self.segments = segments
        self.value_indexes = value_indexes
        self.formatted = formatted

    def fill(self, values: Sequence[str]) -> bytes:
        if not self.value_indexes:
            return self.segments[0]
        if self.formatted:
            values = [*values, *[pattern % values[index] for index, pattern in self.formatted]]
        segments = self.segments.copy()
        segments[1::2] = [_encode(values[index]) for index in self.value_indexes]
        return b"".join(segments)


class PathStep(msgspec.Struct, frozen=True):
    """One field on the path to the strings that ``extract_placeholders`` extracts."""

    name: str
    children: tuple[PathStep, ...]
    """The nested fields to follow within this field's value; empty if the value itself is the string to extract."""
    in_list: bool
    """Whether the field is a list, so that ``children`` applies to each of its elements."""
    blanks: tuple[str, ...]
    """What is extracted if the field is absent: "" for each path that passes through this field."""


def compile_paths(paths: Sequence[Sequence[str]]) -> tuple[PathStep, ...]:
    """Builds a tree of steps from ``paths``. Consecutive paths that begin with the same field share one step."""
    groups: list[tuple[str, bool, list[Sequence[str]]]] = []
    for path in paths:
        in_list = len(path) > 1 and path[1] == ANY_ELEMENT
        if groups and groups[-1][0] == path[0] and not in_list and not groups[-1][1]:
            groups[-1][2].append(path[1:])
        else:
            groups.append((path[0], in_list, [path[2:] if in_list else path[1:]]))
    return tuple(
        PathStep(name, compile_paths(rest) if any(rest) else (), in_list, ("",) * len(rest))
        for name, in_list, rest in groups
    )


def extract_placeholders(value: Any, steps: tuple[PathStep, ...], placeholders: list[str]) -> bool:
    """Move the strings that ``steps`` lead to into ``placeholders``, and leave "" in their places. An absent one counts
    as "". An empty string leaves None, because its write differs from a write with a text, for example in its owners.

    Returns False if it finds a null or a value of the wrong type; ``value`` may then be partly changed.
    """
    if value.__class__ is not dict:
        return False
    for step in steps:
        name = step.name
        if name not in value:
            placeholders += step.blanks
        elif not step.children:
            if type(text := value[name]) is not str:
                return False
            placeholders.append(text)
            value[name] = "" if text else None
        elif not step.in_list:
            if not extract_placeholders(value[name], step.children, placeholders):
                return False
        elif type(value[name]) is not list:
            return False
        else:
            for item in value[name]:
                if not extract_placeholders(item, step.children, placeholders):
                    return False
    return True


def expand_path(value: Any, path: Sequence[str], prefix: Path = ()) -> Iterator[Path]:
    """Yields the concrete paths in ``value`` that match ``path``, in the order in which ``extract_placeholders``
    extracts them."""
    for name in path[len(prefix) :]:
        if name == ANY_ELEMENT:
            for position, item in enumerate(value):
                yield from expand_path(item, path, (*prefix, position))
            return
        if name not in value:
            yield (*prefix, ANY_ELEMENT)  # the field is absent: yield a path that matches nothing
            return
        value, prefix = value[name], (*prefix, name)
    yield prefix


def compile_template(
    value: Any,
    placeholder_paths: Mapping[Path, int],
    keys: Mapping[str, Placeholder] | None = None,
    value_count: int = 0,
) -> MsgpackTemplate:
    """Encode ``value`` with a placeholder at each path in ``placeholder_paths``, and for each map key in ``keys``.

    This changes ``value``. ``value_count`` is the number of strings that ``fill`` will get; it is only needed with
    ``keys``.
    """
    for path, index in placeholder_paths.items():
        try:
            holder = reduce(getitem, path[:-1], value)
        except LookupError:
            continue
        if path[-1] in holder:
            holder[path[-1]] = _build_mark(index)
    for index, key in enumerate(keys or (), value_count):
        value = _replace_key(value, key, _build_mark(index))
    segments = _split_at_marks(_encode(value))
    return MsgpackTemplate(segments, tuple(map(int.from_bytes, segments[1::2])), tuple(keys.values()) if keys else ())


def _build_mark(index: int) -> bytes:
    return _MARK + index.to_bytes(4)


def _replace_key(value: Any, key: str, mark: bytes) -> Any:
    """A copy of ``value`` in which every map has ``mark`` in place of the key ``key``."""
    if not value or not isinstance(value, (dict, list)) or key.encode() not in _encode(value):
        return value
    if isinstance(value, list):
        return [_replace_key(item, key, mark) for item in value]
    return {mark if name == key else name: item and _replace_key(item, key, mark) for name, item in value.items()}
