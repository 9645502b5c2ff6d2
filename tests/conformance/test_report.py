import json

from tests.conformance.report import format_outcomes, has_only_known_failures, parse_outcomes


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


def test_only_a_complete_run_whose_failures_come_from_rebuilt_images_is_accepted() -> None:
    def is_accepted(*specs, reasons=None):
        return has_only_known_failures(json.dumps([{"SpecReports": specs, "SpecialSuiteFailureReasons": reasons}]))

    name, expected = (
        "should not write to root filesystem",
        "to equal /bin/sh: can't create /file: Read-only file system",
    )
    known = spec(name, "failed", f"Expected /bin/sh: line 1: /file: Read-only file system {expected}")
    assert is_accepted(known, spec("one", "passed"))
    assert not is_accepted(known, spec("one", "failed", "no pod"))
    assert not is_accepted(known, reasons=["Suite Timeout Elapsed"])
    assert not is_accepted(spec(name, "failed", f"Expected nothing {expected}"))
    assert not is_accepted(spec("one", "passed"))
