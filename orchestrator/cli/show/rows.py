"""Formats the server's ``Table`` as rows of text. A response without a Table becomes one of name and age."""

from collections.abc import Sequence
from typing import Any

import msgspec

from orchestrator.apimachinery.timestamps import format_short_duration, parse_time

Object = dict[str, Any]


class TableLayout(msgspec.Struct, frozen=True):
    """Which columns are shown."""

    wide: bool = False
    namespaces: bool = False
    labels: bool = False
    label_columns: tuple[str, ...] = ()
    prefix: str = ""
    """Prefix of each name if several resource types are listed: ``pod/``."""

    @property
    def shows_metadata(self) -> bool:
        return self.namespaces or self.labels or bool(self.label_columns)


def select_columns(definitions: Sequence[Object], layout: TableLayout) -> list[int]:
    """Indices of the columns that are shown; those with a priority above 0 need ``-o wide``."""
    return [index for index, column in enumerate(definitions) if layout.wide or not column.get("priority")]


def build_header(definitions: Sequence[Object], layout: TableLayout) -> list[str]:
    names = [str(definitions[index]["name"]).upper() for index in select_columns(definitions, layout)]
    if layout.namespaces:
        names.insert(0, "NAMESPACE")
    names += [key.rsplit("/", 1)[-1].upper() for key in layout.label_columns]
    return [*names, "LABELS"] if layout.labels else names


def build_rows(rows: Sequence[Object], definitions: Sequence[Object], layout: TableLayout) -> list[list[str]]:
    columns = select_columns(definitions, layout)
    return [_build_cells(row, columns, layout) for row in rows]


def _build_cells(row: Object, columns: Sequence[int], layout: TableLayout) -> list[str]:
    metadata = (row.get("object") or {}).get("metadata") or {}
    values = [format_cell(row["cells"][index]) for index in columns]
    if values and layout.prefix:
        values[0] = layout.prefix + values[0]
    if layout.namespaces:
        values.insert(0, metadata.get("namespace", ""))
    labels = metadata.get("labels") or {}
    values += [labels.get(key, "") for key in layout.label_columns]
    if layout.labels:
        values.append(",".join(f"{key}={value}" for key, value in sorted(labels.items())) or "<none>")
    return values


def format_cell(cell: Any) -> str:
    if isinstance(cell, str):
        return cell
    if cell is None:
        return "<none>"
    if isinstance(cell, bool):
        return "true" if cell else "false"
    if isinstance(cell, list):
        return f"[{' '.join(format_cell(item) for item in cell)}]"
    return str(cell)


def convert_to_table(document: Object, now: float) -> Object:
    """Convert a list or a single object to a Table of name and age; a Table is returned unchanged."""
    if document.get("kind") == "Table":
        return document
    items = document["items"] if isinstance(document.get("items"), list) else [document]
    rows = [{"cells": [item["metadata"]["name"], format_age(item["metadata"], now)], "object": item} for item in items]
    return {
        "kind": "Table",
        "metadata": document.get("metadata") or {},
        "columnDefinitions": [{"name": "Name"}, {"name": "Age"}],
        "rows": rows,
    }


def format_age(metadata: Object, now: float) -> str:
    stamp = metadata.get("creationTimestamp")
    return format_short_duration(now - parse_time(stamp)) if stamp else "<unknown>"
