"""The encodings of the current objects of one kind in one form, which ``http.warming`` keeps up to date.

An object has one entry, so a change replaces the entry and a deletion frees it. An entry is used only for an object
with the same content, so an outdated entry costs time but changes no response. Worker threads use the entries without
a lock. A race can only drop an entry, keep an outdated one or miscount bytes until the next ``retain``.
"""

from collections.abc import Set

import lz4.block
import msgspec

from orchestrator.apimachinery.encoded import EncodedObject

ENTRY_BYTES = 300
"""The memory of an entry without its value."""
DICTIONARY_BYTES = 16 * 1024


class _Identifier(msgspec.Struct, gc=False):
    uid: str = ""


_decode_identifier = msgspec.msgpack.Decoder(_Identifier).decode


def read_uid(item: EncodedObject) -> str:
    return _decode_identifier(item.metadata).uid


class KeptEncodings:
    """Each encoding is compressed against the first one, which shrinks a pod to about an eighth."""

    def __init__(self) -> None:
        self.size = 0
        """The memory of the entries in bytes."""
        self.revision = 0
        """The revision up to which the owner has applied all changes."""
        self._entries: dict[int, tuple[int, bytes]] = {}
        """The revision and the compressed encoding of each object, by its SipHash. So a read need not decode a uid."""
        self._hashes: dict[str, int] = {}
        """The key of each object's entry, by uid."""
        self._dictionary: dict[None, bytes] = {}
        """Set once, with ``setdefault``, which is atomic."""

    def __contains__(self, item: EncodedObject) -> bool:
        return self._find_packed(item) is not None

    def get(self, item: EncodedObject) -> bytes | None:
        packed = self._find_packed(item)
        return None if packed is None else lz4.block.decompress(packed, dict=self._dictionary[None])

    def _find_packed(self, item: EncodedObject) -> bytes | None:
        entry = self._entries.get(hash(item))
        return entry[1] if entry is not None and entry[0] == item.revision else None

    def put(self, item: EncodedObject, text: bytes) -> None:
        packed = lz4.block.compress(text, dict=self._dictionary.setdefault(None, text[:DICTIONARY_BYTES]))
        uid = read_uid(item)
        self.discard(uid)
        key = self._hashes[uid] = hash(item)
        self._entries[key] = item.revision, packed
        self.size += len(packed) + ENTRY_BYTES

    def discard(self, uid: str) -> None:
        if (key := self._hashes.pop(uid, None)) is not None and (entry := self._entries.pop(key, None)) is not None:
            self.size -= len(entry[1]) + ENTRY_BYTES

    def retain(self, uids: Set[str]) -> None:
        """Drop the entries of all other objects."""
        self._hashes = {uid: key for uid, key in self._hashes.copy().items() if uid in uids}
        keys = set(self._hashes.copy().values())
        self._entries = {key: entry for key, entry in self._entries.copy().items() if key in keys}
        self.size = sum([len(entry[1]) + ENTRY_BYTES for entry in self._entries.copy().values()])
