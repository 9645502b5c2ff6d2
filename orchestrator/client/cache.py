"""The objects of one kind as this process last saw them, with indexes. Each frame of events is applied as a whole."""

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from typing import Any, NamedTuple, Protocol

import msgspec

from orchestrator.apimachinery import selectors
from orchestrator.apimachinery.bounded_cache import bounded_cache
from orchestrator.apimachinery.encoded import EncodedObject
from orchestrator.apimachinery.label_indexes import LabelIndex, SelectorIndex
from orchestrator.client.kinds import Kind
from orchestrator.client.view import PartDecoder, View

Index = Callable[[View], Iterable[str]]
"""A pure function that returns the values under which an index holds a view."""
SelectorReader = Callable[[View], selectors.Selector]
"""A pure, module-level function that returns an object's selector. It reads neither metadata nor status."""

OWNER = "owner"
"""The name of the index that every cache has: objects by the uid of their controlling owner."""

MAX_SHARED_VALUES = 16_384
"""The most tuples of index values that are interned, so that the pods of one node or owner share a tuple."""

_EMPTY: dict[str, None] = {}
_METADATA_INDEX_NAMES: set[str] = set()
_SPEC_INDEX_NAMES: set[str] = set()

IndexSelection = tuple[tuple[int, str, Index], ...]
"""The indexes to recompute after a change, each as position, name and function."""


@bounded_cache(MAX_SHARED_VALUES)
def _intern_values(values: tuple[str, ...]) -> tuple[str, ...]:
    """Interns a tuple of index values, so that, for example, all pods of a node share one."""
    return values


def _get_qualified_name(function: Index) -> str:
    """The qualified name of an index function. It stays the same when a restarted component passes a new object."""
    return f"{getattr(function, '__module__', '')}.{getattr(function, '__qualname__', repr(function))}"


def mark_metadata_index[F: Index](function: F) -> F:
    """Declare that an index function reads only ``View.meta``: names, labels, owners and the like."""
    _METADATA_INDEX_NAMES.add(_get_qualified_name(function))
    return function


def mark_spec_index[F: Index](function: F) -> F:
    """Declare that an index function reads metadata and spec, but not the status."""
    _SPEC_INDEX_NAMES.add(_get_qualified_name(function))
    return function


class Selector(Protocol):
    def matches(self, labels: Any) -> bool: ...


class Scope(NamedTuple):
    """The objects of a kind that a cache follows: one namespace and a label selector. An empty field sets no limit."""

    namespace: str = ""
    labels: str = ""

    def contains(self, namespace: str, labels: Mapping[str, str] | None) -> bool:
        return self.namespace in ("", namespace) and selectors.parse_label_selector(self.labels).matches(labels)


EVERYTHING = Scope()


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


@mark_metadata_index
def index_by_owner(view: View) -> Iterable[str]:
    owner = view.owner
    return (owner.uid,) if owner is not None else ()


