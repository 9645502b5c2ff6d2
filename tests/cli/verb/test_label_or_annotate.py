import pytest

from orchestrator.cli.errors import CommandError
from orchestrator.cli.verb.label_or_annotate import find_conflicting_keys, split_targets_and_changes


def test_names_come_first_then_what_is_set_and_removed() -> None:
    assert split_targets_and_changes(["pod", "web-1", "a=b", "c=", "d-"]) == (
        ["pod", "web-1"],
        {"a": "b", "c": "", "d": None},
    )


def test_a_word_that_changes_nothing_is_refused_after_the_first_change() -> None:
    with pytest.raises(CommandError, match="found 'x'"):
        split_targets_and_changes(["pod", "web-1", "a=b", "x"])


def test_only_a_different_value_needs_overwrite() -> None:
    assert find_conflicting_keys({"a": "1", "b": "2"}, {"a": "1", "b": "3", "c": "4", "d": None}) == ["b"]
