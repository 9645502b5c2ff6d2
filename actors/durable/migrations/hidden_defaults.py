"""Hides the defaults that starts have added from a migration, and puts them back into its result."""

from datetime import datetime
from typing import Any

from actors.codec import Codec
from actors.durable.migrations.plain_data import is_library_key
from actors.encoding.supplement import UNSET_KEY


class HiddenDefaults:
    """The difference between two encodings of a value: ``written`` by the actor, and ``complete`` with defaults.

    The unchanged parts of a complete result are the objects of ``source``, so that their moves can be followed.
    """

    def __init__(self, codec: Codec, written: bytes, complete: bytes, *, are_shown: bool) -> None:
        self._codec = codec
        self._are_shown = are_shown
        self._input_body = complete if are_shown else written
        self._written: Any = codec.decode_value(written)
        self.source: Any = codec.decode_value(complete)
        self._given = self.source if are_shown else self._written
        self._names: set[Any] = set()  # the keys of the defaults that the migration does not get, at any depth
        self._origins: dict[int, tuple[Any, Any, Any]] = {}  # each container of the input with its versions, by ID
        self.originals: dict[int, Any] = {}
        """The part of ``source`` from which each edited dict of a complete result is made, by the ID of that dict."""

    def build_input(self) -> Any:
        """The data for the migration, which may change that data."""
        return self._prepare_input(self._codec.decode_value(self._input_body), self._given, self.source)

    def _prepare_input(self, data: Any, given: Any, complete: Any) -> Any:
        if isinstance(given, dict) and isinstance(complete, dict):
            for key, item in complete.items():
                if key in given:
                    data[key] = self._prepare_input(data[key], given[key], item)
                elif not is_library_key(key):
                    self._names.add(key)
        elif isinstance(given, list) and isinstance(complete, list):
            for index, versions in enumerate(zip(given, complete, strict=False)):
                data[index] = self._prepare_input(data[index], *versions)
        else:
            return complete if type(data) in (datetime, str) and data == complete else data
        self._origins[id(data)] = data, given, complete
        return data

    def split(self, result: Any) -> tuple[Any, Any]:
        """The result of the migration without and with the defaults that the migration has left alone."""
        written = _hide_unchanged(result, self._written, self.source) if self._are_shown else result
        return written, self._restore(result, self._given, self.source)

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
            hidden = [key for key in complete if key in self._names and key not in written and key not in value]
            restored |= {key: complete[key] for key in hidden}
            self.originals[id(restored)] = complete
            return restored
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
        return list(map(_hide_unchanged, value, written, complete, strict=True))
    return value


def _are_equal(value: Any, other: Any) -> bool:
    if isinstance(value, dict) and isinstance(other, dict):
        keys = value.keys() - {UNSET_KEY}
        return keys == other.keys() - {UNSET_KEY} and all(_are_equal(value[key], other[key]) for key in keys)
    if isinstance(value, list) and isinstance(other, list):
        return len(value) == len(other) and all(map(_are_equal, value, other, strict=True))
    return type(value) is type(other) and (value == other or repr(value) == repr(other))  # NaN has not changed.
