"""Caches the JSON of long lists that clients ask for again, as pollers do, or many informers after a restart.

It works like a conditional request in HTTP. Each request is still authorized and reads the store, but sends the stamp
of the cached list: its number of objects and their highest revision. While the objects have that stamp, they are not
copied from the store to the front end.
"""

from __future__ import annotations

from typing import NamedTuple

import msgspec

from orchestrator.api.custom.definition import CustomResource
from orchestrator.api.schema import Resource
from orchestrator.client.protocol import Options, Request, Target

MIN_BYTES = 64 * 1024
"""Shorter lists are not cached, because reading them again costs no more."""
MAX_BYTES = 16 * 1024 * 1024
"""The maximum total size of the cached lists. The least recently used lists are dropped first."""

Key = tuple[Target, Options]


class CachedList(NamedTuple):
    stamp: tuple[int, int]
    items: bytes
    """The JSON of the items, separated by commas."""


class ListCache:
    def __init__(self, limit: int = MAX_BYTES) -> None:
        self._limit = limit
        self._lists: dict[Key, CachedList] = {}
        self._bytes = 0

    def get_entry(self, request: Request, resource: Resource) -> ListCacheEntry | None:
        """The cache entry for a list request. None for a list at an earlier revision, and for custom objects, whose
        JSON changes with their definition."""
        if request.options.at or isinstance(resource, CustomResource):
            return None
        key = request.target, request.options
        return ListCacheEntry(self, key, self._lists.get(key))

    def put(self, key: Key, cached: CachedList | None) -> None:
        self._evict_list(key)
        if cached is None or not MIN_BYTES <= len(cached.items) <= self._limit:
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
    return len(cached.items) + len(msgspec.msgpack.encode(key))


class ListCacheEntry(NamedTuple):
    """The cache's entry for one request. ``cached`` is its content when the request began."""

    cache: ListCache
    key: Key
    cached: CachedList | None

    def make_conditional(self, request: Request) -> Request:
        if self.cached is None:
            return request
        return msgspec.structs.replace(
            request, options=msgspec.structs.replace(request.options, unless=self.cached.stamp)
        )

    def get_items_if_current(self, stamp: tuple[int, int] | None) -> bytes | None:
        """The cached items if their stamp equals ``stamp``, else None."""
        return self.cached.items if self.cached is not None and self.cached.stamp == stamp else None

    def store(self, stamp: tuple[int, int] | None, *slices: bytes) -> None:
        """Cache the JSON of a list's items. A list that is too long for the cache is not even joined."""
        if stamp is None or sum(map(len, slices)) > MAX_BYTES:
            self.cache.put(self.key, None)
        else:
            self.cache.put(self.key, CachedList(stamp, b",".join(slices)))
