"""A consistent-hash ring: maps each key to one of a set of names. Pure.

Adding or removing one of n names remaps about 1/n of the keys.
"""

from bisect import bisect_left
from collections.abc import Iterable
from functools import lru_cache
from hashlib import blake2b

POINTS = 64
"""Points per name on the ring: with ten names the busiest gets about a quarter more keys than its share."""
MAX_CACHED_NAMES = 4096
"""The maximum number of names whose points on the hash ring are cached."""

Key = str | bytes | int


class HashRing:
    """An immutable hash ring of the given names."""

    __slots__ = ("_names", "_points")

    def __init__(self, names: Iterable[str]) -> None:
        points = sorted((point, name) for name in names for point in _compute_points(name))
        self._points = [point for point, _ in points]
        self._names = [name for _, name in points]

    def find(self, key: Key) -> str:
        """The name responsible for ``key``. Raises ``LookupError`` if the ring has no names."""
        if not self._names:
            raise LookupError("expected at least one name on the ring, found none")
        index = bisect_left(self._points, _hash_to_point(_encode_key(key)))
        return self._names[index % len(self._names)]


def _encode_key(key: Key) -> bytes:
    if isinstance(key, bytes):
        return key
    return key.encode() if isinstance(key, str) else b"%d" % key


def _hash_to_point(data: bytes) -> int:
    return int.from_bytes(blake2b(data, digest_size=8).digest(), "big")


@lru_cache(MAX_CACHED_NAMES)
def _compute_points(name: str) -> tuple[int, ...]:
    return tuple(_hash_to_point(b"%d/%s" % (number, name.encode())) for number in range(POINTS))
