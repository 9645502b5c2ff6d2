"""An ordered set of keys, grouped by directory. Adding a key costs one dict entry; keys are sorted when they are read.

A directory is a key's path up to its last slash. Listing the pods of a namespace reads one directory, listing all pods
reads the consecutive directories with that prefix. The cost of a page depends on its own keys, plus one step for each
directory to count the remaining ones.
"""

from bisect import bisect_left, bisect_right, insort
from collections.abc import Iterator
from heapq import merge
from itertools import islice, pairwise
from typing import NamedTuple

MAX_SINGLE_INSERTS = 128
"""Up to this many pending changes are inserted into the sorted list one by one. More are merged by one sort."""
SLICE_KEYS = 1_024
"""The most keys copied from a directory at a time, so that reading one page of a list does not copy all its keys."""

_MAX_CHARACTER = "\U0010ffff"


def directory_of(key: str) -> str:
    """Returns a key's path up to its last slash: ``core/pods/default/`` for ``core/pods/default/web-1``, "" for a key
    without a slash."""
    return key[: key.rfind("/") + 1]


def find_key_positions(keys: list[str], prefix: str, after: str = "", before: str = "") -> range:
    """The positions of a range in a sorted list of keys. Arguments as in ``KeyTree.iter_range``."""
    low = bisect_right(keys, after) if after >= prefix else bisect_left(keys, prefix)
    last = prefix + _MAX_CHARACTER
    return range(low, bisect_left(keys, min(before, last) if before else last))


class SortedKeys:
    """A set of keys that is sorted on demand."""

    __slots__ = ("_pending", "_size", "_sorted")

    def __init__(self) -> None:
        self._sorted: list[str] = []
        # Pending changes of _sorted: True adds the key, False removes it. Invariant: True only for keys that are not in
        # _sorted, False only for keys that are.
        self._pending: dict[str, bool] = {}
        self._size = 0

    def add(self, key: str) -> None:
        """Adds a key that the directory does not have yet."""
        self._size += 1
        if self._pending.pop(key, True):
            self._pending[key] = True

    def drop(self, key: str) -> None:
        """Removes a key that the directory has."""
        self._size -= 1
        if not self._pending.pop(key, False):
            self._pending[key] = False

    def __len__(self) -> int:
        return self._size

    def sorted_keys(self) -> list[str]:
        """All keys in order. The list is the internal one: read it before the next change."""
        if self._pending:
            self._apply_pending()
        return self._sorted

    def _apply_pending(self) -> None:
        pending, self._pending = self._pending, {}
        if len(pending) > MAX_SINGLE_INSERTS:
            merged = [key for key in self._sorted if key not in pending]
            merged.extend(key for key, added in pending.items() if added)
            merged.sort()
            self._sorted = merged
            return
        for key, added in pending.items():
            if added:
                insort(self._sorted, key)
            else:
                del self._sorted[bisect_left(self._sorted, key)]


class _KeySlice(NamedTuple):
    """A range of a directory's sorted keys."""

    directory: SortedKeys
    low: int
    high: int


def _iter_slice_keys(key_slice: _KeySlice) -> Iterator[str]:
    keys = key_slice.directory.sorted_keys()
    for start in range(key_slice.low, key_slice.high, SLICE_KEYS):
        yield from keys[start : min(start + SLICE_KEYS, key_slice.high)]


class KeyTree:
    """The set of all keys, grouped by directory."""

    def __init__(self) -> None:
        self._directories: dict[str, SortedKeys] = {}
        self._names: list[str] = []
        """The names of all directories, in order."""
        self._parent_directories: list[str] = []
        """The directories that contain another directory, in order."""

    def add(self, key: str) -> None:
        name = directory_of(key)
        directory = self._directories.get(name)
        if directory is None:
            directory = self._directories[name] = SortedKeys()
            position = bisect_left(self._names, name)
            self._names.insert(position, name)
            self._update_parent_directories(name, position)
        directory.add(key)

    def drop(self, key: str) -> None:
        name = directory_of(key)
        directory = self._directories[name]
        directory.drop(key)
        if not len(directory):
            del self._directories[name]
            position = bisect_left(self._names, name)
            del self._names[position]
            self._update_parent_directories(name, position)

    def _update_parent_directories(self, name: str, position: int) -> None:
        """A parent directly precedes its first child, so a change affects only ``name`` and its predecessor."""
        neighbours, parents = self._names[max(position - 1, 0) : position + 2], self._parent_directories
        first = neighbours[0] if position else name
        parents[bisect_left(parents, first) : bisect_right(parents, name)] = [
            outer for outer, inner in pairwise(neighbours) if outer <= name and inner.startswith(outer)
        ]

    def keys(self, prefix: str, after: str = "", before: str = "", limit: int = 0) -> list[str]:
        """The first ``limit`` (0: all) keys that ``iter_range`` yields for these arguments, as a new list."""
        return list(islice(self.iter_range(prefix, after, before), limit or None))

    def iter_range(self, prefix: str, after: str = "", before: str = "") -> Iterator[str]:
        """The keys in order that start with ``prefix``, sort after ``after`` and, if given, before ``before``.

        Read them before the next change.
        """
        runs = self._iter_slices(prefix, after, before)
        if self._has_nested_directories(prefix):
            yield from merge(*map(_iter_slice_keys, runs))
        else:
            for run in runs:
                yield from _iter_slice_keys(run)

    def count(self, prefix: str, after: str = "", before: str = "") -> int:
        """The number of keys that ``iter_range`` yields for these arguments."""
        return sum(high - low for _, low, high in self._iter_slices(prefix, after, before))

    def _iter_slices(self, prefix: str, after: str, before: str) -> Iterator[_KeySlice]:
        """The keys that ``iter_range`` yields, as slices of directories. A wholly included directory is not sorted."""
        parent = directory_of(prefix)
        if parent != prefix and parent in self._directories:
            keys = self._directories[parent].sorted_keys()
            if positions := find_key_positions(keys, prefix, after, before):
                yield _KeySlice(self._directories[parent], positions.start, positions.stop)
        for name in self._iter_directories(prefix, after):
            last = name + _MAX_CHARACTER
            if after > last:
                continue
            if before and before <= name:
                return
            directory = self._directories[name]
            low, high = 0, len(directory)
            if after >= name:
                low = bisect_right(directory.sorted_keys(), after)
            if before and before <= last:
                high = bisect_left(directory.sorted_keys(), before)
            if low < high:
                yield _KeySlice(directory, low, high)

    def _iter_directories(self, prefix: str, after: str) -> Iterator[str]:
        """The directories whose keys all have the prefix, without those whose keys all sort before ``after``."""
        names = self._names
        low, high = bisect_left(names, prefix), bisect_left(names, prefix + _MAX_CHARACTER)
        if after > prefix and not self._has_nested_directories(prefix):
            # Of the directories that sort up to ``after``, only the last can contain the key ``after``.
            low = max(low, bisect_right(names, after) - 1)
        return (names[index] for index in range(low, high))

    def _has_nested_directories(self, prefix: str) -> bool:
        """Whether a directory is inside another one, so that the order of directories is not the order of keys."""
        names = self._names
        end = prefix + _MAX_CHARACTER
        parent = directory_of(prefix)
        if parent != prefix and parent in self._directories:
            return bisect_left(names, prefix) < bisect_left(names, end)
        return bisect_left(self._parent_directories, prefix) < bisect_left(self._parent_directories, end)
