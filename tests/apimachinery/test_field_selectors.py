"""Field selectors match and report errors as in Kubernetes."""

import pytest

from orchestrator.apimachinery.field_selectors import parse_field_selector
from orchestrator.apimachinery.selectors import SelectorError


def test_field_selectors_compare_text() -> None:
    selector = parse_field_selector("status.phase!=Failed,spec.nodeName=n\\,1")
    assert selector.matches({"status.phase": "Running", "spec.nodeName": "n,1"})
    assert selector.exact_matches() == {"spec.nodeName": "n,1"}


def test_a_field_selector_without_operator_is_refused() -> None:
    with pytest.raises(SelectorError, match="can't understand 'a'"):
        parse_field_selector("a")


def test_the_text_of_a_field_selector_can_be_parsed() -> None:
    text = "metadata.name=a\\=b,spec.nodeName!=n\\\\1"
    assert str(parse_field_selector(text)) == text
    assert parse_field_selector(text).matches({"metadata.name": "a=b"})


@pytest.mark.parametrize(("text", "found"), [("a=b=c", "unescaped character"), ("a=b\\c", "invalid escape sequence")])
def test_an_unescaped_value_is_refused(text: str, found: str) -> None:
    with pytest.raises(SelectorError, match=found):
        parse_field_selector(text)
