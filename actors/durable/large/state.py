"""The state of an actor with a ``LargeDict``. A save appends what has changed, instead of writing all fields.

A start leaves the entries encoded if the last stored change has the signature of its class. Otherwise it loads each
mapping as a ``dict``, which migrates and checks all entries, and adds the defaults that they lack.
"""

from collections.abc import Buffer, Callable, Collection
from contextlib import suppress
from functools import partial
from typing import Any, cast, get_args

import msgspec
from msgspec.structs import replace

from actors._core.cell import Cell
from actors.durable.field_codec import decode_named
from actors.durable.fields import DurableFields
from actors.durable.journal import THREAD_BYTES, DeferredState
from actors.durable.large.changes import Changes, EntryChanges, decode_changes, merge_changes
from actors.durable.large.entries import Entry, join_entries, join_in_pieces, join_keys, measure_entries, split_entries
from actors.durable.large.field import EntryCodec, LargeField
from actors.durable.large.signature import compute_signature
from actors.durable.migrations.loading import Loaded
from actors.durable.reminders import Reminders
from actors.durable.snapshot import EncodedFields, Notes, Snapshot, encode_snapshot, extract_fields, insert_fields
from actors.durable.state import CHANGE_MARGIN_BYTES, CHANGES, MIN_EVENT_BYTES, ActorState, Contents, read_contents
from actors.durable.store import Change, Stored
from actors.encoding.supplement import unwrap
from actors.errors import Unpackable

EVENT_OVERHEAD_BYTES = 4 << 10
"""What an event counts toward the next snapshot besides its size, because a start spends more time on an event.

Snapshots thus add no more to a message than a page, which a database writes for a commit in any case.
"""
MIN_EVENT_COUNT = 2048
"""A start reads this many events so quickly that their overhead does not count."""
DEFERRED_BYTES = 2 << 20
"""From this size on, the size of a snapshot is only estimated when it is saved. No state in etcd is as large."""
STAND_IN = b"\xc0"
"""A nil, which takes the place of a mapping in a snapshot until that snapshot is encoded."""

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
        if stored.state is not None and stored.events:
            state, parts = extract_fields(stored.state, self._fields.large, STAND_IN)
            contents = read_contents(Stored(state, stored.events))
            contents.snapshot_bytes = len(stored.state)
            if self._is_signed(contents) and (tables := self._extract_entries(contents, parts)) is not None:
                return contents, tables
        return read_contents(stored), None

    def _is_signed(self, contents: Contents) -> bool:
        snapshot = contents.snapshot
        if contents.events or snapshot.number != self._fields.number or (snapshot.notes and snapshot.notes.original):
            return False
        return bool(contents.changes) and decode_changes(contents.changes[-1]).signature == self._signature

    def _extract_entries(self, contents: Contents, parts: dict[str, tuple[Buffer, Buffer]]) -> Tables | None:
        """None if a mapping is missing, as after an edit of the store, or if two of its keys are equal."""
        fields, tables = contents.snapshot.fields, {}

        def split(name: str) -> list[Entry]:
            return split_entries(*(parts[name] if fields[name] == STAND_IN else unwrap(fields[name])))

        changed, contents.changes = merge_changes(contents.snapshot, contents.changes, split), []
        for name in self._fields.large:
            if name not in fields:
                return None
            entries = changed.pop(name) if name in changed else split(name)
            if len(keys := self._decode_keys(name, entries)) != len(entries):
                return None
            tables[name], fields[name] = dict(zip(keys, entries, strict=True)), STAND_IN
        fields |= {name: join_entries(entries) for name, entries in changed.items()}
        return tables

    def _decode_keys(self, name: str, entries: Collection[Entry]) -> Collection[Any]:
        key_type: Any = get_args(self._fields.types[name])[0]
        typed = self._codec.get_typed_codec(dict[key_type, None], self._field_codec.types[name].subject)
        body = join_keys(entries, with_supplement=typed.needs_supplement)
        keys: Collection[Any] = decode_named(name, typed, unwrap(body))
        return keys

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
        if len(entries := split_entries(*unwrap(stored))) != len(keys):  # Two stored keys are equal for this class.
            entries, self._needs_snapshot = split_entries(*unwrap(known)), True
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

    def close(self) -> None:
        """Free large mappings now. The garbage collector counts objects, and does not see encoded entries."""
        if self._snapshot_bytes + self._event_bytes >= THREAD_BYTES:
            for name in self._large:
                vars(self._actor).pop(name, None)
            self._large = {}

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

    async def prepare_save(self) -> None:
        if any(field.is_busy() for field in self._large.values()):
            with suppress(Unpackable):  # The save reports it.
                self._adopt_mappings()
                for field in self._large.values():
                    await field.examine_in_turns()

    def _is_snapshot_due(self, added_bytes: int) -> bool:
        """It is also due before the state could outgrow one change of the store, which then refuses it."""
        size, event_bytes = self._snapshot_bytes, self._event_bytes + added_bytes
        if event_bytes > min(max(MIN_EVENT_BYTES, size), self._max_change_bytes - size):
            return True
        return self._event_count > MIN_EVENT_COUNT and event_bytes + self._event_count * EVENT_OVERHEAD_BYTES > size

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
        if self._is_snapshot_due(sum(map(len, events))):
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
        change = super()._replace_state(snapshot)
        for field in self._large.values():
            field.mark_saved()
        if self._may_sign():
            change.events = self.collect_reminder_change([self._encode_changes({}, {})]).events
        return change

    def _encode_snapshot(self, snapshot: Snapshot) -> bytes:
        """A large one is left to the journal, which encodes it in a thread."""
        mappings = {name: self._large[name].list_entries() for name in self._fields.large}
        rest = replace(snapshot, fields=snapshot.fields | dict.fromkeys(mappings, STAND_IN))
        encode = partial(_encode_with_mappings, rest, mappings, self._max_change_bytes - CHANGE_MARGIN_BYTES)
        size = sum(map(len, rest.fields.values())) + len(rest.reminders) + sum(map(measure_entries, mappings.values()))
        return encode() if size < DEFERRED_BYTES else cast(bytes, DeferredState(size, encode))

    def _may_sign(self) -> bool:
        """A start that leaves the entries encoded could not tell the defaults of other classes from its own."""
        return not any(map(self._field_codec.has_hidden_defaults, self._large))

    def _encode_changes(self, fields: EncodedFields, mappings: dict[str, EntryChanges]) -> bytes:
        self._owes_signature = False
        signature = self._signature if self._may_sign() else b""
        return msgspec.msgpack.encode((CHANGES, Changes(fields, mappings, signature)))


def _encode_with_mappings(snapshot: Snapshot, mappings: dict[str, list[Entry]], max_bytes: float) -> bytes:
    if snapshot.notes in (None, Notes()):
        return insert_fields(encode_snapshot(snapshot), {name: join_in_pieces(mappings[name]) for name in mappings})
    fields = snapshot.fields | {name: join_entries(entries) for name, entries in mappings.items()}
    return encode_snapshot(replace(snapshot, fields=fields), max_bytes)
