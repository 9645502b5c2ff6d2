"""A bounded cache of stored objects in the forms in which clients receive them.

Watches and GETs share single objects. Lists, tables and the initial events of watches share runs of neighbouring
objects, which compress to about a tenth. Entries are found by the content of the objects, so no write invalidates them.
The revision alone would not do: it identifies neither a dry run's response nor a custom object read with a new schema.
"""

from __future__ import annotations

from collections.abc import Hashable, Iterable, Iterator, Sequence

import lz4.block
import msgspec

from orchestrator.apimachinery.encoded import EncodedObject
from orchestrator.apiserver.http.encoding.forms import Form

MAX_OBJECT_BYTES = 8 * 1024 * 1024
"""The maximum size of the cached single objects. Their keys take about as much again."""
MAX_RUN_BYTES = 32 * 1024 * 1024
"""The maximum size of the compressed runs. Half of this size holds the JSON of about 25,000 pods."""
ENTRY_BYTES = 300
"""The memory of an entry without its value."""
RUN_LENGTH = 17
"""A run ends with an object whose revision is a multiple of this prime, so a new or deleted object shifts no others."""

_encode = msgspec.msgpack.Encoder().encode
_decode_texts = msgspec.msgpack.Decoder(list[bytes]).decode


class _Generations:
    """Values in two generations. A full young generation becomes the old one; unused old entries are dropped.

    Worker threads use the cache without a lock. A race can only drop entries early or miscount one entry's bytes.
    """

    def __init__(self, limit: int) -> None:
        self._limit = limit // 2
        self._young: dict[Hashable, bytes] = {}
        self._old: dict[Hashable, bytes] = {}
        self._bytes = 0

    def get(self, key: Hashable) -> bytes | None:
        value = self._young.get(key)
        if value is None and self._old and (value := self._old.get(key)) is not None:
            self.put(key, value)
        return value

    def put(self, key: Hashable, value: bytes) -> bytes:
        size = len(value) + ENTRY_BYTES
        if self._bytes + size > self._limit:
            self._old, self._young, self._bytes = self._young, {}, 0
        self._young[key] = value
        self._bytes += size
        return value


class ObjectCache:
    def __init__(self) -> None:
        self._objects = _Generations(MAX_OBJECT_BYTES)
        self._runs = _Generations(MAX_RUN_BYTES)

    def encode_objects(self, form: Form, items: Sequence[EncodedObject]) -> list[bytes]:
        """Encode objects that have just been written, or that are read one at a time."""
        return [
            self._objects.get((form, item)) or self._objects.put((form, item), form.encode_objects([item])[0])
            for item in form.select_parts(items)
        ]

    def encode_slice(self, form: Form, items: Sequence[EncodedObject]) -> list[bytes]:
        """Encode a slice of a list."""
        return unpack_runs(self.pack_slice(form, items))

    def pack_slice(self, form: Form, items: Sequence[EncodedObject]) -> list[bytes]:
        """Encode a slice of a list as compressed runs."""
        return [self._pack_run(form, run) for run in _split_into_runs(form.select_parts(items))]

    def _pack_run(self, form: Form, run: Sequence[EncodedObject]) -> bytes:
        # The objects would take ten times the memory of the value, so the key has their revisions and their SipHash.
        key = form, _encode([item.revision for item in run]), hash(tuple(run))
        return self._runs.get(key) or self._runs.put(key, lz4.block.compress(_encode(form.encode_objects(run))))


def unpack_runs(runs: Iterable[bytes]) -> list[bytes]:
    return [text for run in runs for text in _decode_texts(lz4.block.decompress(run))]


def _split_into_runs(items: Sequence[EncodedObject]) -> Iterator[Sequence[EncodedObject]]:
    start, count = 0, len(items)
    for end, item in enumerate(items, 1):
        if end == count or not item.revision % RUN_LENGTH:
            yield items[start:end]
            start = end
