"""Collections that stay sorted while single members change. Pure."""

from bisect import bisect_left, bisect_right, insort
from collections.abc import Hashable, Iterable, Iterator, Sequence
from itertools import chain
from typing import Any


class SortedGroups[Entry: int | tuple[Any, ...]](dict[str, list[Entry]]):
    """A sorted list of entries for each group that has members. Only ``put`` and ``discard`` may change the lists."""

    __slots__ = ("_members",)

    def __init__(self) -> None:
        self._members: dict[Hashable, tuple[Entry, Sequence[str]]] = {}

    def __missing__(self, group: str) -> list[Entry]:
        return []

    def put(self, member: Hashable, entry: Entry, groups: Sequence[str]) -> None:
        """Make ``entry`` stand for ``member`` in exactly these groups."""
        if member in self._members:
            if self._members[member] == (entry, groups):
                return
            self.discard(member)
        if groups:
            self._members[member] = entry, groups
        for group in groups:
            if group in self:
                insort(self[group], entry)
            else:
                self[group] = [entry]

    def discard(self, member: Hashable) -> None:
        if member in self._members:
            entry, groups = self._members.pop(member)
            for group in groups:
                entries = self[group]
                del entries[bisect_left(entries, entry)]
                if not entries:
                    del self[group]


class RangeSet:
    """A set of integers whose operations take time for each run of consecutive members, not for each member."""

    __slots__ = ("_bounds",)

    def __init__(self, ranges: Iterable[range] = ()) -> None:
        self._bounds: list[int] = []
        """The start and the stop of each run, in ascending order."""
        for numbers in ranges:
            self._assign_range(numbers, is_member=True)

    def add(self, number: int) -> None:
        self._assign_range(range(number, number + 1), is_member=True)

    def discard(self, number: int) -> None:
        self._assign_range(range(number, number + 1), is_member=False)

    def _assign_range(self, numbers: range, *, is_member: bool) -> None:
        if numbers:
            low, high = bisect_left(self._bounds, numbers.start), bisect_right(self._bounds, numbers.stop)
            # An odd position is inside a run. A bound is needed only where membership changes.
            start = [numbers.start] if low % 2 != is_member else []
            stop = [numbers.stop] if high % 2 != is_member else []
            self._bounds[low:high] = start + stop

    def iter_ranges(self) -> Iterator[range]:
        return map(range, self._bounds[::2], self._bounds[1::2], strict=True)

    def iter_missing(self, numbers: range) -> Iterator[int]:
        """The ``numbers`` that are not members, in ascending order."""
        number = numbers.start
        while number < numbers.stop:
            position = bisect_right(self._bounds, number)
            if position % 2:
                number = self._bounds[position]
            else:
                yield number
                number += 1

    def __iter__(self) -> Iterator[int]:
        return chain.from_iterable(self.iter_ranges())

    def __len__(self) -> int:
        return sum(self._bounds[1::2]) - sum(self._bounds[::2]) if self._bounds else 0

    def __contains__(self, number: int) -> bool:
        return bisect_right(self._bounds, number) % 2 == 1

    def __or__(self, other: RangeSet) -> RangeSet:
        return self._combine(other, is_member=True)

    def __sub__(self, other: RangeSet) -> RangeSet:
        return self._combine(other, is_member=False)

    def __and__(self, other: RangeSet) -> RangeSet:
        return self - (self - other)

    def _combine(self, other: RangeSet, *, is_member: bool) -> RangeSet:
        result = RangeSet()
        result._bounds = self._bounds[:]
        for numbers in other.iter_ranges():
            result._assign_range(numbers, is_member=is_member)
        return result
