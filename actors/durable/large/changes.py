"""The stored form of a change of some entries and fields, and how such changes are merged into a snapshot.

An entry is encoded as a mapping with one key, so that it has the plain form and the supplement of its field's type.
"""

from collections.abc import Iterable
from typing import Any, NamedTuple

import msgspec

from actors.durable.snapshot import EncodedFields, Snapshot
from actors.encoding.supplement import unwrap, wrap

_MAP_HEAD_BYTES = {0xDE: 3, 0xDF: 5}
_encode = msgspec.msgpack.encode
_decode_parts = msgspec.msgpack.Decoder(list[msgspec.Raw]).decode
_decode_corrections = msgspec.msgpack.Decoder(list[tuple[list[int], int, msgspec.Raw]]).decode


class EntryChanges(msgspec.Struct, array_like=True):
    removed: list[bytes]
    """Encoded keys. They are removed before the entries are set."""
    entries: list[bytes]


class Changes(msgspec.Struct, array_like=True):
    """The body of the event ``//changes``."""

    fields: EncodedFields
    mappings: dict[str, EntryChanges]


class Entry(NamedTuple):
    value: bytes
    corrections: list[tuple[list[int], int, Any]]
    """Their positions are those in a mapping with only this entry."""


_decode_changes = msgspec.msgpack.Decoder(Changes).decode


def apply_changes(snapshot: Snapshot, bodies: Iterable[msgspec.Raw]) -> None:
    """Raises ``msgspec.MsgspecError``."""
    mappings: dict[str, dict[bytes, Entry]] = {}
    written = snapshot.notes.written if snapshot.notes else {}
    for changes in map(_decode_changes, bodies):
        snapshot.fields |= changes.fields
        for name in changes.fields:
            mappings.pop(name, None)
        for name, mapping in changes.mappings.items():
            if name not in mappings:
                mappings[name] = split_entries(snapshot.fields[name])
            for key in mapping.removed:
                mappings[name].pop(key, None)
            for body in mapping.entries:
                mappings[name] |= split_entries(body)
        for name in (*changes.fields, *changes.mappings) if written else ():
            written.pop(name, None)  # The defaults in a changed field are data.
    snapshot.fields |= {name: join_entries(entries) for name, entries in mappings.items()}


def split_entries(body: bytes) -> dict[bytes, Entry]:
    """The entries of an encoded mapping, by their encoded keys."""
    plain, supplement = unwrap(body)
    start = _MAP_HEAD_BYTES.get(plain[0], 1)
    count = plain[0] & 0x0F if start == 1 else int.from_bytes(plain[1:start])
    parts = list(map(bytes, _decode_parts(b"\xdd" + (2 * count).to_bytes(4) + plain[start:])))  # read as an array
    entries = [Entry(value, []) for value in parts[1::2]]
    for (index, *rest), checksum, exact in _decode_corrections(supplement) if supplement else ():
        entries[index // 2].corrections.append(([index % 2, *rest], checksum, exact))
    return dict(zip(parts[::2], entries, strict=True))


def join_entries(entries: dict[bytes, Entry]) -> bytes:
    """The inverse of ``split_entries``."""
    count = len(entries)
    head = (0x80 + count).to_bytes() if count < 16 else b"\xde" + count.to_bytes(2) if count < 1 << 16 else b""
    plain = b"".join([head or b"\xdf" + count.to_bytes(4), *(key + entry.value for key, entry in entries.items())])
    corrections = [
        ([2 * number + index, *rest], checksum, exact)
        for number, entry in enumerate(entries.values())
        for (index, *rest), checksum, exact in entry.corrections
    ]
    return wrap(plain, _encode(corrections) if corrections else b"")
