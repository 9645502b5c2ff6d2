"""Converts the durable fields of one instance to their stored form and back, without losing data in either direction.

The stored form is a MessagePack map from the name of each field to its value.
"""

from __future__ import annotations

from contextlib import suppress
from typing import Any

import msgspec

from actors.codec import Codec
from actors.durable.read_back import check_read_back
from actors.errors import Unpackable

EncodedFields = dict[str, bytes]

_decode_map = msgspec.msgpack.Decoder(dict[str, msgspec.Raw]).decode


def split_snapshot(snapshot: bytes) -> EncodedFields:
    """The encoded value of each field of a stored snapshot."""
    return {name: bytes(raw) for name, raw in _decode_map(snapshot).items()}


def join_snapshot(fields: EncodedFields) -> bytes:
    """The inverse of ``split_snapshot``."""
    return msgspec.msgpack.encode({name: msgspec.Raw(body) for name, body in fields.items()})


class FieldCodec:
    """Encodes and restores the fields of ``actor``. Stored data that its class does not know is preserved."""

    def __init__(self, codec: Codec, actor: Any, types: dict[str, Any]) -> None:
        self._codec = codec
        self._actor = actor
        self._types = types
        self._stored: EncodedFields = {}  # the stored form of each field, also of those that the class does not know
        self._checked: EncodedFields = {}  # the encoding of the value that each stored form is known to decode to
        for name, annotation in types.items():
            try:
                codec.get_value_decoder(annotation)
            except Exception as error:
                raise Unpackable(type(actor).__qualname__, name, f"it could not be read back: {error}") from error

    def restore(self, stored: EncodedFields) -> None:
        """Migrate the stored fields and set them on the actor. Raises ``ValueError`` if a field does not fit."""
        self._stored = self._migrate(stored) if hasattr(self._actor, "migrate") else stored
        for name in self._types.keys() & self._stored.keys():
            try:
                value = self._codec.decode_as(self._types[name], self._stored[name])
            except msgspec.MsgspecError as error:
                raise ValueError(f"{name}: {error}") from error
            setattr(self._actor, name, value)
            self._checked[name] = self._codec.encode_raw(value)

    def _migrate(self, stored: EncodedFields) -> EncodedFields:
        original = {name: self._codec.decode_value(body) for name, body in stored.items()}
        migrated = self._actor.migrate({name: self._codec.decode_value(body) for name, body in stored.items()})
        if self._codec.encode(migrated) == self._codec.encode(original):
            return stored
        # The state is older than the class. Obsolete data is dropped, or else it would be migrated again.
        fields = {name: self._codec.encode(value) for name, value in migrated.items() if name in self._types}
        for name, body in fields.items():
            with suppress(msgspec.MsgspecError):  # ``restore`` reports the field.
                fields[name] = self._codec.encode(self._codec.decode_as(self._types[name], body))
        return fields

    def encode(self) -> EncodedFields:
        """Encode the current values, to detect changes or to pass to ``prepare``. Raises ``Unpackable``."""
        fields = {}
        for name in self._types:
            try:
                fields[name] = self._codec.encode_raw(getattr(self._actor, name))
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
        codec, annotation, value = self._codec, self._types[name], getattr(self._actor, name)
        check_read_back(codec, annotation, value, body)
        if self._stored.get(name) == self._checked.get(name):
            return body
        with suppress(ValueError, TypeError):  # The merged value is used only if it also reads back equal.
            versions = map(codec.decode_value, (self._stored[name], self._checked[name], body))
            merged = codec.encode_raw(self._merge_unknown_data(*versions))
            check_read_back(codec, annotation, value, merged)
            return merged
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
            return [(originals.get(self._codec.encode_raw(item)) or [item]).pop() for item in current]
        return current
