"""Finds where a decoded value differs from the original, and warns the sender."""

import reprlib
from collections.abc import Callable, Iterable
from datetime import UTC, datetime, time
from itertools import islice
from numbers import Number
from typing import Any, NamedTuple

from actors.encoding.custom_types import SCALAR_TYPES, Address, is_pydantic_model, is_record, list_record_fields
from actors.encoding.declared import describe_redefinition
from actors.log import warn_once

MAX_COMPARED_TYPES = 1000
"""How many members of a value ``find_type_change`` looks at, outermost first."""


class Difference(NamedTuple):
    path: str
    """For example ``.lines[].price``; empty for the value itself."""
    cause: str


def warn_about_change(field: str, cause: str) -> None:
    """Log the first change of ``field`` in this process."""
    warn_once("a value does not arrive unchanged", field, field=field, cause=cause)


def are_equal(value: Any, decoded: Any) -> bool:
    try:
        return bool(value == decoded)
    except ValueError, ArithmeticError:  # Arrays and signaling NaNs refuse the comparison.
        return False


class Comparison:
    """Compares values with their copies. NaN equals NaN, and objects without ``__eq__`` are compared by content.

    With ``for_warning``, time zones count too, and the result quotes no values, because they may be secret.
    """

    def __init__(self, encode: Callable[[Any], bytes], for_warning: bool) -> None:
        self._encode = encode
        self._for_warning = for_warning

    def find_difference(self, value: Any, decoded: Any) -> Difference | None:
        """Describe the first difference."""
        if type(value) in SCALAR_TYPES and type(decoded) is type(value) and value == decoded:
            return None
        are_times = isinstance(value, datetime | time) and type(decoded) is type(value)
        if are_times and self._for_warning and _describe_zone(value) != _describe_zone(decoded):
            return Difference("", f"the time zone {value.tzinfo} would be read back as {decoded.tzinfo}")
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
        if isinstance(value, Address) and isinstance(decoded, Address) and self._for_warning:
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
        if self._for_warning:
            return f"a value of type {type(value).__qualname__} would be read back as another value"
        return f"{reprlib.repr(value)} would be read back as {reprlib.repr(decoded)}"

    def _have_same_encoding(self, value: Any, decoded: Any) -> bool:
        try:
            return self._encode(value) == self._encode(decoded)
        except TypeError:
            return False


def find_lost_subclass(value: Any, decoded: Any) -> Difference | None:
    """Describe a dataclass or struct in ``value`` whose copy in ``decoded`` has only its base class."""
    pairs = [("", value, decoded)]
    for path, original, copy in pairs:
        cls = type(copy)
        if type(original) is not cls and isinstance(original, cls) and is_record(cls):
            remedy = "name the subclass in the annotation, as in a union of tagged structs or of dataclasses"
            return Difference(path, f"{_describe_type_change(original, copy)}: {remedy}")
        if isinstance(original, set | frozenset) and isinstance(copy, set | frozenset):
            items, copies = ({type(item): item for item in group} for group in (original, copy))
            pairs += [(f"{path}[]", items[lost], other) for lost in items.keys() - copies for other in copies.values()]
        members = _pair_members(original, copy) or ()
        pairs += [(path + step, item, other) for step, item, other in members if type(item) not in SCALAR_TYPES]
    return None


def find_type_change(value: Any, decoded: Any) -> Difference | None:
    """Describe a part of two equal values whose class differs, such as a ``defaultdict`` that became a ``dict``."""
    pairs = [("", value, decoded)]
    for path, original, copy in pairs:
        if type(original) is not type(copy) and not _is_interchangeable(original, copy):
            return Difference(path, _describe_type_change(original, copy))
        if type(original) not in (int, float, str, bytes) and len(pairs) < MAX_COMPARED_TYPES:
            members = islice(_pair_members(original, copy) or (), MAX_COMPARED_TYPES - len(pairs))
            pairs.extend((path + step, member, decoded_member) for step, member, decoded_member in members)
    return None


def _is_interchangeable(value: Any, decoded: Any) -> bool:
    """Whether a change of the class is expected, as that of the 0 in ``price: float = 0``."""
    is_widened = type(value) is int and isinstance(decoded, Number)
    return is_widened or isinstance(value, Address) or _is_parametrization(type(decoded), type(value))


def _describe_type_change(value: Any, decoded: Any) -> str:
    cause = describe_redefinition(type(value), [type(decoded)])
    return f"a value of type {type(value).__qualname__} would be read back as {type(decoded).__qualname__}{cause}"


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
    return None if issubclass(cls, tuple) else list_record_fields(cls)
