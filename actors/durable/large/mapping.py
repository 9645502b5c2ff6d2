"""The mapping that a field of the type ``LargeDict`` holds."""

from collections.abc import Callable, ItemsView, Iterable, Iterator, KeysView, Mapping, MutableMapping, ValuesView
from typing import Any, Self

from actors.durable.large.entries import Entry
from actors.encoding.custom_types import SCALAR_TYPES


class LargeDict[K, V](MutableMapping[K, V]):
    """The type of a durable field with many entries, as in ``ledger: Durable[LargeDict[str, Entry]]``.

    It keeps its entries in memory and in order, as a ``dict`` does. A message pays only for the entries that it reads
    or changes, and may change a value in place. To send all entries, write ``dict(self.ledger)``.

    A value is decoded when it is first read. ``len``, ``in`` and a loop over the keys read no value, and
    ``islice(reversed(self.ledger.values()), 20)`` reads only the newest 20. Reading a value that the class cannot
    decode raises ``StateUnreadable``. That entry stays stored until it is deleted with ``del`` or assigned a new value.
    """

    __slots__ = ("_data", "_decode", "_is_field", "_key_type", "_keys", "_removed", "_watched")
    _is_large_dict = True  # Programs without one need not import this module.

    def __init__(self, entries: Mapping[K, V] | Iterable[tuple[K, V]] = (), /) -> None:
        self._data: dict[K, Any] = dict(entries)  # has an ``Entry`` in place of each value that was never read
        self._decode: Callable[[K, Entry], V]
        self._is_field = False  # whether a durable field follows the changes
        self._key_type: type | None = None  # set if equal keys of the field's key type have the same encoding
        self._keys: dict[K, K] | None = None  # created for the first key of another type
        self._watched: dict[K, bool] = {}  # the entries that may have changed; True if assigned without being read
        self._removed: list[K] = []

    def __getitem__(self, key: K) -> V:
        found = self._data[key]
        if type(found) is Entry:
            found = self._data[key] = self._decode(key, found)
        value: V = found
        if type(value) not in SCALAR_TYPES and self._is_field and key not in self._watched:
            self._watched[self._find_stored_key(key)] = False
        return value

    def __setitem__(self, key: K, value: V) -> None:
        self._data[key] = value
        if self._is_field:
            self._watched.setdefault(self._find_stored_key(key), True)

    def __delitem__(self, key: K) -> None:
        del self._data[key]
        if self._is_field:
            self._watched.pop(key, None)
            self._removed.append(key)
            if self._keys is not None:
                del self._keys[key]

    def _decode_all(self) -> None:
        for key, value in self._data.items():
            if type(value) is Entry:
                self._data[key] = self._decode(key, value)

    def _find_stored_key(self, key: K) -> K:
        """The key of the entry that ``key`` finds. An equal key, such as 1.0 for 1, can have another encoding."""
        if self._keys is None:
            if type(key) is self._key_type:
                return key
            self._keys = {stored: stored for stored in self._data}
        return self._keys.setdefault(key, key)

    def __contains__(self, key: object) -> bool:
        return key in self._data

    def __iter__(self) -> Iterator[K]:
        return iter(self._data)

    def __reversed__(self) -> Iterator[K]:
        return reversed(self._data)

    def __len__(self) -> int:
        return len(self._data)

    def __repr__(self) -> str:
        return f"LargeDict({dict(self)!r})"

    def __reduce__(self) -> tuple[Any, ...]:
        return LargeDict, (dict(self),)

    def __or__(self, other: Mapping[K, V]) -> LargeDict[K, V]:
        return LargeDict({**self, **other})

    def __ror__(self, other: Mapping[K, V]) -> dict[K, V]:
        return {**other, **self}

    def __ior__(self, other: Mapping[K, V] | Iterable[tuple[K, V]]) -> Self:
        self.update(other)
        return self

    def copy(self) -> LargeDict[K, V]:
        """A shallow copy, which reads every entry."""
        return LargeDict(self)

    def keys(self) -> KeysView[K]:
        return self._data.keys()

    def values(self) -> _Values[V]:
        return _Values(self)

    def items(self) -> _Items[K, V]:
        return _Items(self)

    def popitem(self) -> tuple[K, V]:
        """Remove and return the newest entry."""
        key, value = self._data.popitem()
        self._data[key] = value
        return key, self.pop(key)

    def clear(self) -> None:
        """Remove all entries without reading them."""
        for key in list(self._data):
            del self[key]


class _Values[V](ValuesView[V]):
    _mapping: LargeDict[Any, V]

    def __reversed__(self) -> Iterator[V]:
        return (self._mapping[key] for key in reversed(self._mapping))


class _Items[K, V](ItemsView[K, V]):
    _mapping: LargeDict[K, V]

    def __reversed__(self) -> Iterator[tuple[K, V]]:
        return ((key, self._mapping[key]) for key in reversed(self._mapping))
