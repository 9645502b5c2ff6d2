"""MessagePack templates: a value is encoded once, with placeholders in place of some strings.

Each copy fills the placeholders with its own strings.
"""

import struct
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

import msgspec

from orchestrator.client.splice import encode_map_header

Path = tuple[str | int, ...]
"""The path to a nested value, as field names and list indexes."""
Placeholder = tuple[int, str]
"""The index of the string that fills a placeholder, and a ``%`` format for it; with "" the string is inserted
unchanged."""
ANY_ELEMENT = "*"
"""The path element that stands for every element of a list."""

_encode = msgspec.msgpack.Encoder().encode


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
    path_count: int
    """The number of paths given to ``compile_paths`` that pass through this field. If the field is absent,
    ``extract_placeholders`` appends that many empty strings."""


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
        PathStep(name, compile_paths(rest) if any(rest) else (), in_list, len(rest)) for name, in_list, rest in groups
    )


def extract_placeholders(value: Any, steps: tuple[PathStep, ...], placeholders: list[str]) -> bool:
    """Move the strings that ``steps`` lead to into ``placeholders``, and leave "" in their places. An absent one counts
    as "". An empty string leaves None, because its write differs from a write with a text, for example in its owners.

    Returns False if it finds a null or a value of the wrong type; ``value`` may then be partly changed.
    """
    if value.__class__ is not dict:
        return False
    for step in steps:
        child = value.get(step.name)
        if child is None:
            if step.name in value:
                return False
            placeholders.extend(("",) * step.path_count)
        elif not step.children:
            if child.__class__ is not str:
                return False
            placeholders.append(child)
            value[step.name] = "" if child else None
        elif not step.in_list:
            if not extract_placeholders(child, step.children, placeholders):
                return False
        elif child.__class__ is not list:
            return False
        else:
            for item in child:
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

    ``value_count`` is the number of strings that ``fill`` will get; it is only needed with ``keys``.
    """
    ancestors = {path[:size] for path in placeholder_paths for size in range(len(path))}
    for key in keys or ():
        ancestors |= _find_ancestors_of_key(value, key)
    parts: list[bytes | Placeholder] = []
    _split_at_placeholders(value, (), placeholder_paths, ancestors, keys or {}, parts)
    segments = [b""]
    value_indexes: list[int] = []
    formatted: list[Placeholder] = []
    for part in parts:
        if isinstance(part, bytes):
            segments[-1] += part
            continue
        segments += (b"", b"")
        if part[1]:
            value_indexes.append(value_count + len(formatted))
            formatted.append(part)
        else:
            value_indexes.append(part[0])
    return MsgpackTemplate(segments, tuple(value_indexes), tuple(formatted))


def _find_ancestors_of_key(value: Any, key: str, path: Path = ()) -> set[Path]:
    """The paths of the maps and lists that contain the map key ``key`` at any depth."""
    if not isinstance(value, dict | list) or not value or _encode(key) not in _encode(value):
        return set()
    children = value.items() if isinstance(value, dict) else enumerate(value)
    return {path}.union(*[_find_ancestors_of_key(item, key, (*path, name)) for name, item in children if item])


def _split_at_placeholders(
    value: Any,
    path: Path,
    placeholder_paths: Mapping[Path, int],
    ancestors: set[Path],
    keys: Mapping[str, Placeholder],
    parts: list[bytes | Placeholder],
) -> None:
    """Append the encoded parts and the placeholders of ``value`` to ``parts``.

    ``ancestors`` has the paths of all maps and lists that contain a placeholder. Other values are encoded whole.
    """
    if path in placeholder_paths:
        parts.append((placeholder_paths[path], ""))
    elif path in ancestors and isinstance(value, dict):
        parts.append(encode_map_header(len(value)))
        for key, item in value.items():
            parts.append(keys.get(key) or _encode(key))
            _split_at_placeholders(item, (*path, key), placeholder_paths, ancestors, keys, parts)
    elif path in ancestors and isinstance(value, list):
        parts.append(_encode_list_header(len(value)))
        for position, item in enumerate(value):
            _split_at_placeholders(item, (*path, position), placeholder_paths, ancestors, keys, parts)
    else:
        parts.append(_encode(value))


def _encode_list_header(size: int) -> bytes:
    if size < 16:
        return bytes((0x90 | size,))
    return struct.pack(">BH", 0xDC, size) if size < 65536 else struct.pack(">BI", 0xDD, size)
