"""Evaluates expressions for the tests."""

from typing import Any

from orchestrator.api.cel.checker import Environment
from orchestrator.api.cel.estimates import CostEstimator
from orchestrator.api.cel.program import EvaluationResult, Program, compile_program
from orchestrator.api.cel.schemas import DeclaredType, declare_schema_type, make_value_converter
from orchestrator.api.cel.types import DYN

SCHEMA: dict[str, Any] = {
    "type": "object",
    "properties": {
        "count": {"type": "integer"},
        "ratio": {"type": "number"},
        "text": {"type": "string"},
        "short": {"type": "string", "maxLength": 10},
        "since": {"type": "string", "format": "date-time"},
        "either": {"x-kubernetes-int-or-string": True},
        "x-y": {"type": "string"},
        "names": {"type": "array", "items": {"type": "string"}},
        "few": {"type": "array", "maxItems": 10, "items": {"type": "integer"}},
        "set": {"type": "array", "items": {"type": "string"}, "x-kubernetes-list-type": "set"},
        "labels": {"type": "object", "additionalProperties": {"type": "string"}},
        "inner": {"type": "object", "properties": {"x": {"type": "integer"}}},
    },
}
VALUE: dict[str, Any] = {
    "count": 2,
    "ratio": 1,
    "text": "hello",
    "short": "abc",
    "since": "2026-01-01T00:00:00Z",
    "either": "5%",
    "x-y": "z",
    "names": ["b", "a", "c"],
    "few": [3, 1, 2],
    "set": ["x", "y"],
    "labels": {"a": "1", "b": "2"},
    "inner": {"x": 1},
}


def declare_self_type() -> DeclaredType:
    declared = declare_schema_type(SCHEMA)
    assert declared is not None
    return declared


def compile_expression(text: str) -> Program:
    """Compile an expression in which ``self`` has the types of the schema."""
    self_type = declare_self_type()
    return compile_program(text, Environment({"self": self_type.type}, self_type.collect_object_types()))


def evaluate_expression(text: str) -> EvaluationResult:
    program = compile_expression(text)
    convert = make_value_converter(SCHEMA, exact=program.compares)
    return program.evaluate(VALUE if convert is None else convert(VALUE))


def estimate_cost(text: str) -> tuple[int, int]:
    return CostEstimator(declare_self_type()).estimate(compile_expression(text).tree)


def evaluate_dynamic(text: str, value: Any = None) -> Any:
    """Evaluate an expression with a ``self`` of any type. Returns the value, or the error message."""
    result = compile_program(text, Environment({"self": DYN})).evaluate(value)
    return result.error or result.value
