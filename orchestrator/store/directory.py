"""An ordered set of keys, grouped by directory. Adding a key costs one dict entry; keys are sorted when they are read.

A directory is a key's path up to its last slash. Listing the pods of a namespace reads one directory, listing all pods
reads the consecutive directories with that prefix. The cost of a page depends on its own keys, plus one step for each
directory to count the remaining ones.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right, insort
from collections.abc import Iterator
from heapq import merge
from itertools import islice, pairwise
from typing import NamedTuple

SETTLE_ONE_BY_ONE = 128
"""Up to this many pending changes are inserted into the sorted list one by one. More are merged by one sort."""
SLICE_KEYS = 1_024
"""The most keys copied from a directory at a time, so that reading one page of a list does not copy all its keys."""

_LAST = "\U0010ffff"


def directory_of(key: str) -> str:
    """``core/pods/default/web-1`` -> ``core/pods/default/`` ("" for a key without a slash)."""
    return key[: key.rfind("/") + 1]


class SortedKeys:
    """A set of keys that is sorted on demand."""

    __slots__ = ("_size", "_sorted", "_waiting")

    def __init__(self) -> None:
        self._sorted: list[str] = []
        # Pending changes of _sorted: True adds the key, False removes it. Invariant: True only for keys that are not in
        # _sorted, False only for keys that are.
        self._waiting: dict[str, bool] = {}
        self._size = 0

    def add(self, key: str) -> None:
        """Adds a key that the directory does not have yet."""
        self._size += 1
        if self._waiting.pop(key, True):
            self._waiting[key] = True

    def drop(self, key: str) -> None:
        """Removes a key that the directory has."""
        self._size -= 1
        if not self._waiting.pop(key, False):
            self._waiting[key] = False

    def __len__(self) -> int:
        return self._size

    def ordered(self) -> list[str]:
        """All keys in order. The list is the internal one: read it before the next change."""
        if self._waiting:
            self._settle()
        return self._sorted

    def _settle(self) -> None:
        waiting, self._waiting = self._waiting, {}
        if len(waiting) > SETTLE_ONE_BY_ONE:
            kept = [key for key in self._sorted if key not in waiting]
            kept.extend(key for key, added in waiting.items() if added)
            kept.sort()
            self._sorted = kept
            return
        for key, added in waiting.items():
            if added:
                insort(self._sorted, key)
            else:
                del self._sorted[bisect_left(self._sorted, key)]


class _Run(NamedTuple):
    """A range of a directory's sorted keys."""

    directory: SortedKeys
    low: int
    high: int


def _read(run: _Run) -> Iterator[str]:
    keys = run.directory.ordered()
    for start in range(run.low, run.high, SLICE_KEYS):
        yield from keys[start : min(start + SLICE_KEYS, run.high)]


class KeyTree:
    """The set of all keys, grouped by directory."""

    def __init__(self) -> None:
        self._directories: dict[str, SortedKeys] = {}
        self._names = SortedKeys()
        # The directories that contain another one, in order. None: not computed since the directories changed.
        self._outer: list[str] | None = None

    def add(self, key: str) -> None:
        name = directory_of(key)
        directory = self._directories.get(name)
        if directory is None:
            directory = self._directories[name] = SortedKeys()
            self._names.add(name)
            self._outer = None
        directory.add(key)

    def drop(self, key: str) -> None:
        name = directory_of(key)
        directory = self._directories[name]
        directory.drop(key)
        if not len(directory):
            del self._directories[name]
            self._names.drop(name)
            self._outer = None

    def keys(self, prefix: str, after: str = "", before: str = "", limit: int = 0) -> list[str]:
        """The first ``limit`` (0: all) keys that ``between`` yields for these arguments, as a new list."""
        return list(islice(self.between(prefix, after, before), limit or None))

    def between(self, prefix: str, after: str = "", before: str = "") -> Iterator[str]:
        """The keys in order that start with ``prefix``, sort after ``after`` and, if given, before ``before``.

        Read them before the next change.
        """
        runs = self._runs(prefix, after, before)
        if self._nested(prefix):
            yield from merge(*map(_read, runs))
        else:
            for run in runs:
                yield from _read(run)

    def count(self, prefix: str, after: str = "", before: str = "") -> int:
        """The number of keys that ``between`` yields for these arguments."""
        return sum(high - low for _, low, high in self._runs(prefix, after, before))

    def _runs(self, prefix: str, after: str, before: str) -> Iterator[_Run]:
        """The keys that ``between`` yields, as slices of directories. A wholly included directory is not sorted."""
        parent = directory_of(prefix)
        if parent != prefix and parent in self._directories:
            keys = self._directories[parent].ordered()
            low = bisect_right(keys, after) if after >= prefix else bisect_left(keys, prefix)
            last = prefix + _LAST
            high = bisect_left(keys, min(before, last) if before else last)
            if low < high:
                yield _Run(self._directories[parent], low, high)
        for name in self._below(prefix, after):
            last = name + _LAST
            if after > last:
                continue
            if before and before <= name:
                return
            directory = self._directories[name]
            low, high = 0, len(directory)
            if after >= name:
                low = bisect_right(directory.ordered(), after)
            if before and before <= last:
                high = bisect_left(directory.ordered(), before)
            if low < high:
                yield _Run(directory, low, high)

    def _below(self, prefix: str, after: str) -> Iterator[str]:
        """The directories whose keys all have the prefix, without those whose keys all sort before ``after``."""
        names = self._names.ordered()
        low, high = bisect_left(names, prefix), bisect_left(names, prefix + _LAST)
        if after > prefix and not self._nested(prefix):
            # Of the directories that sort up to ``after``, only the last can contain the key ``after``.
            low = max(low, bisect_right(names, after) - 1)
        return (names[at] for at in range(low, high))

    def _nested(self, prefix: str) -> bool:
        """Whether a directory is inside another one, so that the order of directories is not the order of keys."""
        names = self._names.ordered()
        if self._outer is None:
            self._outer = [outer for outer, inner in pairwise(names) if inner.startswith(outer)]
        end = prefix + _LAST
        parent = directory_of(prefix)
        if parent != prefix and parent in self._directories:
            return bisect_left(names, prefix) < bisect_left(names, end)
        return bisect_left(self._outer, prefix) < bisect_left(self._outer, end)
