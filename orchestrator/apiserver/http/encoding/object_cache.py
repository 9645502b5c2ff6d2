"""A bounded cache of stored objects in the forms in which clients receive them.

Watches and GETs share single objects. Lists, tables and the initial events of watches share runs of neighbouring
objects, which compress to about a tenth. Entries are found by the content of the objects, so no write invalidates them.
The revision alone would not do: it identifies neither a dry run's response nor a custom object read with a new schema.

For the large kinds that ``http.warming`` follows, all of these reads also share ``KeptEncodings``. A changed object
then costs one encoding instead of those of its whole run.
"""

from collections.abc import Hashable, Iterable, Iterator, Sequence

import lz4.block
import msgspec

from orchestrator.apimachinery.encoded import EncodedObject
from orchestrator.apiserver.http.encoding.forms import Form
from orchestrator.apiserver.http.encoding.kept_encodings import ENTRY_BYTES, KeptEncodings, read_uid

MAX_OBJECT_BYTES = 8 * 1024 * 1024
"""The maximum size of the cached single objects. Their keys take about as much again."""
MAX_RUN_BYTES = 32 * 1024 * 1024
"""The maximum size of the compressed runs. Half of this size holds the JSON of about 25,000 pods."""
MAX_KEPT_BYTES = 64 * 1024 * 1024
"""The maximum size of all kept encodings. One kind in one form may take half of it, which holds about 40,000 pods."""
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
        self._kept: dict[Form, KeptEncodings] = {}

    def count_kept_bytes(self) -> int:
        return sum([kept.size for kept in self._kept.copy().values()])

    def keep_encodings(self, form: Form) -> KeptEncodings:
        """Keep each object's encoding in this form. The caller has to discard the entries of deleted objects."""
        return self._kept.setdefault(form, KeptEncodings())

    def drop_encodings(self, form: Form) -> None:
        self._kept.pop(form, None)

    def encode_ahead(self, form: Form, whole_item: EncodedObject) -> None:
        """Add the encoding of a stored object to the kept encodings, if there is room."""
        kept, (item,) = self._kept[form], form.select_parts([whole_item])
        if item not in kept:
            kept.discard(read_uid(item))
            if self._has_room(kept):
                kept.put(item, self._objects.get((form, item)) or form.encode_objects([item])[0])

    def _has_room(self, kept: KeptEncodings) -> bool:
        return kept.size < MAX_KEPT_BYTES // 2 and self.count_kept_bytes() < MAX_KEPT_BYTES

    def encode_objects(self, form: Form, items: Sequence[EncodedObject]) -> list[bytes]:
        """Encode objects that have just been written, or that are read one at a time."""
        kept = self._kept.get(form) if self._kept else None
        return [
            self._objects.get((form, item))
            or self._objects.put((form, item), (kept and kept.get(item)) or form.encode_objects([item])[0])
            for item in form.select_parts(items)
        ]

    def encode_slice(self, form: Form, items: Sequence[EncodedObject]) -> list[bytes]:
        """Encode a slice of a list."""
        return self.pack_slice(form, items)[0]

    def pack_slice(self, form: Form, items: Sequence[EncodedObject]) -> tuple[list[bytes], list[bytes]]:
        """Encode a slice of a list. Returns its objects, and the same objects as compressed runs."""
        runs = [self._pack_run(form, run) for run in _split_into_runs(form.select_parts(items))]
        return [text for texts, _ in runs for text in texts], [packed for _, packed in runs]

    def _pack_run(self, form: Form, run: Sequence[EncodedObject]) -> tuple[list[bytes], bytes]:
        # The objects would take ten times the memory of the value, so the key has their revisions and their SipHash.
        key = form, _encode([item.revision for item in run]), hash(tuple(run))
        if (packed := self._runs.get(key)) is not None:
            return unpack_runs([packed]), packed
        texts = self._encode_run(form, run)
        return texts, self._runs.put(key, lz4.block.compress(_encode(texts)))

    def _encode_run(self, form: Form, run: Sequence[EncodedObject]) -> list[bytes]:
        if not self._kept or (kept := self._kept.get(form)) is None:
            return form.encode_objects(run)
        return [kept.get(item) or self._encode_and_keep(form, item, kept) for item in run]

    def _encode_and_keep(self, form: Form, item: EncodedObject, kept: KeptEncodings) -> bytes:
        text = self._objects.get((form, item)) or form.encode_objects([item])[0]
        # An earlier revision may belong to an object whose deletion the owner of ``kept`` has already handled.
        if item.revision > kept.revision and self._has_room(kept):
            kept.put(item, text)
        return text


def unpack_runs(runs: Iterable[bytes]) -> list[bytes]:
    return [text for run in runs for text in _decode_texts(lz4.block.decompress(run))]


def _split_into_runs(items: Sequence[EncodedObject]) -> Iterator[Sequence[EncodedObject]]:
    start, count = 0, len(items)
    for end, item in enumerate(items, 1):
        if end == count or not item.revision % RUN_LENGTH:
            yield items[start:end]
            start = end
