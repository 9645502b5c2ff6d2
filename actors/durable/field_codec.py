"""Converts the durable fields of one instance to their stored form and back, without losing data either way."""

from collections.abc import Iterable
from contextlib import suppress
from typing import Any

import msgspec

from actors.codec import Codec
from actors.durable.exact_entries import (
    WouldLoseData,
    add_entries,
    move_entries,
    name_paths,
    remove_added_parts,
    remove_entries,
)
from actors.durable.large.mapping import LargeDict
from actors.durable.migrations.plain_data import list_extra_paths, mark_hidden_defaults, remove_marks
from actors.durable.read_back import check_read_back, check_types
from actors.durable.snapshot import EncodedFields
from actors.durable.unknown_data import ItemReplaced, UnknownData
from actors.encoding.custom_types import SCALAR_TYPES
from actors.encoding.difference import list_placed_classes
from actors.encoding.records import add_omitted_defaults, store_class_defaults
from actors.encoding.supplement import unwrap, wrap
from actors.encoding.typed import TypedCodec, update_checksums
from actors.errors import Unpackable


class FieldCodec:
    """Encodes and restores the fields of ``actor``. Stored data that its class does not know is preserved."""

    def __init__(self, codec: Codec, actor: Any, types: dict[str, Any]) -> None:
        self._codec = codec
        self._actor = actor
        owner = type(actor).__qualname__
        self.types = {name: codec.get_typed_codec(annotation, f"{owner}.{name}") for name, annotation in types.items()}
        self._stored: EncodedFields = {}  # the stored form of each field, also of those that the class does not know
        self._checked: EncodedFields = {}  # the encoding of the value that each stored form is known to decode to
        self._hidden: EncodedFields = {}  # the written form at the start, if it lacks defaults of other classes
        self._marked: EncodedFields = {}  # the plain stored form with marks at those defaults
        self._has_marks = False  # whether any unknown data has had such marks
        self.unknown = UnknownData(codec)
        self._examined: dict[str, Any] = {}  # the object that each field held when it was loaded or last checked
        self._safe_classes: dict[str, set[Any]] = {}  # by field, the placed classes that have passed a check
        self._all_types = dict(self.types)  # also of the fields that ``detach`` has removed from ``types``
        for name, typed in self.types.items():
            try:
                typed.get_plain_decoder()
            except Exception as error:
                raise Unpackable(owner, name, f"it could not be read back: {error}") from error
            self._check_initial_value(name)

    def _check_initial_value(self, name: str) -> None:
        """Code that relies on the default entries of a ``defaultdict`` or ``Counter`` would fail after a restart."""
        initial = getattr(self._actor, name, None)
        if not (isinstance(initial, dict) and hasattr(initial, "__missing__")):
            return
        with suppress(msgspec.MsgspecError):  # The first save reports a value that cannot be decoded.
            if type(self.types[name].decode_parts(*unwrap(self.encode_value(name, initial)))) is dict:
                cause = f"a {type(initial).__qualname__} would be read back as a dict"
                remedy = "begin with {}, and use get or setdefault"
                raise Unpackable(type(self._actor).__qualname__, name, f"{cause}: {remedy}")

    def restore(self, stored: EncodedFields, written: EncodedFields) -> bool:
        """Set the fields on the actor. Returns whether defaults were added. Raises ``ValueError`` for a misfit.

        ``written`` is ``stored`` without the defaults of earlier starts.
        """
        self._stored = dict(stored)
        for name in self.types:  # An earlier call may have restored another form of the state.
            self._hidden.pop(name, None)
            self._marked.pop(name, None)
        has_new_values = not self.types.keys() <= stored.keys()
        for name in self.types.keys() & stored.keys():
            value = self.decode_value(name, stored[name])
            setattr(self._actor, name, value)
            body = self._checked[name] = self.types[name].encode_wrapped(value)
            if stored[name] != written.get(name):
                self._mark_hidden_defaults(name, written.get(name) or body)
            if stored[name] != body:
                self.follow_unknown_data(value, self._marked.get(name, stored[name]), body)
            if self._has_new_defaults(name, value, body, stored[name]):
                with suppress(Unpackable):
                    self._prepare_field(name, value, body)
                    has_new_values = True
        for name, body in stored.items():
            if body != written.get(name) and self._stored[name] != self._checked.get(name):
                self._hidden[name] = written.get(name, b"")
        return has_new_values

    def _mark_hidden_defaults(self, name: str, written: bytes) -> None:
        bodies = (add_entries(self._codec.formats, body) for body in (*self.get_versions(name), written))
        stored, known, written_data = map(self._codec.decode_value, bodies)
        if unwrap(written)[1]:
            remove_added_parts(stored, written_data)
        mark_hidden_defaults(stored, written_data, known)
        self._marked[name], self._has_marks = self._codec.encode_raw(stored), True

    def follow_unknown_data(self, value: Any, stored: bytes, known: bytes) -> None:
        """Remember which parts of ``value``, which was just decoded from ``stored``, have unknown data."""
        if type(value) not in SCALAR_TYPES:
            stored, known = (add_entries(self._codec.formats, body) for body in (stored, known))
            if list_extra_paths(self._codec, stored, known, ""):
                self.unknown.merge(value, stored, known, known)

    def _has_new_defaults(self, name: str, value: Any, body: bytes, stored: bytes) -> bool:
        if self.types[name].declared.has_omitted_defaults:
            body = self._add_omitted_defaults(name, value, body)
        if body == stored:
            return False
        supplement, stored_supplement = unwrap(body)[1], unwrap(stored)[1]
        if supplement and stored_supplement and list_extra_paths(self._codec, supplement, stored_supplement, name):
            return True  # A model has a new private attribute or excluded field.
        return bool(list_extra_paths(self._codec, body, stored, name))

    def encode(self, names: Iterable[str] | None = None) -> EncodedFields:
        """Encode the current values, to detect changes or to pass to ``prepare``. Raises ``Unpackable``."""
        return {name: self.encode_value(name, self._read(name)) for name in (self.types if names is None else names)}

    def encode_restored(self) -> EncodedFields:
        """Like ``encode``, if no code of the application has run since ``restore``."""
        return {name: self._checked.get(name) or self.encode_value(name, self._read(name)) for name in self.types}

    def _read(self, name: str) -> Any:
        value = getattr(self._actor, name)
        return dict(value) if type(value) is LargeDict else value

    def detach(self, name: str, stand_in: bytes) -> None:
        """Leave a field to the caller. From now on it counts as unknown to the class, and as stored as ``stand_in``."""
        if name in self._hidden and (written := self.hide_undeclared_defaults().get(name)) is not None:
            self._hidden[name] = written
        else:
            self.reveal_defaults(name)
        for table in (self.types, self._checked, self._examined, self._marked):
            table.pop(name, None)
        self._stored[name] = stand_in

    def has_hidden_defaults(self, name: str) -> bool:
        """Whether a detached field has defaults that a start of another class has added."""
        return name in self._hidden

    def reveal_defaults(self, name: str) -> None:
        """Let the defaults in a field count as data."""
        self._hidden.pop(name, None)

    def decode_value(self, name: str, body: bytes) -> Any:
        """Decode a stored value of the type of a field. Raises ``ValueError`` for a misfit."""
        return decode_named(name, self._all_types[name], unwrap(body))

    def encode_value(self, name: str, value: Any) -> bytes:
        """Encode a value of the type of a field. Raises ``Unpackable``."""
        typed = self._all_types[name]
        try:
            return typed.encode_wrapped(value) if typed.needs_supplement else self._codec.encode_raw(value)
        except Exception as error:
            raise Unpackable(type(self._actor).__qualname__, name, str(error)) from error

    def prepare(self, fields: EncodedFields) -> EncodedFields:
        """The stored form of the current ``fields``. Raises ``Unpackable`` if a value would not be read back equal."""
        changed = {name: body for name, body in fields.items() if body != self._checked.get(name)}
        for name in changed:  # An earlier value would keep alive the items that ``unknown`` must see as gone.
            self._examined.pop(name, None)
        for name, body in changed.items():
            self._prepare_field(name, self._read(name), body)
            self._checked[name], self._examined[name] = body, getattr(self._actor, name)
        return self._stored

    def select_unchanged(self, fields: EncodedFields) -> EncodedFields:
        """Those of ``fields`` that ``prepare`` takes as they are."""
        return {name: body for name, body in fields.items() if body == self._checked.get(name)}

    def trust_values(self, names: Iterable[str]) -> None:
        """Exempt the current objects from ``check_classes`` of assigned fields, so that a loaded state can be read."""
        self._examined = {name: getattr(self._actor, name) for name in names}

    def check_classes(self, fields: EncodedFields, *, only_assigned: bool) -> None:
        """Raise ``Unpackable`` if one of ``fields`` has a part that would be read back with another type.

        This is for fields that ``prepare`` will not check, such as one with a ``Counter`` in place of an equal dict.
        A field is decoded only if it has a class in a new place.
        """
        for name, body in fields.items():
            value = getattr(self._actor, name)
            if type(value) in SCALAR_TYPES or (only_assigned and value is self._examined.get(name)):
                continue
            classes, safe = list_placed_classes(value), self._safe_classes.setdefault(name, set())
            if not classes <= safe:
                try:
                    check_types(self.types[name], value, *unwrap(body))
                except ValueError as error:
                    raise Unpackable(type(self._actor).__qualname__, name, str(error)) from error
                safe |= classes
            self._examined[name] = value

    def get_versions(self, name: str) -> tuple[bytes, bytes]:
        """The stored form of a field as of the last ``prepare``, and the part of it that the class knows."""
        return self._stored.get(name, b""), self._checked.get(name, b"")

    def _prepare_field(self, name: str, value: Any, body: bytes) -> None:
        stored, known = self.get_versions(name)
        self._stored[name], marked = self._prepare_forms(name, value, body, (self._marked.get(name, stored), known))
        if name in self._marked:
            self._marked[name] = marked

    def prepare_value(self, name: str, value: Any, body: bytes, earlier: tuple[bytes, bytes] | None) -> bytes:
        """The stored form of a value, with the unknown data of its ``earlier`` versions. Raises ``Unpackable``."""
        return self._prepare_forms(name, value, body, earlier or (b"", b""))[0]

    def _prepare_forms(self, name: str, value: Any, body: bytes, earlier: tuple[bytes, bytes]) -> tuple[bytes, bytes]:
        """The stored form, and the plain form with the marks of hidden defaults."""
        typed, marked = self._all_types[name], body
        try:
            check_read_back(self._codec, typed, value, *unwrap(body))
            if type(value) not in SCALAR_TYPES and (earlier[0] != earlier[1] or self.unknown.origins):
                stored, known, current = (add_entries(self._codec.formats, each) for each in (*earlier, body))
                marked = self.unknown.merge(value, stored, known, current)
                merged = self._remove_marks(marked, with_defaults=False) if self._has_marks else marked
                accepted = _add_supplement(self._codec, typed, value, merged, body)
                body, marked = (body, body) if accepted is None else (accepted, marked)
        except (ValueError, ItemReplaced, WouldLoseData) as error:
            raise Unpackable(type(self._actor).__qualname__, name, str(error)) from error
        return self._add_omitted_defaults(name, value, body) if typed.declared.has_omitted_defaults else body, marked

    def _remove_marks(self, marked: bytes, *, with_defaults: bool) -> bytes:
        plain = self._codec.encode_raw(remove_marks(self._codec.decode_value(marked), with_defaults=with_defaults))
        return remove_entries(self._codec.formats, plain) if with_defaults else plain

    def hide_undeclared_defaults(self) -> EncodedFields:
        """``Notes.written`` for a change of the prepared fields: only the defaults of other classes stay hidden."""
        fields = {
            name: self._remove_marks(self._marked[name], with_defaults=True) if name in self.types else written
            for name, written in self._hidden.items()
        }
        return {name: body for name, body in fields.items() if body != unwrap(self._stored[name])[0]}

    def _add_omitted_defaults(self, name: str, value: Any, body: bytes) -> bytes:
        typed, (plain, supplement) = self._all_types[name], unwrap(body)
        data = self._codec.decode_value(plain)
        add_omitted_defaults(value, data)
        with suppress(ValueError, TypeError):
            plain = self._codec.encode_raw(data)
            supplement = update_checksums(self._codec.formats, plain, supplement)
            check_read_back(self._codec, typed, value, plain, supplement)
            return wrap(plain, supplement)
        return body


