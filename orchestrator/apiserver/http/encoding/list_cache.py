"""Caches the items of long lists that clients ask for again, as pollers do, or many informers after a restart.

It works like a conditional request in HTTP. Each request is still authorized and reads the store, but sends the stamp
of the cached list: its number of objects and their highest revision. While the objects have that stamp, they are not
copied from the store to the front end.
"""

from dataclasses import dataclass
from typing import NamedTuple

import msgspec

from orchestrator.apiserver.http.encoding.forms import Form
from orchestrator.client.protocol import Request, Verb

MIN_BYTES = 4 * 1024
"""Lists that compress to less are not cached, because reading them again costs no more."""
MAX_BYTES = 16 * 1024 * 1024
"""The maximum size of the cached lists, which share their bytes with the ``ObjectCache``. The least recently used
lists are dropped first."""

Key = tuple[Form, bytes]
"""The form, and the encoded target and options that select the objects."""


class CachedList(NamedTuple):
    stamp: tuple[int, int]
    slices: list[list[bytes]]
    """The compressed runs of each slice."""


class ListCache:
    def __init__(self, limit: int = MAX_BYTES) -> None:
        self._limit = limit
        self._lists: dict[Key, CachedList] = {}
        self._bytes = 0

    def get_entry(self, request: Request, form: Form) -> ListCacheEntry:
        """The cache entry for a list, or for the initial objects of a watch."""
        options = request.options
        page = (options.limit, options.continue_token) if request.verb is Verb.LIST else (0, "")
        key = form, msgspec.msgpack.encode((request.target, options.label_selector, options.field_selector, page))
        return ListCacheEntry(self, key, self._lists.get(key))

    def put(self, key: Key, cached: CachedList | None) -> None:
        self._evict_list(key)
        if cached is None or not MIN_BYTES <= _measure_entry(key, cached) <= self._limit:
            return
        self._lists[key] = cached
        self._bytes += _measure_entry(key, cached)
        while self._bytes > self._limit:
            self._evict_list(next(iter(self._lists)))

    def _evict_list(self, key: Key) -> None:
        if (cached := self._lists.pop(key, None)) is not None:
            self._bytes -= _measure_entry(key, cached)


def _measure_entry(key: Key, cached: CachedList) -> int:
    """The size of a cache entry in bytes. It includes the key, because clients can send long selectors."""
    return sum(sum(map(len, runs)) for runs in cached.slices) + len(key[1])


@dataclass(slots=True)
class ListCacheEntry:
    """The cache's entry for one request. ``cached`` is its content when the request began."""

    cache: ListCache
    key: Key
    cached: CachedList | None

    def count_bytes(self) -> int:
        return 0 if self.cached is None else _measure_entry(self.key, self.cached)

    def list_runs(self) -> list[bytes]:
        return [] if self.cached is None else [run for runs in self.cached.slices for run in runs]

    def count_uncompressed_bytes(self) -> int:
        """An LZ4 block begins with its uncompressed size."""
        return sum([int.from_bytes(run[:4], "little") for run in self.list_runs()])

    def get_items_if_current(self, stamp: tuple[int, int] | None) -> list[list[bytes]] | None:
        """The cached items if their stamp equals ``stamp``, else None."""
        return self.cached.slices if self.cached is not None and self.cached.stamp == stamp else None

    def store(self, stamp: tuple[int, int] | None, slices: list[list[bytes]]) -> None:
        self.cache.put(self.key, None if stamp is None else CachedList(stamp, slices))
