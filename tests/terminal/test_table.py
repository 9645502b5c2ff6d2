from __future__ import annotations

from orchestrator.terminal.table import compute_column_widths, format_number_table, format_table


def test_columns_are_as_wide_as_their_widest_cell_and_lines_end_without_space() -> None:
    assert format_table([["NAME", "AGE"], ["a-long-name", "1s"], ["b", ""]]) == [
        "NAME          AGE",
        "a-long-name   1s",
        "b",
    ]


def test_columns_of_a_watch_never_shrink() -> None:
    assert compute_column_widths([["a", "bb"]], minimums=[5, 1]) == [5, 2]


def test_numbers_are_right_aligned_beside_escaped_names():
    assert format_number_table([["job", "ms"], ["a\nb", "1,200"]]) == ["job      ms", "a\\nb  1,200"]
