"""Anchors are the keys under which an index finds pods or nodes, such as a namespace with a label."""

from collections.abc import Hashable, Iterable, Iterator

from orchestrator.scheduler.constraints.terms import Labels, PodSelector

Anchor = tuple[str | None, tuple[str, str] | None]
"""A namespace and a label. None stands for any namespace, or for any labels."""


def list_pod_anchors(namespace: str, labels: Labels) -> list[Anchor]:
    return [(scope, label) for scope in (namespace, None) for label in (*labels.items(), None)]


def list_selector_anchors(selector: PodSelector) -> list[Anchor]:
    """The anchors that every pod which the selector matches has."""
    scope = selector.only_namespace
    labels = {} if selector.selector is None else selector.selector.exact_matches()
    return [(scope, label) for label in (*labels.items(), None)]


class AnchorIndex[T]:
    """Items by anchor or by any other key, in the order in which they were added."""

    def __init__(self) -> None:
        self._items: dict[Hashable, dict[T, None]] = {}

    def add(self, item: T, anchors: Iterable[Hashable]) -> None:
        for anchor in anchors:
            self._items.setdefault(anchor, {})[item] = None

    def remove(self, item: T, anchors: Iterable[Hashable]) -> None:
        for anchor in anchors:
            items = self._items[anchor]
            del items[item]
            if not items:
                del self._items[anchor]

    def count_items(self, anchor: Hashable) -> int:
        return len(self._items.get(anchor, ()))

    def iter_items(self, anchors: Iterable[Hashable]) -> Iterator[T]:
        for anchor in anchors:
            yield from self._items.get(anchor, ())
