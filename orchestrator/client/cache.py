"""The objects of one kind as this process last saw them, with indexes. Each frame of events is applied as a whole."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from functools import lru_cache
from typing import Any, Protocol, TypeVar

import msgspec

from orchestrator.apimachinery.encoded import Encoded
from orchestrator.client.kinds import Kind
from orchestrator.client.view import Parts, View

Index = Callable[[View], Iterable[str]]
"""A pure function that returns the values under which an index holds a view."""
F = TypeVar("F", bound=Index)

OWNER = "owner"
"""The name of the index that every cache has: objects by the uid of their controlling owner."""

MAX_SHARED_VALUES = 16_384
"""The most tuples of index values that are interned, so that the pods of one node or owner share a tuple."""

_EMPTY: dict[str, None] = {}
_OF_METADATA: set[str] = set()
_OF_SPEC: set[str] = set()

Read = tuple[tuple[int, str, Index], ...]
"""The indexes to recompute after a change, each as position, name and function."""


@lru_cache(MAX_SHARED_VALUES)
def _interned(values: tuple[str, ...]) -> tuple[str, ...]:
    """Interns a tuple of index values, so that, for example, all pods of a node share one."""
    return values


def _origin(function: Index) -> str:
    """The qualified name of an index function. It stays the same when a restarted component passes a new object."""
    return f"{getattr(function, '__module__', '')}.{getattr(function, '__qualname__', repr(function))}"


def index_of_metadata(function: F) -> F:
    """Declare that an index function reads only ``View.meta``: names, labels, owners and the like."""
    _OF_METADATA.add(_origin(function))
    return function


def index_of_spec(function: F) -> F:
    """Declare that an index function reads metadata and spec, but not the status."""
    _OF_SPEC.add(_origin(function))
    return function


class Selector(Protocol):
    def matches(self, labels: Any) -> bool: ...


class Change(msgspec.Struct, frozen=True, gc=False):
    """One object before and after a change at ``revision``.

    ``old`` is None if the object was created, and ``new`` is None if it was deleted.
    """

    old: View | None
    new: View | None
    revision: int


class CacheStatistics(msgspec.Struct, frozen=True):
    objects: int
    revision: int
    shared_parts: int
    events: int
    relists: int


@index_of_metadata
def by_owner(view: View) -> Iterable[str]:
    owner = view.owner
    return (owner.uid,) if owner is not None else ()


class Cache:
    """The read-only side of a cache. Lists are in the order in which the objects were first seen."""

    def __init__(self, kind: Kind) -> None:
        self.kind = kind
        self.revision = 0
        """The cache includes all changes up to this revision."""
        self.synced = False
        """Whether the first list is complete. Until then, an object that is not here may still exist."""
        self._views: dict[str, View] = {}
        self._namespaces: dict[str, dict[str, None]] = {}
        self._functions: dict[str, Index] = {}
        self._indexes: dict[str, dict[str, dict[str, None]]] = {}
        self._parts = Parts()
        self._events = 0
        self._relists = 0

    def get(self, namespace: str, name: str) -> View | None:
        return self._views.get(f"{namespace}/{name}" if namespace else name)

    def get_key(self, key: str) -> View | None:
        """Look up ``namespace/name``, or ``name`` for a cluster-scoped kind."""
        return self._views.get(key)

    def list(self, namespace: str | None = None) -> Sequence[View]:
        if namespace is None:
            return list(self._views.values())
        return self._found(self._namespaces.get(namespace, _EMPTY))

    def _found(self, keys: Iterable[str]) -> Sequence[View]:
        views = self._views
        return [views[key] for key in keys]

    def keys(self) -> Iterator[str]:
        return iter(self._views)

    def by_index(self, index: str, value: str) -> Sequence[View]:
        """The views for which the index function returned ``value``."""
        return self._found(self._indexes[index].get(value, _EMPTY))

    def values(self, index: str) -> Sequence[str]:
        """Every value for which the index holds at least one object."""
        return list(self._indexes[index])

    def count(self, index: str, value: str) -> int:
        return len(self._indexes[index].get(value, _EMPTY))

    def index(self, name: str) -> Mapping[str, Collection[str]]:
        """The live index: keys of objects by value. Callers must not modify it."""
        return self._indexes[name]

    def empty(self, index: str) -> bool:
        """Whether the index holds no object."""
        return not self._indexes[index]

    def by_owner(self, uid: str) -> Sequence[View]:
        """The views whose controller has this uid."""
        return self.by_index(OWNER, uid)

    def select(self, selector: Selector, namespace: str | None = None) -> Sequence[View]:
        """The views whose labels match. This checks every view of the namespace."""
        return [view for view in self.list(namespace) if selector.matches(view.labels)]

    def has_index(self, index: str) -> bool:
        return index in self._functions

    def __len__(self) -> int:
        return len(self._views)

    def __contains__(self, key: str) -> bool:
        return key in self._views

    def statistics(self) -> CacheStatistics:
        return CacheStatistics(len(self._views), self.revision, len(self._parts), self._events, self._relists)


class MutableCache(Cache):
    """The writing side of a cache, for its informer."""

    def __init__(self, kind: Kind, indexes: Mapping[str, Index] | None = None) -> None:
        super().__init__(kind)
        self._read_all: Read = ()
        self._read_below_metadata: Read = ()
        """The indexes whose values may change although the metadata has not."""
        self._read_status: Read = ()
        self.add_index(OWNER, by_owner)
        for name, function in (indexes or {}).items():
            self.add_index(name, function)

    def add_index(self, name: str, function: Index) -> None:
        """Add an index, unless it exists. Raises ValueError if the name belongs to another function."""
        known = self._functions.get(name)
        if known is not None:
            if _origin(known) != _origin(function):
                raise ValueError(f"index {name!r} of {self.kind.label} is {_origin(known)}, not {_origin(function)}")
            return
        self._functions[name] = function
        self._indexes[name] = {}
        self._read_all = self._except(set())
        self._read_below_metadata = self._except(_OF_METADATA)
        self._read_status = self._except(_OF_METADATA | _OF_SPEC)
        for key, view in self._views.items():
            self._enter(name, function, key, view)

    def _except(self, origins: set[str]) -> Read:
        every = enumerate(self._functions.items())
        return tuple([(at, name, each) for at, (name, each) in every if _origin(each) not in origins])

    def put(self, encoded: Encoded, before: View | None = None) -> Change | None:
        """Store a created or updated object. Returns None if the cache has this revision or a later one.

        ``before`` is the view that the cache holds, if the caller has looked it up already.
        """
        view = View(encoded, self._parts, before)
        return self._put(view, before or self._views.get(view.key))

    def _put(self, view: View, old: View | None) -> Change | None:
        revision = view.encoded.revision
        if old is not None and old.encoded.revision >= revision:
            return None
        self._events += 1
        self._replace(view.key, old, view)
        return Change(old, view, revision)

    def remove(self, key: str, revision: int) -> Change | None:
        """Remove an object deleted at ``revision``. Returns None if it is unknown or was created again since."""
        old = self._views.get(key)
        if old is None or old.revision > revision:
            return None
        self._events += 1
        del self._views[key]
        self._leave(key, old)
        return Change(old, None, revision)

    def replace(self, items: Iterable[Encoded], revision: int) -> Sequence[Change]:
        """Take ``items`` as all objects that exist at ``revision`` and remove the others."""
        if revision < self.revision:
            return self._other_history(items, revision)
        changes: list[Change] = []
        present: set[str] = set()
        for item in items:
            view = View(item, self._parts)
            present.add(view.key)
            change = self._put(view, self._views.get(view.key))
            if change is not None:
                changes.append(change)
        for key in [key for key in self._views if key not in present]:
            gone = self.remove(key, revision)
            if gone is not None:
                changes.append(gone)
        self.revision = revision
        self.synced = True
        self._relists += 1
        return changes

    def verify(self) -> list[str]:
        """Compare each index with one rebuilt from the objects. Returns the differences."""
        faults = []
        made = MutableCache(self.kind, {name: each for name, each in self._functions.items() if name != OWNER})
        made.replace([view.encoded for view in self._views.values()], self.revision)
        for name, index in self._indexes.items():
            fresh = made.index(name)
            faults += [
                f"{self.kind.label}: the index {name} finds {len(index.get(value, ()))} under {value}, "
                f"there are {len(fresh.get(value, ()))}"
                for value in {**index, **fresh}
                if set(index.get(value, ())) != set(fresh.get(value, ()))
            ]
        return faults

    def _other_history(self, items: Iterable[Encoded], revision: int) -> Sequence[Change]:
        """Replace all objects after the server's revision went backwards, as it does when the store is restored.

        Old and new revisions are not comparable, so every old object is reported as deleted.
        """
        gone = [Change(view, None, revision) for view in self._views.values()]
        self._views.clear()
        self._namespaces.clear()
        for index in self._indexes.values():
            index.clear()
        self.revision = 0
        return [*gone, *self.replace(items, revision)]

    def _replace(self, key: str, old: View | None, view: View) -> None:
        self._views[key] = view
        if old is None:
            if view.meta.namespace:
                self._namespaces.setdefault(view.meta.namespace, {})[key] = None
            view.indexed = tuple([self._shared(name, function(view)) for name, function in self._functions.items()])
            for index, values in zip(self._indexes.values(), view.indexed, strict=True):
                for value in values:
                    index.setdefault(value, {})[key] = None
            return
        # Reusing an equal tuple saves memory for each view whose index values did not change.
        before = view.indexed = old.indexed
        moved: list[tuple[str, ...]] | None = None
        for at, name, function in self._affected(old, view):
            values = tuple(function(view))
            if values != before[at]:
                if moved is None:
                    moved = list(before)
                moved[at] = self._shared(name, values)
        if moved is not None:
            view.indexed = tuple(moved)
            self._move(key, before, view.indexed)

    def _shared(self, index: str, found: Iterable[str]) -> tuple[str, ...]:
        """The index values as a tuple, which is interned if the index already has an object under the first value."""
        values = tuple(found)
        return _interned(values) if values and values[0] in self._indexes[index] else values

    def _affected(self, old: View, view: View) -> Read:
        """The index functions whose values may have changed, because a part that they read did."""
        if old.meta is not view.meta and old.meta != view.meta:
            return self._read_all
        return self._read_status if old.encoded.rest == view.encoded.rest else self._read_below_metadata

    def _move(self, key: str, before: tuple[tuple[str, ...], ...], after: tuple[tuple[str, ...], ...]) -> None:
        for index, left, values in zip(self._indexes.values(), before, after, strict=True):
            if left != values:
                for value in values:
                    index.setdefault(value, {})[key] = None
                for value in left:
                    if value not in values:
                        _discard(index, value, key)

    def _enter(self, name: str, function: Index, key: str, view: View) -> None:
        """Add a view to the newest index."""
        values = tuple(function(view))
        view.indexed = (*view.indexed, values)
        for value in values:
            self._indexes[name].setdefault(value, {})[key] = None

    def _leave(self, key: str, old: View) -> None:
        if old.meta.namespace:
            _discard(self._namespaces, old.meta.namespace, key)
        for index, values in zip(self._indexes.values(), old.indexed, strict=True):
            for value in values:
                _discard(index, value, key)


def _discard(index: dict[str, dict[str, None]], value: str, key: str) -> None:
    found = index.get(value)
    if found is not None:
        found.pop(key, None)
        if not found:
            del index[value]
