"""Follows the ``LargeDict`` in one field of an instance: decodes its entries, and encodes those that have changed."""

import asyncio
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from itertools import islice
from typing import Any, get_args
from uuid import UUID

from msgspec.structs import replace

from actors.durable.field_codec import FieldCodec
from actors.durable.large.changes import EntryChanges
from actors.durable.large.entries import Entry, split_entry
from actors.durable.large.mapping import LargeDict
from actors.durable.large.references import is_exposed, is_shared
from actors.errors import StateUnreadable, Unpackable
from actors.exit import describe_error

PLAIN_KEYS = (str, int, bytes, UUID)
"""Equal keys of these types have the same encoding."""
MAX_APPENDED_ENTRIES = 64
"""If a message changes more entries, and a quarter of all, a snapshot is cheaper."""
ENTRIES_PER_TURN = 100
"""How many entries are examined before the event loop runs other callbacks."""
_MISSING = split_entry(b"\x81\xc0\xc0")
"""Holds the place of a key that has no stored form yet."""


class EntryCodec:
    """Converts single entries of the field ``name`` of the actor at ``path``."""

    def __init__(self, fields: FieldCodec, name: str, path: str, keep_lease: Callable[[], None]) -> None:
        self._fields = fields
        self._name = name
        self._path = path
        self._keep_lease = keep_lease  # A handler may go through all entries without a pause.
        self.is_exposed = partial(is_exposed, followed=fields.unknown.origins)

    def decode(self, key: Any, entry: Entry) -> Any:
        """Raises ``StateUnreadable``, which no caller takes for a missing key, whatever a validator has raised."""
        value = self._decode(key, entry)
        with suppress(Unpackable):  # The save reports it.
            stored, known = entry.encode(), self._encode(key, value)
            entry.known = b"" if known == stored else known
            if entry.known:
                self._fields.follow_unknown_data({key: value}, _align_key(stored, known), known)
        return value

    def _decode(self, key: Any, entry: Entry) -> Any:
        self._keep_lease()
        try:
            (value,) = self._fields.decode_value(self._name, entry.encode()).values()
        except Exception as error:
            cause = str(error) if isinstance(error, ValueError) else f"{self._name}: {describe_error(error)}"
            raise StateUnreadable(self._path, f"{cause} (in the entry {key!r})") from error
        return value

    def update(self, key: Any, value: Any, entry: Entry | None, *, is_assigned: bool) -> Entry:
        """``entry`` if it still describes ``value``, or else its replacement. Raises ``Unpackable``."""
        self._keep_lease()
        body, earlier = self._encode(key, value), None
        if entry is not None:
            stored = entry.encode()
            if entry.known is None:
                with suppress(StateUnreadable):  # The application has replaced an entry that it cannot read.
                    known = body if body == stored else self._encode(key, self._decode(key, entry))
                    entry.known = b"" if known == stored else known
            earlier = None if entry.known is None else (stored, entry.known or stored)
        if earlier is not None and earlier[0] != earlier[1]:
            earlier = _align_key(earlier[0], body), earlier[1]
        is_unchanged = earlier is not None and body == earlier[1]
        if is_assigned or not is_unchanged:
            stored = self._fields.prepare_value(self._name, {key: value}, body, earlier)
        if entry is None or not is_unchanged:
            entry = split_entry(stored)
            entry.known = b"" if stored == body else body
        return entry

    def _encode(self, key: Any, value: Any) -> bytes:
        return self._fields.encode_value(self._name, {key: value})


def _align_key(stored: bytes, body: bytes) -> bytes:
    """The class may encode the key of an entry in another way than it is stored."""
    return replace(split_entry(stored), key=split_entry(body).key).encode()


