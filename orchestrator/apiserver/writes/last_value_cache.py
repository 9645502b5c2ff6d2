"""The values that this server last read or wrote, so that most writes need no read of the store.

A value here may be out of date: another server may have written the key since, or a lease may have ended. It may
therefore only be used for a change that is conditional on its revision. The server refuses a write, or reports that
nothing changes, only after a fresh read (``queue``).
"""

from __future__ import annotations

import msgspec

from orchestrator.apimachinery.bounded_cache import PART_BYTES, BoundedDict
from orchestrator.apimachinery.encoded import EncodedObject, Object, decode_part
from orchestrator.apimachinery.interned import intern_revision
from orchestrator.apimachinery.metadata import decode_metadata_shallow
from orchestrator.apiserver.offloading import call_on_loop
from orchestrator.client.view import PartDecoder
from orchestrator.store.protocol import AFTER, Change, Value

MAX_VALUES = 8192
"""The most values that are cached, about 2 KB each: enough for all keys with writes in progress at once. The value
written longest ago is evicted first."""
MAX_SPECS = 2048
"""The most decoded specs that are cached. Pods of the same template and node share one spec."""
MAX_TOTAL_SPEC_BYTES = 4 << 20
"""The limit for the encoded size of all cached specs."""
MAX_SPEC_BYTES = 16 * 1024
"""Specs above this size, such as the schemas of CustomResourceDefinitions, are not cached: no two are equal."""
NO_FIELDS: dict[str, str] = {}
"""The empty dict that all values without indexed fields share. It must never be changed."""


class _PhaseOnlyStatus(msgspec.Struct):
    phase: str | None = None


_decode_phase = msgspec.msgpack.Decoder(_PhaseOnlyStatus).decode


class LastValueCache:
    """The last known value by key, and the objects that values decode to."""

    __slots__ = ("_specs", "_values")

    def __init__(self) -> None:
        self._values: BoundedDict[str, Value] = BoundedDict(MAX_VALUES, PART_BYTES)
        self._specs = PartDecoder(MAX_SPECS, MAX_TOTAL_SPEC_BYTES)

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

    def decode(self, value: Value) -> Object:
        """The object with its ``resourceVersion``. Everything but metadata and status is shared, so never change it."""
        metadata, status, rest = value.parts
        decoded = decode_part(metadata)
        decoded["resourceVersion"] = str(value.mod_revision)
        obj = {**self._decode_spec(rest), "metadata": decoded}
        if status:
            obj["status"] = decode_part(status)
        return obj

    def decode_partially(self, value: Value) -> Object:
        """Like ``decode``, in a third of the time: managed fields stay encoded, and a pod's status has only its phase.
        That is enough for a delete and for quotas."""
        metadata, status, rest = value.parts
        obj = {**self._decode_spec(rest), "metadata": decode_metadata_shallow(metadata, value.mod_revision)}
        if status:
            is_pod = obj["kind"] == "Pod" and obj["apiVersion"] == "v1"
            obj["status"] = _decode_pod_phase(status) if is_pod else decode_part(status)
        return obj

    def _decode_spec(self, rest: bytes) -> Object:
        return decode_part(rest) if len(rest) > MAX_SPEC_BYTES else call_on_loop(self._specs.decode, rest)


def _decode_pod_phase(status: bytes) -> Object:
    try:
        return {"phase": _decode_phase(status).phase}
    except msgspec.ValidationError:  # a custom kind named Pod may have any status
        return decode_part(status)
