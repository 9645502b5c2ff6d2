"""Aligned text columns, each as wide as its widest cell."""

from __future__ import annotations

from collections.abc import Sequence

from orchestrator.terminal.escaping import escape_line

GAP = 3


def compute_column_widths(rows: Sequence[Sequence[str]], minimums: Sequence[int] = ()) -> list[int]:
    """Compute the width of each column. ``minimums`` are the widths of rows that are already printed."""
    result = list(minimums)
    for row in rows:
        result.extend([0] * (len(row) - len(result)))
        for index, cell in enumerate(row):
            result[index] = max(result[index], len(escape_line(cell)))
    return result


def format_row(row: Sequence[str], columns: Sequence[int], gap: int = GAP) -> str:
    padded = [escape_line(cell).ljust(width + gap) for cell, width in zip(row, columns, strict=False)]
    return "".join(padded).rstrip()


def format_table(rows: Sequence[Sequence[str]], gap: int = GAP) -> list[str]:
    """Format all rows, including the header row."""
    columns = compute_column_widths(rows)
    return [format_row(row, columns, gap) for row in rows]


def format_number_table(rows: Sequence[Sequence[str]], *, gap: int = 2, number_width: int = 0) -> list[str]:
    """Format rows of a name and its numbers. The numbers are right-aligned in columns of at least ``number_width``."""
    name_width, *widths = compute_column_widths(rows)
    widths = [max(width + gap, number_width) for width in widths]
    escaped_rows = ([escape_line(cell) for cell in row] for row in rows)
    return [name.ljust(name_width) + "".join(map(str.rjust, numbers, widths)) for name, *numbers in escaped_rows]