class LargeField:
    """The field ``name`` of ``actor``, which has the type ``annotation``, and the stored ``entries`` by their keys."""

    def __init__(self, actor: Any, name: str, annotation: Any, codec: EntryCodec, entries: dict[Any, Entry]) -> None:
        self._actor = actor
        self._name = name
        self._key_type = next((cls for cls in get_args(annotation)[:1] if cls in PLAIN_KEYS), None)
        self._codec = codec
        self._entries = entries  # as of the last ``examine``
        self._mapping: LargeDict[Any, Any] = LargeDict()
        self._is_loose = False  # whether the mapping is made of a dict which the application may still have
        self._kept: dict[Any, bool] = {}  # the examined keys whose values the application still refers to
        self._unsaved: dict[Any, Entry] = {}
        self._removed: list[bytes] = []
        self._needs_rewrite = False  # whether the mapping has changed in a way that its entries do not show

    def set_encoded(self) -> None:
        """Give the actor a mapping with the stored entries, none of which is decoded."""
        mapping: LargeDict[Any, Any] = LargeDict()
        mapping._data, mapping._decode = self._entries.copy(), self._codec.decode
        setattr(self._actor, self._name, mapping)
        self._follow(mapping, [])

    def adopt_stored(self, *, is_unused: bool) -> None:
        """Follow the actor's value, which the entries describe. With ``is_unused``, nothing else refers to a part."""
        mapping = self._require_mapping()
        self._follow(
            mapping, [] if is_unused else list(filter(partial(self._codec.is_exposed, mapping._data), mapping._data))
        )

    def _require_mapping(self) -> LargeDict[Any, Any]:
        mapping = getattr(self._actor, self._name)
        if type(mapping) is dict:  # A subclass could add entries unnoticed, as a ``defaultdict`` does.
            data, mapping = mapping, LargeDict()
            mapping._data = data
            setattr(self._actor, self._name, mapping)
        if not isinstance(mapping, LargeDict) or mapping._is_field:
            cause = f"expected a plain dict, or a LargeDict that no other field holds, found a {type(mapping).__name__}"
            raise Unpackable(type(self._actor).__qualname__, self._name, cause)
        return mapping

    def _follow(self, mapping: LargeDict[Any, Any], watched: list[Any]) -> None:
        self._mapping, self._kept = mapping, {}
        mapping._is_field, mapping._key_type, mapping._keys = True, self._key_type, None
        mapping._watched, mapping._removed = dict.fromkeys(watched, False), []
        self._is_loose = is_shared(mapping, "_data")

    # Finding changes

    def release(self) -> None:
        """Let go of a mapping whose entries do not show all its changes. Another field may then adopt it."""
        if self._is_loose or getattr(self._actor, self._name) is not self._mapping:
            self._forget_removed()
            self._mapping._is_field = False

    def adopt(self) -> None:
        """After ``release``, follow the mapping that the field holds now. Raises ``Unpackable``."""
        if self._is_followed():
            return
        mapping = self._require_mapping()
        mapping._decode_all()  # Its entries may have the type of another field.
        if mapping is not self._mapping or self._removed or list(mapping._data) != list(self._entries):
            self._needs_rewrite = True
            self._entries = {key: self._entries.get(key, _MISSING) for key in mapping._data}
        self._follow(mapping, list(mapping._data))

    def _is_followed(self) -> bool:
        return getattr(self._actor, self._name) is self._mapping and self._mapping._is_field

    def is_busy(self) -> bool:
        """Whether ``examine`` may hold the event loop for long."""
        return len(self._mapping._watched) + len(self._kept) > ENTRIES_PER_TURN or not self._is_followed()

    def examine(self) -> None:
        """Encode the entries that may have changed. Raises ``Unpackable``."""
        self._examine_next(self._collect_watched())

    async def examine_in_turns(self) -> None:
        """Like ``examine``, but other tasks run in between, and may leave further changes."""
        for _ in range(self._collect_watched() // ENTRIES_PER_TURN):
            self._examine_next(ENTRIES_PER_TURN)
            await asyncio.sleep(0)
        self._examine_next(ENTRIES_PER_TURN)

    def _collect_watched(self) -> int:
        self._forget_removed()
        if self._kept:
            self._mapping._watched, self._kept = self._kept | self._mapping._watched, {}
        return len(self._mapping._watched)

    def _examine_next(self, limit: int) -> None:
        self._forget_removed()
        watched, data = self._mapping._watched, self._mapping._data
        for key, is_assigned in list(islice(watched.items(), limit)):
            old = self._entries.get(key, _MISSING)
            new = self._codec.update(key, data[key], None if old is _MISSING else old, is_assigned=is_assigned)
            if new is not old:
                self._entries[key] = self._unsaved[key] = new
                self._needs_rewrite |= old is not _MISSING and new.key != old.key  # An event could not name it.
            del watched[key]
            if self._codec.is_exposed(data, key):
                self._kept[key] = False
        if not watched:
            watched.clear()  # A dict does not shrink by itself, and would be slow to iterate.

    def _forget_removed(self) -> None:
        for key in self._mapping._removed:
            self._kept.pop(key, None)
            self._unsaved.pop(key, None)
            if (entry := self._entries.pop(key, _MISSING)) is not _MISSING:
                self._removed.append(entry.key)
        self._mapping._removed.clear()

    # Saving what ``examine`` has found

    def has_changes(self) -> bool:
        return bool(self._unsaved or self._removed or self._needs_rewrite)

    def needs_rewrite(self) -> bool:
        return self._needs_rewrite or len(self._unsaved) > max(MAX_APPENDED_ENTRIES, len(self._entries) // 4)

    def encode_changes(self) -> EntryChanges:
        return EntryChanges(self._removed, [entry.encode() for entry in self._unsaved.values()])

    def mark_saved(self) -> None:
        self._unsaved, self._removed, self._needs_rewrite = {}, [], False

    def list_entries(self) -> list[Entry]:
        return list(self._entries.values())