class Cache:
    """The read-only side of a cache. Lists are in the order in which the objects were first seen."""

    def __init__(self, kind: Kind) -> None:
        self.kind = kind
        self.revision = 0
        """The cache includes all changes up to this revision."""
        self.synced = False
        """Whether the kind has been listed, or is known to be empty. If not, a missing object may still exist."""
        self.scope = EVERYTHING
        self.refusal = ""
        """Why the server refuses to list the kind for a controller that waits for it; "" if it does not refuse."""
        self.is_required = False
        """Whether a controller waits for the first list."""
        self.relisted_at = 0.0
        """When the objects were last listed again, in Unix seconds. The state may have gone back at that time."""
        self._views: dict[str, View] = {}
        self._namespaces: dict[str, dict[str, None]] = {}
        self._functions: dict[str, Index] = {}
        self._indexes: dict[str, dict[str, dict[str, None]]] = {}
        # The first query builds each of these indexes.
        self._label_index: LabelIndex[str] | None = None
        self._selector_indexes: dict[SelectorReader, SelectorIndex[str]] = {}
        self._parts = PartDecoder()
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
        return self._get_views(self._namespaces.get(namespace, _EMPTY))

    def _get_views(self, keys: Iterable[str]) -> Sequence[View]:
        views = self._views
        return [views[key] for key in keys]

    def keys(self) -> Iterator[str]:
        return iter(self._views)

    def by_index(self, index: str, value: str) -> Sequence[View]:
        """The views for which the index function returned ``value``."""
        return self._get_views(self._indexes[index].get(value, _EMPTY))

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
        """The views whose labels match. A parsed selector uses an index, and any other selector checks every view."""
        if not isinstance(selector, selectors.Selector):
            return [view for view in self.list(namespace) if selector.matches(view.labels)]
        if self._label_index is None:
            self._label_index = LabelIndex()
            for key, view in self._views.items():
                self._label_index.put(key, view.labels, view.namespace)
        return self._get_views(self._label_index.select(selector, namespace))

    def find_selecting_keys(self, read_selector: SelectorReader, target: View) -> Sequence[str]:
        """The keys of the objects whose selector matches ``target``. A namespaced object selects in its namespace."""
        index = self._selector_indexes.get(read_selector)
        if index is None:
            index = SelectorIndex()
            for key, view in self._views.items():
                index.put(key, view.memoize(read_selector), view.namespace or None)
            self._selector_indexes[read_selector] = index
        return index.find_selecting(target.labels, target.meta.namespace)

    def follows(self, metadata: Mapping[str, Any]) -> bool:
        """Whether the cache gets an event for a write that leaves an object with this metadata."""
        namespace = metadata.get("namespace", "")
        return self.get(namespace, metadata["name"]) is not None or self.scope.contains(
            namespace, metadata.get("labels")
        )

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
        self._all_indexes: IndexSelection = ()
        self._spec_and_status_indexes: IndexSelection = ()
        """The indexes whose values may change although the metadata has not."""
        self._status_indexes: IndexSelection = ()
        self.add_index(OWNER, index_by_owner)
        for name, function in (indexes or {}).items():
            self.add_index(name, function)

    def add_index(self, name: str, function: Index) -> None:
        """Add an index, unless it exists. Raises ValueError if the name belongs to another function."""
        existing = self._functions.get(name)
        if existing is not None:
            if existing is not function and _get_qualified_name(existing) != _get_qualified_name(function):
                raise ValueError(
                    f"index {name!r} of {self.kind.label} is {_get_qualified_name(existing)}, "
                    f"not {_get_qualified_name(function)}"
                )
            return
        selection, qualified_name = ((len(self._functions), name, function),), _get_qualified_name(function)
        self._functions[name] = function
        self._indexes[name] = {}
        self._all_indexes += selection
        if qualified_name not in _METADATA_INDEX_NAMES:
            self._spec_and_status_indexes += selection
            if qualified_name not in _SPEC_INDEX_NAMES:
                self._status_indexes += selection
        for key, view in self._views.items():
            self._add_to_new_index(name, function, key, view)

    def put(self, encoded: EncodedObject, before: View | None = None) -> Change | None:
        """Store a created or updated object. Returns None if the cache has this revision or a later one.

        ``before`` is the view that the cache holds, if the caller has looked it up already.
        """
        view = View(encoded, self._parts, before)
        old = before or self._views.get(view.key)
        return None if old is not None and old.encoded.revision >= encoded.revision else self._put_view(view, old)

    def _put_view(self, view: View, old: View | None) -> Change:
        self._events += 1
        self._store_and_index(view.key, old, view)
        return Change(old, view, view.encoded.revision)

    def remove(self, key: str, revision: int) -> Change | None:
        """Remove an object deleted at ``revision``. Returns None if it is unknown or was created again since."""
        old = self._views.get(key)
        if old is None or old.revision > revision:
            return None
        self._events += 1
        del self._views[key]
        self._remove_from_indexes(key, old)
        return Change(old, None, revision)

    def replace(self, items: Iterable[EncodedObject], revision: int) -> Sequence[Change]:
        """Take ``items`` as all objects that exist at ``revision`` and remove the others.

        An item replaces a newer object too: the state may have gone back, and passed the cache's revision since.
        An object that was recreated under its name counts as deleted and created, as a watch would have shown it.
        """
        if revision < self.revision:
            return self._replace_after_rollback(items, revision)
        changes: list[Change] = []
        present: set[str] = set()
        for item in items:
            view = View(item, self._parts)
            present.add(view.key)
            old = self._views.get(view.key)
            if old is None or not _is_same_object(old, view):
                change = self._put_view(view, old)
                if old is not None and old.uid != view.uid:
                    changes += (Change(old, None, change.revision), Change(None, view, change.revision))
                else:
                    changes.append(change)
        for key in [key for key in self._views if key not in present]:
            deletion = self.remove(key, revision)
            if deletion is not None:
                changes.append(deletion)
        self.revision = revision
        self.synced = True
        self._relists += 1
        return changes

    def verify_indexes(self) -> list[str]:
        """Compare each index with one rebuilt from the objects. Returns the differences."""
        errors = []
        rebuilt = MutableCache(
            self.kind, {name: function for name, function in self._functions.items() if name != OWNER}
        )
        rebuilt.replace([view.encoded for view in self._views.values()], self.revision)
        for name, index in self._indexes.items():
            fresh = rebuilt.index(name)
            errors += [
                f"{self.kind.label}: the index {name} finds {len(index.get(value, ()))} under {value}, "
                f"there are {len(fresh.get(value, ()))}"
                for value in {**index, **fresh}
                if set(index.get(value, ())) != set(fresh.get(value, ()))
            ]
        return errors

    def _replace_after_rollback(self, items: Iterable[EncodedObject], revision: int) -> Sequence[Change]:
        """Replace all objects after the server's revision went backwards, as it does when the store is restored.

        Old and new revisions are not comparable, so every old object is reported as deleted.
        """
        deletions = [Change(view, None, revision) for view in self._views.values()]
        self._views.clear()
        self._namespaces.clear()
        self._label_index = None
        self._selector_indexes.clear()
        for index in self._indexes.values():
            index.clear()
        self.revision = 0
        return [*deletions, *self.replace(items, revision)]

    def _store_and_index(self, key: str, old: View | None, view: View) -> None:
        self._views[key] = view
        if self._label_index is not None and (old is None or old.meta is not view.meta):
            self._label_index.put(key, view.labels, view.meta.namespace)
        if self._selector_indexes and (old is None or old.encoded.rest != view.encoded.rest):
            for read_selector, selector_index in self._selector_indexes.items():
                selector_index.put(key, view.memoize(read_selector), view.namespace or None)
        if old is None:
            if view.meta.namespace:
                self._namespaces.setdefault(view.meta.namespace, {})[key] = None
            view.indexed = tuple(
                [self._intern_if_shared(name, function(view)) for name, function in self._functions.items()]
            )
            for index, values in zip(self._indexes.values(), view.indexed, strict=True):
                for value in values:
                    index.setdefault(value, {})[key] = None
            return
        # Reusing an equal tuple saves memory for each view whose index values did not change.
        before = view.indexed = old.indexed
        updated_values: list[tuple[str, ...]] | None = None
        for position, name, function in self._find_affected_indexes(old, view):
            values = tuple(function(view))
            if values != before[position]:
                if updated_values is None:
                    updated_values = list(before)
                updated_values[position] = self._intern_if_shared(name, values)
        if updated_values is not None:
            view.indexed = tuple(updated_values)
            self._reindex_key(key, before, view.indexed)

    def _intern_if_shared(self, index: str, index_values: Iterable[str]) -> tuple[str, ...]:
        """The index values as a tuple, which is interned if the index already has an object under the first value."""
        values = tuple(index_values)
        return _intern_values(values) if values and values[0] in self._indexes[index] else values

    def _find_affected_indexes(self, old: View, view: View) -> IndexSelection:
        """The index functions whose values may have changed, because a part that they read did."""
        if old.meta is not view.meta and old.meta != view.meta:
            return self._all_indexes
        return self._status_indexes if old.encoded.rest == view.encoded.rest else self._spec_and_status_indexes

    def _reindex_key(self, key: str, before: tuple[tuple[str, ...], ...], after: tuple[tuple[str, ...], ...]) -> None:
        for index, old_values, values in zip(self._indexes.values(), before, after, strict=True):
            if old_values != values:
                for value in values:
                    index.setdefault(value, {})[key] = None
                for value in old_values:
                    if value not in values:
                        _discard_from_index(index, value, key)

    def _add_to_new_index(self, name: str, function: Index, key: str, view: View) -> None:
        """Add a view to the newest index."""
        values = self._intern_if_shared(name, function(view))
        view.indexed = (*view.indexed, values)
        for value in values:
            self._indexes[name].setdefault(value, {})[key] = None

    def _remove_from_indexes(self, key: str, old: View) -> None:
        if self._label_index is not None:
            self._label_index.discard(key)
        for selector_index in self._selector_indexes.values():
            selector_index.discard(key)
        if old.meta.namespace:
            _discard_from_index(self._namespaces, old.meta.namespace, key)
        for index, values in zip(self._indexes.values(), old.indexed, strict=True):
            for value in values:
                _discard_from_index(index, value, key)


def _discard_from_index(index: dict[str, dict[str, None]], value: str, key: str) -> None:
    keys = index.get(value)
    if keys is not None:
        keys.pop(key, None)
        if not keys:
            del index[value]


def _is_same_object(old: View, new: View) -> bool:
    """Compares the contents too, because a revision is used again after the state has gone back."""
    return old.revision == new.revision and (old.encoded.parts() == new.encoded.parts() or old.object == new.object)
