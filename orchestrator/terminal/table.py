"""Aligned text columns, each as wide as its widest cell."""

from collections.abc import Sequence
from itertools import repeat, zip_longest

from orchestrator.terminal.escaping import escape_line

GAP = 3


class TableFormatter:
    """Formats a table, which may arrive in parts. Columns only grow, so later rows stay aligned."""

    def __init__(self, gap: int = GAP) -> None:
        self._gap = gap
        self._widths: list[int] = []

    def format_rows(self, rows: Sequence[Sequence[str]]) -> list[str]:
        columns = _escape_columns(rows)
        widths = [max(map(len, column)) for column in columns]
        self._widths = [*map(max, zip_longest(widths, self._widths, fillvalue=0))]
        padded = (
            map(str.ljust, column, repeat(width + self._gap))
            for column, width in zip(columns[:-1], self._widths, strict=False)
        )
        return [*map(str.rstrip, map("".join, zip(*padded, *columns[-1:], strict=True)))] or [""] * len(rows)


def format_table(rows: Sequence[Sequence[str]], gap: int = GAP) -> list[str]:
    """Format all rows, including the header row."""
    return TableFormatter(gap).format_rows(rows)


def format_number_table(rows: Sequence[Sequence[str]], *, gap: int = 2, number_width: int = 0) -> list[str]:
    """Format rows of a name and its numbers. The numbers are right-aligned in columns of at least ``number_width``."""
    name_width, *widths = (max(map(len, column)) for column in _escape_columns(rows))
    widths = [max(width + gap, number_width) for width in widths]
    escaped_rows = ([escape_line(cell) for cell in row] for row in rows)
    return [
        name.ljust(name_width) + "".join(map(str.rjust, numbers, widths, strict=False))
        for name, *numbers in escaped_rows
    ]


def _escape_columns(rows: Sequence[Sequence[str]]) -> list[Sequence[str]]:
    columns = zip_longest(*rows, fillvalue="")
    return [column if "".join(column).isprintable() else [*map(escape_line, column)] for column in columns]
