"""``Reference``: the objects that a reconciled object names or selects, and the indexes that route their changes."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any

from orchestrator.apimachinery.label_indexes import SelectorIndex
from orchestrator.apimachinery.selectors import NOTHING, Selector, from_label_selector, parse_label_selector
from orchestrator.callbacks import describe_value, list_results
from orchestrator.client.cache import Cache
from orchestrator.client.kinds import Kind, parse_kind
from orchestrator.client.view import View
from orchestrator.controllers.framework.actions import Observed
from orchestrator.controllers.framework.keys import Lookups, WatchedKind

SELECTOR_FIELDS = frozenset(("matchLabels", "matchExpressions"))


class Reference:
    """An attribute of a ``Controller`` class: the objects of ``kind`` to which each reconciled object refers.

    Pass either ``name`` or ``selector``, as a pure function of the reconciled object. ``name`` returns one name or
    several. ``selector`` returns a label selector, a dict of labels, or text such as ``tier=web``. None means no
    object. The objects are in the namespace of the reconciled object, unless ``namespace`` returns another one.
    """

    def __init__(
        self,
        kind: Kind | str,
        *,
        name: Callable[[View], str | Iterable[str] | None] | None = None,
        selector: Callable[[View], Mapping[str, Any] | str | None] | None = None,
        namespace: Callable[[View], str | None] | None = None,
    ) -> None:
        if (name is None) == (selector is None):
            raise TypeError("Reference: expected either name or selector")
        for keyword, function in {"name": name, "selector": selector, "namespace": namespace}.items():
            if not (function is None or callable(function)):
                raise TypeError(f"Reference: expected a function as {keyword}, found {describe_value(function)}")
        self._kind = parse_kind(kind) if isinstance(kind, str) else kind
        self._read_names, self._read_selector, self._read_namespace = name, selector, namespace

    def list(self, observed: Observed) -> Sequence[View]:
        """The objects that exist: named objects in the order of their names, and selected objects sorted by name.

        Raises the exception of the reference's function, if the function has failed for this object.
        """
        if self not in observed.referenced:
            raise KeyError(
                f"the Reference to {self._kind.label} was not read: make it an attribute of the controller's class, "
                "or in a test pass Observed(..., referenced={reference: objects})"
            )
        if isinstance(found := observed.referenced[self], Exception):
            raise found
        return found

    def get(self, observed: Observed) -> View | None:
        """The first object of ``list``, or None."""
        return next(iter(self.list(observed)), None)


class ReferenceTracker:
    """Reads the references of one controller for each reconcile, and remembers them until that key's next reconcile."""

    def __init__(self, references: Mapping[str, Reference], caches: Mapping[str, Cache]) -> None:
        self._references = references
        self._caches = caches
        self._named = Lookups()
        self._selectors: dict[str, SelectorIndex[str]] = {}
        """For each reference with a selector, by its attribute's name: the keys of the reconciled objects."""
        self.added_labels: set[str] | None = None
        """The labels of the kinds that only the references need; None until ``watch`` has been called."""

    def watch(self, watched: Sequence[WatchedKind]) -> list[WatchedKind]:
        """The watches of the references, for a controller that has ``watched`` already."""
        kinds = {entry.kind.label: entry.kind for entry in watched}
        self.added_labels = {reference._kind.label for reference in self._references.values()} - kinds.keys()
        watches: dict[tuple[str, str], WatchedKind] = {}
        for attribute, reference in self._references.items():
            kind = kinds.setdefault(
                reference._kind.label, reference._kind
            )  # A controller has one cache for each label.
            if kind.version != reference._kind.version:
                raise TypeError(f"{attribute}: expected the version {kind.version} of {kind.label}, as elsewhere")
            if reference._read_names is not None:
                watches[kind.label, ""] = self._named.watch(kind)
            else:
                watches[kind.label, attribute] = self._watch_selected(kind, attribute)
        return list(watches.values())

    def _watch_selected(self, kind: Kind, attribute: str) -> WatchedKind:
        index = self._selectors.setdefault(attribute, SelectorIndex())

        def list_selecting_keys(old: View | None, new: View | None) -> Iterable[str]:
            views = [view for view in (old, new) if view is not None]
            return dict.fromkeys(key for view in views for key in index.find_selecting(view.labels, view.namespace))

        return WatchedKind(kind, list_selecting_keys)

    def forget(self, key: str) -> None:
        self._named.forget(key)
        for index in self._selectors.values():
            index.discard(key)

    def read(self, view: View) -> dict[object, Sequence[View] | Exception]:
        """The objects of each reference of ``view``. From now on, their changes queue its key."""
        self.forget(view.key)
        found: dict[object, Sequence[View] | Exception] = {}
        for attribute, reference in self._references.items():
            try:
                found[reference] = self._read_reference(view, attribute, reference)
            except Exception as error:  # An invalid field must not block a ``cleanup`` that does not need it.
                found[reference] = error
        return found

    def _read_reference(self, view: View, attribute: str, reference: Reference) -> list[View]:
        cache = self._caches[reference._kind.label]
        namespace = (reference._read_namespace and reference._read_namespace(view)) or view.namespace
        if reference._read_names is not None:
            names = list_results(reference._read_names(view), str, attribute, "a name")
            if any(names):
                _require_watched(cache, namespace, attribute)
            return self._read_named(view.key, cache, namespace, names)
        assert reference._read_selector is not None
        selector = _parse_selector(attribute, reference._read_selector(view))
        if selector != NOTHING:
            _require_watched(cache, namespace, attribute)
        return self._read_selected(view.key, cache, namespace, selector, attribute)

    def _read_named(self, reader: str, cache: Cache, namespace: str, names: Sequence[str]) -> list[View]:
        # With a slash, the author of an object could name an object of another namespace.
        names = [name for name in dict.fromkeys(names) if name and "/" not in name]
        if names and not namespace and _is_namespaced(cache):
            raise ValueError(f"{reader} has no namespace, so its Reference to {cache.kind.label} needs namespace=")
        # A kind that was given as text does not tell its scope, so both forms of the key are looked up.
        keys = [key for name in names for key in dict.fromkeys((f"{namespace}/{name}".lstrip("/"), name))]
        return [found for key in keys if (found := self._named.get_object(reader, cache, key)) is not None]

    def _read_selected(
        self, reader: str, cache: Cache, namespace: str, selector: Selector, attribute: str
    ) -> list[View]:
        scope = namespace if namespace and _is_namespaced(cache) else None
        self._selectors[attribute].put(reader, selector, scope)
        return sorted(cache.select(selector, scope), key=lambda view: (view.name, view.namespace))


