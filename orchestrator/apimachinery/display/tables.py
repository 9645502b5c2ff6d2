"""Builds ``meta.k8s.io/v1 Table`` objects, which ``kubectl get`` prints."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Any

import msgspec

from orchestrator.apimachinery.encoded import Object


class Column(msgspec.Struct, frozen=True):
    """A column. ``priority`` 0: always shown, 1: only with ``-o wide``. ``format`` "name" marks the object's name."""

    name: str
    type: str = "string"
    format: str = ""
    description: str = ""
    priority: int = 0

    def definition(self) -> Object:
        return {
            "name": self.name,
            "type": self.type,
            "format": self.format,
            "description": self.description,
            "priority": self.priority,
        }


def column_definitions(columns: Sequence[Column]) -> list[Object]:
    return [column.definition() for column in columns]


def build_row(cells: list[Any], obj: Object | None = None) -> Object:
    """A row. ``obj`` depends on the parameter ``includeObject``: the complete object, its ``partial_object_metadata``
    form, or None."""
    return {"cells": cells} if obj is None else {"cells": cells, "object": obj}


def partial_object_metadata(obj: Object) -> Object:
    """The ``PartialObjectMetadata`` of an object."""
    return {
        "kind": "PartialObjectMetadata",
        "apiVersion": "meta.k8s.io/v1",
        "metadata": obj.get("metadata", {}),
    }


def build_table(
    columns: Sequence[Column],
    rows: Iterable[Object],
    revision: int,
    *,
    continue_token: str = "",
    remaining: int | None = None,
) -> Object:
    """A complete Table. In a watch, only the first event has column definitions; later ones pass no columns."""
    meta: Object = {"resourceVersion": str(revision)} if revision else {}
    if continue_token:
        meta["continue"] = continue_token
    if remaining is not None:
        meta["remainingItemCount"] = remaining
    return {
        "kind": "Table",
        "apiVersion": "meta.k8s.io/v1",
        "metadata": meta,
        "columnDefinitions": column_definitions(columns),
        "rows": list(rows),
    }
