"""Random expressions give the expected result, and invalid ones cause no unexpected error."""

import random
from typing import Any

import pytest

from orchestrator.api.cel.errors import CelError
from tests.api.cel.evaluating import evaluate_dynamic, evaluate_expression

TOKENS = [
    "self",
    ".",
    ".?",
    "count",
    "names",
    "labels",
    "few",
    "inner",
    "x",
    "1",
    "0",
    "-1",
    "2.5",
    "1u",
    "'a'",
    '"b"',
    "b'c'",
    "null",
    "true",
    "false",
    "(",
    ")",
    "(",
    ")",
    "[",
    "]",
    "[?",
    "{",
    "}",
    ",",
    ":",
    "?",
    "!",
    "-",
    "+",
    "*",
    "/",
    "%",
    "==",
    "!=",
    "<",
    "<=",
    ">",
    ">=",
    "in",
    "&&",
    "||",
    "has(",
    "size(",
    "dyn(",
    "int(",
    "string(",
    "type(",
    ".all(x,",
    ".exists(x,",
    ".map(x,",
    ".filter(x,",
    ".sum()",
    ".startsWith(",
    ".matches(",
    ".orValue(",
    ".optMap(x,",
    "optional.of(",
    "optional.none()",
    "timestamp(",
    "duration(",
    ".transformMap(k,",
    "v,",
    ".sortBy(x,",
    ".flatten()",
    ".format([",
    "quantity(",
    ".add(",
    "ip(",
    "cidr(",
    ".containsIP(",
    ".slice(",
    ".split(",
    ".join()",
    ".distinct()",
    ".value()",
    ".hasValue()",
]


class ExpressionGenerator:
    """Generates random expressions of integers or bools, each with its expected value."""

    def __init__(self, rng: random.Random) -> None:
        self._rng = rng

    def number(self, depth: int) -> tuple[str, int]:
        kind = self._rng.randrange(5) if depth else 0
        if not kind:
            value = self._rng.randint(-9, 9)
            return f"({value})", value
        if kind == 1:
            text, items = self.numbers(depth - 1)
            return f"size({text})", len(items)
        if kind == 2:
            condition, holds = self.bool(depth - 1)
            (left_text, first), (right_text, second) = self.number(depth - 1), self.number(depth - 1)
            return f"({condition} ? {left_text} : {right_text})", first if holds else second
        (left_text, first), (right_text, second) = self.number(depth - 1), self.number(depth - 1)
        sign = self._rng.choice("+-*")
        return f"({left_text} {sign} {right_text})", {"+": first + second, "-": first - second, "*": first * second}[
            sign
        ]

    def numbers(self, depth: int) -> tuple[str, list[int]]:
        items = [self.number(0) for _ in range(self._rng.randrange(4))]
        text, values = f"[{', '.join(text for text, _ in items)}]", [value for _, value in items]
        if not depth or not self._rng.randrange(3):
            return text, values
        bound, limit = self.number(0)
        if self._rng.randrange(2):
            return f"{text}.filter(n, n < {bound})", [value for value in values if value < limit]
        return f"{text}.map(n, n + {bound})", [value + limit for value in values]

    def bool(self, depth: int) -> tuple[str, bool]:
        kind = self._rng.randrange(6) if depth else 0
        if not kind:
            (left_text, first), (right_text, second) = self.number(0), self.number(0)
            return f"({left_text} < {right_text})", first < second
        if kind == 1:
            text, value = self.bool(depth - 1)
            return f"!{text}" if text.startswith("(") else f"!({text})", not value
        if kind < 4:
            (left_text, first), (right_text, second) = self.bool(depth - 1), self.bool(depth - 1)
            return (
                (f"({left_text} && {right_text})", first and second)
                if kind == 2
                else (f"({left_text} || {right_text})", first or second)
            )
        text, values = self.numbers(depth - 1)
        bound, limit = self.number(0)
        if kind == 4:
            return f"({text}.all(n, n != {bound}))", limit not in values
        return f"({bound} in {text})", limit in values


@pytest.mark.parametrize("seed", range(5))
def test_expressions_with_a_known_value(seed: int) -> None:
    rng = random.Random(seed)
    for _ in range(60):
        generator = ExpressionGenerator(rng)
        text, value = rng.choice((generator.number, generator.bool, generator.numbers))(3)
        actual: Any = evaluate_dynamic(text)
        assert actual == value, text
        assert type(actual) is type(value), text


@pytest.mark.parametrize("seed", range(5))
def test_any_text_has_a_value_or_an_error(seed: int) -> None:
    rng = random.Random(seed)
    tried = 0
    for _ in range(1500):
        text = " ".join(rng.choices(TOKENS, k=rng.randint(1, 9)))
        text += ")" * max(text.count("(") - text.count(")"), 0)
        try:
            result = evaluate_expression(text)
        except CelError:
            continue
        tried += 1
        assert result.cost >= 0
    assert tried > 10
