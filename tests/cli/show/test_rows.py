from typing import Any

from orchestrator.cli.show import rows
from orchestrator.cli.show.rows import TableLayout

DEFINITIONS: list[dict[str, Any]] = [{"name": "Name", "priority": 0}, {"name": "Ready"}, {"name": "IP", "priority": 1}]
ROW = {
    "cells": ["web", "1/1", "10.0.0.1"],
    "object": {"metadata": {"name": "web", "namespace": "shop", "labels": {"app.io/tier": "front", "a": "b"}}},
}


def test_columns_of_a_lower_priority_are_printed_only_when_wide() -> None:
    assert rows.build_rows([ROW], DEFINITIONS, TableLayout())[0] == ["web", "1/1"]
    assert rows.build_rows([ROW], DEFINITIONS, TableLayout(wide=True))[0] == ["web", "1/1", "10.0.0.1"]
    assert rows.build_header(DEFINITIONS, TableLayout()) == ["NAME", "READY"]


def test_the_namespace_is_the_first_column_and_labels_the_last() -> None:
    layout = TableLayout(namespaces=True, labels=True, label_columns=("app.io/tier", "none"))
    assert rows.build_header(DEFINITIONS, layout) == ["NAMESPACE", "NAME", "READY", "TIER", "NONE", "LABELS"]
    assert rows.build_rows([ROW], DEFINITIONS, layout)[0] == [
        "shop",
        "web",
        "1/1",
        "front",
        "",
        "a=b,app.io/tier=front",
    ]


def test_names_include_the_type_if_several_types_are_listed() -> None:
    assert rows.build_rows([ROW], DEFINITIONS, TableLayout(prefix="pod/"))[0][0] == "pod/web"


def test_a_list_of_a_server_without_tables_shows_names_and_ages() -> None:
    listing = {"items": [{"metadata": {"name": "a", "creationTimestamp": "1970-01-01T00:00:10Z"}}]}
    assert rows.convert_to_table(listing, now=70.0)["rows"][0]["cells"] == ["a", "60s"]


def test_an_absent_cell_is_none_in_brackets() -> None:
    assert [rows.format_cell(value) for value in (None, True, 3, "a\nb", ["x", 1])] == [
        "<none>",
        "true",
        "3",
        "a\nb",
        "[x 1]",
    ]
