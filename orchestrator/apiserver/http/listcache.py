"""Keeps the JSON of long lists that clients ask for again, as pollers do, or many informers after a restart.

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


class Kept(NamedTuple):
    stamp: tuple[int, int]
    items: bytes
    """The JSON of the items, separated by commas."""


class ListCache:
    def __init__(self, limit: int = MAX_BYTES) -> None:
        self._limit = limit
        self._kept: dict[Key, Kept] = {}
        self._bytes = 0

    def entry(self, asked: Request, resource: Resource) -> Entry | None:
        """The cache entry for a list request. None for a list at an earlier revision, and for custom objects, whose
        JSON changes with their definition."""
        if asked.options.at or isinstance(resource, CustomResource):
            return None
        key = asked.target, asked.options
        return Entry(self, key, self._kept.get(key))

    def put(self, key: Key, kept: Kept | None) -> None:
        self._drop(key)
        if kept is None or not MIN_BYTES <= len(kept.items) <= self._limit:
            return
        self._kept[key] = kept
        self._bytes += _size(key, kept)
        while self._bytes > self._limit:
            self._drop(next(iter(self._kept)))

    def _drop(self, key: Key) -> None:
        if (kept := self._kept.pop(key, None)) is not None:
            self._bytes -= _size(key, kept)


def _size(key: Key, kept: Kept) -> int:
    """The size of a cache entry in bytes. It includes the key, because clients can send long selectors."""
    return len(kept.items) + len(msgspec.msgpack.encode(key))


class Entry(NamedTuple):
    """The cache's entry for one request. ``kept`` is its content when the request began."""

    cache: ListCache
    key: Key
    kept: Kept | None

    def conditional(self, asked: Request) -> Request:
        if self.kept is None:
            return asked
        return msgspec.structs.replace(asked, options=msgspec.structs.replace(asked.options, unless=self.kept.stamp))

    def items(self, stamp: tuple[int, int] | None) -> bytes | None:
        """The cached items if their stamp equals ``stamp``, else None."""
        return self.kept.items if self.kept is not None and self.kept.stamp == stamp else None

    def keep(self, stamp: tuple[int, int] | None, items: bytes) -> None:
        self.cache.put(self.key, None if stamp is None else Kept(stamp, items))
