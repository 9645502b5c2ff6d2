"""Custom resources as expressions see them."""

import pytest

from tests.api.cel.evaluating import compile_expression, evaluate_expression


@pytest.mark.parametrize(
    "text",
    [
        "self.ratio == 1.0 && type(self.ratio) == double",
        "self.since < timestamp('2026-01-01T00:00:01Z') && self.since.getFullYear() == 2026",
        "string(self.since) == '2026-01-01T00:00:00Z'",
        "self.x__dash__y == 'z' && dyn(self).x__dash__y == 'z' && has(self.x__dash__y)",
        "self.set == ['y', 'x'] && self.set + ['x', 'z'] == ['z', 'y', 'x']",
        "self.names != ['a', 'b', 'c']",
        "type(self.either) == string && self.either.endsWith('%')",
        "self.inner == self.inner && type(self.inner) == map",
        "self.labels.all(k, v, size(k) == 1 && v > '0')",
    ],
)
def test_values(text: str) -> None:
    result = evaluate_expression(text)
    assert (result.value, result.error) == (True, "")


def test_only_programs_that_compare_need_the_types_of_lists() -> None:
    assert not compile_expression("self.names.all(x, x != 'a') && self.count > 1 && size(self.set) == 2").compares
    assert compile_expression("self.set == ['a']").compares
