"""Passes a stored state through the migrations of an actor's class. The actor's fields are not touched."""

from __future__ import annotations

import inspect
from collections.abc import Callable, Mapping
from contextlib import suppress
from typing import Any

import msgspec

from actors.codec import Codec
from actors.durable.migrations.calls import Entries, Outcome, call_migration
from actors.durable.migrations.hidden_defaults import HiddenDefaults
from actors.durable.migrations.numbered import Step
from actors.durable.migrations.plain_data import (
    is_library_key,
    iter_changes,
    list_extra_paths,
    merge_unknown_data,
    walk_keys,
    walk_paths,
)
from actors.durable.snapshot import EncodedFields, Event, Snapshot
from actors.encoding.records import iter_undeclared_keys
from actors.encoding.relocation import Relocation
from actors.encoding.supplement import split_any, unwrap, wrap
from actors.encoding.typed import TypedCodec
from actors.log import warn_once


class Conversion:
    """A snapshot and the events after it, on their way to the class of ``actor``, whose fields have ``types``.

    The state is kept in two forms. Suppose that an actor has stored ``coins``, a later class has added ``token`` at a
    read, and ``migrate`` now converts the coins to cents and renames the token if there is one::

                  written            fields
        before    {"coins": 6}       {"coins": 6, "token": "a1"}
        after     {"cents": 600}     {"cents": 600, "key": "a1"}

    The call with ``written`` returns the new ``written``. That call has looked for ``token``, so a second call gets
    the token too. Its result only adds ``key``, and becomes the new ``fields``. ``key`` is thus a hidden default.
    """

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
        self.has_renamed_defaults = False
        self._has_converted_defaults = False
        self._shows_defaults = False  # whether the last migration of the fields has got all defaults
        self._known_keys: set[Any] = set()  # at any depth, before the numbered migrations

    def run_steps(self, steps: list[Step]) -> None:
        """Call ``migrate``, ``migrate_event`` and then the numbered migrations, and raise their exceptions."""
        actor = self._actor
        has_snapshot, known = bool(self.written), {*self.written, *self.fields, *self._types}
        self._known_keys = self._list_keys()
        if has_snapshot and hasattr(actor, "migrate"):
            self._convert_fields("migrate", actor.migrate, None)
        if hasattr(actor, "migrate_event"):
            self._convert_events("migrate_event", actor.migrate_event, None)
        self._known_keys |= self._list_keys()
        # No older class has read a numbered state, so all its defaults are current.
        implied = True if steps[0].number > 1 and not (has_snapshot and hasattr(actor, "migrate")) else None
        for number, fields, event in steps:
            hook = f"migration {number}"
            if fields is not None:
                defaults = implied if fields.defaults is None else fields.defaults
                if has_snapshot or (fields.defaults and self.fields):
                    self._convert_fields(hook, fields.method.__get__(actor, type(actor)), defaults)
            if event is not None:
                self._convert_events(hook, event.method.__get__(actor, type(actor)), event.defaults)
        self._drop_misfit_defaults()
        self._refuse_undeclared_names(sorted((self.written.keys() | self.fields.keys()) - known))

    def check_nested_names(self, name: str, typed: TypedCodec, body: bytes) -> None:
        """After ``run_steps``, raise ``ValueError`` if the migrations have added a name that ``typed`` ignores."""
        plain, supplement = split_any(body)
        data = self._codec.decode_value(plain)
        if new_keys := {key for key in walk_keys(data) if not is_library_key(key)} - self._known_keys:
            with suppress(msgspec.MsgspecError):  # Setting the field or applying the event reports the error.
                undeclared = iter_undeclared_keys(typed.decode_stored(plain, supplement), data, name)
                self._refuse_undeclared_names(sorted({path for path, key in undeclared if key in new_keys}))

    def _refuse_undeclared_names(self, paths: list[str]) -> None:
        if paths:
            raise ValueError(
                f"a migration returns {', '.join(paths[:10])}, which the class does not declare; "
                "declare these fields, or delete them in a migration"
            )

    def _list_keys(self) -> set[Any]:
        bodies = [
            *self.fields.values(),
            *self.written.values(),
            *(event.body for all_ in self.events for event in all_),
        ]
        return {*self.fields, *self.written, *walk_keys(list(map(self._codec.decode_value, bodies)))}

    def run_hooks(self) -> None:
        """Call ``migrate`` and ``migrate_event``, and raise their exceptions."""
        if self.written and hasattr(self._actor, "migrate"):
            written, fields = self.written, self.fields
            self._convert_fields("migrate", self._actor.migrate, None)
            if self.has_changed_fields:
                self._drop_misfit_defaults()
                self._check_removed_fields(written, fields)
                if self._decode_values(written) != self._decode_values(self.written):
                    self._drop_undeclared_data(written)
                undeclared = sorted(self.fields.keys() - fields.keys() - self._types.keys())  # converted defaults
                warn_about_dropped_data(self._actor, "migrate", undeclared)
                self.is_faulty |= bool(undeclared)
                self._check_idempotence()
        if hasattr(self._actor, "migrate_event"):
            self._convert_events("migrate_event", self._actor.migrate_event, None)

    def list_paths(self, *, with_defaults: bool = False) -> set[str]:
        """The paths of the fields and events."""
        events = [event for events in self.events for event in events]
        values = [*self.written.items(), *((event.name, event.written or event.body) for event in events)]
        if with_defaults:
            values += [*self.fields.items(), *((event.name, event.body) for event in events)]
        return {path for name, body in values for path in walk_paths(self._codec.decode_value(body), name)}

    def adopt_defaults(self, other: Snapshot) -> None:
        """Take the values that ``other``, a migrated form of the same data, has for the fields without written data."""
        written, decode = other.select_written(), self._codec.decode_value
        for name, body in other.fields.items():
            has_same_data = self.written.get(name) == written.get(name)
            is_converted = name in self.fields and any(iter_changes(decode(self.fields[name]), decode(body)))
            if not is_converted if has_same_data else name not in self.written:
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

    def _convert_fields(self, hook: str, migrate: Callable[[Any], Any], defaults: bool | None) -> None:
        outcome = self._call_with_fields(hook, migrate, defaults, self.written)
        self._report(hook, outcome)
        self._shows_defaults = bool(defaults)
        ((_, result),), ((_, complete),) = outcome.written, outcome.complete
        written = self._encode_values(result)
        is_unchanged = written == self._encode_values(self._decode_values(self.written))
        if is_unchanged and defaults:
            is_unchanged = self._encode_values(complete) == self._encode_values(self._decode_values(self.fields))
        if is_unchanged and not outcome.converts_defaults:
            return
        sources = outcome.hidden.source or {}
        relocation = Relocation(
            self._codec.formats, {name: (data, unwrap(self.fields.get(name, b""))[1]) for name, data in sources.items()}
        )
        fields = {}
        for (name, plain), data in zip(self._encode_values(complete).items(), complete.values(), strict=True):
            typed = self._types.get(name)
            is_needed = typed is None or typed.needs_supplement
            fields[name] = wrap(plain, relocation.build_supplement(name, data, typed) if is_needed else b"")
            if written.get(name) == plain:
                written[name] = fields[name]
        self.written, self.fields, self.has_changed_fields = written, fields, True
        self._has_converted_defaults |= outcome.converts_defaults

    def _call_with_fields(
        self, hook: str, migrate: Callable[[Any], Any], defaults: bool | None, written: EncodedFields
    ) -> Outcome:
        def convert(saved: Any) -> Entries:
            result = migrate(saved)
            if not isinstance(result, Mapping):
                _refuse_coroutine(hook, result)
                raise ValueError(f"expected {hook} to return the fields as a dict, found {type(result).__qualname__}")
            return [["", result if isinstance(result, dict) else dict(result)]]

        bodies = _join_fields(written), _join_fields(self.fields)
        has_supplement = any(unwrap(body)[1] for body in self.fields.values())
        hidden = HiddenDefaults(self._codec, *bodies, follows_moves=has_supplement)
        return call_migration(convert, hidden, defaults)

    def _report(self, hook: str, outcome: Outcome) -> None:
        self.has_renamed_defaults |= outcome.renames_defaults
        if outcome.ignored:
            warn_once(
                "a migration looks for a field that still has its default, and has run without that field",
                (type(self._actor), hook, outcome.ignored),
                hook=f"{type(self._actor).__qualname__}.{hook}",
                fields=list(outcome.ignored[:10]),
                remedy="use @migration(n, defaults=True) to get every value that the actor had, "
                "or defaults=False to fill a field that was deployed empty",
            )

    def _drop_misfit_defaults(self) -> None:
        """A hidden default of another class must not keep the actor from starting."""
        for name, body in self.written.items() if self.has_changed_fields and not self._shows_defaults else ():
            if body != self.fields[name] and not self._fits(name, self.fields[name]):
                self.fields[name] = self.written[name] = wrap(unwrap(body)[0], unwrap(self.fields[name])[1])

    def _fits(self, name: str, body: bytes) -> bool:
        try:
            if name in self._types:
                self._types[name].decode_stored(*unwrap(body))
        except msgspec.MsgspecError:
            return False
        return True

    def _check_removed_fields(self, before: EncodedFields, with_defaults: EncodedFields) -> None:
        removed = [name for name in before if name in self._types and name not in self.written]
        removed += sorted(self._types.keys() & with_defaults.keys() - before.keys() - self.fields.keys())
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
            if self._keeps_defaults(candidate) if self._has_converted_defaults else self.is_up_to_date(candidate):
                self.written = candidate
                return
        self.is_faulty = True
        warn_once(
            "migrate changes or rejects a state that is already migrated",
            self._actor.__class__,
            hook=f"{type(self._actor).__qualname__}.migrate",
            remedy="it runs at every start: return the fields unchanged if they are up to date",
        )

    def _keeps_defaults(self, written: EncodedFields) -> bool:
        """Whether ``migrate`` would leave the converted defaults as they are."""
        with suppress(Exception):
            ((_, result),) = self._call_with_fields("migrate", self._actor.migrate, None, written).complete
            return self._decode_values(self.fields).items() <= self._decode_values(self._encode_values(result)).items()
        return False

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

    def _convert_events(self, hook: str, migrate: Callable[[str, Any], Any], defaults: bool | None) -> None:
        for position, events in enumerate(self.events):
            converted = [result for event in events for result in self._convert_event(hook, migrate, defaults, event)]
            if converted != events:
                self.events[position] = converted
                self.changed_events.add(position)

    def _convert_event(
        self, hook: str, migrate: Callable[[str, Any], Any], defaults: bool | None, event: Event
    ) -> list[Event]:
        def convert(data: Any) -> Entries:
            results = migrate(event.name, data)
            if not isinstance(results, list):
                _refuse_coroutine(hook, results)
                raise ValueError(f"expected {hook} to return a list of (name, data), found {results!r}")
            return [[name, data] for name, data in results]

        plain, supplement = split_any(event.body)
        hidden = HiddenDefaults(self._codec, event.written or plain, plain, follows_moves=bool(supplement))
        outcome = call_migration(convert, hidden, defaults)
        self._report(hook, outcome)
        events = []
        for (name, result), (_, data) in zip(outcome.written, outcome.complete, strict=True):
            written, complete = map(self._codec.encode_value, (result, data))
            keeps_defaults = complete == plain or not (defaults or outcome.converts_defaults)
            if (name, written) == (event.name, event.written or plain) and keeps_defaults:
                events.append(event)
            else:
                relocation = Relocation(self._codec.formats, {"": (outcome.hidden.source, supplement)})
                body = wrap(complete, relocation.build_supplement("", data, None))
                events.append(Event(name, body, b"" if written == complete else written))
        return events

    def are_events_up_to_date(self) -> bool:
        """Whether ``migrate_event`` leaves its own results unchanged."""
        with suppress(Exception):
            return all(
                self._convert_event("migrate_event", self._actor.migrate_event, None, event) == [event]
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
