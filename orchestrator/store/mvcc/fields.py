"""An index from field values to keys, which a range with ``fields`` uses instead of a scan."""

from __future__ import annotations

MAX_SHARED = 16_384
"""The most field dicts that are interned, so that all pods of a node share one. A full table is cleared."""


class FieldIndex:
    def __init__(self) -> None:
        self._keys: dict[tuple[str, str], set[str]] = {}
        self._shared: dict[tuple[tuple[str, str], ...], dict[str, str]] = {}

    def intern_fields(self, fields: dict[str, str]) -> dict[str, str]:
        """Interns ``fields``: returns an equal dict that was seen earlier, or else ``fields`` itself."""
        if len(self._shared) >= MAX_SHARED:
            self._shared.clear()
        return self._shared.setdefault(tuple(fields.items()), fields)

    def update_key(self, key: str, old: dict[str, str], new: dict[str, str]) -> None:
        """Changes the fields of ``key`` from ``old`` to ``new``."""
        if old is new or old == new:
            return
        for item in old.items():
            if new.get(item[0]) != item[1]:
                keys = self._keys[item]
                keys.discard(key)
                if not keys:
                    del self._keys[item]
        for item in new.items():
            if old.get(item[0]) != item[1]:
                self._keys.setdefault(item, set()).add(key)

    def find_keys(self, fields: dict[str, str], prefix: str, after: str = "") -> list[str]:
        """The keys with the prefix, after ``after``, that have all of ``fields`` (not empty), in order."""
        sets = sorted((self._keys.get(item, set()) for item in fields.items()), key=len)
        smallest, others = sets[0], sets[1:]
        return sorted(
            key for key in smallest if key > after and key.startswith(prefix) and all(key in other for other in others)
        )


def fields_match(required: dict[str, str], fields: dict[str, str]) -> bool:
    """Whether ``fields`` contains everything in ``required``."""
    return all(fields.get(name) == value for name, value in required.items())
