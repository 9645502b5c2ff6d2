"""Only a listed break passes, and only a current entry may stay in the list."""

import pytest

from tests.compatibility.breaks import check_names, check_outcomes, read_breaks
from tests.e2e.releases import CURRENT_TREE


def test_each_break_has_its_upgrade_step_in_the_changelog():
    newest_entry = " ".join((CURRENT_TREE / "CHANGELOG.md").read_text().split("\n## ")[1].split())
    assert [each.step for each in read_breaks() if each.step not in newest_entry] == []
    assert [each.step for each in read_breaks() if not each.names and not each.tests] == []


@pytest.mark.parametrize(
    ("released", "current", "patterns", "problems"),
    [
        (["argument f x at 0"], ["argument f x at 0 required"], [], ["now required: argument f x at 0 required"]),
        (["argument f x at 0 required"], ["argument f x at 0"], [], []),
        (["argument f x at 0"], ["argument f x at 1"], [], ["missing: argument f x at 0"]),
        ([], ["argument f x", "name g", "argument g x required"], [], []),
        ([], ["flag store serve --listen required"], [], ["now required: flag store serve --listen required"]),
        (["flag store serve --old", "default store serve --old 1"], [], ["* store serve --old*"], []),
        (["setting nodes"], ["setting nodes"], ["setting nodes"], ["stale entry: setting nodes"]),
    ],
)
def test_broken_names_and_entries_must_match(released, current, patterns, problems):
    owners = {"name f", "command store serve"}
    assert check_names({*owners, *released}, {*owners, *current}, patterns) == problems


@pytest.mark.parametrize(
    ("outcomes", "problems"),
    [
        ({"m::f": "failed", "m::g": "passed"}, []),
        ({"m::f": "failed", "m::g": "failed"}, ["failed: m::g"]),
        ({"m::f": "skipped"}, []),
        ({"m::f": "passed"}, ["stale entry: m::f"]),
        ({}, ["stale entry: m::f"]),
        ({"m::f": "not run"}, ["not run: m::f"]),
    ],
)
def test_failures_and_entries_must_match(outcomes, problems):
    assert check_outcomes(outcomes, ["m::f"]) == problems
