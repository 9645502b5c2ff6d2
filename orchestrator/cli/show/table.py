"""Aligned text columns, each as wide as its widest cell."""

from __future__ import annotations

from collections.abc import Sequence

from orchestrator.cli.show.escaping import escape_line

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
