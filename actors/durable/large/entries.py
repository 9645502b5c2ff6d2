"""Splits an encoded mapping into its entries, and joins these again, without decoding a key or a value."""

from collections.abc import Collection
from typing import Any

import msgspec

from actors.encoding.supplement import unwrap, wrap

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
_decode_corrections = msgspec.msgpack.Decoder(tuple[Correction, ...]).decode


def split_entry(body: bytes) -> Entry:
    """The inverse of ``Entry.encode``."""
    plain, supplement = unwrap(body)
    key, value = _decode_parts(b"\x92" + plain[1:])
    return Entry(bytes(key), value, _decode_corrections(supplement) if supplement else ())


def split_entries(body: bytes) -> list[Entry]:
    """The entries of an encoded mapping, which share one copy of it. Raises ``msgspec.MsgspecError``."""
    view: Any = memoryview(body)
    plain, supplement = unwrap(view)
    start = _MAP_HEAD_BYTES.get(plain[0], 1)
    count = plain[0] & 0x0F if start == 1 else int.from_bytes(plain[1:start])
    parts = _decode_parts(b"".join((_ARRAY_32, (2 * count).to_bytes(4), plain[start:])))
    entries = list(map(Entry, map(bytes, parts[::2]), parts[1::2], strict=True))
    for correction in _decode_corrections(bytes(supplement)) if supplement else ():
        entries[correction.position[0] // 2].corrections += (correction,)
    return entries


def join_entries(entries: Collection[Entry]) -> bytes:
    """The inverse of ``split_entries``."""
    parts = [part for entry in entries for part in (entry.key, entry.value)]
    return wrap(b"".join([_encode_head(len(entries)), *parts]), _join_corrections(entries))


def join_keys(entries: Collection[Entry], *, with_supplement: bool) -> bytes:
    """An encoded mapping from the keys of ``entries`` to nil."""
    plain = _encode_head(len(entries)) + _NIL.join([*(entry.key for entry in entries), b""])
    return wrap(plain, _join_corrections(entries, only_keys=True)) if with_supplement else plain


def _encode_head(count: int) -> bytes:
    if count < 16:
        return (0x80 + count).to_bytes()
    return b"\xde" + count.to_bytes(2) if count < 1 << 16 else b"\xdf" + count.to_bytes(4)


def _join_corrections(entries: Collection[Entry], *, only_keys: bool = False) -> bytes:
    corrections = [
        Correction((2 * number + old.position[0] % 2, *old.position[1:]), old.checksum, old.exact)
        for number, entry in enumerate(entries)
        for old in entry.corrections
        if not (only_keys and old.position[0] % 2)
    ]
    return _encode(corrections) if corrections else b""
