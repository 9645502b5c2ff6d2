"""Table columns of a custom kind: its ``additionalPrinterColumns``, or by default its age. Pure."""

import re
from collections.abc import Callable
from typing import Any

from orchestrator.api.table_cells import AGE, NAME, build_name_age_row, decode_without_managed_fields, name_of
from orchestrator.apimachinery.display.tables import Column
from orchestrator.apimachinery.encoded import EncodedObject, Object
from orchestrator.apimachinery.jsonpath import PathError, find, format_value
from orchestrator.apimachinery.timestamps import format_age

AGE_AS_DATE = Column("Age", "date", "", AGE.description)

RowBuilder = Callable[[Object, float], list[Any]]

_avoids_managed_fields = re.compile(r"\.(spec|status|metadata\.(creationTimestamp|labels|annotations))[^$]*").fullmatch


def select_row_decoder(version: Object) -> Callable[[EncodedObject], Object]:
    paths = (column["jsonPath"] for column in version.get("additionalPrinterColumns") or ())
    return decode_without_managed_fields if all(map(_avoids_managed_fields, paths)) else EncodedObject.decode


def build_printer_columns(version: Object) -> tuple[tuple[Column, ...], RowBuilder]:
    """The columns of one version of a definition, and a function that makes the cells of a row."""
    printer_columns = version.get("additionalPrinterColumns") or []
    if not printer_columns:
        return (NAME, AGE_AS_DATE), build_name_age_row
    columns = tuple(
        Column(
            column["name"],
            column.get("type", "string"),
            column.get("format", ""),
            column.get("description")
            or f"Custom resource definition column (in JSONPath format): {column['jsonPath']}",
            column.get("priority", 0),
        )
        for column in printer_columns
    )
    cells = [(column["jsonPath"], column.get("type", "string")) for column in printer_columns]

    def build_row(obj: Object, now: float) -> list[Any]:
        return [name_of(obj), *(_build_cell(obj, path, kind, now) for path, kind in cells)]

    return (NAME, *columns), build_row


def _build_cell(obj: Object, path: str, kind: str, now: float) -> Any:
    """The first value at the path if it has the column's type; None for an empty cell."""
    try:
        matches = find(path, obj)
    except PathError:
        return None
    if not matches:
        return None
    value = matches[0]
    match kind:
        case "string":
            return "<no value>" if value is None else format_value(value)
        case "date":
            return format_age(value, now) if isinstance(value, str) else None
        case "boolean":
            return value if isinstance(value, bool) else None
    if not isinstance(value, int | float) or isinstance(value, bool):
        return None
    return int(value) if kind == "integer" else value
