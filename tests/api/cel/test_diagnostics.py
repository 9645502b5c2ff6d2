"""Error messages for expressions that do not compile or cannot be evaluated."""

import pytest

from orchestrator.api.cel.errors import CelError
from tests.api.cel.evaluating import compile_expression, evaluate_expression

OPERAND = (
    "{'[', '{', '(', '.', '-', '!', 'true', 'false', 'null', NUM_FLOAT, NUM_INT, NUM_UINT, STRING, BYTES, IDENTIFIER}"
)


@pytest.mark.parametrize(
    ("text", "faults"),
    [
        ("self.count >", [f"1:13: Syntax error: mismatched input '<EOF>' expecting {OPERAND}"]),
        ("self.count self", ["1:12: Syntax error: extraneous input 'self' expecting <EOF>"]),
        ("true && && true", [f"1:9: Syntax error: extraneous input '&&' expecting {OPERAND}"]),
        ("size('a'", ["1:9: Syntax error: missing ')' at '<EOF>'"]),
        ("1 = 2", ["1:3: Syntax error: token recognition error at: '= '", "1:5: Syntax error: extraneous input '2'"]),
        ("self.", ["1:6: Syntax error: no viable alternative at input '.'"]),
        ("nobody", ["1:1: undeclared reference to 'nobody' (in container '')"]),
        ("self.nothing", ["1:5: undefined field 'nothing'"]),
        ("self.count.x", ["1:11: type 'int' does not support field selection"]),
        ("self.text + 1", ["1:11: found no matching overload for '_+_' applied to '(string, int)'"]),
        ("self.names.sum()", ["1:15: found no matching overload for 'sum' applied to 'list(string).()'"]),
        ("[1, 'a']", ["1:5: expected type 'int' but found 'string'"]),
        ("self.names.all(x, 1)", ["1:19: expected type 'bool' but found 'int'"]),
        ("self.names.all(1, true)", ["1:16: argument must be a simple name"]),
        ("[1].all(i, i, true)", ["1:12: duplicate variable name: i"]),
        ("has(self)", ["1:5: invalid argument to has() macro"]),
        ("self.count.all(x, true)", ["1:5: expression of type 'int' cannot be range of a comprehension"]),
        ("'a'.matches('(')", ["1:13: invalid matches argument"]),
        ("duration('1d')", ["1:10: invalid duration argument"]),
        ("'%d'.format(['a'])", ["1:14: error during formatting: decimal clause can only be used on integers, was"]),
        ("999999999999999999999", ["1:1: invalid int literal"]),
        ("if", ["1:1: reserved identifier: if"]),
        ("foo(\n  bar)", ["1:4: undeclared reference to 'foo'", "2:3: undeclared reference to 'bar'"]),
        ("(" * 300 + "1" + ")" * 300, ["-1:0: expression recursion limit exceeded: 250"]),
        ("+".join(["1"] * 300), ["-1:0: max recursion depth exceeded"]),
        ("'" + "a" * 100_000 + "'", ["-1:0: expression code point size exceeds limit: size: 100002, limit 100000"]),
    ],
)
def test_compile_errors_have_their_positions(text: str, faults: list[str]) -> None:
    with pytest.raises(CelError) as caught:
        compile_expression(text)
    error_lines = [line for line in str(caught.value).split("\n") if line.startswith("ERROR: ")]
    assert len(error_lines) == len(faults), error_lines
    for line, expected in zip(error_lines, faults, strict=True):
        assert line.startswith(f"ERROR: <input>:{expected}"), error_lines


def test_a_compile_error_shows_its_line() -> None:
    with pytest.raises(CelError) as caught:
        compile_expression("self.count > 1 &&\n\t'ä' + 1 == ''")
    assert str(caught.value).split("\n")[1:] == [" |  'ä' + 1 == ''", " | ..．..^"]


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        ("self.labels.zz == 'a'", "no such key: zz"),
        ("self.names[7] == 'a'", "index out of bounds: 7"),
        ("1 / (self.count - 2)", "division by zero"),
        ("1 % (self.count - 2)", "modulus by zero"),
        ("9223372036854775807 + self.count", "integer overflow"),
        ("self.either < 5", "no such overload"),
        ("size(dyn(self.count))", "no such overload: size"),
        ("dyn(self.count).startsWith('a')", "no such overload"),
        ("dyn(self.count) && true", "no such overload"),
        ("self.labels.zz == 'a' && self.count == 2", "no such key: zz"),
    ],
)
def test_evaluation_errors(text: str, problem: str) -> None:
    assert evaluate_expression(text).error == problem


def test_an_operator_that_is_decided_ignores_errors() -> None:
    assert evaluate_expression("self.labels.zz == 'a' || self.count == 2").value is True
    assert evaluate_expression("self.labels.zz == 'a' && self.count == 3").value is False
    assert evaluate_expression("self.names.exists(x, self.labels[x] == '1')").value is True
