"""The stored state of one instance: its fields, events and reminders, and the changes that bring the store up to date.

The store holds a snapshot and the events after it. Besides the application's events there are two of the library, so
that an actor with many reminders need not rewrite all of them for each message.
"""

from __future__ import annotations

import inspect
from collections.abc import Callable
from contextlib import suppress
from typing import Any

import msgspec

from actors._core.cell import Cell
from actors.durable.fields import DurableFields, event_name
from actors.durable.initial import set_defaults
from actors.durable.read_back import check_read_back
from actors.durable.reminders import ReminderRecord, Reminders
from actors.durable.snapshot import (
    EncodedFields,
    FieldCodec,
    join_snapshot,
    list_extra_paths,
    split_snapshot,
    warn_about_dropped_data,
)
from actors.durable.store import Change, Stored
from actors.encoding.declared import describe_redefinition
from actors.encoding.supplement import split_any
from actors.errors import Unpackable
from actors.log import log, warn_once

MIN_EVENT_BYTES = 64 << 10
"""Events are replaced by a snapshot when they take more than the last snapshot, but not before this size.

Recovery thus reads at most as many events as state, and all snapshots together write no more than the events.
"""
INLINE_REMINDER_BYTES = 4 << 10
"""While its reminders take no more than this, an actor without events writes a snapshot for each change."""
MAX_CHECKED_EVENTS = 16
"""A message that records more events is stored as a snapshot, which is cheaper than checking the fields each time."""
REMINDERS = "//reminders"
"""In a snapshot, the map of all reminders. As an event, the map of changed reminders, with nil for a deleted one."""
FIELDS = "//fields"
"""The event that replaces the fields of the snapshot. All events of the application apply on top, also earlier ones."""

_decode_event = msgspec.msgpack.Decoder(tuple[str, msgspec.Raw]).decode
_decode_reminders = msgspec.msgpack.Decoder(dict[str, ReminderRecord | None]).decode
_encode = msgspec.msgpack.encode


