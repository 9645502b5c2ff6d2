"""Caches whose entries vary in size, with a limit in bytes as well as in entries.

Each of ``entries`` entries may have ``entry_bytes``. Larger entries draw their excess from a reserve of the same total
size, and the cache starts again empty when the reserve is used up. So usual entries need no accounting, and a cache
holds at most ``2 * entries * entry_bytes`` and one further entry. Sizes are those of the text, not of decoded objects.
"""

from collections import OrderedDict
from collections.abc import Callable
from functools import lru_cache, wraps
from typing import Any, Protocol

TEXT_BYTES = 512
"""The ``entry_bytes`` for names, labels and other short text."""
PART_BYTES = 4096
"""The ``entry_bytes`` for the encoded parts of objects, and for expressions."""
_TEXT_TYPES = frozenset((bytes, str))


class CachedFunction[V_co](Protocol):
    def __call__(self, *args: Any, **options: Any) -> V_co: ...
    def cache_clear(self) -> None: ...


def bounded_cache[V](entries: int, entry_bytes: int = TEXT_BYTES) -> Callable[[Callable[..., V]], CachedFunction[V]]:
    """Like ``lru_cache``, and as fast on a hit. The size of an entry is that of its positional arguments."""

    def decorate(function: Callable[..., V]) -> CachedFunction[V]:
        excess = 0

        @lru_cache(entries)
        @wraps(function)
        def cached(*args: Any, **options: Any) -> V:
            nonlocal excess
            result = function(*args, **options)
            size = sum(map(len, args)) if _TEXT_TYPES.issuperset(map(type, args)) else len(f"{args}")
            if size > entry_bytes:
                excess += size - entry_bytes
                if excess > entries * entry_bytes:
                    cached.cache_clear()
                    excess = 0
            return result

        return cached

    return decorate


class BoundedDict[K, V](OrderedDict[K, V]):
    """A dictionary that drops its oldest entry when it is full. Add entries only with ``put``."""

    def __init__(self, entries: int, entry_bytes: int = TEXT_BYTES) -> None:
        self._entries = entries
        self._entry_bytes = entry_bytes
        self._excess = 0

    def put(self, key: K, value: V, size: int | None = None) -> V:
        """Store and return ``value``. The default ``size`` is that of the key."""
        if size is None:
            size = len(f"{key}")
        if size > self._entry_bytes:
            self._excess += size - self._entry_bytes
            if self._excess > self._entries * self._entry_bytes:
                self.clear()
                self._excess = 0
        self[key] = value
        if len(self) > self._entries:
            self.popitem(last=False)
        return value
