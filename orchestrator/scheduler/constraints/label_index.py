"""Pairs pods with the selectors that may match them, without comparing every pod with every selector.

A group of pods is filed under all its anchors, and a selector under one anchor that all its matching pods have.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Generic, TypeVar

from orchestrator.scheduler.constraints.terms import Labels, PodSelector

T = TypeVar("T")

Anchor = tuple[str | None, tuple[str, str] | None]
"""A namespace and a label. None stands for any namespace, or for any labels."""


def list_pod_anchors(namespace: str, labels: Labels) -> list[Anchor]:
    return [(scope, label) for scope in (namespace, None) for label in (*labels.items(), None)]


def list_selector_anchors(selector: PodSelector) -> list[Anchor]:
    """The anchors that every pod which the selector matches has."""
    has_one_namespace = len(selector.namespaces) == 1 and selector.namespace_selector is None
    scope = next(iter(selector.namespaces)) if has_one_namespace else None
    labels = {} if selector.selector is None else selector.selector.exact_matches()
    return [(scope, label) for label in (*labels.items(), None)]


class AnchorIndex(Generic[T]):
    """Items by anchor, in the order in which they were added."""

    def __init__(self) -> None:
        self._items: dict[Anchor, dict[T, None]] = {}

    def add(self, item: T, anchors: Iterable[Anchor]) -> None:
        for anchor in anchors:
            self._items.setdefault(anchor, {})[item] = None

    def remove(self, item: T, anchors: Iterable[Anchor]) -> None:
        for anchor in anchors:
            items = self._items[anchor]
            del items[item]
            if not items:
                del self._items[anchor]

    def count_items(self, anchor: Anchor) -> int:
        return len(self._items.get(anchor, ()))

    def iter_items(self, anchors: Iterable[Anchor]) -> Iterator[T]:
        for anchor in anchors:
            yield from self._items.get(anchor, ())
