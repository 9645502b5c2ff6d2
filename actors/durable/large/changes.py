"""The stored form of a change of some entries and fields, and how such changes are merged into a snapshot."""

from collections.abc import Callable, Collection, Iterable

import msgspec

from actors.durable.large.entries import Entry, join_entries, split_entries, split_entry
from actors.durable.snapshot import EncodedFields, Snapshot
from actors.encoding.supplement import unwrap


class EntryChanges(msgspec.Struct, array_like=True, gc=False):
    removed: list[bytes]
    """Encoded keys. They are removed before the entries are set."""
    entries: list[bytes]
    """Each is a mapping with one key."""


class Changes(msgspec.Struct, array_like=True, gc=False):
    """The body of the event ``//changes``."""

    fields: EncodedFields
    mappings: dict[str, EntryChanges]
    signature: bytes = b""
    """Of the types that all entries are known to fit after this change. 0.8.0 neither reads nor writes it."""


decode_changes = msgspec.msgpack.Decoder(Changes).decode


def apply_changes(snapshot: Snapshot, bodies: Iterable[msgspec.Raw]) -> None:
    """Raises ``msgspec.MsgspecError``."""
    changed = merge_changes(snapshot, bodies, lambda name: split_entries(*unwrap(snapshot.fields[name])))
    snapshot.fields |= {name: join_entries(entries) for name, entries in changed.items()}


def merge_changes(
    snapshot: Snapshot, bodies: Iterable[msgspec.Raw], split: Callable[[str], list[Entry]]
) -> dict[str, Collection[Entry]]:
    """Change the fields and notes of ``snapshot``, except for the changed mappings, whose entries are returned.

    ``split`` returns the entries that a field has in ``snapshot``.
    """
    mappings: dict[str, dict[bytes, Entry]] = {}
    written = snapshot.notes.written if snapshot.notes else {}
    for changes in map(decode_changes, bodies):
        for name, body in changes.fields.items():
            snapshot.fields[name] = body
            mappings.pop(name, None)
        for name, mapping in changes.mappings.items():
            if (entries := mappings.get(name)) is None:
                entries = mappings[name] = {entry.key: entry for entry in split(name)}
            for key in mapping.removed:
                entries.pop(key, None)
            for body in mapping.entries:
                entry = split_entry(body)
                entries[entry.key] = entry
        for name in (*changes.fields, *changes.mappings) if written else ():
            written.pop(name, None)  # The defaults in a changed field are data.
    return {name: entries.values() for name, entries in mappings.items()}
