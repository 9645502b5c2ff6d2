"""The stored form of an actor's fields.

A snapshot is a MessagePack map from the name of each field to its value. The supplement of a field has its own entry,
and so do the *notes*, which tell the data that the actor has written from the data that a start has added. Earlier
releases ignore these entries. If the store has no room for the notes, they are compressed against the fields.

A state with a migration number is an array of that number and the map, which earlier releases refuse.
"""

import math
import zlib
from collections.abc import Buffer, Iterable
from typing import Any

import msgspec

from actors.encoding.supplement import KEY, unwrap, wrap

EncodedFields = dict[str, bytes]
"""By name. A value with a supplement is wrapped."""
NOTES = f"{KEY}//notes"
COMPRESSED_NOTES = f"{KEY}//compressed notes"
NOTES_LEVEL = 12
"""From this level on, zstd finds the copies in a prefix of a few megabytes."""
REMINDERS = "//reminders"
"""In a snapshot, the map of all reminders. As an event, the map of changed reminders, with nil for a deleted one."""
TOMBSTONE = msgspec.msgpack.encode({f"{KEY}//erased": True})
"""The state of an erased key whose descendants are not deleted yet. Earlier releases read it as having no fields."""
LEFTOVERS_PREFIX = b"\x92" + msgspec.msgpack.encode("//erased")
"""Begins the state that replaces a tombstone, or no state, while an erased actor has posted messages to deliver."""


class Event(msgspec.Struct, array_like=True):
    """An event of the application."""

    name: str
    body: bytes
    written: bytes = b""
    """The plain form without the defaults that a start has added; empty if there are none."""


class Notes(msgspec.Struct, omit_defaults=True):
    """What starts have done to a state since the actor last changed that state."""

    written: EncodedFields = {}
    """The value that a migration receives, where that is not the field's value. An empty value hides the field."""
    events: dict[int, list[Event]] = {}
    """The events that replace a stored event, by its position among the events of the application."""
    original: bytes = b""
    """The snapshot before a method ``migrate`` of 0.6.0 or 0.7.0 renamed a part of the state."""
    removed: list[str] = []
    """The fields that such a method has removed. No migration gets their defaults, which it would convert again."""


class Snapshot(msgspec.Struct):
    fields: EncodedFields = {}
    notes: Notes | None = None
    number: int = 0
    reminders: bytes = b""

    def select_written(self) -> EncodedFields:
        """The fields as a migration receives them."""
        if self.notes is None:
            return dict(self.fields)
        return {name: body for name, body in (self.fields | self.notes.written).items() if body}


_decode_entries = msgspec.msgpack.Decoder(dict[str, msgspec.Raw] | tuple[int, dict[str, msgspec.Raw]]).decode
_decode_notes = msgspec.msgpack.Decoder(tuple[int, Notes]).decode


def _split_snapshot(data: bytes) -> tuple[int, dict[str, Any]]:
    """The number, and each entry as a ``msgspec.Raw``."""
    decoded = _decode_entries(data)
    return decoded if isinstance(decoded, tuple) else (0, decoded)


def decode_snapshot(data: bytes) -> Snapshot:
    number, entries = _split_snapshot(data)
    snapshot = Snapshot(number=number, reminders=bytes(entries.pop(REMINDERS, b"")))
    for name, plain in entries.items():
        if not name.startswith(KEY):
            snapshot.fields[name] = bytes(wrap(plain, entries.get(f"{KEY}/{name}", b"")))
    if NOTES in entries:
        checksum, notes = _decode_notes(entries[NOTES])
        if checksum == _compute_checksum(snapshot.fields):  # The first releases keep the notes when they change fields.
            snapshot.notes = notes
    elif COMPRESSED_NOTES in entries:
        checksum, compressed = msgspec.msgpack.decode(entries[COMPRESSED_NOTES], type=tuple[int, bytes])
        if checksum == _compute_checksum(snapshot.fields):
            from compression import zstd  # rarely needed

            notes_data = zstd.decompress(compressed, _build_prefix(snapshot.fields))
            snapshot.notes = msgspec.msgpack.decode(notes_data, type=Notes)
    return snapshot


