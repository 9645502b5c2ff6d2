"""Output form ``-o custom-columns=NAME:.metadata.name,NODE:.spec.nodeName``."""

from collections.abc import Sequence
from typing import Any

from orchestrator.apimachinery import jsonpath
from orchestrator.cli.errors import CommandError

Object = dict[str, Any]


def parse_column_spec(spec: str) -> list[tuple[str, str]]:
    """Pairs of heading and path. Raises ``CommandError`` for a malformed column."""
    columns = []
    for part in spec.split(","):
        heading, colon, path = part.partition(":")
        if not colon or not path:
            raise CommandError(f"custom-columns: expected HEADING:.path, found {part!r}", code=2)
        columns.append((heading, path))
    return columns


def build_rows(spec: str, objects: Sequence[Object], *, headings: bool = True) -> list[list[str]]:
    columns = parse_column_spec(spec)
    table_rows = [[heading for heading, _ in columns]] if headings else []
    for obj in objects:
        table_rows.append(
            [
                ",".join(jsonpath.format_value(value) for value in jsonpath.find(path, obj)) or "<none>"
                for _, path in columns
            ]
        )
    return table_rows
