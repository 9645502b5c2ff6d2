"""Pairs labels with label selectors, without comparing every object with every selector.

``LabelIndex`` finds the objects that a selector matches, and ``SelectorIndex`` the selectors that match an object.
Both return exact results, in the order in which the items were first added. An item is any hashable value.
"""

from collections.abc import Hashable, Mapping
from itertools import count, product

from orchestrator.apimachinery.selectors import Selector

MAX_PATH_LENGTH = 16
MAX_PATHS = 256
"""The limits for one selector in a ``SelectorIndex``. Requirements beyond them are checked, but not indexed."""

_Term = tuple[str | None, str | None]
"""A property of an object: ``(key, value)`` for a label, ``(key, None)`` for its key, or ``(None, namespace)``."""


def _list_terms(labels: Mapping[str, str], namespace: str) -> list[_Term]:
    return [(None, namespace), *labels.items(), *[(key, None) for key in labels]]


def _list_clauses(selector: Selector, namespace: str | None) -> list[list[_Term]]:
    """A matching object has exactly one term of each clause. Negative requirements give no clause."""
    clauses: list[list[_Term]] = [] if namespace is None else [[(None, namespace)]]
    for requirement in selector.requirements:
        if requirement.operator in ("=", "==", "in"):
            clauses.append([(requirement.key, value) for value in dict.fromkeys(requirement.values)])
        elif requirement.operator in ("exists", "gt", "lt"):
            clauses.append([(requirement.key, None)])
    return clauses


class LabelIndex[T: Hashable]:
    """Items with labels. A query checks only the items that meet its rarest requirement."""

    def __init__(self) -> None:
        self._positions = count()
        self._entries: dict[T, tuple[int, Mapping[str, str], str]] = {}
        self._items_by_term: dict[_Term, dict[T, None]] = {}

    def put(self, item: T, labels: Mapping[str, str], namespace: str = "") -> None:
        """Add an item or replace its labels. The caller must not modify ``labels`` afterwards."""
        old = self._entries.get(item)
        if old is not None:
            if old[1:] == (labels, namespace):
                return
            self.discard(item)
        self._entries[item] = (next(self._positions) if old is None else old[0], labels, namespace)
        for term in _list_terms(labels, namespace):
            self._items_by_term.setdefault(term, {})[item] = None

    def discard(self, item: T) -> None:
        if item in self._entries:
            _, labels, namespace = self._entries.pop(item)
            for term in _list_terms(labels, namespace):
                items = self._items_by_term[term]
                del items[item]
                if not items:
                    del self._items_by_term[term]

    def select(self, selector: Selector, namespace: str | None = None) -> list[T]:
        """Find the items that ``selector`` matches, in one namespace or in all namespaces."""
        if selector.nothing:
            return []
        choices: list[list[Mapping[T, object]]] = [
            [self._items_by_term[term] for term in clause if term in self._items_by_term]
            for clause in _list_clauses(selector, namespace)
        ]
        choices.append([self._entries])
        found: dict[int, T] = {}
        for items in min(choices, key=lambda groups: sum(map(len, groups))):
            for item in items:
                position, labels, item_namespace = self._entries[item]
                if namespace in (None, item_namespace) and selector.matches(labels):
                    found[position] = item
        return [found[position] for position in sorted(found)]

    def __len__(self) -> int:
        return len(self._entries)


class _TrieNode[T: Hashable]:
    __slots__ = ("children", "items")

    def __init__(self) -> None:
        self.children: dict[_Term, _TrieNode[T]] = {}
        self.items: dict[T, None] = {}

    def remove(self, item: T, path: tuple[_Term, ...]) -> None:
        if not path:
            del self.items[item]
            return
        child = self.children[path[0]]
        child.remove(item, path[1:])
        if not child.items and not child.children:
            del self.children[path[0]]


class SelectorIndex[T: Hashable]:
    """Items with a selector, in a trie of the required labels. Labels that many selectors share slow no query."""

    def __init__(self) -> None:
        self._positions = count()
        self._entries: dict[T, tuple[int, Selector, str | None]] = {}
        self._root: _TrieNode[T] = _TrieNode()

    def put(self, item: T, selector: Selector, namespace: str | None = None) -> None:
        """Add an item or replace its selector. Without a namespace, the selector applies to all namespaces."""
        old = self._entries.get(item)
        self.discard(item)
        self._entries[item] = (next(self._positions) if old is None else old[0], selector, namespace)
        for path in _list_paths(selector, namespace):
            node = self._root
            for term in path:
                if term not in node.children:
                    node.children[term] = _TrieNode()
                node = node.children[term]
            node.items[item] = None

    def discard(self, item: T) -> None:
        if item in self._entries:
            _, selector, namespace = self._entries.pop(item)
            for path in _list_paths(selector, namespace):
                self._root.remove(item, path)

    def find_selecting(self, labels: Mapping[str, str], namespace: str = "") -> list[T]:
        """Find the items whose selector matches an object with these labels in this namespace."""
        terms = set(_list_terms(labels, namespace))
        found: dict[int, T] = {}
        nodes = [self._root]
        while nodes:
            node = nodes.pop()
            for term in node.children.keys() & terms:
                nodes.append(node.children[term])
            for item in node.items:
                position, selector, _ = self._entries[item]
                if selector.matches(labels):
                    found[position] = item
        return [found[position] for position in sorted(found)]

    def __len__(self) -> int:
        return len(self._entries)


def _list_paths(selector: Selector, namespace: str | None) -> list[tuple[_Term, ...]]:
    """List the combinations of one term from each clause. The sort is stable, so the namespace stays first."""
    if selector.nothing:
        return []
    clauses: list[list[_Term]] = []
    path_count = 1
    for clause in sorted(_list_clauses(selector, namespace), key=len)[:MAX_PATH_LENGTH]:
        path_count *= len(clause)
        if path_count <= MAX_PATHS:
            clauses.append(clause)
    return list(product(*clauses))
