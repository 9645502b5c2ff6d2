"""The costs of expressions. The expected numbers and their units are those of kube-apiserver 1.37."""

import pytest

from orchestrator.api.cel.program import TOO_EXPENSIVE
from tests.api.cel.evaluating import estimate_cost, evaluate_dynamic, evaluate_expression

MAX_COST = 2**64 - 1


@pytest.mark.parametrize(
    ("text", "estimate", "cost"),
    [
        ("true", (0, 0), 0),
        ("self.count > 1", (3, 3), 3),
        ("self.inner.x == 1", (3, 3), 4),
        ("has(self.inner.x)", (2, 2), 2),
        ("self.text == 'hello'", (3, 3), 3),
        ("self.count > 1 && self.count < 5", (3, 6), 6),
        ("self.count > 1 || self.count < 5", (3, 6), 3),
        ("self.count > 1 ? self.count : 2", (3, 5), 4),
        ("self.names[0]", (3, 3), 3),
        ("self.names[self.count]", (5, 5), 4),
        ("self.names.map(x, x)[0]", (14, 13631489), 44),
        ("'a' in self.names", (2, 1048577), 5),
        ("self.short in ['a', 'b']", (14, 14), 2),
        ("self.names.all(x, x != 'z')", (3, 5242878), 18),
        ("self.names.exists(x, x == 'a')", (3, 6291453), 18),
        ("self.names.exists_one(x, x == 'a')", (4, 4194304), 12),
        ("self.names.filter(x, x == 'a')", (13, 15728638), 22),
        ("self.few.transformList(i, v, v)", (13, 143), 42),
        ("self.labels.transformMap(k, v, v)", (33, 1572893), 11),
        ("self.few.sortBy(z, -z)", (36, 376), 76),
        ("self.names.min()", (2, 329854432052), 2),
        ("self.text.contains('ell')", (2, 314575), 3),
        ("self.short.matches('^a.*')", (3, 7), 3),
        ("self.?inner.?x.orValue(3)", (4, 4), 3),
        ("self.labels[?'zz'].orValue('b')", (4, 4), 2),
        ("self.?inner.x.optMap(q, q + 1).orValue(1)", (5, 20), 11),
        ("{'a': self.count}", (32, 32), 32),
        ("int('12')", (1, 1), 0),
        ("self.names.all(x, self.names.exists_one(y, x == y))", (3, 345880409622760653), 57),
        ("self.labels.zz == 'a' || true", (4, 4), 4),
    ],
)
def test_estimates_and_costs(text: str, estimate: tuple[int, int], cost: int) -> None:
    assert (estimate_cost(text), evaluate_expression(text).cost) == (estimate, cost)


@pytest.mark.parametrize(
    "text",
    [
        "lists.range(2000).all(x, lists.range(2000).all(y, x != -y - 1))",
        "lists.range(100000).map(x, x).size() > 0",
        "lists.range(5000).distinct().size() > 0",
        "false || lists.range(200000).exists(x, x < 0)",
    ],
)
def test_an_expression_that_costs_too_much_is_stopped(text: str) -> None:
    assert evaluate_dynamic(text) == TOO_EXPENSIVE


def test_lists_that_contain_themselves_often_are_not_compared_forever() -> None:
    doubled = "optional.of([1])" + "".join(f".optMap(a{depth}, [a{depth}, a{depth}])" for depth in range(40))
    assert evaluate_dynamic(f"dyn({doubled}.value()) == dyn({doubled}.value())") == TOO_EXPENSIVE
    assert evaluate_dynamic(f"'%s'.format([{doubled}.value()]).size()") == TOO_EXPENSIVE


def test_texts_that_double_are_stopped() -> None:
    doubled = "optional.of('0123456789')" + "".join(f".optMap(a{depth}, a{depth} + a{depth})" for depth in range(60))
    assert evaluate_dynamic(doubled) == TOO_EXPENSIVE
