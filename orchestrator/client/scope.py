"""The part of a kind's objects that an informer lists and watches."""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from orchestrator.apimachinery.selectors import parse_label_selector


class Scope(NamedTuple):
    """One namespace and a label selector. An empty field sets no limit."""

    namespace: str = ""
    labels: str = ""

    def contains(self, namespace: str, labels: Mapping[str, str] | None) -> bool:
        return self.namespace in ("", namespace) and parse_label_selector(self.labels).matches(labels)


EVERYTHING = Scope()
