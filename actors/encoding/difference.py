"""Finds where a decoded value differs from the original."""

import reprlib
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from datetime import UTC, datetime, time
from itertools import chain, compress, repeat
from numbers import Number
from operator import attrgetter, eq, is_
from typing import Any, NamedTuple

from actors.encoding.custom_types import SCALAR_TYPES, Address, is_pydantic_model, is_record, list_record_fields
from actors.encoding.declared import describe_redefinition

SAME_VALUE = "leave out what cannot be sent, and let no __post_init__ or validator change a value that it has produced"


class Difference(NamedTuple):
    path: str
    """For example ``.lines[].price``; empty for the value itself."""
    cause: str


def are_equal(value: Any, decoded: Any) -> bool:
    try:
        return bool(value == decoded)
    except ValueError, ArithmeticError:  # Arrays and signaling NaNs refuse the comparison.
        return False


class Comparison:
    """Compares values with their copies. NaN equals NaN, and objects without ``__eq__`` are compared by content.

    With ``for_message``, a tuple equals a list, and the result quotes no values, because they may be secret.
    """

    def __init__(self, encode: Callable[[Any], bytes], for_message: bool) -> None:
        self._encode = encode
        self._for_message = for_message

    def find_difference(self, value: Any, decoded: Any) -> Difference | None:
        """Describe the first difference."""
        if type(value) in SCALAR_TYPES and type(decoded) is type(value) and value == decoded:
            return None
        if self._for_message and type(value) is tuple and type(decoded) is list:
            value = list(value)
        if _is_aware_datetime(value) and _is_aware_datetime(decoded):
            # A local time that a change of the clocks repeats or skips equals no time of another zone (PEP 495).
            value, decoded = value.astimezone(UTC), decoded.astimezone(UTC)
        members = _pair_members(value, decoded)
        if members is None:
            cause = self._compare_leaves(value, decoded)
            return None if cause is None else Difference("", cause)
        for step, member, decoded_member in members:
            if member is decoded_member:  # Most members are None, enums, empty or small numbers.
                continue
            difference = self.find_difference(member, decoded_member)
            if difference is not None:
                return Difference(step + difference.path, difference.cause)
        return None

    def _compare_leaves(self, value: Any, decoded: Any) -> str | None:
        if isinstance(value, Address) and isinstance(decoded, Address) and self._for_message:
            return None
        if type(value) is not type(decoded):
            if are_equal(value, decoded) and _list_field_names(type(value)) is None:
                return None
            return _describe_type_change(value, decoded)
        if are_equal(value, decoded):
            return None
        has_no_equality = not any("__eq__" in vars(cls) for cls in type(value).__mro__[:-1])
        if (has_no_equality or not are_equal(value, value)) and self._have_same_encoding(value, decoded):
            return None
        if self._for_message:
            return f"a value of type {type(value).__qualname__} would be read back as another value: {SAME_VALUE}"
        return f"{reprlib.repr(value)} would be read back as {reprlib.repr(decoded)}"

    def _have_same_encoding(self, value: Any, decoded: Any) -> bool:
        try:
            return self._encode(value) == self._encode(decoded)
        except TypeError:
            return False


def find_type_change(
    values: list[Any], copies: list[Any], path: str = "", *, thaws_sets: bool = False
) -> Difference | None:
    """Describe a part of ``values`` whose copy has another class or time zone, even if the two are equal.

    The parts in one place, such as one field of all items of a list, are compared together, without a loop in Python.
    With ``thaws_sets``, a ``frozenset`` may become a ``set``.
    """
    classes, copied_classes = list(map(type, values)), list(map(type, copies))
    if len(values) != len(copies) or (classes == copied_classes and SCALAR_TYPES.issuperset(classes)):
        return None
    pairs = list(zip(classes, copied_classes, strict=True))
    kinds = dict.fromkeys(pairs)
    for cls, copy_cls in kinds:
        if cls is copy_cls and cls in SCALAR_TYPES:
            continue
        group, copied = values, copies
        if len(kinds) > 1:
            mask = list(map(eq, pairs, repeat((cls, copy_cls))))
            group, copied = list(compress(values, mask)), list(compress(copies, mask))
        is_thawed = thaws_sets and (cls, copy_cls) == (frozenset, set)
        if cls is not copy_cls and not is_thawed and not _is_interchangeable(cls, copy_cls):
            return Difference(path, _describe_type_change(group[0], copied[0]))
        if cls in (datetime, time) and (cause := _describe_zone_change(group, copied)):
            return Difference(path, cause)
        for step, members, copied_members in _iter_columns(cls, group, copied):
            if change := find_type_change(members, copied_members, path + step, thaws_sets=thaws_sets):
                return change
    return None


def list_placed_classes(value: Any) -> set[tuple[Any, ...]]:
    """The class and the place of each part of ``value`` that is no scalar. The zone of a time counts as a part."""
    found: set[tuple[Any, ...]] = set()
    columns: list[tuple[tuple[Any, ...], list[Any]]] = [((), [value])]
    models: set[int] = set()  # A private or excluded attribute may refer to the model's parent.
    while columns:
        place, values = columns.pop()
        classes = set(map(type, values))
        for cls in classes - SCALAR_TYPES:
            found.add(inner := (*place, cls))
            group = values if len(classes) == 1 else list(compress(values, map(is_, map(type, values), repeat(cls))))
            if is_pydantic_model(cls):
                group = [model for model in group if id(model) not in models]
                models.update(map(id, group))
            columns += [((*inner, step), members) for step, members in _list_members(cls, group)]
    return found