def encode_snapshot(snapshot: Snapshot, max_bytes: float = math.inf) -> bytes:
    """The result is larger than ``max_bytes`` only if it does not fit with compressed notes either."""
    entries: dict[str, object] = {}
    for name, body in snapshot.fields.items():
        view: Any = memoryview(body)  # A large field is copied only once.
        plain, supplement = unwrap(view)
        entries[name] = msgspec.Raw(plain)
        if supplement:
            entries[f"{KEY}/{name}"] = msgspec.Raw(supplement)
    if snapshot.reminders:
        entries[REMINDERS] = msgspec.Raw(snapshot.reminders)
    if snapshot.notes is not None and snapshot.notes != Notes():
        entries[NOTES] = (_compute_checksum(snapshot.fields), snapshot.notes)
    state = (snapshot.number, entries) if snapshot.number else entries
    data = msgspec.msgpack.encode(state)
    if len(data) <= max_bytes or entries.pop(NOTES, None) is None:
        return data
    from compression import zstd  # rarely needed

    notes = zstd.compress(msgspec.msgpack.encode(snapshot.notes), NOTES_LEVEL, zstd_dict=_build_prefix(snapshot.fields))
    entries[COMPRESSED_NOTES] = (_compute_checksum(snapshot.fields), notes)
    return msgspec.msgpack.encode(state)


def extract_fields(
    data: bytes, names: Iterable[str], stand_in: bytes
) -> tuple[bytes, dict[str, tuple[Buffer, Buffer]]]:
    """The snapshot with ``stand_in`` for these fields, and their plain forms and supplements, which are not copied.

    A snapshot with notes is returned as it is, because these depend on all fields.
    """
    number, entries = _split_snapshot(data)
    if NOTES in entries or COMPRESSED_NOTES in entries:
        return data, {}
    parts: dict[str, tuple[Buffer, Buffer]] = {
        name: (entries[name], entries.pop(f"{KEY}/{name}", b"")) for name in names if name in entries
    }
    entries |= dict.fromkeys(parts, msgspec.Raw(stand_in))
    return msgspec.msgpack.encode((number, entries) if number else entries), parts


def insert_fields(data: bytes, fields: dict[str, tuple[list[bytes], bytes]]) -> bytes:
    """The inverse of ``extract_fields``, with each plain form in pieces. Other threads can run during the copy."""
    number, raw_entries = _split_snapshot(data)
    entries = {name: [bytes(raw)] for name, raw in raw_entries.items()}
    for name, (pieces, supplement) in fields.items():
        entries |= {name: pieces, f"{KEY}/{name}": [supplement]} if supplement else {name: pieces}
    head = (b"\x92" + msgspec.msgpack.encode(number) if number else b"") + encode_map_head(len(entries))
    return b"".join([head, *(part for name in entries for part in (msgspec.msgpack.encode(name), *entries[name]))])


def encode_map_head(count: int) -> bytes:
    if count < 16:
        return (0x80 + count).to_bytes()
    return b"\xde" + count.to_bytes(2) if count < 1 << 16 else b"\xdf" + count.to_bytes(4)


def _build_prefix(fields: EncodedFields) -> Any:
    from compression import zstd

    return zstd.ZstdDict(msgspec.msgpack.encode(fields).ljust(8), is_raw=True).as_prefix


def list_differences(written: EncodedFields, fields: EncodedFields) -> EncodedFields:
    """The inverse of ``Snapshot.select_written``."""
    return {name: written.get(name, b"") for name in fields | written if written.get(name) != fields.get(name)}


def _compute_checksum(fields: EncodedFields) -> int:
    return zlib.crc32(msgspec.msgpack.encode(fields))
