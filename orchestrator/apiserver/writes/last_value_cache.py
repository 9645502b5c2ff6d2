"""The values that this server last read or wrote, so that most writes need no read of the store.

A value here may be out of date: another server may have written the key since, or a lease may have ended. It may
therefore only be used for a change that is conditional on its revision. The server refuses a write, or reports that
nothing changes, only after a fresh read (``queue``).
"""

from orchestrator.apimachinery.bounded_cache import PART_BYTES, BoundedDict
from orchestrator.apimachinery.encoded import EncodedObject
from orchestrator.apimachinery.interned import intern_revision
from orchestrator.store.protocol import AFTER, Change, Value

MAX_VALUES = 8192
"""The most values that are cached, about 2 KB each: enough for all keys with writes in progress at once. The value
written longest ago is evicted first."""
NO_FIELDS: dict[str, str] = {}
"""The empty dict that all values without indexed fields share. It must never be changed."""


class LastValueCache:
    """The last known value by key."""

    __slots__ = ("_values",)

    def __init__(self) -> None:
        self._values: BoundedDict[str, Value] = BoundedDict(MAX_VALUES, PART_BYTES)

    def __len__(self) -> int:
        return len(self._values)

    def get(self, key: str) -> Value | None:
        return self._values.get(key)

    def put(self, value: Value) -> None:
        """Keep the value unless a newer revision is known."""
        cached = self._values.pop(value.key, None)
        if cached is not None and cached.mod_revision > value.mod_revision:
            value = cached
        self._values.put(value.key, value, sum(map(len, value.parts)))

    def drop(self, key: str) -> None:
        self._values.pop(key, None)

    def record_commit(self, change: Change, encoded: EncodedObject, revision: int) -> None:
        """Update the cache after a committed put. ``encoded`` is the whole object at ``revision``."""
        cached = self._values.get(change.key)
        parts = intern_revision(revision, encoded.parts(), () if cached is None else cached.parts)
        if change.expect == 0:
            self.put(Value(change.key, parts, revision, revision, 1, change.fields or NO_FIELDS, change.lease))
        elif cached is None or change.expect not in (cached.mod_revision, AFTER):
            self.drop(change.key)
        else:
            fields = cached.fields if change.fields is None else change.fields or NO_FIELDS
            created, version = cached.create_revision, cached.version + 1
            self.put(Value(change.key, parts, revision, created, version, fields, change.lease))
