"""MessagePack templates: a value is encoded once, with placeholders ("gaps") in place of some strings ("texts").

Each copy fills the gaps with its own strings.
"""

from __future__ import annotations

import struct
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

import msgspec

from orchestrator.client.splice import map_header

Path = tuple[str | int, ...]
"""The path to a nested value, as field names and list indexes."""
Gap = tuple[int, str]
"""The index of the string that fills a gap, and a ``%`` format for it; with "" the string is inserted unchanged."""
ANY = "*"
"""The path element that stands for every element of a list."""

_encode = msgspec.msgpack.Encoder().encode


class Pieces:
    """A MessagePack template: an encoded value with gaps that ``fill`` replaces with the strings that it is given.

    ``pieces`` alternates between fixed bytes and gaps. ``gaps`` has, for each gap, the index of its string. Each entry
    of ``formatted`` (an index and a ``%`` format) derives one more string, which is numbered after the given ones.
    """

    __slots__ = ("formatted", "gaps", "pieces")

    def __init__(self, pieces: list[bytes], gaps: tuple[int, ...], formatted: tuple[Gap, ...]) -> None:
        self.pieces = pieces
        self.gaps = gaps
        self.formatted = formatted

    def fill(self, texts: Sequence[str]) -> bytes:
        if not self.gaps:
            return self.pieces[0]
        if self.formatted:
            texts = [*texts, *[format % texts[which] for which, format in self.formatted]]
        pieces = self.pieces.copy()
        pieces[1::2] = [_encode(texts[which]) for which in self.gaps]
        return b"".join(pieces)


class Step(msgspec.Struct, frozen=True):
    """One field on the path to the strings that ``take_out`` extracts."""

    name: str
    below: tuple[Step, ...]
    """The nested fields to follow within this field's value; empty if the value itself is the string to extract."""
    in_list: bool
    """Whether the field is a list, so that ``below`` applies to each of its elements."""
    paths: int
    """The number of paths given to ``steps_of`` that pass through this field. If the field is absent, ``take_out``
    appends that many empty strings."""


def steps_of(paths: Sequence[Sequence[str]]) -> tuple[Step, ...]:
    """Builds a tree of steps from ``paths``. Consecutive paths that begin with the same field share one step."""
    groups: list[tuple[str, bool, list[Sequence[str]]]] = []
    for path in paths:
        in_list = len(path) > 1 and path[1] == ANY
        if groups and groups[-1][0] == path[0] and not in_list and not groups[-1][1]:
            groups[-1][2].append(path[1:])
        else:
            groups.append((path[0], in_list, [path[2:] if in_list else path[1:]]))
    return tuple(Step(name, steps_of(rest) if any(rest) else (), in_list, len(rest)) for name, in_list, rest in groups)


def take_out(value: Any, steps: tuple[Step, ...], texts: list[str]) -> bool:
    """Move the texts that ``steps`` lead to into ``texts``, and leave "" in their places. An absent one counts as "".

    Returns False if it finds an empty string or a value of the wrong type; ``value`` may then be partly changed.
    """
    if value.__class__ is not dict:
        return False
    for step in steps:
        found = value.get(step.name)
        if found is None:
            if step.name in value:
                return False
            texts.extend(("",) * step.paths)
        elif not step.below:
            if found.__class__ is not str or not found:
                return False
            texts.append(found)
            value[step.name] = ""
        elif not step.in_list:
            if not take_out(found, step.below, texts):
                return False
        elif found.__class__ is not list:
            return False
        else:
            for item in found:
                if not take_out(item, step.below, texts):
                    return False
    return True


def places(value: Any, path: Sequence[str], at: Path = ()) -> Iterator[Path]:
    """Yields the concrete paths in ``value`` that match ``path``, in the order in which ``take_out`` extracts them."""
    if len(at) == len(path):
        yield at
    elif path[len(at)] == ANY:
        for position, item in enumerate(value):
            yield from places(item, path, (*at, position))
    elif path[len(at)] in value:
        yield from places(value[path[len(at)]], path, (*at, path[len(at)]))
    else:
        yield (*at, ANY)  # the field is absent: yield a path that matches nothing


def pieces_of(value: Any, gaps: Mapping[Path, int], keys: Mapping[str, Gap] | None = None, texts: int = 0) -> Pieces:
    """Encode ``value`` with a placeholder at each path in ``gaps``, and for each map key in ``keys``.

    ``texts`` is the number of strings that ``fill`` will get; it is only needed with ``keys``.
    """
    above = {path[:size] for path in gaps for size in range(len(path))}
    found: list[bytes | Gap] = []
    _split(value, (), gaps, above, keys or {}, found)
    pieces = [b""]
    which: list[int] = []
    formatted: list[Gap] = []
    for part in found:
        if isinstance(part, bytes):
            pieces[-1] += part
            continue
        pieces += (b"", b"")
        if part[1]:
            which.append(texts + len(formatted))
            formatted.append(part)
        else:
            which.append(part[0])
    return Pieces(pieces, tuple(which), tuple(formatted))


def _split(
    value: Any, at: Path, gaps: Mapping[Path, int], above: set[Path], keys: Mapping[str, Gap], found: list[bytes | Gap]
) -> None:
    """Append the encoded parts and the placeholders of ``value`` to ``found``.

    ``above`` has the paths of all maps and lists that contain a placeholder. Other values are encoded whole, unless
    ``keys`` is not empty.
    """
    if at in gaps:
        found.append((gaps[at], ""))
    elif isinstance(value, dict) and (keys or at in above):
        found.append(map_header(len(value)))
        for key, item in value.items():
            found.append(keys.get(key) or _encode(key))
            _split(item, (*at, key), gaps, above, keys, found)
    elif isinstance(value, list) and (keys or at in above):
        found.append(_list_header(len(value)))
        for position, item in enumerate(value):
            _split(item, (*at, position), gaps, above, keys, found)
    else:
        found.append(_encode(value))


def _list_header(size: int) -> bytes:
    if size < 16:
        return bytes((0x90 | size,))
    return struct.pack(">BH", 0xDC, size) if size < 65536 else struct.pack(">BI", 0xDD, size)
