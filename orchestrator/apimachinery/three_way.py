"""Merges two edits of one JSON document, and names the places where they contradict each other.

Objects merge by key, lists of named objects by name, other lists by item, and strings by line.
"""

import json
from collections.abc import Sequence
from difflib import SequenceMatcher
from itertools import pairwise
from typing import Any, NamedTuple

MAX_COMPARED_ITEMS = 2000
"""The most lines or items from the first to the last change of a value. A comparison takes quadratic time."""
_ABSENT: Any = object()


class Merged(NamedTuple):
    value: Any
    """Has our side of each conflict."""
    conflicts: list[str]
    """The paths of the conflicts, such as ``spec.containers[web].image``."""


class _Change(NamedTuple):
    """Replaces the items from ``start`` up to ``end``."""

    start: int
    end: int
    items: tuple[str, ...]


def merge_edits(base: Any, ours: Any, theirs: Any) -> Merged:
    """The document with the changes from ``base`` to ``ours`` and those from ``base`` to ``theirs``."""
    conflicts: list[str] = []
    value = _merge_value((base, ours, theirs), "", conflicts)
    return Merged(value, [path.removeprefix(".") for path in conflicts])


def _merge_value(sides: Sequence[Any], path: str, conflicts: list[str]) -> Any:
    base, ours, theirs = sides
    base_text, our_text, their_text = map(_encode, sides)
    if our_text == base_text:
        return theirs
    if their_text in (base_text, our_text):
        return ours
    maps: list[Any] = [{} if side is _ABSENT else side for side in sides]
    if all(isinstance(side, dict) for side in maps) and _ABSENT not in (ours, theirs):
        return _merge_maps(maps, path, ".{}", conflicts)
    if all(isinstance(side, list) for side in sides):
        if (items := _merge_lists(sides, path, conflicts)) is not None:
            return items
    elif all(isinstance(side, str) for side in (base, ours, theirs)):
        lines = _merge_sequences([side.split("\n") for side in sides])
        if lines is not None:
            return "\n".join(lines)
    conflicts.append(path)
    return ours


def _merge_maps(sides: Sequence[dict[str, Any]], path: str, step: str, conflicts: list[str]) -> dict[str, Any]:
    merged = {
        key: _merge_value([side.get(key, _ABSENT) for side in sides], path + step.format(key), conflicts)
        for key in sides[1] | sides[2]
    }
    return {key: value for key, value in merged.items() if value is not _ABSENT}


def _merge_lists(sides: Sequence[list[Any]], path: str, conflicts: list[str]) -> list[Any] | None:
    by_name = [_index_by_name(side) for side in sides]
    if any(len(index) != len(side) for index, side in zip(by_name, sides, strict=True)):
        encoded = _merge_sequences([[_encode(item) for item in side] for side in sides])
        return None if encoded is None else [json.loads(item) for item in encoded]
    order = _merge_sequences([list(index) for index in by_name], joins_insertions=True)
    if order is None:
        return None
    items = _merge_maps(by_name, path, "[{}]", conflicts)
    return [items[name] for name in dict.fromkeys([*order, *items]) if name in items]


def _index_by_name(items: list[Any]) -> dict[str, Any]:
    return {item["name"]: item for item in items if isinstance(item, dict) and isinstance(item.get("name"), str)}


def _merge_sequences(sides: Sequence[list[str]], *, joins_insertions: bool = False) -> list[str] | None:
    """None if two changes overlap, or if their order is not certain."""
    base, ours, theirs = sides
    changes = sorted({*_list_changes(base, ours), *_list_changes(base, theirs)})
    for first, second in pairwise(changes):
        has_insertion = first.start == first.end or second.start == second.end
        if second.start < first.end or (second.start == first.end and has_insertion and not joins_insertions):
            return None
    merged = list(base)
    for change in reversed(changes):
        merged[change.start : change.end] = change.items
    return merged


def _list_changes(old: list[str], new: list[str]) -> list[_Change]:
    start = _count_equal_items(old, new)
    tail = _count_equal_items(old[start:][::-1], new[start:][::-1])
    old, new = old[start : len(old) - tail], new[start : len(new) - tail]
    if max(len(old), len(new)) > MAX_COMPARED_ITEMS:
        return [_Change(start, start + len(old), tuple(new))]
    return [
        _Change(start + old_start, start + old_end, tuple(new[new_start:new_end]))
        for action, old_start, old_end, new_start, new_end in SequenceMatcher(None, old, new).get_opcodes()
        if action != "equal"
    ]


def _count_equal_items(left: list[str], right: list[str]) -> int:
    """The length of the common prefix."""
    differences = (index for index, (one, other) in enumerate(zip(left, right, strict=False)) if one != other)
    return next(differences, min(len(left), len(right)))


def _encode(value: Any) -> str:
    """A text by which to compare values, because Python's ``==`` takes ``true`` for 1."""
    return "" if value is _ABSENT else json.dumps(value, sort_keys=True)
