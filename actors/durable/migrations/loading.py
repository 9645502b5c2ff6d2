"""Sets the fields of an instance from a stored state, and decides what the start has to store.

A start stores the values that another start might not reproduce: defaults, and the results of migrations. Its notes
keep the data as the actor wrote it, so that an instance that only reads takes nothing away from another class.
"""

from collections.abc import Callable
from contextlib import suppress
from typing import Any

import msgspec

from actors.codec import Codec
from actors.durable.exact_entries import WouldLoseData
from actors.durable.field_codec import FieldCodec, decode_named, keep_unknown_data, list_unknown_paths
from actors.durable.fields import DurableFields
from actors.durable.migrations.conversion import Conversion
from actors.durable.migrations.plain_data import list_extra_paths
from actors.durable.snapshot import EncodedFields, Event, Notes, Snapshot, decode_snapshot, list_differences
from actors.encoding.supplement import split_any, unwrap
from actors.encoding.typed import TypedCodec
from actors.errors import Unpackable

MAX_UNKNOWN_PATHS = 10
"""A path has the keys of dictionaries, so there may be one for each entry."""


class Loaded(msgspec.Struct):
    """The snapshots that a start has left to store."""

    before_reply: Snapshot | None = None
    with_first_event: Snapshot | None = None
    includes_events: bool = False
    """Whether ``before_reply`` replaces the stored events. Otherwise they apply on top of it."""
    is_incomplete: bool = False
    """Whether the start has added values that cannot be stored before ``start`` has run."""


class Loader:
    """Loads a snapshot and the ``events`` after it into ``actor``."""

    def __init__(
        self, codec: Codec, actor: Any, declared: DurableFields, field_codec: FieldCodec, events: list[Event]
    ) -> None:
        self._codec = codec
        self._actor = actor
        self._declared = declared
        self._field_codec = field_codec
        self._events = events
        self.unknown_paths: set[str] = set()
        """Where another class has written data that this class lacks. Known only if the store can get events."""

    def load(self, stored: Snapshot) -> Loaded:
        """Raises any exception of decoding, migration and ``apply``."""
        if stored.number != self._declared.number:
            return self._load_with_steps(stored)
        state, earlier = self._read(stored), stored.notes or Notes()
        if earlier.original:
            from actors.durable.migrations.kept_original import choose_form  # needed only here

            original = self._read(decode_snapshot(earlier.original))
            state = choose_form(self._codec, set(self._field_codec.types), state, original)
        has_new_values = self._field_codec.restore(state.fields, state.written)
        if self._events or (self._declared.events is not None and not self._declared.large):
            self._find_unknown_fields(state.written)
        fields = (
            self._prepare(self._field_codec.encode_restored) if has_new_values or self._events or stored.notes else None
        )
        written_after_change = self._field_codec.hide_undeclared_defaults()
        has_new_values |= self._replay_events(state)
        if fields is None:
            return Loaded(is_incomplete=has_new_values)
        written = state.written if stored.fields else fields  # Versions up to 0.4.0 stored no initial state.
        replaced = {place: events for place, events in enumerate(state.events) if events != [self._events[place]]}
        notes = Notes(list_differences(written, fields), replaced, earlier.original, earlier.removed)
        after_event = Notes(written_after_change, replaced)
        is_stored = (fields, notes) == (stored.fields, earlier)
        return Loaded(
            Snapshot(fields, notes, stored.number) if has_new_values and not is_stored else None,
            Snapshot(fields, after_event, stored.number) if self._declared.events and after_event != notes else None,
        )

    def _read(self, snapshot: Snapshot) -> Conversion:
        return Conversion(self._codec, self._field_codec.types, self._declared.events or {}, snapshot, self._events)

    def _load_with_steps(self, stored: Snapshot) -> Loaded:
        steps = [step for step in self._declared.steps if step.number > stored.number]
        if not steps or steps[0].number > stored.number + 1:
            missing = stored.number + 1 if steps else stored.number
            raise ValueError(f"the state has the number {stored.number}, and the class lacks migration {missing}")
        state = self._read(stored)
        for name in set(stored.notes.removed if stored.notes else ()) - state.written.keys():
            state.fields.pop(name, None)
        state.run_steps(self._actor, steps)
        self._field_codec.restore(state.fields, state.written)
        fields = self._prepare(self._field_codec.encode_restored)
        self._replay_events(state)
        self.unknown_paths.clear()  # The migrations have taken from the events what is needed.
        return self._include_events(state, fields)

    def _prepare(self, encode: Callable[[], EncodedFields]) -> EncodedFields | None:
        with suppress(Unpackable):  # ``start`` may still replace the value, and ``check_fields`` reports it otherwise.
            return dict(self._field_codec.prepare(encode()))
        return None

    def _include_events(self, state: Conversion, before: EncodedFields | None) -> Loaded:
        """Store the fields as the events have left them. ``before`` has the fields before the first event."""
        fields = self._prepare(self._field_codec.encode) if self._events else before
        if fields is None or before is None:
            return Loaded(includes_events=True)
        written = list_differences(state.written, before)
        unchanged = {name: body for name, body in written.items() if name in fields and fields[name] == before[name]}
        return Loaded(Snapshot(fields, Notes(unchanged), self._declared.number), includes_events=True)

    # Events

    def _find_unknown_fields(self, written: EncodedFields) -> None:
        self.unknown_paths.update(written.keys() - self._declared.types.keys())
        for name in written.keys() & self._field_codec.types.keys():
            if written[name] != (known := self._field_codec.get_versions(name)[1]):
                self._find_unknown_parts(name, getattr(self._actor, name), written[name], known)

    def _find_unknown_parts(self, name: str, value: Any, stored: bytes, known: bytes) -> None:
        if (room := MAX_UNKNOWN_PATHS - len(self.unknown_paths)) > 0:
            self.unknown_paths.update(list_unknown_paths(self._codec, name, value, stored, known)[:room])

    def _replay_events(self, state: Conversion) -> bool:
        """Apply the events, and add the defaults of their classes to ``state``. Returns whether there were any."""
        has_defaults = False
        for position, events in enumerate(state.events):
            completed = [self._replay_event(state.require_event_type(event), event) for event in events]
            has_defaults |= completed != events
            state.events[position] = completed
        return has_defaults

    def _replay_event(self, typed: TypedCodec, event: Event) -> Event:
        plain, supplement = split_any(event.body)
        try:
            value = decode_named(event.name, typed, (plain, supplement))
        except ValueError:
            if event.written:  # The defaults are those of another class.
                return self._replay_event(typed, Event(event.name, event.written))
            raise
        known = typed.encode_wrapped(value)
        if unwrap(known) != (plain, supplement):
            self._find_unknown_parts(event.name, value, event.written or event.body, known)
        if list_extra_paths(self._codec, unwrap(known)[0], plain, event.name):
            with suppress(WouldLoseData):  # The event then stays as it is.
                body = keep_unknown_data(self._codec, typed, value, event.body, known)
                event = Event(event.name, body, event.written or plain)
        self._actor.apply(value)
        return event
