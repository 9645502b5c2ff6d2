"""Hides the defaults that starts have added from a migration, and puts them back into its result."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from datetime import datetime
from typing import Any

from actors.codec import Codec
from actors.durable.migrations.lookups import Lookups
from actors.durable.migrations.plain_data import is_library_key, iter_changes


class HiddenDefaults:
    """The difference between two encodings of a value: ``written`` by the actor, and ``complete`` with defaults.

    With ``follows_moves``, the unchanged parts of a restored result are always the objects of ``source``.
    """

    def __init__(self, codec: Codec, written: bytes, complete: bytes, *, follows_moves: bool = False) -> None:
        self._codec = codec
        self._body, self._complete_body = written, complete
        self.is_empty = written == complete
        self._follows_moves = follows_moves
        self._is_needed = follows_moves or not self.is_empty
        self._written: Any = codec.decode_value(written) if self._is_needed else None
        self.source: Any = codec.decode_value(complete) if self._is_needed else None
        self._names: set[Any] = set()  # the keys of the defaults, at any depth
        self.revealed: set[Any] = set()
        """The keys of the defaults that the migration gets all the same."""
        self._origins: dict[int, tuple[Any, Any, Any]] = {}  # each container of the input with its versions, by ID

    def reveal(self, names: set[Any]) -> HiddenDefaults:
        """The same value, in which the defaults with ``names`` count as written."""
        other = HiddenDefaults(self._codec, self._body, self._complete_body, follows_moves=self._follows_moves)
        other.revealed = self.revealed | names
        other._written = other._build_input()
        other._body = self._codec.encode_value(other._written)
        return other

    def reveal_all(self) -> HiddenDefaults:
        return HiddenDefaults(self._codec, self._complete_body, self._complete_body, follows_moves=self._follows_moves)

    def call(self, migrate: Callable[[Any], Any]) -> Any:
        """Call ``migrate`` with the written data. If it fails for lack of a default, call it with that default."""
        while True:
            try:
                return migrate(self._build_input())
            except KeyError as error:
                missing = {name for name in self._names - self.revealed if (name,) == error.args}
                if not missing:
                    raise
                self.revealed |= missing

    def observe(self, migrate: Callable[[Any], Any]) -> Lookups:
        """Call ``migrate`` to learn which defaults it looks for."""
        lookups = Lookups()
        with suppress(Exception):
            migrate(self._build_input(lookups))
        return lookups

    def _build_input(self, lookups: Lookups | None = None) -> Any:
        return self._prepare_input(self._codec.decode_value(self._body), self._written, self.source, lookups)

    def _prepare_input(self, data: Any, written: Any, complete: Any, lookups: Lookups | None) -> Any:
        if isinstance(written, dict) and isinstance(complete, dict):
            for key, item in complete.items():
                if key in written:
                    data[key] = self._prepare_input(data[key], written[key], item, lookups)
                elif key in self.revealed:
                    data[key] = self._codec.decode_value(self._codec.encode_value(item))
            hidden = [key for key in complete if key not in data and not is_library_key(key)]
            self._names.update(hidden)
            if hidden and lookups is not None:
                return lookups.watch(data, hidden)
        elif isinstance(written, list) and isinstance(complete, list):
            for index, versions in enumerate(zip(written, complete, strict=False)):
                data[index] = self._prepare_input(data[index], *versions, lookups)
        else:
            return complete if type(data) in (datetime, str) and data == complete else data
        self._origins[id(data)] = data, written, complete
        return data

    def hide_unchanged(self, result: Any) -> Any:
        """The result of a migration that has got the defaults, without those that it has left as they were."""
        return result if self.is_empty else _hide_unchanged(result, self._written, self.source)

    def restore(self, result: Any) -> Any:
        """The result of the migration with the defaults that it has not replaced."""
        return self._restore(result, self._written, self.source) if self._is_needed else result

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
            hidden = [key for key in complete if key in self._names and key not in self.revealed]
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


def _hide_unchanged(value: Any, written: Any, complete: Any) -> Any:
    if all(isinstance(version, dict) for version in (value, written, complete)):
        defaults = [key for key in value if key in complete and key not in written and not is_library_key(key)]
        unchanged = [key for key in defaults if _are_equal(value[key], complete[key])]
        kept = ((key, item) for key, item in value.items() if key not in unchanged)
        return {key: _hide_unchanged(item, written.get(key), complete.get(key)) for key, item in kept}
    if all(isinstance(version, list) and len(version) == len(value) for version in (value, written, complete)):
        return list(map(_hide_unchanged, value, written, complete))
    return value


def _are_equal(value: Any, other: Any) -> bool:
    return not any(iter_changes([value], [other])) and not any(iter_changes([other], [value]))
