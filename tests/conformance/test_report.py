from __future__ import annotations

import json

from tests.conformance.report import format_outcomes, parse_outcomes


def spec(name: str, state: str, message: str = "") -> dict[str, object]:
    report: dict[str, object] = {"State": state, "LeafNodeType": "It", "LeafNodeText": name}
    report["ContainerHierarchyTexts"] = ["[sig-apps] Job"]
    return report | ({"Failure": {"Message": message}} if message else {})


def test_the_table_counts_what_has_run_and_names_what_failed() -> None:
    specs = [
        spec("one", "passed"),
        spec("two", "failed", "no pod\nExpected\n  1"),
        spec("three", "timedout"),
        spec("four", "skipped"),
        {"State": "passed", "LeafNodeType": "SynchronizedBeforeSuite", "LeafNodeText": ""},
    ]
    report = json.dumps([{"SpecReports": specs}, {"SpecReports": None}]).encode()
    assert format_outcomes(parse_outcomes(report)) == (
        "apps                   1 passed    2 failed\n"
        "all                    1 passed    2 failed\n"
        "\n[sig-apps] Job two\n    no pod\n"
        "\n[sig-apps] Job three\n    timedout"
    )
