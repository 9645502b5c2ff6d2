"""Label selectors match and report errors as in Kubernetes."""

import pytest

from orchestrator.apimachinery.selectors import NOTHING, SelectorError, from_label_selector, parse_label_selector

LABELS = {"app": "web", "tier": "a", "n": "5"}


@pytest.mark.parametrize(
    ("text", "matches"),
    [
        ("", True),
        ("app=web", True),
        ("app==web,tier!=b", True),
        ("app in (web,api)", True),
        ("app notin (web)", False),
        ("missing notin (a)", True),
        ("app", True),
        ("!app", False),
        ("n>4,n<6", True),
        ("n>5", False),
        ("missing=", False),
    ],
)
def test_a_selector_matches(text: str, matches: bool) -> None:
    assert parse_label_selector(text).matches(LABELS) is matches


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("a b", "unable to parse requirement: found 'b', expected: in, notin, =, ==, !=, gt, lt"),
        ("=x", "found '=', expected: !, identifier, or 'end of string'"),
        ("a,,b", "found ',', expected: identifier after ','"),
        ("a in (b", "unable to parse requirement: found '', expected: ',' or ')'"),
        ("a in", "unable to parse requirement: found '' expected: '('"),
    ],
)
def test_an_invalid_selector_says_why(text: str, message: str) -> None:
    with pytest.raises(SelectorError) as caught:
        parse_label_selector(text)
    assert str(caught.value) == message


def test_a_missing_label_selector_selects_nothing_and_an_empty_one_everything() -> None:
    assert from_label_selector(None) == NOTHING
    assert from_label_selector({}).matches({})


def test_a_label_selector_is_formatted_in_the_order_of_keys() -> None:
    expression = {"key": "b", "operator": "In", "values": ["y", "x"]}
    selector = from_label_selector({"matchLabels": {"c": "1"}, "matchExpressions": [expression]})
    assert str(selector) == "b in (x,y),c=1"
