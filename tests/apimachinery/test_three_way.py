"""The merge of two edits."""

import pytest

from orchestrator.apimachinery.three_way import merge_edits


def named(*names, **fields):
    return [{"name": name, **fields} for name in names]


LONG = "".join(f"{number}\n" for number in range(5000))
COMPATIBLE = {
    "keys": ({"a": 1, "b": 1}, {"a": 2, "b": 1}, {"a": 1, "c": 3}, {"a": 2, "c": 3}),
    "the same change": (1, 2, 2, 2),
    "true for 1": ({"a": 1}, {"a": True}, {"a": 1, "b": 2}, {"a": True, "b": 2}),
    "null": ({}, {"a": None}, {"b": 1}, {"a": None, "b": 1}),
    "new maps": ({}, {"m": {"a": 1}}, {"m": {"b": 2}}, {"m": {"a": 1, "b": 2}}),
    "adjacent lines": ("a\nb\nc", "A\nb\nc", "a\nB\nc", "A\nB\nc"),
    "a line between two changes": ("a\nb\nc", "A\nb\nC", "a\nB\nc", "A\nB\nC"),
    "shifted lines": ("a\nb\nc\n", "x\na\nb\nc\n", "a\nb\n", "x\na\nb\n"),
    "long text": (LONG, f"a\n{LONG}", f"{LONG}b\n", f"a\n{LONG}b\n"),
    "one container": (named("a", x=1, y=1), named("a", x=2, y=1), named("a", x=1, y=2), named("a", x=2, y=2)),
    "new names": (named("a"), named("a", "b"), named("a", "c"), named("a", "b", "c")),
    "order": (named("a", "b"), named("b", "a"), named("a", "b", x=1), named("b", "a", x=1)),
    "arguments": (["a", "b", "c"], ["A", "b", "c"], ["a", "b", "c", "d"], ["A", "b", "c", "d"]),
}
CONFLICTING = {
    "data.a": ({"data": {"a": "1"}}, {"data": {"a": "2"}}, {"data": {"a": "3"}}),
    "line": ({"line": "a\nb"}, {"line": "a\nx"}, {"line": "a\ny"}),
    "insertion": ({"insertion": "a\nb"}, {"insertion": "a\nx\nb"}, {"insertion": "a\ny\nb"}),
    "we_removed": ({"we_removed": {"a": 1}}, {}, {"we_removed": {"a": 1, "b": 2}}),
    "they_removed": ({"they_removed": {"a": 1}}, {"they_removed": {"a": 1, "b": 2}}, {}),
    "c[a].image": ({"c": named("a", image=1)}, {"c": named("a", image=2)}, {"c": named("a", image=3)}),
    "c[a]": ({"c": named("a")}, {"c": named("a", image=2)}, {"c": []}),
    "ports": ({"ports": [{"port": 1}]}, {"ports": [{"port": 2}]}, {"ports": [{"port": 3}]}),
}


@pytest.mark.parametrize("case", COMPATIBLE)
def test_changes_of_different_places_are_both_kept(case):
    base, ours, theirs, expected = COMPATIBLE[case]
    for sides in ((ours, theirs), (theirs, ours)):
        merged = merge_edits(base, *sides)
        assert merged == (expected, [])


@pytest.mark.parametrize("path", CONFLICTING)
def test_changes_of_one_place_are_a_named_conflict_that_keeps_our_value(path):
    base, ours, theirs = CONFLICTING[path]
    assert merge_edits(base, ours, theirs) == (ours, [path])
