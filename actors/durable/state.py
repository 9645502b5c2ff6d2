"""The stored state of one instance: its fields, events and reminders, and the changes that bring the store up to date.

The store holds a snapshot and the events after it. Besides the application's events there are some of the library, so
that an actor with many reminders or entries need not rewrite all of them for each message.
"""

import inspect
from collections.abc import Callable, Collection
from contextlib import suppress
from typing import Any

import msgspec

from actors._core.cell import Cell
from actors.durable.field_codec import FieldCodec
from actors.durable.fields import DurableFields, event_name
from actors.durable.initial import set_defaults
from actors.durable.migrations.loading import Loaded, Loader
from actors.durable.read_back import check_read_back
from actors.durable.reminders import ReminderRecord, Reminders
from actors.durable.snapshot import REMINDERS, EncodedFields, Event, Notes, Snapshot, decode_snapshot, encode_snapshot
from actors.durable.storage import require_storage
from actors.durable.store import Change, Stored
from actors.encoding.declared import describe_redefinition
from actors.encoding.supplement import split_any
from actors.errors import StateUnreadable, Unpackable
from actors.log import log, warn_once

MIN_EVENT_BYTES = 64 << 10
"""Events are replaced by a snapshot when they take more than the last snapshot, but not before this size.

Recovery thus reads at most as many events as state, and all snapshots together write no more than the events.
"""
INLINE_REMINDER_BYTES = 4 << 10
"""While its reminders take no more than this, an actor without events writes a snapshot for each change."""
MAX_CHECKED_EVENTS = 16
"""A message that records more events is stored as a snapshot, which is cheaper than checking the fields each time."""
CHANGE_MARGIN_BYTES = 64 << 10
"""The room that notes leave in a change for its reminders and replies."""
FIELDS = "//fields"
"""The event that replaces the fields of the snapshot. All events of the application apply on top, also earlier ones."""
CHANGES = "//changes"
"""The event with the changed entries and fields of an actor that has a ``LargeDict``."""
REPLIES, SNAPSHOT = "//replies", "//snapshot"
"""The events of the module ``replies``, which removes them before this module reads the state."""
REPLY_EVENT_PREFIXES = tuple(b"\x92" + msgspec.msgpack.encode(name) for name in (REPLIES, SNAPSHOT))

_decode_event = msgspec.msgpack.Decoder(tuple[str, msgspec.Raw]).decode
_decode_reminders = msgspec.msgpack.Decoder(dict[str, ReminderRecord | None]).decode
_encode = msgspec.msgpack.encode


class Contents(msgspec.Struct):
    """A stored state, whose events are sorted by their kinds."""

    snapshot: Snapshot
    reminders: dict[str, ReminderRecord | None]
    events: list[Event]
    """Of the application."""
    changes: list[msgspec.Raw]
    """The bodies of the events ``//changes`` that apply to ``snapshot``."""
    is_new: bool
    snapshot_bytes: int
    event_count: int
    event_bytes: int


def read_contents(stored: Stored) -> Contents:
    """Raises ``msgspec.MsgspecError``."""
    snapshot = Snapshot() if stored.state is None else decode_snapshot(stored.state)
    reminders = _decode_reminders(snapshot.reminders) if snapshot.reminders else {}
    events: list[Event] = []
    changes: list[msgspec.Raw] = []
    for name, raw in map(_decode_event, stored.events):
        if name == CHANGES:
            changes.append(raw)
        elif name == REMINDERS:
            reminders |= _decode_reminders(raw)
        elif name == FIELDS:
            snapshot, changes = decode_snapshot(bytes(raw)), []
        else:
            events.append(Event(name, bytes(raw)))
    is_new = stored.state is None and not stored.events
    sizes = len(stored.state or b""), len(stored.events), sum(map(len, stored.events))
    return Contents(snapshot, reminders, events, changes, is_new, *sizes)


