"""Evaluates expressions for the tests."""

from __future__ import annotations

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


def typed() -> DeclaredType:
    found = declare_schema_type(SCHEMA)
    assert found is not None
    return found


def compiled(text: str) -> Program:
    """``self`` has the types of the schema."""
    type = typed()
    return compile_program(text, Environment({"self": type.type}, type.collect_object_types()))


def outcome(text: str) -> EvaluationResult:
    program = compiled(text)
    read = make_value_converter(SCHEMA, exact=program.compares)
    return program.evaluate(VALUE if read is None else read(VALUE))


def estimated(text: str) -> tuple[int, int]:
    return CostEstimator(typed()).estimate(compiled(text).tree)


def dynamic(text: str, value: Any = None) -> Any:
    """The result with a ``self`` of any type, or what went wrong."""
    found = compile_program(text, Environment({"self": DYN})).evaluate(value)
    return found.problem or found.value
