"""Hides the defaults that starts have added from a migration, and puts them back into its result."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from actors.codec import Codec
from actors.durable.migrations.plain_data import is_library_key


class HiddenDefaults:
    """The difference between two encodings of a value: ``written`` by the actor, and ``complete`` with defaults."""

    def __init__(self, codec: Codec, written: bytes, complete: bytes) -> None:
        self._codec = codec
        self._body = written
        self._is_empty = written == complete
        self._versions = (None, None) if self._is_empty else tuple(map(codec.decode_value, (written, complete)))
        self._names: set[Any] = set()  # the keys of the defaults, at any depth
        self._required: list[Any] = []  # those that the migration cannot do without
        self._origins: dict[int, tuple[Any, Any, Any]] = {}  # each container of the input with its versions, by ID

    def call(self, migrate: Callable[[Any], Any]) -> Any:
        """Call ``migrate`` with the written data. If it fails for lack of a default, call it with that default."""
        while True:
            data = self._codec.decode_value(self._body)
            self._prepare_input(data, *self._versions)
            try:
                return migrate(data)
            except KeyError as error:
                missing = [name for name in self._names if (name,) == error.args and name not in self._required]
                if not missing:
                    raise
                self._required += missing

    def _prepare_input(self, data: Any, written: Any, complete: Any) -> None:
        if isinstance(written, dict) and isinstance(complete, dict):
            for key, item in complete.items():
                if key in written:
                    self._prepare_input(data[key], written[key], item)
                elif key in self._required:
                    data[key] = self._codec.decode_value(self._codec.encode_value(item))
                elif not is_library_key(key):
                    self._names.add(key)
        elif isinstance(written, list) and isinstance(complete, list):
            for versions in zip(data, written, complete, strict=False):
                self._prepare_input(*versions)
        else:
            return
        self._origins[id(data)] = data, written, complete

    def restore(self, result: Any) -> Any:
        """The result of the migration with the defaults that it has not replaced."""
        return result if self._is_empty else self._restore(result, *self._versions)

    def _restore(self, value: Any, written: Any, complete: Any) -> Any:
        if not isinstance(value, dict | list):
            return value
        _, written, complete = self._origins.get(id(value), (value, written, complete))  # The value may have moved.
        if not (isinstance(value, type(written)) and isinstance(value, type(complete))):
            written = complete = {} if isinstance(value, dict) else []
        encode = self._codec.encode_value
        if encode(value) == encode(written):
            return complete
        if isinstance(value, dict):
            restored = {key: self._restore(item, written.get(key), complete.get(key)) for key, item in value.items()}
            hidden = [key for key in complete if key in self._names and key not in self._required]
            return restored | {key: complete[key] for key in hidden if key not in written and key not in value}
        # A copy of an item is found by its content, or else by its position in a list of the same length.
        pairs = list(zip(written, complete, strict=False))
        by_position = pairs if len(pairs) == len(value) else [(None, None)] * len(value)
        by_content: dict[bytes, list[tuple[Any, Any]]] = {}
        for pair in reversed(pairs):
            by_content.setdefault(encode(pair[0]), []).append(pair)
        return [
            self._restore(item, *(by_content.get(encode(item)) or [pair]).pop())
            for item, pair in zip(value, by_position, strict=True)
        ]
