"""Passes a stored state through the migrations of an actor's class. The actor's fields are not touched."""

from __future__ import annotations

import inspect
from collections.abc import Callable, Mapping
from contextlib import suppress
from functools import partial
from typing import Any

import msgspec

from actors.codec import Codec
from actors.durable.migrations.hidden_defaults import HiddenDefaults
from actors.durable.migrations.numbered import Step
from actors.durable.migrations.plain_data import list_extra_paths, merge_unknown_data, walk_paths
from actors.durable.snapshot import EncodedFields, Event, Snapshot
from actors.encoding.supplement import split_any, unwrap, wrap
from actors.encoding.typed import TypedCodec
from actors.log import warn_once


class Conversion:
    """A snapshot and the events after it, on their way to the class of ``actor``, whose fields have ``types``."""

    def __init__(
        self, codec: Codec, actor: Any, types: dict[str, TypedCodec], snapshot: Snapshot, events: list[Event]
    ) -> None:
        self._codec = codec
        self._actor = actor
        self._types = types
        self.written = snapshot.select_written()
        """What the next migration receives."""
        self.fields = {name: body for name, body in self.written.items() if name in types} | snapshot.fields
        """What the actor receives."""
        replaced = snapshot.notes.events if snapshot.notes else {}
        self.events = [replaced.get(position, [event]) for position, event in enumerate(events)]
        """The events to apply in place of each stored event."""
        self.has_changed_fields = False
        self.changed_events: set[int] = set()
        self.is_faulty = False
        """Whether storing the result would lose data, or let the next start convert the data again."""

    def run_steps(self, steps: list[Step]) -> None:
        """Call ``migrate``, ``migrate_event`` and then the numbered migrations, and raise their exceptions."""
        actor = self._actor
        has_snapshot, known = bool(self.written), {*self.written, *self.fields, *self._types}
        if has_snapshot and hasattr(actor, "migrate"):
            self._convert_fields("migrate", actor.migrate)
        elif steps[0].number > 1:  # No older class has read a numbered state, so all its defaults are current.
            self.written = self.fields
        if hasattr(actor, "migrate_event"):
            self._convert_events("migrate_event", actor.migrate_event)
        for number, convert_fields, convert_event in steps:
            if has_snapshot and convert_fields is not None:
                self._convert_fields(f"migration {number}", convert_fields.__get__(actor, type(actor)))
            if convert_event is not None:
                self._convert_events(f"migration {number}", convert_event.__get__(actor, type(actor)))
        if undeclared := sorted(self.written.keys() - known):
            raise ValueError(
                f"a migration returns {', '.join(undeclared)}, which the class does not declare; "
                "declare these fields, or delete them in a migration"
            )

    def run_hooks(self) -> None:
        """Call ``migrate`` and ``migrate_event``, and raise their exceptions."""
        if self.written and hasattr(self._actor, "migrate"):
            before = self.written
            if self._convert_fields("migrate", self._actor.migrate):
                self._check_removed_fields(before)
                self._drop_undeclared_data(before)
                self._check_idempotence()
        if hasattr(self._actor, "migrate_event"):
            self._convert_events("migrate_event", self._actor.migrate_event)

    def list_written_paths(self) -> set[str]:
        """The paths of the fields and events that do not come from defaults."""
        events = [(event.name, event.written or event.body) for events in self.events for event in events]
        values = [*self.written.items(), *events]
        return {path for name, body in values for path in walk_paths(self._codec.decode_value(body), name)}

    def adopt_defaults(self, other: Snapshot) -> None:
        """Take the values that ``other``, a migrated form of the same data, has for the fields without written data."""
        written = other.select_written()
        for name, body in other.fields.items():
            if self.written.get(name) in (None, written.get(name)):
                self.fields[name] = body
            elif name in self._types and written.get(name, body) != body:
                self._add_nested_defaults(name, HiddenDefaults(self._codec, written[name], body))

    def _add_nested_defaults(self, name: str, hidden: HiddenDefaults) -> None:
        codec, (plain, supplement) = self._codec, unwrap(self.fields[name])
        complete = codec.encode_value(hidden.restore(hidden.call(lambda _: codec.decode_value(plain))))
        with suppress(ValueError):
            merged = merge_unknown_data(codec, complete, plain, plain)  # Only appends, as the supplement requires.
            body = wrap(merged, self._types[name].update_checksums(merged, supplement))
            if self._fits(name, body):
                self.fields[name] = body

    # Fields

    def _convert_fields(self, hook: str, migrate: Callable[[Any], Any]) -> bool:
        """Returns whether ``migrate`` has changed the fields."""
        hidden = HiddenDefaults(self._codec, _join_fields(self.written), _join_fields(self.fields))
        result = hidden.call(migrate)
        if not isinstance(result, Mapping):
            _refuse_coroutine(hook, result)
            raise ValueError(f"expected {hook} to return the fields as a dict, found {type(result).__qualname__}")
        written = self._encode_values(result)
        if written == self._encode_values(self._decode_values(self.written)):
            return False
        renamed = dict(unwrap(body) for name, body in self.fields.items() if name not in self._types)
        fields = {}
        for name, plain in self._encode_values(hidden.restore(dict(result))).items():
            supplement = unwrap(self.fields[name])[1] if name in self.fields else renamed.get(plain, b"")
            fields[name] = wrap(plain, supplement)
            if name in written and (plain == written[name] or not self._fits(name, fields[name])):
                fields[name] = written[name] = wrap(written[name], supplement)
        self.written, self.fields, self.has_changed_fields = written, fields, True
        return True

    def _fits(self, name: str, body: bytes) -> bool:
        try:
            if name in self._types:
                self._types[name].decode_stored(*unwrap(body))
        except msgspec.MsgspecError:
            return False
        return True

    def _check_removed_fields(self, before: EncodedFields) -> None:
        removed = [name for name in before if name in self._types and name not in self.written]
        if not removed:
            return
        warn_once(
            "migrate removes a field that the class declares, and receives that field again after each change",
            self._actor.__class__,
            hook=f"{type(self._actor).__qualname__}.migrate",
            fields=removed,
            remedy="remove the field from the class and its base classes",
        )
        # A conversion that only overwrites values may be repeating itself, with the default of the removed field.
        self.is_faulty |= self.written.keys() <= before.keys() and not self.written.items() <= before.items()

    def _drop_undeclared_data(self, before: EncodedFields) -> None:
        """Obsolete data must go with the next change, or else it would be migrated again."""
        dropped = [name for name in self.written if name not in self._types]
        self.is_faulty |= any(name not in before for name in dropped)
        self.fields = {name: body for name, body in self.fields.items() if name not in dropped}
        for name, body in self.written.items():
            if name in self._types:
                typed = self._types[name]
                with suppress(msgspec.MsgspecError):  # Setting the field reports the error.
                    self.fields[name] = typed.encode_wrapped(typed.decode_stored(*unwrap(self.fields[name])))
                dropped += list_extra_paths(self._codec, body, self.fields[name], name)
        warn_about_dropped_data(self._actor, "migrate", dropped)

    def _check_idempotence(self) -> None:
        """Find an input for the next start that ``migrate`` leaves unchanged. Warn if there is none."""
        for candidate in (self.written, {name: self.fields[name] for name in self.written if name in self._types}):
            if self.is_up_to_date(candidate):
                self.written = candidate
                return
        self.is_faulty = True
        warn_once(
            "migrate changes or rejects a state that is already migrated",
            self._actor.__class__,
            hook=f"{type(self._actor).__qualname__}.migrate",
            remedy="it runs at every start: return the fields unchanged if they are up to date",
        )

    def is_up_to_date(self, fields: EncodedFields) -> bool:
        """Whether ``migrate`` keeps the value of each of ``fields``."""
        with suppress(Exception):
            result = getattr(self._actor, "migrate", dict)(self._decode_values(fields))
            _refuse_coroutine("migrate", result)
            return self._decode_values(fields).items() <= self._decode_values(self._encode_values(result)).items()
        return False

    def _encode_values(self, values: Mapping[Any, Any]) -> EncodedFields:
        return {str(name): self._codec.encode_value(value) for name, value in values.items()}

    def _decode_values(self, fields: EncodedFields) -> dict[str, Any]:
        return {name: self._codec.decode_value(body) for name, body in fields.items()}

    # Events

    def _convert_events(self, hook: str, migrate: Callable[[str, Any], Any]) -> None:
        for position, events in enumerate(self.events):
            converted = [result for event in events for result in self._convert_event(hook, migrate, event)]
            if converted != events:
                self.events[position] = converted
                self.changed_events.add(position)

    def _convert_event(self, hook: str, migrate: Callable[[str, Any], Any], event: Event) -> list[Event]:
        plain, supplement = split_any(event.body)
        hidden = HiddenDefaults(self._codec, event.written or plain, plain)
        results = hidden.call(partial(migrate, event.name))
        if not isinstance(results, list):
            _refuse_coroutine(hook, results)
            raise ValueError(f"expected {hook} to return a list of (name, data), found {results!r}")
        events = []
        for name, data in results:
            written, complete = map(self._codec.encode_value, (data, hidden.restore(data)))
            if (name, written) == (event.name, event.written or plain):
                events.append(event)
            else:
                events.append(Event(name, wrap(complete, supplement), b"" if written == complete else written))
        return events

    def are_events_up_to_date(self) -> bool:
        """Whether ``migrate_event`` leaves its own results unchanged."""
        with suppress(Exception):
            return all(
                self._convert_event("migrate_event", self._actor.migrate_event, event) == [event]
                for position in self.changed_events
                for event in self.events[position]
            )
        return False


def warn_about_dropped_data(actor: Any, hook: str, paths: list[str]) -> None:
    if paths:
        warn_once(
            "a migration returns data that the class does not declare, which is dropped",
            (type(actor), hook, paths[0].partition(".")[0]),
            hook=f"{type(actor).__qualname__}.{hook}",
            dropped=paths[:10],
            remedy="declare these fields, or delete them in the migration",
        )


def _join_fields(fields: EncodedFields) -> bytes:
    return msgspec.msgpack.encode({name: msgspec.Raw(body) for name, body in fields.items()})


def _refuse_coroutine(hook: str, result: object) -> None:
    if inspect.iscoroutine(result):
        result.close()
        raise ValueError(f"{hook} is not awaited: define it without async")