def _list_members(cls: type, values: list[Any]) -> list[tuple[str, list[Any]]]:
    join = chain.from_iterable
    if issubclass(cls, dict):
        return [("keys", list(join(values))), ("values", list(join(map(dict.values, values))))]
    if issubclass(cls, list | tuple | deque | set | frozenset):
        return [("items", list(join(values)))]
    names = ["tzinfo"] if cls in (datetime, time) else _list_field_names(cls) or ()
    return [(name, list(map(getattr, values, repeat(name), repeat(None)))) for name in names]


def _iter_columns(cls: type, values: list[Any], copies: list[Any]) -> Iterator[tuple[str, list[Any], list[Any]]]:
    """The members of ``values``, which are instances of ``cls``, and those of their copies, place by place."""
    join = chain.from_iterable
    if issubclass(cls, dict):
        keys, copied_keys = list(join(values)), list(join(copies))
        if keys != copied_keys:  # A ``TypedDict`` may be decoded in another order.
            copies = list(map(_order_entries_like, values, copies, strict=True))
            copied_keys = list(join(copies))
        yield "[]", keys, copied_keys
        yield "[]", list(join(map(dict.values, values))), list(join(map(dict.values, copies)))
    elif issubclass(cls, list | tuple | deque):
        yield "[]", list(join(values)), list(join(copies))
    elif issubclass(cls, set | frozenset):
        items, copied = list(join(values)), list(join(copies))
        yield "[]", items, copied if items == copied else list(join(map(order_like, values, copies, strict=True)))
    else:
        for name in _list_field_names(cls) or ():
            members = list(map(getattr, values, repeat(name), repeat(None)))
            yield f".{name}", members, list(map(getattr, copies, repeat(name), repeat(None)))


def _order_entries_like(mapping: Any, copy: Any) -> Any:
    return {key: copy[key] for key in mapping} if mapping.keys() == copy.keys() else copy


def order_like(items: Any, copies: Any) -> Iterator[Any]:
    """The items of the set ``copies``, each in the place of the equal one of ``items``."""
    by_value, unmatched = dict(zip(copies, copies, strict=True)), list(copies.difference(items))
    return (by_value[item] if item in by_value else unmatched.pop() if unmatched else item for item in items)


def _is_interchangeable(cls: type, copy_cls: type) -> bool:
    """Whether a change of the class is expected, as that of the 0 in ``price: float = 0``."""
    is_widened = (cls is int and issubclass(copy_cls, Number)) or (cls, copy_cls) == (tuple, list)
    are_refs = issubclass(cls, Address) and issubclass(copy_cls, Address)
    return is_widened or are_refs or _is_parametrization(copy_cls, cls)


def _describe_type_change(value: Any, decoded: Any) -> str:
    cls, name = type(decoded), type(decoded).__qualname__
    if isinstance(value, cls) and is_record(cls):
        remedy = "name the subclass in the annotation, as in a union of tagged structs or of dataclasses"
    elif isinstance(value, cls):
        remedy = f"use a plain {name}"
    else:
        remedy = "name its type in the annotation, or convert it to plain data"
    cause = describe_redefinition(type(value), [cls]) or f": {remedy}"
    return f"a value of type {type(value).__qualname__} would be read back as {name}{cause}"


def _describe_zone_change(values: list[Any], copies: list[Any]) -> str | None:
    get_zone = attrgetter("tzinfo")
    if list(map(get_zone, values)) != list(map(get_zone, copies)):
        for value, copy in zip(values, copies, strict=True):
            if _describe_zone(value) != _describe_zone(copy):
                remedy = "convert it to UTC, or use a ZoneInfo or a fixed offset in a field that is annotated as a time"
                return f"the time zone {value.tzinfo} would be read back as {copy.tzinfo}: {remedy}"
    return None


def _is_aware_datetime(value: Any) -> bool:
    return isinstance(value, datetime) and value.utcoffset() is not None


def _describe_zone(value: datetime | time) -> Any:
    """The name of the zone, or else a fixed offset, or else the object that has the rules."""
    zone = value.tzinfo
    if zone is None or (offset := zone.utcoffset(None)) is None:
        return getattr(zone, "key", None) or zone
    return offset


def _pair_members(value: Any, decoded: Any) -> Iterable[tuple[str, Any, Any]] | None:
    """The path and both versions of each member of two containers or records of the same shape; otherwise None."""
    if isinstance(value, dict) and isinstance(decoded, dict) and len(value) == len(decoded):
        return (
            ("[]", item, decoded[key]) if key in decoded else ("[]", (key, item), decoded_entry)
            for (key, item), decoded_entry in zip(value.items(), decoded.items(), strict=True)
        )
    cls = type(value)
    if cls is not type(decoded) and not (is_pydantic_model(cls) and _is_parametrization(type(decoded), cls)):
        return None
    if isinstance(value, list | tuple) and len(value) == len(decoded):
        return (("[]", *pair) for pair in zip(value, decoded, strict=True))
    names = _list_field_names(cls)
    if names is None:
        return None
    return ((f".{name}", getattr(value, name, None), getattr(decoded, name, None)) for name in names)


def _is_parametrization(cls: type, generic: type) -> bool:
    return getattr(cls, "__pydantic_generic_metadata__", {}).get("origin") is generic


def _list_field_names(cls: Any) -> Iterable[str] | None:
    if is_pydantic_model(cls):
        return [*cls.model_fields, *cls.__private_attributes__, "model_extra"]
    if issubclass(cls, Exception) and cls.__module__ == "builtins":
        return ["args"]
    return None if issubclass(cls, tuple) else list_record_fields(cls)
