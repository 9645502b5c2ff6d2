"""Sets the fields of an instance from a stored state, and decides what the start has to store.

A start stores the values that another start might not reproduce: defaults, and the results of migrations. Its notes
keep the data as the actor wrote it, so that an instance that only reads takes nothing away from another class.
"""

from __future__ import annotations

from contextlib import suppress
from typing import Any

import msgspec

from actors.codec import Codec
from actors.durable.field_codec import FieldCodec, decode_named, keep_unknown_data
from actors.durable.fields import DurableFields
from actors.durable.migrations.conversion import Conversion, warn_about_dropped_data
from actors.durable.migrations.plain_data import list_extra_paths, walk_paths
from actors.durable.snapshot import (
    EncodedFields,
    Event,
    Notes,
    Snapshot,
    decode_snapshot,
    encode_snapshot,
    list_differences,
)
from actors.encoding.supplement import split_any, unwrap
from actors.encoding.typed import TypedCodec
from actors.errors import Unpackable
from actors.log import warn_once


class Loaded(msgspec.Struct):
    """The snapshots that a start has left to store."""

    before_reply: Snapshot | None = None
    with_first_event: Snapshot | None = None
    includes_events: bool = False
    """Whether ``before_reply`` replaces the stored events. Otherwise they apply on top of it."""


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

    def load(self, key: str, stored: Snapshot) -> Loaded:
        """Raises any exception of decoding, migration and ``apply``."""
        if stored.number != self._declared.number:
            return self._load_with_steps(stored)
        state, is_migrated = self._choose_state(stored)
        if self._events and (state.has_changed_fields or not stored.fields):
            self._warn_about_unmigrated_events(key)
        has_new_values = self._field_codec.restore(state.fields, state.written) or is_migrated
        fields = self._encode_if_storable() if has_new_values or self._events or stored.notes else None
        written_after_change = self._field_codec.hide_undeclared_defaults()
        has_new_values |= self._replay_events(state)
        if fields is None or state.is_faulty:
            return Loaded()
        if not stored.fields and state.is_up_to_date(fields):  # Versions up to 0.4.0 stored no initial state.
            state.written = fields
        if state.changed_events and (self._declared.events is None or not state.are_events_up_to_date()):
            return self._include_events(state, fields)
        notes = self._build_notes(stored, state, fields)
        if (
            is_migrated
            and not notes.original
            and (state.has_renamed_defaults or self._has_renamed_paths(stored, state))
        ):
            notes.original = encode_snapshot(Snapshot(stored.fields, stored.notes))
        written_after_change |= {name: b"" for name in notes.removed if notes.written.get(name) == b""}
        after_event = msgspec.structs.replace(notes, written=written_after_change, original=b"")
        is_stored = (fields, notes) == (stored.fields, stored.notes or Notes())
        return Loaded(
            Snapshot(fields, notes, stored.number) if has_new_values and not is_stored else None,
            Snapshot(fields, after_event, stored.number) if self._declared.events and after_event != notes else None,
        )

    def _load_with_steps(self, stored: Snapshot) -> Loaded:
        steps = [step for step in self._declared.steps if step.number > stored.number]
        if not steps or steps[0].number > stored.number + 1:
            missing = stored.number + 1 if steps else stored.number
            raise ValueError(f"the state has the number {stored.number}, and the class lacks migration {missing}")
        state = Conversion(self._codec, self._actor, self._field_codec.types, stored, self._events)
        state.run_steps(steps)
        for name, typed, body in self._list_values(state):
            state.check_nested_names(name, typed, body)
        self._field_codec.restore(state.fields, state.written)
        fields = self._encode_if_storable()
        self._replay_events(state)
        return self._include_events(state, fields)

    def _build_notes(self, stored: Snapshot, state: Conversion, fields: EncodedFields) -> Notes:
        earlier = stored.notes or Notes()
        return Notes(
            list_differences(state.written, fields),
            {position: events for position, events in enumerate(state.events) if events != [self._events[position]]},
            earlier.original,
            sorted({*earlier.removed, *stored.select_written()} - state.written.keys()),
        )

    def _encode_if_storable(self) -> EncodedFields | None:
        with suppress(Unpackable):  # ``start`` may still replace the value, and ``check_fields`` reports it otherwise.
            return dict(self._field_codec.prepare(self._field_codec.encode()))
        return None

    def _include_events(self, state: Conversion, before: EncodedFields | None) -> Loaded:
        """Store the fields as the events have left them. ``before`` has the fields before the first event."""
        fields = self._encode_if_storable()
        if fields is None or before is None:
            return Loaded(includes_events=True)
        written = list_differences(state.written, before)
        unchanged = {name: body for name, body in written.items() if name in fields and fields[name] == before[name]}
        return Loaded(Snapshot(fields, Notes(unchanged), self._declared.number), includes_events=True)

    def _warn_about_unmigrated_events(self, key: str) -> None:
        if hasattr(self._actor, "migrate") and not hasattr(self._actor, "migrate_event"):
            warn_once(
                "migrate converts only the snapshot, and the events after it are applied unchanged",
                self._actor.__class__,
                actor=key,
                remedy=f"add a matching {type(self._actor).__qualname__}.migrate_event",
            )

    # The state before a renaming

    def _choose_state(self, stored: Snapshot) -> tuple[Conversion, bool]:
        """The converted state, and whether a migration has changed ``stored``.

        A class gets the original if it cannot read the migrated state, or if the original has more of its fields.
        """
        if stored.notes is None or not stored.notes.original:
            state = self._convert(stored)
        else:
            try:
                state = self._convert(stored)
                supplied, defaults = self._classify_paths(state)
            except Exception:
                if (original := self._convert_original(stored, None)) is None:
                    raise
                return original, False
            if defaults and (original := self._convert_original(stored, supplied)) is not None:
                return original, False
        return state, state.has_changed_fields or bool(state.changed_events)

    def _convert(self, snapshot: Snapshot) -> Conversion:
        state = Conversion(self._codec, self._actor, self._field_codec.types, snapshot, self._events)
        state.run_hooks()
        return state

    def _convert_original(self, stored: Snapshot, supplied: set[str] | None) -> Conversion | None:
        """None unless the original has more than the ``supplied`` paths of the migrated state, if that is readable."""
        assert stored.notes is not None
        original, written = decode_snapshot(stored.notes.original), stored.select_written()
        try:
            state = self._convert(original)
            state.adopt_defaults(stored)
            found, defaults = self._classify_paths(state)
        except Exception:
            return None
        if supplied is None:  # A field that only the migrated state has must not fall back to an older value.
            return None if (written.keys() - state.written.keys()) & self._field_codec.types.keys() else state
        if found == supplied:  # The class may declare a default that the migration has renamed.
            before, after = (Conversion(self._codec, None, {}, form, self._events) for form in (original, stored))
            renamed = before.list_paths(with_defaults=True) - before.list_paths() - after.list_paths(with_defaults=True)
            return state if renamed & defaults else None
        return state if found > supplied else None

    def _classify_paths(self, state: Conversion) -> tuple[set[str], set[str]]:
        """The paths of the class that ``state`` has written data for, and the other paths. Raises for a misfit."""
        declared = set(self._field_codec.types)
        for name, typed, body in self._list_values(state):
            known = typed.encode_wrapped(decode_named(name, typed, split_any(body)))
            declared.update(walk_paths(self._codec.decode_value(known), name))
        written = state.list_paths()
        return declared & written, declared - written

    def _list_values(self, state: Conversion) -> list[tuple[str, TypedCodec, bytes]]:
        """The name, codec and body of each declared field and of each event."""
        types = self._field_codec.types
        values = [(name, types[name], body) for name, body in state.fields.items() if name in types]
        for events in state.events:
            values += [(event.name, self._require_event_type(event), event.body) for event in events]
        return values

    def _has_renamed_paths(self, stored: Snapshot, state: Conversion) -> bool:
        """Whether data has moved to a new path or into another field. Data that is only deleted is not kept."""
        written = stored.select_written()
        if written.keys() - state.written.keys() and not state.written.items() <= written.items():
            return True
        before = Conversion(self._codec, self._actor, {}, stored, self._events).list_paths()
        after = state.list_paths()
        return bool(before - after and after - before)

    # Events

    def _replay_events(self, state: Conversion) -> bool:
        """Apply the events, and add the defaults of their classes to ``state``. Returns whether there were any."""
        has_defaults = False
        for position, events in enumerate(state.events):
            completed = [self._replay_event(event, is_migrated=position in state.changed_events) for event in events]
            has_defaults |= completed != events
            state.events[position] = completed
        return has_defaults

    def _replay_event(self, event: Event, *, is_migrated: bool) -> Event:
        typed, (plain, supplement) = self._require_event_type(event), split_any(event.body)
        try:
            value = decode_named(event.name, typed, (plain, supplement))
        except ValueError:
            if event.written:  # The defaults are those of another class.
                return self._replay_event(Event(event.name, event.written), is_migrated=is_migrated)
            raise
        known = typed.encode_wrapped(value)
        if is_migrated:
            dropped = list_extra_paths(self._codec, event.written or plain, known, event.name)
            warn_about_dropped_data(self._actor, "migrate_event", dropped)
        if list_extra_paths(self._codec, unwrap(known)[0], plain, event.name):
            body = keep_unknown_data(self._codec, typed, value, (plain, known, known))
            event = Event(event.name, body, event.written or plain)
        self._actor.apply(value)
        return event

    def _require_event_type(self, event: Event) -> TypedCodec:
        types = self._declared.events or {}
        if event.name not in types:
            raise ValueError(f"expected an event among {', '.join(types) or 'none'}, found {event.name}")
        return self._codec.get_typed_codec(types[event.name])
