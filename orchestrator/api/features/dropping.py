"""Removes the fields of disabled feature gates from an object.

This runs after field tracking, as upstream. If the stored object uses a feature, an update keeps all fields of that
feature: otherwise every update would change a spec that may be immutable.
"""

from collections.abc import Collection, Iterable
from typing import Any

from orchestrator.api.features.fields import GatedField, Location
from orchestrator.apimachinery.encoded import Object

Match = tuple[GatedField, Location]


class _Node:
    """A node of the tree into which the paths of all fields are merged, so that an object is traversed once."""

    __slots__ = ("children", "field")

    def __init__(self) -> None:
        self.children: dict[str, _Node] = {}
        self.field: GatedField | None = None


class DisabledFields:
    """The disabled fields of one kind. The paths of ``fields`` start at the root of an object."""

    def __init__(self, fields: Iterable[GatedField]) -> None:
        self._root = _Node()
        for field in fields:
            nodes = [self._root]
            for keys in field.path.split("."):
                nodes = [node.children.setdefault(key, _Node()) for node in nodes for key in keys.split("|")]
            for node in nodes:
                node.field = field

    def find_fields(self, obj: Object, unchanged: Object | None = None) -> list[Match]:
        """The disabled fields that are set. Top-level parts that ``obj`` shares with ``unchanged`` are skipped."""
        matches: list[Match] = []
        for key, node in self._root.children.items():
            if key in obj and (unchanged is None or obj[key] is not unchanged.get(key)):
                _collect_matches(obj[key], node, (key,), matches)
        return matches

    def drop_fields(self, new: Object, old: Object | None = None) -> None:
        """Remove the disabled fields from ``new``, except those of the features that ``old`` uses."""
        if matches := self.find_fields(new, old):
            used = {field.gate for field, _ in self.find_fields(old)} if old is not None else ()
            remove_matches(new, matches, retained_gates=used)


def remove_matches(obj: Object, matches: Iterable[Match], *, retained_gates: Collection[str] = ()) -> None:
    """Remove fields from ``obj``. Its nested values are replaced by copies, because a stored object may share them."""
    fields_by_location = {
        location: field
        for field, matched in matches
        if field.gate not in retained_gates
        for location in (matched, *(field.find_dependents(obj, matched) if field.find_dependents else ()))
    }
    for location in sorted(fields_by_location, reverse=True):  # In this order no removal moves a later location.
        is_left_empty = _remove_value(obj, location)
        if is_left_empty and fields_by_location[location].drops_empty_parent:
            _remove_value(obj, location[:-1])


def _remove_value(holder: Any, location: Location) -> bool:
    """Remove the value at ``location``, and return whether its parent is now empty."""
    for key in location[:-1]:
        copied = holder[key] = holder[key].copy()
        holder = copied
    del holder[location[-1]]
    return not holder


def _collect_matches(value: Any, node: _Node, location: Location, matches: list[Match]) -> None:
    if value is None:
        return
    if (field := node.field) is not None and (field.applies is None or field.applies(value)):
        matches.append((field, location))
    children = node.children
    if (child := children.get("*")) is not None:
        for position in range(len(value)) if isinstance(value, list) else value:
            _collect_matches(value[position], child, (*location, position), matches)
    if children and value.__class__ is dict:
        for key in filter(value.__contains__, children):
            _collect_matches(value[key], children[key], (*location, key), matches)