class ActorState:
    """The state of ``actor``, which is stored under ``key``."""

    def __init__(
        self, cell: Cell, key: str, actor: Any, fields: DurableFields, create_reminders: Callable[[], Reminders]
    ) -> None:
        self._codec = cell.system.codec
        self._key = key
        self._actor = actor
        self._fields = fields
        self._field_codec = FieldCodec(self._codec, actor, fields.types)
        self._create_reminders = create_reminders
        self.reminders: Reminders | None = None
        self._expected_fields: EncodedFields = {}  # what loading the stored and the recorded events would produce
        self._needs_snapshot = False  # whether the recorded events may not describe all changes
        self._events: list[bytes] = []  # recorded since the last save
        self._event_count = self._event_bytes = 0  # stored since the last snapshot
        self._snapshot_bytes = 0
        self._has_constant_defaults = True
        self._initial_snapshot: bytes | None = None  # of a new actor with events, until it is stored with the first

    def require_reminders(self) -> Reminders:
        """The actor's reminders. Most actors have none, so the object is created on first use."""
        if self.reminders is None:
            self.reminders = self._create_reminders()
        return self.reminders

    # Loading

    def restore(self, stored: Stored) -> None:
        """Set the fields and reminders from ``stored``. Raises any exception of decoding, migration and ``apply``."""
        fields = None if stored.state is None else split_snapshot(stored.state)
        reminders = _decode_reminders(fields.pop(REMINDERS)) if fields and REMINDERS in fields else {}
        events: list[tuple[str, bytes]] = []
        for name, raw in map(_decode_event, stored.events):
            if name == REMINDERS:
                reminders |= _decode_reminders(raw)
            elif name == FIELDS:
                fields = split_snapshot(bytes(raw))
            else:
                events.append((name, bytes(raw)))
        if fields is None and not stored.events and self._has_constant_defaults:
            self._initial_snapshot = None if self._fields.events is None else self._encode_fields_if_storable()
        else:
            self._restore_fields(fields, events)
        self._event_count, self._event_bytes = len(stored.events), sum(map(len, stored.events))
        self._snapshot_bytes = len(stored.state or b"")
        self._expected_fields = self._field_codec.encode()
        if any(reminders.values()):
            self.require_reminders().restore({name: record for name, record in reminders.items() if record})

    def set_defaults(self) -> None:
        """Give each field that the constructor has not set its default. Raises ``TypeError``."""
        self._has_constant_defaults = set_defaults(self._actor, self._fields.types, self._key.rpartition("/")[2])

    def _restore_fields(self, fields: EncodedFields | None, events: list[tuple[str, bytes]]) -> None:
        """Set the fields, and let the next save store each value that the next start might not reproduce."""
        has_new_values = fields is None or self._field_codec.restore(fields)
        may_store = not self._field_codec.is_migration_faulty
        if events and (fields is None or self._field_codec.is_migrated):
            self._warn_about_unmigrated_events()
        if events and has_new_values and may_store and (snapshot := self._encode_fields_if_storable()):
            # The events are kept, so that a ``migrate_event`` that was forgotten can still be added.
            self._events.append(_encode((FIELDS, msgspec.Raw(snapshot))))
            has_new_values = False
        for name, body in events:
            has_new_values |= self._replay_event(name, body)
        self._needs_snapshot = has_new_values and may_store and self._encode_fields_if_storable() is not None

    def _encode_fields_if_storable(self) -> bytes | None:
        with suppress(Unpackable):  # ``start`` may still replace the value, and ``check_fields`` reports it otherwise.
            return join_snapshot(self._field_codec.prepare(self._field_codec.encode()))
        return None

    def _warn_about_unmigrated_events(self) -> None:
        if hasattr(self._actor, "migrate") and not hasattr(self._actor, "migrate_event"):
            warn_once(
                "migrate converts only the snapshot, and the events after it are applied unchanged",
                self._actor.__class__,
                actor=self._key,
                remedy=f"add a matching {type(self._actor).__qualname__}.migrate_event",
            )

    def _replay_event(self, name: str, body: bytes) -> bool:
        """Apply a stored event. Returns whether ``migrate_event`` or a default has contributed a value."""
        plain, supplement = split_any(body)
        if hasattr(self._actor, "migrate_event"):
            migrated = self._actor.migrate_event(name, self._codec.decode_value(plain))
            if inspect.iscoroutine(migrated):
                migrated.close()
                raise ValueError("migrate_event is not awaited: define it without async")
            if not isinstance(migrated, list):
                raise ValueError(f"expected migrate_event to return a list of (name, data), found {migrated!r}")
            events = [(new_name, self._codec.encode_value(data)) for new_name, data in migrated]
        else:
            events = [(name, plain)]
        event_types = self._fields.events or {}
        is_migrated = events != [(name, plain)]
        has_new_values = is_migrated
        for current_name, current_body in events:
            if current_name not in event_types:
                raise ValueError(f"expected an event among {', '.join(event_types) or 'none'}, found {current_name}")
            typed = self._codec.get_typed_codec(event_types[current_name])
            try:
                event = typed.decode_stored(current_body, supplement)
            except msgspec.MsgspecError as error:
                raise ValueError(f"{current_name}: {error}") from error
            applied, _ = split_any(typed.encode_embedded(event))
            if is_migrated:
                dropped = list_extra_paths(self._codec, current_body, applied, current_name)
                warn_about_dropped_data(self._actor, "migrate_event", dropped)
            elif list_extra_paths(self._codec, applied, current_body, current_name):
                has_new_values = True
            self._actor.apply(event)
        return has_new_values

    def check_fields(self) -> None:
        """Raise ``Unpackable`` if the fields could not be stored. Fields that stored events have built are exempt."""
        if self._fields.events is None or not self._event_count:
            self._field_codec.prepare(self._field_codec.encode())

    # Saving

    def record(self, event: Any) -> None:
        """Apply ``event`` and include it in the next change. Raises ``TypeError`` and ``Unpackable``."""
        name = event_name(type(event))
        if type(event) is not (self._fields.events or {}).get(name):
            cause = describe_redefinition(type(event), (self._fields.events or {}).values())
            if inspect.iscoroutinefunction(getattr(self._actor, "apply", None)):
                cause = "; apply also replays events, and is not awaited: define it without async"
            raise TypeError(f"{type(self._actor).__qualname__}.apply does not take {type(event).__qualname__}{cause}")
        typed = self._codec.get_typed_codec(type(event))
        try:
            body = typed.encode_embedded(event)
        except Exception as error:
            raise self._codec.build_unpackable_error(event, error) from error
        try:
            check_read_back(self._codec, typed, event, *split_any(body))
        except ValueError as error:
            raise Unpackable(type(event).__qualname__, "", str(error)) from error
        if not self._needs_snapshot:
            self._needs_snapshot = len(self._events) >= MAX_CHECKED_EVENTS or self._have_fields_changed()
        self._actor.apply(event)
        self._events.append(_encode((name, msgspec.Raw(body))))
        if not self._needs_snapshot:
            self._expected_fields = self._field_codec.encode()

    def _have_fields_changed(self) -> bool:
        return self._field_codec.encode() != self._expected_fields

    def has_unsaved_changes(self) -> bool:
        """Whether ``collect_change`` would return a change, or raise."""
        try:
            return bool(self._events or (self.reminders and self.reminders.unsaved) or self._have_fields_changed())
        except Unpackable:
            return True

    def collect_change(self) -> Change | None:
        """The change since the last call, if any. Raises ``Unpackable`` if the fields would not be read back."""
        fields, reminders = self._field_codec.encode(), self.reminders
        fields_changed = self._needs_snapshot or fields != self._expected_fields
        if not fields_changed and not self._events and not (reminders and reminders.unsaved):
            return None
        if self._fields.events is not None:
            writes_snapshot = fields_changed
        else:
            writes_snapshot = reminders is None or reminders.size <= INLINE_REMINDER_BYTES
        if writes_snapshot:
            return self._build_snapshot_change(fields)
        if fields_changed:
            self._events.append(_encode((FIELDS, msgspec.Raw(join_snapshot(self._field_codec.prepare(fields))))))
            self._expected_fields = fields
        events, self._events = self._events, []
        change = self.collect_reminder_change(events)
        if self._initial_snapshot is not None:
            change.state, self._initial_snapshot = self._initial_snapshot, None
            self._snapshot_bytes = len(change.state)
        if self._event_bytes > max(MIN_EVENT_BYTES, self._snapshot_bytes):
            try:
                return self._build_snapshot_change(fields)
            except Unpackable as error:  # The events still restore the state.
                log.error("events are not replaced by a snapshot", actor=self._key, error=str(error))
                self._snapshot_bytes = 2 * self._event_bytes
        return change

    def collect_reminder_change(self, events: list[bytes]) -> Change:
        """A change that appends ``events`` and the changed reminders, and leaves the stored fields as they are."""
        reminders = self.reminders
        if reminders is not None and reminders.unsaved:
            events.append(_encode((REMINDERS, {name: reminders.records.get(name) for name in reminders.unsaved})))
            reminders.unsaved.clear()
        first, self._event_count = self._event_count, self._event_count + len(events)
        self._event_bytes += sum(map(len, events))
        return Change(self._key, None, events, first)

    def _build_snapshot_change(self, fields: EncodedFields) -> Change:
        stored_fields = self._field_codec.prepare(fields)
        if self.reminders is not None:
            self.reminders.unsaved.clear()
            if self.reminders.records:
                stored_fields = {**stored_fields, REMINDERS: _encode(self.reminders.records)}
        snapshot = join_snapshot(stored_fields)
        self._expected_fields, self._needs_snapshot, self._events = fields, False, []
        self._event_count, self._event_bytes, self._snapshot_bytes = 0, 0, len(snapshot)
        self._initial_snapshot = None
        return Change(self._key, snapshot)
