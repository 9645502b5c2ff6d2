"""Converts the durable fields of one instance to their stored form and back, without losing data in either direction.

The stored form is a MessagePack map from the name of each field to its value. The supplement of a field has its own
entry, which earlier releases treat as an unknown field.
"""

from __future__ import annotations

import inspect
from collections.abc import Iterator, Mapping
from contextlib import suppress
from typing import Any

import msgspec

from actors.codec import Codec
from actors.durable.read_back import check_read_back, warn_about_type_change
from actors.encoding.supplement import KEY, unwrap, wrap
from actors.errors import Unpackable
from actors.log import warn_once

EncodedFields = dict[str, bytes]
"""By name. A value with a supplement is wrapped."""

_decode_map = msgspec.msgpack.Decoder(dict[str, msgspec.Raw]).decode


def split_snapshot(snapshot: bytes) -> EncodedFields:
    """The encoded value of each field of a stored snapshot."""
    entries = {name: bytes(raw) for name, raw in _decode_map(snapshot).items()}
    return {
        name: wrap(plain, entries.get(f"{KEY}/{name}", b""))
        for name, plain in entries.items()
        if not name.startswith(KEY)
    }


def join_snapshot(fields: EncodedFields) -> bytes:
    """The inverse of ``split_snapshot``."""
    entries = {}
    for name, body in fields.items():
        plain, supplement = unwrap(body)
        entries[name] = msgspec.Raw(plain)
        if supplement:
            entries[f"{KEY}/{name}"] = msgspec.Raw(supplement)
    return msgspec.msgpack.encode(entries)


def list_extra_paths(codec: Codec, body: bytes, other: bytes, path: str) -> list[str]:
    """The paths of the nested fields that the encoded value ``body`` has and ``other`` lacks."""
    if body == other:
        return []
    return sorted(set(_walk_extra_paths(codec.decode_value(body), codec.decode_value(other), path)))


def _walk_extra_paths(value: Any, other: Any, path: str) -> Iterator[str]:
    if isinstance(value, dict) and isinstance(other, dict):
        for key, item in value.items():
            if key in other:
                yield from _walk_extra_paths(item, other[key], f"{path}.{key}")
            elif not str(key).startswith("//"):  # Such entries are the library's own.
                yield f"{path}.{key}"
    elif isinstance(value, list) and isinstance(other, list):
        for item, other_item in zip(value, other, strict=False):
            yield from _walk_extra_paths(item, other_item, f"{path}[]")
        if len(value) > len(other):
            yield f"{path}[{len(other)}]"


def warn_about_dropped_data(actor: Any, hook: str, paths: list[str]) -> None:
    if paths:
        warn_once(
            "a migration returns data that the class does not declare, which is dropped",
            (type(actor), hook, paths[0].partition(".")[0]),
            hook=f"{type(actor).__qualname__}.{hook}",
            dropped=paths[:10],
            remedy="declare these fields, or delete them in the migration",
        )