def find_references(controller: type) -> dict[str, Reference]:
    """The ``Reference`` attributes of a class and its bases, by name."""
    attributes = {name: value for base in reversed(controller.__mro__) for name, value in vars(base).items()}
    return {name: value for name, value in attributes.items() if isinstance(value, Reference)}


def _require_watched(cache: Cache, namespace: str, attribute: str) -> None:
    """Without this check, the objects of another namespace would seem not to exist."""
    if namespace and cache.scope.namespace not in ("", namespace):
        limit = f"{cache.kind.label} only in {cache.scope.namespace}"
        raise ValueError(f"{attribute}: the controller watches {limit}, not in {namespace}")


def _is_namespaced(cache: Cache) -> bool:
    """Whether the objects have namespaces. An empty cache of a kind that was given as text counts as cluster-scoped."""
    return cache.kind.namespaced if cache.kind.kind else "/" in next(cache.keys(), "")


def _parse_selector(attribute: str, value: object) -> Selector:
    if value is None:
        return NOTHING
    if isinstance(value, str):
        return parse_label_selector(value)
    if isinstance(value, Mapping):
        if all(isinstance(label, str) for label in value.values()):
            return from_label_selector({"matchLabels": value})
        if value.keys() <= SELECTOR_FIELDS:
            return from_label_selector(dict(value))
    raise TypeError(f"{attribute}: expected a label selector, labels or text, found {describe_value(value)}")
