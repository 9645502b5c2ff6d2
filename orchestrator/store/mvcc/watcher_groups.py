"""Finds the watchers of a change by indexes over their filters, without asking every watcher.

Watchers with the same filter form one ``WatcherGroup``. Groups are found by key, or by prefix and the value of one
field. So with 5,000 kubelets that each watch their own node, an event of a pod costs one lookup.
"""

from typing import NamedTuple

from orchestrator.store.mvcc.directory import directory_of
from orchestrator.store.mvcc.fields import get_field_source, read_fields
from orchestrator.store.mvcc.history import ChangeRecord

MAX_ROUTES = 4096
"""The maximum number of key directories whose matching watcher groups are cached. A full cache is cleared."""


class WatchFilter(NamedTuple):
    """What a watcher subscribes to: a ``key`` or a ``prefix``. ``fields`` is sorted."""

    prefix: str
    key: str
    fields: tuple[tuple[str, str], ...]
    previous: bool


class WatcherGroup[W]:
    """The watchers with the same filter."""

    __slots__ = ("filter", "members", "required_fields")

    def __init__(self, filter: WatchFilter) -> None:
        self.filter = filter
        self.required_fields = dict(filter.fields)
        self.members: dict[int, W] = {}


class _PrefixBucket[W]:
    """The watcher groups of one key prefix. A group with fields is indexed by the field that fewest groups use."""

    __slots__ = ("_by_source", "_indexed_fields", "_unfiltered")

    def __init__(self) -> None:
        self._unfiltered: list[WatcherGroup[W]] = []
        self._by_source: dict[str, dict[tuple[str, str], list[WatcherGroup[W]]]] = {}
        self._indexed_fields: dict[WatcherGroup[W], tuple[str, str]] = {}

    def add(self, group: WatcherGroup[W]) -> None:
        if not group.filter.fields:
            self._unfiltered.append(group)
            return
        field = self._indexed_fields[group] = min(group.filter.fields, key=self._count_groups)
        self._by_source.setdefault(get_field_source(field[0]), {}).setdefault(field, []).append(group)

    def remove(self, group: WatcherGroup[W]) -> None:
        if not group.filter.fields:
            self._unfiltered.remove(group)
            return
        field = self._indexed_fields.pop(group)
        by_field = self._by_source[source := get_field_source(field[0])]
        by_field[field].remove(group)
        if not by_field[field]:
            del by_field[field]
        if not by_field:
            del self._by_source[source]

    def is_empty(self) -> bool:
        return not self._unfiltered and not self._by_source

    def collect(self, record: ChangeRecord, groups: list[WatcherGroup[W]]) -> None:
        """Adds the watcher groups whose filter may match the new or the previous value of ``record``."""
        groups += self._unfiltered
        for source, by_field in self._by_source.items():
            new_fields = read_fields(record.value, source)
            for field in new_fields.items():
                groups += by_field.get(field, ())
            if record.previous is not None and (old_fields := read_fields(record.previous, source)) != new_fields:
                for field in old_fields.items():
                    if field not in new_fields.items():
                        groups += by_field.get(field, ())

    def _count_groups(self, field: tuple[str, str]) -> int:
        return len(self._by_source.get(get_field_source(field[0]), {}).get(field, ()))


class WatcherGroupIndex[W]:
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

    def find(self, record: ChangeRecord) -> list[WatcherGroup[W]]:
        """The watcher groups that a record may concern, each once."""
        key = record.value.key
        groups = [*self._by_key.get(key, ())]
        for bucket in self._find_buckets(key):
            bucket.collect(record, groups)
        for prefix in self._partial_prefixes:
            if key.startswith(prefix):
                self._buckets[prefix].collect(record, groups)
        return groups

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
