"""Finds the watchers of a change by indexes over their filters, without asking every watcher.

Watchers with the same filter form one ``WatcherGroup``. Groups are found by key, or by prefix and the value of one
field. So with 5,000 kubelets that each watch their own node, an event of a pod costs one lookup.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Generic, NamedTuple, TypeVar

from orchestrator.store.mvcc.directory import directory_of
from orchestrator.store.mvcc.history import ChangeRecord

MAX_ROUTES = 4096
"""The maximum number of key directories whose matching watcher groups are cached. A full cache is cleared."""

W = TypeVar("W")


class WatchFilter(NamedTuple):
    """What a watcher subscribes to: a ``key`` or a ``prefix``. ``fields`` is sorted."""

    prefix: str
    key: str
    fields: tuple[tuple[str, str], ...]
    previous: bool


class WatcherGroup(Generic[W]):
    """The watchers with the same filter."""

    __slots__ = ("filter", "members", "required_fields")

    def __init__(self, filter: WatchFilter) -> None:
        self.filter = filter
        self.required_fields = dict(filter.fields)
        self.members: dict[int, W] = {}


class _PrefixBucket(Generic[W]):
    """The watcher groups of one key prefix: those without a field filter, and the others indexed by its first field."""

    __slots__ = ("by_field", "unfiltered")

    def __init__(self) -> None:
        self.unfiltered: list[WatcherGroup[W]] = []
        self.by_field: dict[str, dict[str, list[WatcherGroup[W]]]] = {}

    def add(self, group: WatcherGroup[W]) -> None:
        self._get_group_list(group).append(group)

    def remove(self, group: WatcherGroup[W]) -> None:
        groups = self._get_group_list(group)
        groups.remove(group)
        if not groups and group.filter.fields:
            name, value = group.filter.fields[0]
            del self.by_field[name][value]
            if not self.by_field[name]:
                del self.by_field[name]

    def is_empty(self) -> bool:
        return not self.unfiltered and not self.by_field

    def find(self, record: ChangeRecord) -> Iterator[WatcherGroup[W]]:
        """The watcher groups whose filter may match the new or the previous value of ``record``."""
        yield from self.unfiltered
        for name, by_value in self.by_field.items():
            new_value = record.value.fields.get(name)
            old_value = record.previous.fields.get(name) if record.previous is not None else None
            if new_value is not None:
                yield from by_value.get(new_value, ())
            if old_value is not None and old_value != new_value:
                yield from by_value.get(old_value, ())

    def _get_group_list(self, group: WatcherGroup[W]) -> list[WatcherGroup[W]]:
        if not group.filter.fields:
            return self.unfiltered
        name, value = group.filter.fields[0]
        return self.by_field.setdefault(name, {}).setdefault(value, [])


class WatcherGroupIndex(Generic[W]):
    """All watcher groups, with the indexes to find them."""

    def __init__(self) -> None:
        self._groups: dict[WatchFilter, WatcherGroup[W]] = {}
        self._by_key: dict[str, list[WatcherGroup[W]]] = {}
        self._buckets: dict[str, _PrefixBucket[W]] = {}
        # For each directory, the buckets of the prefixes that end at one of its slashes.
        self._routes: dict[str, list[_PrefixBucket[W]]] = {}
        # The prefixes that do not end with a slash. Each is compared with the key of every change.
        self._partial_prefixes: list[str] = []

    def join(self, filter: WatchFilter, number: int, watcher: W) -> WatcherGroup[W]:
        group = self._groups.get(filter)
        if group is None:
            group = self._groups[filter] = WatcherGroup(filter)
            self._index_group(group)
        group.members[number] = watcher
        return group

    def leave(self, group: WatcherGroup[W], number: int) -> None:
        del group.members[number]
        if not group.members:
            del self._groups[group.filter]
            self._unindex_group(group)

    def find(self, record: ChangeRecord) -> Iterator[WatcherGroup[W]]:
        """The watcher groups that a record may concern, each once."""
        key = record.value.key
        yield from self._by_key.get(key, ())
        for bucket in self._find_buckets(key):
            yield from bucket.find(record)
        for prefix in self._partial_prefixes:
            if key.startswith(prefix):
                yield from self._buckets[prefix].find(record)

    def _find_buckets(self, key: str) -> list[_PrefixBucket[W]]:
        directory = directory_of(key)
        route = self._routes.get(directory)
        if route is None:
            if len(self._routes) >= MAX_ROUTES:
                self._routes.clear()
            ends = [0] + [i + 1 for i, character in enumerate(directory) if character == "/"]
            buckets = (self._buckets.get(directory[:end]) for end in ends)
            route = self._routes[directory] = [bucket for bucket in buckets if bucket is not None]
        return route

    def _index_group(self, group: WatcherGroup[W]) -> None:
        if group.filter.key:
            self._by_key.setdefault(group.filter.key, []).append(group)
            return
        prefix = group.filter.prefix
        bucket = self._buckets.get(prefix)
        if bucket is None:
            bucket = self._buckets[prefix] = _PrefixBucket()
            self._routes.clear()
            if _is_partial_prefix(prefix):
                self._partial_prefixes.append(prefix)
        bucket.add(group)

    def _unindex_group(self, group: WatcherGroup[W]) -> None:
        key, prefix = group.filter.key, group.filter.prefix
        if key:
            self._by_key[key].remove(group)
            if not self._by_key[key]:
                del self._by_key[key]
            return
        bucket = self._buckets[prefix]
        bucket.remove(group)
        if bucket.is_empty():
            del self._buckets[prefix]
            self._routes.clear()
            if _is_partial_prefix(prefix):
                self._partial_prefixes.remove(prefix)


def _is_partial_prefix(prefix: str) -> bool:
    return bool(prefix) and not prefix.endswith("/")
