"""The state of an actor with a ``LargeDict``. A save appends what has changed, instead of writing all fields.

A start leaves the entries encoded if the last stored change has the signature of its class. Otherwise it loads each
mapping as a ``dict``, which migrates and checks all entries, and adds the defaults that they lack.
"""

from collections.abc import Callable, Collection
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Any, get_args

import msgspec

from actors._core.cell import Cell
from actors.durable.field_codec import decode_named
from actors.durable.fields import DurableFields
from actors.durable.journal import THREAD_BYTES
from actors.durable.large.changes import Changes, EntryChanges, decode_changes, merge_changes
from actors.durable.large.entries import Entry, join_entries, join_keys, split_entries
from actors.durable.large.field import EntryCodec, LargeField
from actors.durable.large.signature import compute_signature
from actors.durable.migrations.loading import Loaded
from actors.durable.reminders import Reminders
from actors.durable.snapshot import EncodedFields, Snapshot
from actors.durable.state import CHANGES, MIN_EVENT_BYTES, ActorState, Contents, read_contents
from actors.durable.store import Change, Stored
from actors.encoding.supplement import unwrap
from actors.errors import Unpackable

if TYPE_CHECKING:
    from actors.durable.replies import Replies

STAND_IN = b"\x80"
"""An empty map, which takes the place of a mapping in a snapshot until that snapshot is encoded."""

Tables = dict[str, dict[Any, Entry]]
"""The stored entries of each mapping, by their decoded keys."""