class FieldCodec:
    """Encodes and restores the fields of ``actor``. Stored data that its class does not know is preserved."""

    def __init__(self, codec: Codec, actor: Any, types: dict[str, Any]) -> None:
        self._codec = codec
        self._actor = actor
        owner = type(actor).__qualname__
        self._types = {name: codec.get_typed_codec(annotation, f"{owner}.{name}") for name, annotation in types.items()}
        self._stored: EncodedFields = {}  # the stored form of each field, also of those that the class does not know
        self._checked: EncodedFields = {}  # the encoding of the value that each stored form is known to decode to
        self.is_migrated = False
        """Whether ``migrate`` has changed the stored fields."""
        self.is_migration_faulty = False
        """Whether storing the result of ``migrate`` would lose data, or let the next start convert the data again."""
        for name, typed in self._types.items():
            try:
                typed.get_plain_decoder()
            except Exception as error:
                raise Unpackable(type(actor).__qualname__, name, f"it could not be read back: {error}") from error

    def restore(self, stored: EncodedFields) -> bool:
        """Migrate the stored fields and set them on the actor. Raises ``ValueError`` if a field does not fit.

        Returns whether the actor now has values that are not stored, from ``migrate`` or from defaults.
        """
        self._stored = self._migrate(stored) if hasattr(self._actor, "migrate") else stored
        has_new_values = self.is_migrated or not self._types.keys() <= self._stored.keys()
        for name in self._types.keys() & self._stored.keys():
            try:
                value = self._types[name].decode_stored(*unwrap(self._stored[name]))
            except msgspec.MsgspecError as error:
                raise ValueError(f"{name}: {error}") from error
            default = getattr(self._actor, name, None)
            if type(value) in (dict, list, set) and type(value) in type(default).__mro__[1:]:
                warn_about_type_change(self._types[name], default, value)
            setattr(self._actor, name, value)
            body = self._checked[name] = self._types[name].encode_wrapped(value)
            if list_extra_paths(self._codec, body, self._stored[name], name):
                with suppress(ValueError):
                    self._stored[name] = self._prepare_field(name, body)
                    has_new_values = True
        return has_new_values

    def _migrate(self, stored: EncodedFields) -> EncodedFields:
        original = {name: self._codec.decode_value(body) for name, body in stored.items()}
        migrated = self._actor.migrate({name: self._codec.decode_value(body) for name, body in stored.items()})
        if not isinstance(migrated, Mapping):
            if inspect.iscoroutine(migrated):
                migrated.close()
                raise ValueError("migrate is not awaited: define it without async")
            raise ValueError(f"expected migrate to return the fields as a dict, found {type(migrated).__qualname__}")
        if self._codec.encode_value(migrated) == self._codec.encode_value(original):
            return stored
        # The state is older than the class. Obsolete data is dropped, or else it would be migrated again.
        fields = {name: self._codec.encode_value(value) for name, value in migrated.items() if name in self._types}
        renamed = {unwrap(body)[0]: body for name, body in stored.items() if name not in self._types}
        dropped = [str(name) for name in migrated if name not in self._types]
        loses_new_field = any(name not in stored for name in dropped)
        for name, plain in fields.items():
            typed, (_, supplement) = self._types[name], unwrap(stored.get(name) or renamed.get(plain, b""))
            with suppress(msgspec.MsgspecError):  # ``restore`` reports the field.
                fields[name] = typed.encode_wrapped(typed.decode_stored(plain, supplement))
            dropped += list_extra_paths(self._codec, plain, fields[name], name)
        warn_about_dropped_data(self._actor, "migrate", dropped)
        self.is_migrated = True
        self.is_migration_faulty = loses_new_field or not self._check_idempotence(fields)
        return fields

    def _check_idempotence(self, fields: EncodedFields) -> bool:
        """Whether ``migrate`` leaves its own result unchanged, as it must at the next start. Warns if not."""
        codec = self._codec
        with suppress(Exception):
            again = self._actor.migrate({name: codec.decode_value(body) for name, body in fields.items()})
            if all(
                codec.decode_value(codec.encode_value(again[name])) == codec.decode_value(body)
                for name, body in fields.items()
            ):
                return True
        warn_once(
            "migrate changes or rejects a state that is already migrated",
            self._actor.__class__,
            hook=f"{type(self._actor).__qualname__}.migrate",
            remedy="it runs at every start: return the fields unchanged if they are up to date",
        )
        return False

    def encode(self) -> EncodedFields:
        """Encode the current values, to detect changes or to pass to ``prepare``. Raises ``Unpackable``."""
        fields = {}
        for name, typed in self._types.items():
            try:
                encode = typed.encode_wrapped if typed.needs_supplement else self._codec.encode_raw
                fields[name] = encode(getattr(self._actor, name))
            except Exception as error:
                raise Unpackable(type(self._actor).__qualname__, name, str(error)) from error
        return fields

    def prepare(self, fields: EncodedFields) -> EncodedFields:
        """The stored form of the current ``fields``. Raises ``Unpackable`` if a value would not be read back equal."""
        for name, body in fields.items():
            if body != self._checked.get(name):
                try:
                    self._stored[name] = self._prepare_field(name, body)
                except ValueError as error:
                    raise Unpackable(type(self._actor).__qualname__, name, str(error)) from error
                self._checked[name] = body
        return self._stored

    def _prepare_field(self, name: str, body: bytes) -> bytes:
        codec, typed, value = self._codec, self._types[name], getattr(self._actor, name)
        plain, supplement = unwrap(body)
        check_read_back(codec, typed, value, plain, supplement)
        if self._stored.get(name) == self._checked.get(name):
            return body
        with suppress(ValueError, TypeError):  # The merged value is used only if it also reads back equal.
            versions = map(codec.decode_value, (self._stored[name], self._checked[name], body))
            merged = codec.encode_raw(self._merge_unknown_data(*versions))
            supplement = typed.update_checksums(merged, supplement)
            check_read_back(codec, typed, value, merged, supplement)
            return wrap(merged, supplement)
        return body

    def _merge_unknown_data(self, stored: Any, known: Any, current: Any) -> Any:
        """Add to ``current`` the nested fields of ``stored`` that were dropped when it was decoded to ``known``."""
        if isinstance(stored, dict) and isinstance(known, dict) and isinstance(current, dict):
            merged = {
                key: self._merge_unknown_data(stored[key], known[key], item) if key in stored and key in known else item
                for key, item in current.items()
            }
            return merged | {key: item for key, item in stored.items() if key not in known and key not in current}
        if isinstance(stored, list) and isinstance(known, list) and isinstance(current, list):
            originals: dict[bytes, list[Any]] = {}  # List items have no identity, so only unchanged items are matched.
            for known_item, stored_item in zip(reversed(known), reversed(stored), strict=True):
                originals.setdefault(self._codec.encode_raw(known_item), []).append(stored_item)
            matches = ((item, originals.get(self._codec.encode_raw(item))) for item in current)
            return [self._merge_unknown_data(found.pop(), item, item) if found else item for item, found in matches]
        return current
