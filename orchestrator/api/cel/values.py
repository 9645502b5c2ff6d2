"""Classes for the CEL values that have no Python equivalent, and CEL's equality.

Numbers, strings, bytes, lists and maps are Python's. The difference: in expressions ``true`` never equals 1.
"""

from contextvars import ContextVar
from ipaddress import IPv4Address, IPv4Interface, IPv6Address, IPv6Interface
from typing import Any

import msgspec

from orchestrator.api.cel.errors import CostExceeded
from orchestrator.api.cel.types import (
    BOOL,
    BYTES,
    CIDR,
    DOUBLE,
    DURATION,
    DYN,
    INT,
    IP,
    NULL,
    STRING,
    TIMESTAMP,
    TYPE,
    UINT,
    Type,
    list_of,
    map_of,
    optional_of,
)
from orchestrator.apimachinery.work_budget import charge_work

NANO = 1_000_000_000
MAX_STEPS = 5_000_000
"""The maximum number of items that one evaluation may compare or convert. A list that contains the same list many times
is short, but takes very long to traverse."""

_steps: ContextVar[int] = ContextVar("steps", default=0)
"""The items that the current evaluation has traversed. Each thread has its own count."""
STEP_MICROSECONDS = 0.3


def count_steps(count: int) -> None:
    """Counts ``count`` items that are about to be traversed against ``MAX_STEPS``. Raises CostExceeded."""
    _steps.set(steps := _steps.get() + count)
    if steps > MAX_STEPS:
        raise CostExceeded
    charge_work(count * STEP_MICROSECONDS)


def count_string_steps(length: int) -> None:
    """Counts the work of building a string of this length, which the CEL cost may not reflect. Raises CostExceeded."""
    count_steps(length // 10)


def reset_step_count() -> None:
    """Resets the counter that ``MAX_STEPS`` limits. Called at the start of an evaluation."""
    _steps.set(0)


class Uint(int):
    """An unsigned integer of 64 bits."""

    __slots__ = ()


class Timestamp(msgspec.Struct, frozen=True, eq=False):
    """Nanoseconds since 1970. ``offset`` is the UTC offset in the original text, in minutes."""

    nanos: int
    offset: int = 0

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Timestamp) and self.nanos == other.nanos

    def __hash__(self) -> int:
        return hash(self.nanos)

    def __lt__(self, other: Timestamp) -> bool:
        return self.nanos < other.nanos

    def __le__(self, other: Timestamp) -> bool:
        return self.nanos <= other.nanos

    def __gt__(self, other: Timestamp) -> bool:
        return self.nanos > other.nanos

    def __ge__(self, other: Timestamp) -> bool:
        return self.nanos >= other.nanos


class Duration(msgspec.Struct, frozen=True, order=True):
    nanos: int


class Optional(msgspec.Struct, frozen=True, eq=False):
    """A CEL optional. The empty optional is ``NOTHING``."""

    value: Any


NOTHING = Optional(None)
"""``optional.none()``. Compare it with ``is``, because ``optional.of(null)`` has the same content."""


class AssociativeList(list[Any]):
    """A list of the type ``set`` or ``map``: the order does not matter for equality, and ``+`` unites."""

    __slots__ = ("keys",)

    def __init__(self, items: list[Any], keys: tuple[str, ...] = ()) -> None:
        super().__init__(items)
        self.keys = keys

    def get_item_key(self, item: Any) -> Any:
        """The identity of a list item: its key fields in a list of type ``map``, otherwise the whole item."""
        if not self.keys:
            return to_hashable(item)
        return tuple(to_hashable(item.get(key)) for key in self.keys) if isinstance(item, dict) else to_hashable(item)

    def merge_with(self, other: list[Any]) -> AssociativeList:
        """The items of both lists. Items of ``other`` replace items with the same key."""
        merged = {self.get_item_key(item): item for item in self}
        merged |= {self.get_item_key(item): item for item in other}
        return AssociativeList(list(merged.values()), self.keys)


def to_hashable(value: Any) -> Any:
    """A hashable form of a JSON value: equal values have equal forms."""
    if isinstance(value, list):
        count_steps(len(value))
        return ("list", *map(to_hashable, value))
    if isinstance(value, dict):
        count_steps(len(value))
        return frozenset((to_hashable(key), to_hashable(item)) for key, item in value.items())
    return (value,) if isinstance(value, bool) else value


def are_equal(left: Any, right: Any) -> bool:
    """Numbers of different types are equal if they have the same value."""
    if left is right:
        return bool(left == left)  # NaN does not equal itself
    if isinstance(left, list):
        return isinstance(right, list) and _are_lists_equal(left, right)
    if isinstance(left, dict):
        return isinstance(right, dict) and _are_maps_equal(left, right)
    if isinstance(left, bool) or isinstance(right, bool):
        return False  # equal bools are identical, so they were handled above
    if isinstance(left, Optional):
        both = isinstance(right, Optional) and left is not NOTHING and right is not NOTHING
        return both and are_equal(left.value, right.value)
    if isinstance(left, Type) and isinstance(right, Type):
        return left.name == right.name
    return bool(left == right)


def _are_maps_equal(left: dict[Any, Any], right: dict[Any, Any]) -> bool:
    if len(left) != len(right):
        return False
    count_steps(len(left))
    for key, item in left.items():
        if key not in right:
            return False
        other = right[key]
        if item != other if type(item) is str else not are_equal(item, other):
            return False
    return True


def _are_lists_equal(left: list[Any], right: list[Any]) -> bool:
    if len(left) != len(right):
        return False
    count_steps(len(left))
    if not isinstance(left, AssociativeList):
        return all(map(are_equal, left, right, strict=True))
    items = {left.get_item_key(item): item for item in left}
    right_items = {left.get_item_key(item): item for item in right}
    return items.keys() == right_items.keys() and all(are_equal(item, right_items[key]) for key, item in items.items())


def contains(items: Any, value: Any) -> bool:
    """The operator ``in`` for lists."""
    count_steps(len(items))
    if type(value) is str:
        return value in items
    return any(are_equal(item, value) for item in items)


TYPES: dict[type, Type] = {
    type(None): NULL,
    bool: BOOL,
    int: INT,
    Uint: UINT,
    float: DOUBLE,
    str: STRING,
    bytes: BYTES,
    list: list_of(DYN),
    AssociativeList: list_of(DYN),
    dict: map_of(DYN, DYN),
    Timestamp: TIMESTAMP,
    Duration: DURATION,
    Type: TYPE,
    Optional: optional_of(DYN),
    IPv4Address: IP,
    IPv6Address: IP,
    IPv4Interface: CIDR,
    IPv6Interface: CIDR,
}
"""The CEL type of each Python class of values. Libraries add their own classes."""


def runtime_type(value: Any) -> Type:
    return TYPES.get(type(value), DYN)


def measure_size(value: Any) -> int:
    """What the cost of an operation depends on: the length of a text, list or map; 1 for every other value."""
    if isinstance(value, (str, list, dict, bytes)):
        return len(value)
    if isinstance(value, Optional) and value is not NOTHING:
        return measure_size(value.value)
    return 1