def decode_named(name: str, typed: TypedCodec, parts: tuple[bytes, bytes]) -> Any:
    """Decode a plain form and its supplement. Raises a ``ValueError`` that names the field or event."""
    try:
        value = typed.decode_stored(*parts)
    except msgspec.MsgspecError as error:
        raise ValueError(f"{name}: {error}") from error
    if typed.declared.has_class_defaults:
        store_class_defaults(value)
    return value


def list_unknown_paths(codec: Codec, name: str, value: Any, stored: bytes, known: bytes) -> list[str]:
    """The data in ``stored`` that ``value``, whose encoding is ``known``, does not have."""
    stored, data = add_entries(codec.formats, stored), codec.decode_value(add_entries(codec.formats, known))
    add_omitted_defaults(value, data)
    if not list_extra_paths(codec, stored, known := codec.encode_raw(data), name):
        return []
    merged = UnknownData(codec, keeps_twins=False).merge(value, stored, known, known)  # It pairs the members of sets.
    return name_paths(list_extra_paths(codec, merged, known, name))


def keep_unknown_data(codec: Codec, typed: TypedCodec, value: Any, stored: bytes, known: bytes) -> bytes:
    """``known``, the encoding of ``value``, with the unknown data of ``stored``, if it then reads back equal."""
    stored_plain, known_plain = (add_entries(codec.formats, body) for body in (stored, known))
    merged = UnknownData(codec).merge(value, stored_plain, known_plain, known_plain)
    return _add_supplement(codec, typed, value, merged, known) or known


def _add_supplement(codec: Codec, typed: TypedCodec, value: Any, merged: bytes, body: bytes) -> bytes | None:
    """``merged`` with the supplement of ``body``. None unless it is read back as ``value``.

    Raises ``WouldLoseData``.
    """
    for with_listed in (True, False):  # With the form of an unknown field, a model is validated when it is read.
        with suppress(ValueError, TypeError):
            plain, supplement = move_entries(codec.formats, merged, unwrap(body)[1], with_listed=with_listed)
            check_read_back(codec, typed, value, plain, supplement)
            return wrap(plain, supplement)
    lost = list_extra_paths(codec, merged, add_entries(codec.formats, body), "")
    if names := name_paths(lost, only_unlisted=True):
        raise WouldLoseData(names[0].removeprefix("."))
    return None
