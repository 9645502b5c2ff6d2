"""Finds what an update must compute again, so that its cost does not depend on the unchanged objects."""

from collections.abc import Collection, Container, Hashable, Iterable, Mapping

from orchestrator.client.subscription import Keys
from orchestrator.client.view import View

MAX_CHANGED_KEYS = 10_000
"""After more changes without an update, everything counts as changed."""


class ChangeLog:
    """The keys of the objects that have changed since the last update. At first, everything counts as changed.

    A key is recorded when its cache changes, so an update also sees the changes whose ``Enqueue`` is still on its way.
    """

    def __init__(self) -> None:
        self._keys: dict[str, None] | None = None

    @property
    def is_recording(self) -> bool:
        return self._keys is not None

    def wrap_keys(self, keys: Keys, prefix: str = "") -> Keys:
        """Record every change of a subscription under ``prefix`` and the object's key. ``keys`` starts the updates."""

        def record_change(old: View | None, new: View | None) -> Iterable[str]:
            if (view := new or old) is not None:
                self.add_key(prefix + view.key)
            return keys(old, new)

        return record_change

    def follow_lookups(self, lookups: Container[str], prefix: str, keys: Iterable[str]) -> Keys:
        """Start an update with ``keys`` for any change of an object that an update has looked up, found or not."""

        def record_change(old: View | None, new: View | None) -> Iterable[str]:
            if (view := new or old) is None or prefix + view.key not in lookups:
                return ()
            self.add_key(prefix + view.key)
            return keys

        return record_change

    def add_key(self, key: str) -> None:
        if self._keys is not None:
            self._keys[key] = None
            if len(self._keys) > MAX_CHANGED_KEYS:
                self.mark_all_changed()

    def mark_all_changed(self) -> None:
        self._keys = None

    def take_keys(self) -> list[str] | None:
        """Begin an update. Returns None if everything counts as changed."""
        keys, self._keys = self._keys, {}
        return None if keys is None else list(keys)


class Relation[K: Hashable, V: Hashable]:
    """Gives each key several values, and finds the keys that have a value."""

    def __init__(self) -> None:
        self._values: dict[K, tuple[V, ...]] = {}
        self._keys: dict[V, dict[K, None]] = {}

    def set_values(self, key: K, values: Iterable[V]) -> tuple[V, ...]:
        """Replace the values of a key. Returns the old values, followed by the new values."""
        new, old = tuple(dict.fromkeys(values)), self._values.pop(key, ())
        for value in old:
            del self._keys[value][key]
            if not self._keys[value]:
                del self._keys[value]
        for value in new:
            self._keys.setdefault(value, {})[key] = None
        if new:
            self._values[key] = new
        return old + new

    def get_values(self, key: K) -> tuple[V, ...]:
        return self._values.get(key, ())

    def get_keys(self, value: V) -> Collection[K]:
        """The keys with this value. The key that was set last comes last."""
        return self._keys.get(value, ())

    @property
    def values(self) -> Collection[V]:
        return self._keys.keys()


def replace_entries[K: Hashable, T](target: dict[K, T], entries: Mapping[K, T], scope: Iterable[K] | None) -> None:
    """Remove the keys in ``scope``, or all keys if it is None, and then add ``entries``."""
    for key in list(target) if scope is None else scope:
        target.pop(key, None)
    target.update(entries)


def select_entries[K: Hashable, T](source: Mapping[K, T], scope: Iterable[K] | None) -> Mapping[K, T]:
    """The entries with the keys in ``scope``; all entries if it is None."""
    return source if scope is None else {key: source[key] for key in scope if key in source}
