from orchestrator.terminal.table import TableFormatter, format_number_table, format_table


def test_columns_are_as_wide_as_their_widest_cell_and_lines_end_without_space() -> None:
    assert format_table([["NAME", "AGE"], ["a-long-name", "1s"], ["b", ""]]) == [
        "NAME          AGE",
        "a-long-name   1s",
        "b",
    ]


def test_columns_of_a_watch_never_shrink() -> None:
    table = TableFormatter()
    assert table.format_rows([["three", "a", "."]]) == ["three   a   ."]
    assert table.format_rows([]) == []
    assert table.format_rows([["b", "cc", "."]]) == ["b       cc   ."]


def test_rows_may_differ_in_length_and_cells_are_measured_with_their_escapes():
    assert format_table([["a\nb", "100%s"], [], ["c", "d", "e"]], gap=1) == ["a\\nb 100%s", "", "c    d     e"]
    assert format_table([[], []]) == ["", ""]


def test_numbers_are_right_aligned_beside_escaped_names():
    assert format_number_table([["job", "ms"], ["a\nb", "1,200"]]) == ["job      ms", "a\\nb  1,200"]
