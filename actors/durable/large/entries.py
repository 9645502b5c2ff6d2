"""Splits an encoded mapping into its entries, and joins these again, without decoding a key or a value."""

from collections.abc import Buffer, Collection
from itertools import batched
from typing import Any

import msgspec

from actors.durable.snapshot import encode_map_head
from actors.encoding.supplement import unwrap, wrap

ENTRIES_PER_PIECE = 1000
CORRECTION_BYTES = 14
"""The usual size of a position and a checksum."""
_MAP_HEAD_BYTES = {0xDE: 3, 0xDF: 5}
_ARRAY_32, _NIL = b"\xdd", b"\xc0"


class Correction(msgspec.Struct, array_like=True, gc=False):
    """An item of a supplement."""

    position: tuple[int, ...]
    """The first index is even for a key and odd for a value. Its size changes when entries are joined."""
    checksum: int
    exact: msgspec.Raw


class Entry(msgspec.Struct, gc=False):
    """The stored form of a key and its value."""

    key: bytes
    value: msgspec.Raw
    corrections: tuple[Correction, ...] = ()
    known: bytes | None = None
    """How the class encodes what it decodes from the entry. Empty if that is the stored form, None until found out."""

    def encode(self) -> bytes:
        """A mapping with only this entry, which has the plain form and the supplement of its field's type."""
        return wrap(b"".join((b"\x81", self.key, self.value)), _join_corrections([self]) if self.corrections else b"")


_encode = msgspec.msgpack.encode
_decode_parts = msgspec.msgpack.Decoder(list[msgspec.Raw]).decode
_decode_values = msgspec.msgpack.Decoder(dict[Any, msgspec.Raw]).decode
_decode_corrections = msgspec.msgpack.Decoder(tuple[Correction, ...]).decode


def split_entry(body: bytes) -> Entry:
    """The inverse of ``Entry.encode``."""
    plain, supplement = unwrap(body)
    key, value = _decode_parts(b"\x92" + plain[1:])
    return Entry(bytes(key), value, _decode_corrections(supplement) if supplement else ())


def split_entries(plain: Buffer, supplement: Buffer) -> list[Entry]:
    """The entries of an encoded mapping, which refer to its memory. Raises ``msgspec.MsgspecError``."""
    view = memoryview(plain)
    start = _MAP_HEAD_BYTES.get(view[0], 1)
    count = view[0] & 0x0F if start == 1 else int.from_bytes(view[1:start])
    if (entries := _split_by_simple_keys(view, len(view) - start)) is None:  # Read a copy as an array.
        parts = _decode_parts(b"".join((_ARRAY_32, (2 * count).to_bytes(4), view[start:])))
        entries = list(map(Entry, map(bytes, parts[::2]), parts[1::2], strict=True))
    for correction in _decode_corrections(supplement) if supplement else ():
        entries[correction.position[0] // 2].corrections += (correction,)
    return entries


def _split_by_simple_keys(plain: memoryview, size: int) -> list[Entry] | None:
    """Avoids the copy, which takes longer than all else. None unless the keys can be encoded again as they were."""
    try:
        values = _decode_values(plain)
    except msgspec.DecodeError, TypeError:  # A key is not hashable without its type.
        return None
    if not set(map(type, values)) <= {int, str, bytes}:
        return None
    keys = list(map(_encode, values))
    is_exact = sum(map(len, keys)) + sum(map(len, values.values())) == size
    return list(map(Entry, keys, values.values(), strict=True)) if is_exact else None


def join_entries(entries: Collection[Entry]) -> bytes:
    """The inverse of ``split_entries``, with both parts wrapped."""
    pieces, supplement = join_in_pieces(entries)
    return wrap(b"".join(pieces), supplement)


def join_in_pieces(entries: Collection[Entry]) -> tuple[list[bytes], bytes]:
    """The pieces of the plain form, and the supplement. Other threads can run between two pieces."""
    pieces = [
        b"".join([part for entry in batch for part in (entry.key, entry.value)])
        for batch in batched(entries, ENTRIES_PER_PIECE, strict=False)
    ]
    return [encode_map_head(len(entries)), *pieces], _join_corrections(entries)


def measure_entries(entries: Collection[Entry]) -> int:
    """About the size of ``join_entries``."""
    size = sum(len(entry.key) + len(entry.value) for entry in entries)
    return size + sum(CORRECTION_BYTES + len(item.exact) for entry in entries for item in entry.corrections)


def join_keys(entries: Collection[Entry], *, with_supplement: bool) -> bytes:
    """An encoded mapping from the keys of ``entries`` to nil."""
    plain = encode_map_head(len(entries)) + _NIL.join([*(entry.key for entry in entries), b""])
    return wrap(plain, _join_corrections(entries, only_keys=True)) if with_supplement else plain


def _join_corrections(entries: Collection[Entry], *, only_keys: bool = False) -> bytes:
    corrections = [
        Correction((2 * number + old.position[0] % 2, *old.position[1:]), old.checksum, old.exact)
        for number, entry in enumerate(entries)
        for old in entry.corrections
        if not (only_keys and old.position[0] % 2)
    ]
    return _encode(corrections) if corrections else b""
