"""Judges a message that is in doubt part by part, so that one doubtful part does not make the others stricter.

A part that would need no check in a message of its own may arrive with the types of its annotation, as a ``StrEnum``
does in a field ``str``. Like ``find_type_change``, the comparison takes all parts in one place together.
"""

from collections import abc
from collections.abc import Callable, Iterator
from itertools import chain
from typing import Any, TypeAliasType, get_args

from actors.encoding.annotations import find_class, list_union_members, strip_metadata
from actors.encoding.custom_types import SCALAR_TYPES, is_record
from actors.encoding.declared import is_typed_dict, read_field_types
from actors.encoding.difference import Comparison, Difference, are_equal, find_type_change, order_like

Column = tuple[str, Any, list[Any], list[Any]]
"""The step of the path to a place, its annotation, and the values and their copies in that place."""
_SEQUENCES = (list, tuple, set, frozenset)


class PartJudge:
    """``transfer`` gives the copies of values of an annotation, or None if the values are in doubt."""

    def __init__(self, comparison: Comparison, transfer: Callable[[Any, list[Any]], list[Any] | None]) -> None:
        self._comparison = comparison
        self._transfer = transfer

    def find_any_change(self, values: list[Any], copies: list[Any], *, thaws_sets: bool = False) -> Difference | None:
        """Describe a part that is not equal to its copy, or has another type."""
        change = find_type_change(values, copies, thaws_sets=thaws_sets)
        if change is None and not are_equal(values, copies):
            return next(filter(None, map(self._comparison.find_difference, values, copies, strict=True)), None)
        return change

    def find_change(self, hint: Any, values: list[Any], copies: list[Any]) -> Difference | None:
        """Describe a change of ``values``, which are in doubt, that their annotation does not explain."""
        change = self.find_any_change(values, copies)
        return change and self._explain(change, hint, values, copies)

    def _explain(self, change: Difference, hint: Any, values: list[Any], copies: list[Any]) -> Difference | None:
        try:
            columns = list(_iter_columns(hint, values, copies))
        except _Indivisible:
            return change
        for step, part, members, copied in columns:
            if found := self._find_change_of_part(part, members, copied):
                return Difference(step + found.path, found.cause)
        return None

    def _find_change_of_part(self, hint: Any, values: list[Any], copies: list[Any]) -> Difference | None:
        if (change := self.find_any_change(values, copies)) is None:
            return None
        if (expected := self._transfer(hint, values)) is not None:  # A ``__post_init__`` may have changed the copies.
            return self.find_any_change(expected, copies)
        return self._explain(change, hint, values, copies)


class _Indivisible(Exception):
    """The values have no typed parts, or differ from their copies in their own class or size."""


def _iter_columns(hint: Any, values: list[Any], copies: list[Any]) -> Iterator[Column]:
    members, cls, arguments = list_union_members(hint), find_class(hint), get_args(strip_metadata(hint))
    _require(not _is_untyped(hint))
    if len(members) > 1:
        yield from _split_union(members, values, copies)
    elif is_typed_dict(cls):
        _require(
            all(type(value) is dict and value.keys() == copy.keys() for value, copy in zip(values, copies, strict=True))
        )
        for name, field in read_field_types(hint).items():
            entries, copied = ([item[name] for item in side if name in item] for side in (values, copies))
            yield "[]", field, entries, copied
    elif isinstance(cls, type) and is_record(cls):
        _require({*map(type, values), *map(type, copies)} == {cls})
        for name, field in read_field_types(hint).items():
            entries, copied = ([getattr(item, name, None) for item in side] for side in (values, copies))
            yield f".{name}", field, entries, copied
    else:
        yield from _split_containers(cls, arguments, values, copies)


def _is_untyped(hint: Any) -> bool:
    """Whether ``hint`` is ``Any``, or a union of scalars and untyped containers, to which a JSON alias resolves."""
    members = [member for member in list_union_members(hint) if member is not type(None)]
    if any(find_class(member) in (Any, object) for member in members):
        return True
    containers = [member for member in members if find_class(member) not in SCALAR_TYPES]
    return len(members) > 1 and bool(containers) and all(map(_has_untyped_items, containers))


def _has_untyped_items(hint: Any) -> bool:
    item = (get_args(strip_metadata(hint)) or [Any])[-1]
    is_recursive = any(isinstance(strip_metadata(part), TypeAliasType) for part in (item, *get_args(item)))
    return find_class(hint) in (list, dict, abc.Sequence, abc.Mapping) and not is_recursive and _is_untyped(item)


def _split_union(members: list[Any], values: list[Any], copies: list[Any]) -> Iterator[Column]:
    classes = [dict if is_typed_dict(cls) else cls for cls in map(find_class, members)]
    groups: dict[type, list[tuple[Any, Any]]] = {}
    for value, copy in zip(values, copies, strict=True):
        if value is not None or copy is not None:
            groups.setdefault(type(value), []).append((value, copy))
    candidates = [(member, cls) for member, cls in zip(members, classes, strict=True) if cls is not type(None)]
    for value_cls, pairs in groups.items():
        matches = [member for member, cls in candidates if cls is value_cls or len(candidates) == 1]
        if not matches:
            matches = [member for member, cls in candidates if isinstance(cls, type) and issubclass(value_cls, cls)]
        yield "", matches[0] if len(matches) == 1 else Any, [pair[0] for pair in pairs], [pair[1] for pair in pairs]


def _split_containers(cls: Any, arguments: tuple[Any, ...], values: list[Any], copies: list[Any]) -> Iterator[Column]:
    _require(bool(arguments) and isinstance(cls, type))
    is_mapping, join = issubclass(cls, abc.Mapping), chain.from_iterable
    kinds = (dict,) if is_mapping else _SEQUENCES
    _require(all(isinstance(item, kinds) for item in (*values, *copies)))
    _require(list(map(len, values)) == list(map(len, copies)))
    if _is_untyped(arguments[-1 if is_mapping else 0]):  # The container belongs to an untyped part.
        _require(all(type(value) in kinds for value in values))
    if is_mapping:
        yield "[]", arguments[0], list(join(values)), list(join(copies))
        yield "[]", arguments[-1], list(join(map(dict.values, values))), list(join(map(dict.values, copies)))
    elif cls is tuple and ... not in arguments:
        for index, argument in enumerate(arguments):
            yield "[]", argument, [list(item)[index] for item in values], [item[index] for item in copies]
    else:
        yield "[]", arguments[0], list(join(values)), list(join(map(_align, values, copies, strict=True)))


def _align(items: Any, copies: Any) -> Any:
    if not isinstance(copies, set | frozenset):
        return copies
    _require(isinstance(items, set | frozenset) or all(isinstance(item, abc.Hashable) for item in items))
    return order_like(items, copies)


def _require(condition: bool) -> None:
    if not condition:
        raise _Indivisible
