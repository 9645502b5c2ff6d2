"""Passes a stored state through the migrations of an actor's class. The actor's fields are not touched."""

from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from typing import Any

import msgspec

from actors.codec import Codec
from actors.durable.field_codec import decode_named, keep_unknown_data
from actors.durable.migrations.hidden_defaults import HiddenDefaults
from actors.durable.migrations.numbered import Step
from actors.durable.migrations.plain_data import is_library_key, list_extra_paths, walk_keys
from actors.durable.snapshot import EncodedFields, Event, Snapshot
from actors.encoding.records import iter_undeclared_keys
from actors.encoding.relocation import Relocation
from actors.encoding.supplement import split_any, unwrap, wrap
from actors.encoding.typed import TypedCodec
from actors.encoding.unlisted import UnlistedValues


class Conversion:
    """A snapshot and the events after it, on their way to a class whose fields and events have the given types."""

    def __init__(
        self,
        codec: Codec,
        types: dict[str, TypedCodec],
        event_types: dict[str, type],
        stored: Snapshot,
        events: list[Event],
    ) -> None:
        self._codec = codec
        self._types = types
        self._event_types = event_types
        self.written = stored.select_written()
        """The fields without the hidden defaults."""
        self.fields = {name: body for name, body in self.written.items() if name in types} | stored.fields
        """What the actor receives."""
        replaced = stored.notes.events if stored.notes else {}
        self.events = [replaced.get(position, [event]) for position, event in enumerate(events)]
        """The events to apply in place of each stored event."""
        self._unlisted = UnlistedValues(codec.formats)

    def require_event_type(self, event: Event) -> TypedCodec:
        if event.name not in self._event_types:
            raise ValueError(f"expected an event among {', '.join(self._event_types) or 'none'}, found {event.name}")
        return self._codec.get_typed_codec(self._event_types[event.name])

    def iter_values(self) -> Iterator[tuple[str, TypedCodec, bytes]]:
        """The name, codec and body of each declared field and of each event."""
        yield from ((name, self._types[name], body) for name, body in self.fields.items() if name in self._types)
        for events in self.events:
            yield from ((event.name, self.require_event_type(event), event.body) for event in events)

    def run_steps(self, actor: Any, steps: list[Step]) -> None:
        """Call the migrations, and raise their exceptions. Raises ``ValueError`` if their result would lose data."""
        stored_fields, stored_written = self.fields, self.written
        self._reveal_unlisted_values()
        revealed, known_keys = (self.fields, self.written), self._list_keys()
        for number, fields, event in steps:
            if fields is not None and (stored_written or (fields.defaults and self.fields)):
                self._convert_fields(number, fields.method.__get__(actor, type(actor)), fields.defaults)
            if event is not None:
                migrate = event.method.__get__(actor, type(actor))
                self.events = [
                    [new for old in events for new in self._convert_event(number, migrate, event.defaults, old)]
                    for events in self.events
                ]
            self._reveal_unlisted_values()
        _refuse_undeclared_names(sorted(self.fields.keys() - {*stored_fields, *stored_written, *self._types}))
        for name, typed, body in self.iter_values():
            self._check_nested_names(name, typed, body, known_keys)
        for name, body in self.fields.items():
            if (body, self.written.get(name)) == (revealed[0].get(name), revealed[1].get(name)):
                self.fields[name] = stored_fields[name]
                self.written |= {name: stored_written[name]} if name in stored_written else {}
            elif name in self._types:
                self.fields[name] = self._absorb_unlisted_values(name, self._types[name], body)
                if self.written.get(name) == body and not list_extra_paths(self._codec, self.fields[name], body, name):
                    self.written[name] = self.fields[name]
        for event_ in (event_ for events in self.events for event_ in events):
            with suppress(ValueError):  # Replaying the event reports the error.
                event_.body = self._absorb_unlisted_values(event_.name, self.require_event_type(event_), event_.body)

    def _convert_fields(self, number: int, migrate: Callable[[Any], Any], defaults: bool) -> None:
        hidden = HiddenDefaults(self._codec, _join_fields(self.written), _join_fields(self.fields), are_shown=defaults)
        result = migrate(hidden.build_input())
        if not isinstance(result, Mapping):
            found = type(result).__qualname__
            raise ValueError(f"expected migration {number} to return the fields as a dict, found {found}")
        written, complete = hidden.split(result if isinstance(result, dict) else dict(result))
        sources = {name: (data, unwrap(self.fields[name])[1]) for name, data in hidden.source.items()}
        relocation = Relocation(self._codec.formats, sources, hidden.originals)
        self.fields, self.written = {}, {str(name): self._codec.encode_value(data) for name, data in written.items()}
        for key, data in complete.items():
            name, plain = str(key), self._codec.encode_value(data)
            typed = self._types.get(name)
            is_needed = typed is None or typed.needs_supplement
            supplement = relocation.build_supplement(name, data, typed) if is_needed else b""
            self.fields[name] = wrap(plain, supplement)
            if self.written.get(name) == plain:
                self.written[name] = self.fields[name]

    def _convert_event(self, number: int, migrate: Callable[..., Any], defaults: bool, event: Event) -> Iterator[Event]:
        plain, supplement = split_any(event.body)
        hidden = HiddenDefaults(self._codec, event.written or plain, plain, are_shown=defaults)
        results = migrate(event.name, hidden.build_input())
        if not isinstance(results, list):
            raise ValueError(f"expected migration {number} to return a list of (name, data), found {results!r}")
        for name, result in results:
            written, complete = hidden.split(result)
            relocation = Relocation(self._codec.formats, {"": (hidden.source, supplement)}, hidden.originals)
            written_plain, plain = map(self._codec.encode_value, (written, complete))
            body = wrap(plain, relocation.build_supplement("", complete, None))
            yield Event(name, body, b"" if written_plain == plain else written_plain)

    # The excluded and private values of models

    def _reveal_unlisted_values(self) -> None:
        reveal = self._unlisted.reveal
        self.fields = {name: reveal(body) for name, body in self.fields.items()}
        self.written = {name: reveal(body) for name, body in self.written.items()}
        self.events = [[Event(old.name, reveal(old.body), old.written) for old in events] for events in self.events]

    def _absorb_unlisted_values(self, name: str, typed: TypedCodec, body: bytes) -> bytes:
        if not typed.declared.needs_supplement:
            return body
        plain, supplement = split_any(body)
        value = decode_named(name, typed, (plain, supplement))
        listed = self._unlisted.absorb(typed, value, plain)
        known = typed.encode_wrapped(value)
        return keep_unknown_data(self._codec, typed, value, listed, known)

    # Mistyped names

    def _list_keys(self) -> set[Any]:
        events = (split_any(event.body)[0] for events in self.events for event in events)
        values = map(self._codec.decode_value, (*self.fields.values(), *self.written.values(), *events))
        return {*self.fields, *self.written, *walk_keys(list(values))}

    def _check_nested_names(self, name: str, typed: TypedCodec, body: bytes, known_keys: set[Any]) -> None:
        """Raise ``ValueError`` if the migrations have added a name that ``typed`` ignores."""
        plain, supplement = split_any(body)
        data = self._codec.decode_value(plain)
        if new_keys := {key for key in walk_keys(data) if not is_library_key(key)} - known_keys:
            with suppress(msgspec.MsgspecError):  # Setting the field or applying the event reports the error.
                undeclared = iter_undeclared_keys(typed.decode_stored(plain, supplement), data, name)
                _refuse_undeclared_names(sorted({path for path, key in undeclared if key in new_keys}))


def _refuse_undeclared_names(paths: list[str]) -> None:
    if paths:
        raise ValueError(
            f"a migration returns {', '.join(paths[:10])}, which the class does not declare; "
            "declare these fields, or delete them in a migration"
        )


def _join_fields(fields: EncodedFields) -> bytes:
    return msgspec.msgpack.encode({name: msgspec.Raw(body) for name, body in fields.items()})