class ActorState:
    """The state of ``actor``, which is stored under ``key``."""

    def __init__(
        self, cell: Cell, key: str, actor: Any, fields: DurableFields, create_reminders: Callable[[], Reminders]
    ) -> None:
        self._codec = cell.system.codec
        self._journal = require_storage(cell.system).journal
        self._max_change_bytes = self._journal.max_change_bytes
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
        self._generated_fields: list[str] = []  # of a new actor: those whose initial value may not be constant
        self._has_stored_events = False  # of the application
        self._unknown_paths: Collection[str] = ()  # the stored data that the class lacks, if it has events
        self._loaded = Loaded()
        self._initial_snapshot: bytes | None = None  # of a new actor with events, until it is stored with the first

    def require_reminders(self) -> Reminders:
        """The actor's reminders. Most actors have none, so the object is created on first use."""
        if self.reminders is None:
            self.reminders = self._create_reminders()
        return self.reminders

    # Loading

    async def restore(self, stored: Stored) -> None:
        """Set the fields and reminders from ``stored``. Raises any exception of decoding, migration and ``apply``."""
        contents = read_contents(stored)
        self._load_fields(contents)
        self._finish_restore(contents)

    def _load_fields(self, contents: Contents) -> None:
        if contents.changes:
            from actors.durable.large.changes import apply_changes  # needed only here

            apply_changes(contents.snapshot, contents.changes)
        if contents.is_new:
            self._prepare_new_state()
        else:
            loader = Loader(self._codec, self._actor, self._fields, self._field_codec, contents.events)
            self._loaded, self._has_stored_events = loader.load(contents.snapshot), bool(contents.events)
            self._generated_fields, self._unknown_paths = [], loader.unknown_paths or ()
        self._expected_fields = self._field_codec.encode() if contents.events else self._field_codec.encode_restored()
        self._field_codec.trust_values(self._field_codec.types)

    def _finish_restore(self, contents: Contents) -> None:
        self._event_count, self._event_bytes = contents.event_count, contents.event_bytes
        self._snapshot_bytes = contents.snapshot_bytes
        if reminders := {name: record for name, record in contents.reminders.items() if record}:
            self.require_reminders().restore(reminders)

    def set_defaults(self) -> None:
        """Give each field that the constructor has not set its default. Raises ``TypeError``."""
        self._generated_fields = set_defaults(self._actor, self._fields.types, self._key.rpartition("/")[2])

    def _prepare_new_state(self) -> None:
        if self._fields.number:  # The first change is a snapshot, because events have no number.
            self._loaded.includes_events = True
        with suppress(Unpackable):  # ``start`` may still replace the value, and ``check_fields`` reports it otherwise.
            if self._generated_fields:
                self._loaded = Loaded(self._build_snapshot(self._field_codec.encode()), includes_events=True)
            elif self._fields.events is not None:
                self._initial_snapshot = encode_snapshot(self._build_snapshot(self._field_codec.encode()))

    def check_fields(self) -> None:
        """Raise ``Unpackable`` if the fields could not be stored. Fields that stored events have built are exempt."""
        if self._fields.events is None or not self._event_count:
            self._field_codec.prepare(self._encode_after_start())

    def _encode_after_start(self) -> EncodedFields:
        return self._field_codec.encode() if self._actor._overrides_hook("start") else self._expected_fields

    def close(self) -> None:
        """Called when the instance has ended, and nothing is saved any more."""

    # Saving

    async def prepare_save(self) -> None:
        """Do the slow part of the next ``collect_change`` without holding the event loop."""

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
        self._apply_event(event, _encode((name, msgspec.Raw(body))))

    def _apply_event(self, event: Any, stored: bytes) -> None:
        if not self._needs_snapshot:
            prefers_snapshot = len(self._events) >= MAX_CHECKED_EVENTS and not self._unknown_paths
            self._needs_snapshot = prefers_snapshot or self._have_fields_changed()
        self._actor.apply(event)
        self._events.append(stored)
        if not self._needs_snapshot:
            self._expected_fields = self._field_codec.encode()

    def _have_fields_changed(self) -> bool:
        return self._field_codec.encode() != self._expected_fields

    def has_unsaved_changes(self) -> bool:
        """Whether ``collect_change`` would return a change, or raise."""
        try:
            return bool(self._events or (self.reminders and self.reminders.unsaved) or self._have_fields_changed())
        except Unpackable, StateUnreadable:
            return True

    def collect_change(self) -> Change | None:
        """The change since the last call, if any. Raises ``Unpackable`` if the fields would not be read back."""
        fields, reminders = self._field_codec.encode(), self.reminders
        fields_changed = self._needs_snapshot or fields != self._expected_fields
        if not fields_changed:
            self._field_codec.check_classes(fields, only_assigned=not self._events)
        else:
            self._field_codec.check_classes(self._field_codec.select_unchanged(fields), only_assigned=True)
        if not fields_changed and not self._events and not (reminders and reminders.unsaved):
            snapshot = self._loaded.before_reply
            return None if snapshot is None else self._collect_start_change(snapshot)
        if self._fields.events is not None:
            writes_snapshot = fields_changed
        else:
            writes_snapshot = reminders is None or reminders.size <= INLINE_REMINDER_BYTES
        if writes_snapshot or self._loaded.includes_events:
            return self._build_snapshot_change(fields)
        snapshot = self._loaded.before_reply
        if fields_changed:
            snapshot, self._expected_fields = self._build_snapshot(fields), fields
        elif self._events and self._loaded.with_first_event is not None:
            snapshot, self._loaded.with_first_event = self._loaded.with_first_event, None
        change = self._append_events(snapshot)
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

    def collect_snapshot(self) -> Change:
        """A change that replaces all stored events. Raises ``Unpackable``."""
        return self._build_snapshot_change(self._field_codec.encode())

    def measure_events(self) -> tuple[int, int]:
        """The number and size of the events after the snapshot."""
        return self._event_count, self._event_bytes

    def _collect_start_change(self, snapshot: Snapshot) -> Change:
        """Store what the start has added to a state that the actor has not changed."""
        if self._generated_fields:
            warn_once(
                "a read stores a new actor, because its initial values may differ at the next start",
                self._actor.__class__,
                actor=self._key,
                fields=[f"{type(self._actor).__qualname__}.{name}" for name in self._generated_fields],
                remedy="write a constant as the field's default in the class body; give a generated value the default "
                "None, and set it with the first change, or in start",
            )
        if self._has_stored_events and not self._loaded.includes_events:
            return self._append_events(snapshot)
        self._loaded = Loaded(with_first_event=self._loaded.with_first_event)
        return self._replace_state(snapshot)

    def _append_events(self, snapshot: Snapshot | None) -> Change:
        """A change that appends the recorded events, and replaces the fields below all events with ``snapshot``."""
        events, self._events = self._events, []
        self._has_stored_events |= bool(events)
        if snapshot is None:
            return self.collect_reminder_change(events)
        self._loaded.before_reply = None
        room = self._max_change_bytes - sum(map(len, events)) - CHANGE_MARGIN_BYTES
        return self.collect_reminder_change([_encode((FIELDS, msgspec.Raw(encode_snapshot(snapshot, room)))), *events])

    def collect_reminder_change(self, events: list[bytes]) -> Change:
        """A change that appends ``events`` and the changed reminders, and leaves the stored fields as they are."""
        reminders = self.reminders
        if reminders is not None and reminders.unsaved:
            events.append(_encode((REMINDERS, {name: reminders.records.get(name) for name in reminders.unsaved})))
            reminders.unsaved.clear()
        first, self._event_count = self._event_count, self._event_count + len(events)
        self._event_bytes += sum(map(len, events))
        return Change(self._key, None, events, first)

    def _build_snapshot(self, fields: EncodedFields) -> Snapshot:
        stored_fields = self._field_codec.prepare(fields)
        written = self._field_codec.hide_undeclared_defaults()
        return Snapshot(stored_fields, Notes(written) if written else None, self._fields.number)

    def _check_snapshot_loses_nothing(self) -> None:
        """This class cannot tell whether it has removed the unknown data, or a newer class has added that data."""
        if self._unknown_paths and self._has_stored_events:
            names = ", ".join(sorted(self._unknown_paths))
            cause = f"the class lacks the stored {names}, so a snapshot would lose what the events have added there"
            remedy = "delete that data in a migration, or keep the events and change fields only with record"
            raise Unpackable(type(self._actor).__qualname__, "", f"{cause}: {remedy}")

    def _build_snapshot_change(self, fields: EncodedFields) -> Change:
        self._check_snapshot_loses_nothing()
        change = self._replace_state(self._build_snapshot(fields))
        self._expected_fields, self._needs_snapshot, self._events = fields, False, []
        self._initial_snapshot, self._loaded = None, Loaded()
        return change

    def _replace_state(self, snapshot: Snapshot) -> Change:
        if self.reminders is not None:
            self.reminders.unsaved.clear()
            snapshot.reminders = _encode(self.reminders.records) if self.reminders.records else b""
        state = self._encode_snapshot(snapshot)
        self._event_count, self._event_bytes, self._snapshot_bytes = 0, 0, len(state)
        self._has_stored_events = False
        return Change(self._key, state)

    def _encode_snapshot(self, snapshot: Snapshot) -> bytes:
        return encode_snapshot(snapshot, self._max_change_bytes - CHANGE_MARGIN_BYTES)