class LargeState(ActorState):
    """Recorded events are stored as their effects."""

    def __init__(
        self, cell: Cell, key: str, actor: Any, fields: DurableFields, create_reminders: Callable[[], Reminders]
    ) -> None:
        super().__init__(cell, key, actor, fields, create_reminders)
        self._path = cell.path
        self._signature = compute_signature({name: fields.types[name] for name in fields.large})
        self._large: dict[str, LargeField] = {}
        self._owes_signature = False  # whether even a read stores it, to spare the next start a long check

    # Loading

    async def restore(self, stored: Stored) -> None:
        size = len(stored.state or b"") + sum(map(len, stored.events))
        contents, tables = await self._journal.compute(size, partial(self._read, stored))
        if tables is not None:
            self._load_encoded(contents, tables)
        elif contents.events:  # They are from a time without a ``LargeDict``, and ``apply`` may need the event loop.
            self._load_decoded(contents)
        else:
            await self._journal.compute(size, partial(self._load_decoded, contents), is_slow=True)
            self._owes_signature = size >= THREAD_BYTES and self._loaded == Loaded() and self._may_sign()
        self._needs_snapshot |= stored.state is None or self._has_stored_events or contents.snapshot.notes is not None
        self._needs_snapshot |= self._loaded != Loaded()  # Changes cannot build on what only the start has added.
        self._finish_restore(contents)

    def _read(self, stored: Stored) -> tuple[Contents, Tables | None]:
        """Also returns the entries, if they can stay encoded."""
        contents = read_contents(stored)
        snapshot, changes = contents.snapshot, contents.changes
        is_signed = bool(changes) and decode_changes(changes[-1]).signature == self._signature
        has_two_forms = snapshot.notes is not None and bool(snapshot.notes.original)
        if not is_signed or contents.events or has_two_forms or snapshot.number != self._fields.number:
            return contents, None
        mappings, contents.changes = merge_changes(snapshot, changes), []
        tables = self._index_mappings(snapshot, mappings)
        for name in tables or ():
            mappings.pop(name, None)
            snapshot.fields[name] = STAND_IN
        snapshot.fields |= {name: join_entries(entries) for name, entries in mappings.items()}
        return contents, tables

    def _index_mappings(self, snapshot: Snapshot, changed: dict[str, Collection[Entry]]) -> Tables | None:
        """None if a mapping is missing, as after an edit of the store, or if two of its keys are equal."""
        tables = {}
        for name in self._fields.large:
            if name not in snapshot.fields:
                return None
            entries = changed[name] if name in changed else split_entries(snapshot.fields[name])
            key_type: Any = get_args(self._fields.types[name])[0]
            typed = self._codec.get_typed_codec(dict[key_type, None], self._field_codec.types[name].subject)
            body = join_keys(entries, with_supplement=typed.needs_supplement)
            keys = decode_named(name, typed, unwrap(body))
            if len(keys) != len(entries):
                return None
            tables[name] = dict(zip(keys, entries, strict=True))
        return tables

    def _load_encoded(self, contents: Contents, tables: Tables) -> None:
        for name, entries in tables.items():
            self._add_field(name, entries).set_encoded()
        self._load_fields(contents)
        for name in tables:
            self._field_codec.reveal_defaults(name)  # A signed state has none that this class does not declare.

    def _load_decoded(self, contents: Contents) -> None:
        self._load_fields(contents)
        is_unused = not (contents.is_new or contents.events)
        for name in self._fields.large:
            try:
                self._field_codec.prepare({name: self._expected_fields[name]})
            except Unpackable:  # ``start`` may still replace the value, and the first save reports it otherwise.
                self._add_field(name, {})
            else:
                entries = self._index_decoded(name)
                self._add_field(name, entries).adopt_stored(is_unused=is_unused and name in contents.snapshot.fields)
            del self._expected_fields[name]

    def _index_decoded(self, name: str) -> dict[Any, Entry]:
        keys, (stored, known) = getattr(self._actor, name), self._field_codec.get_versions(name)
        if len(entries := split_entries(stored)) != len(keys):  # Two stored keys are equal for this class.
            entries, self._needs_snapshot = split_entries(known), True
        return dict(zip(keys, entries, strict=True))

    def _add_field(self, name: str, entries: dict[Any, Entry]) -> LargeField:
        self._field_codec.detach(name, STAND_IN)
        codec = EntryCodec(self._field_codec, name, self._path, self._journal.keep_lease)
        self._large[name] = LargeField(self._actor, name, self._fields.types[name], codec, entries)
        return self._large[name]

    def check_fields(self) -> None:
        self._field_codec.prepare(self._encode_after_start())
        if not self._snapshot_bytes:  # Otherwise the first save checks a changed mapping.
            self._examine()

    # Finding changes

    def _apply_event(self, event: Any, stored: bytes) -> None:
        self._actor.apply(event)

    def _have_fields_changed(self) -> bool:
        return bool(self._examine() or self._list_changed_fields())

    def _list_changed_fields(self) -> EncodedFields:
        fields = self._field_codec.encode()
        return {name: body for name, body in fields.items() if body != self._expected_fields[name]}

    def _adopt_mappings(self) -> None:
        for field in self._large.values():  # All come first, because two fields may have swapped their mappings.
            field.release()
        for field in self._large.values():
            field.adopt()

    def _examine(self) -> list[str]:
        """The names of the mappings that have unsaved changes. Raises ``Unpackable``."""
        self._adopt_mappings()
        for field in self._large.values():
            field.examine()
        return [name for name, field in self._large.items() if field.has_changes()]

    # Saving

    async def prepare_save(self, replies: Replies | None) -> None:
        fields, size = self._large.values(), self._snapshot_bytes + self._event_bytes
        if size < THREAD_BYTES and not any(field.is_busy() for field in fields):
            return
        with suppress(Unpackable):  # The save reports it.
            self._adopt_mappings()
            for field in fields:
                await field.examine_in_turns()
            added = sum(field.measure_changes() for field in fields)
            if size + added >= THREAD_BYTES and self._is_snapshot_near(added, replies):
                for field in fields:
                    await self._journal.compute(size + added, field.prepare_join())

    def _is_snapshot_near(self, added_bytes: int, replies: Replies | None) -> bool:
        """Whether the next save writes a snapshot. One that is almost due is brought forward, to be sure of that."""
        self._needs_snapshot |= self._event_bytes + added_bytes > 0.95 * self._compute_event_limit()
        if any(field.needs_rewrite() for field in self._large.values()) or self._loaded.before_reply is not None:
            return True
        if replies is not None and replies.needs_snapshot():
            return bool(replies.unsaved) or self.has_unsaved_changes()
        return self._needs_snapshot and self.has_unsaved_changes()

    def _compute_event_limit(self) -> float:
        """A snapshot is also due before the state could outgrow one change of the store, which then refuses it."""
        return min(max(MIN_EVENT_BYTES, self._snapshot_bytes), self._max_change_bytes - self._snapshot_bytes)

    def collect_change(self) -> Change | None:
        fields = self._list_changed_fields()
        unchanged = {name: body for name, body in self._expected_fields.items() if name not in fields}
        self._field_codec.check_classes(unchanged, only_assigned=True)
        changed = self._examine()
        if not (fields or changed or (self.reminders and self.reminders.unsaved)):
            if (snapshot := self._loaded.before_reply) is not None:
                return self._collect_start_change(snapshot)
            return self.collect_reminder_change([self._encode_changes({}, {})]) if self._owes_signature else None
        if self._needs_snapshot or any(self._large[name].needs_rewrite() for name in changed):
            return self.collect_snapshot()
        events = []
        if fields or changed:
            stored = self._field_codec.prepare(fields)
            mappings = {name: self._large[name].encode_changes() for name in changed}
            events.append(self._encode_changes({name: stored[name] for name in fields}, mappings))
        if self._event_bytes + sum(map(len, events)) > self._compute_event_limit():
            return self.collect_snapshot()
        self._expected_fields |= fields
        for name in changed:
            self._field_codec.reveal_defaults(name)
            self._large[name].mark_saved()
        return self.collect_reminder_change(events)

    def collect_snapshot(self) -> Change:
        for name in self._examine():
            self._field_codec.reveal_defaults(name)
        return super().collect_snapshot()

    def _replace_state(self, snapshot: Snapshot) -> Change:
        snapshot.fields = snapshot.fields | {name: field.join() for name, field in self._large.items()}
        change = super()._replace_state(snapshot)
        for field in self._large.values():
            field.mark_saved()
        if self._may_sign():
            change.events = self.collect_reminder_change([self._encode_changes({}, {})]).events
        return change

    def _may_sign(self) -> bool:
        """A start that leaves the entries encoded could not tell the defaults of other classes from its own."""
        return not any(map(self._field_codec.has_hidden_defaults, self._large))

    def _encode_changes(self, fields: EncodedFields, mappings: dict[str, EntryChanges]) -> bytes:
        self._owes_signature = False
        signature = self._signature if self._may_sign() else b""
        return msgspec.msgpack.encode((CHANGES, Changes(fields, mappings, signature)))
