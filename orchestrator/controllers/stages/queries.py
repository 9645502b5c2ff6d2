"""Evaluates the expressions of several Stages together: jq reads the object once for all of them."""

from typing import Any

import jq

from orchestrator.api.cel.checker import Environment
from orchestrator.api.cel.errors import CelError
from orchestrator.api.cel.json_values import convert_to_json
from orchestrator.api.cel.program import Program, compile_program
from orchestrator.api.cel.types import DYN
from orchestrator.api.schema import load_schema
from orchestrator.apimachinery.encoded import Object
from orchestrator.controllers.stages.errors import StageError
from orchestrator.controllers.stages.stage import StageExpression
from orchestrator.controllers.stages.typed_objects import TypedObject

QueryResults = dict[StageExpression, list[Any] | None]
"""The values that each expression finds, without nulls; None if it fails."""


def validate_expression(expression: StageExpression) -> None:
    """Check that the expression compiles. Raises ``StageError``."""
    try:
        if expression.language == "cel":
            compile_program(expression.text, Environment({"self": DYN}))
        else:
            jq.compile(expression.text)
    except (CelError, ValueError) as error:
        raise StageError(f"{expression.text}: {' '.join(str(error).split())}") from error


class StageQueries:
    def __init__(self, expressions: set[StageExpression], kind: str) -> None:
        """All ``expressions`` must have passed ``validate_expression``."""
        self._type = load_schema().type("", "v1", kind)
        self.errors: dict[StageExpression, str] = {}
        """Why each CEL expression has failed last."""
        self._jq = [expression for expression in expressions if expression.language == "jq"]
        self._cel: dict[StageExpression, Program] = {
            expression: compile_program(expression.text, Environment({"self": DYN}))
            for expression in expressions
            if expression.language == "cel"
        }
        parts = [f"(try [{expression.text}\n | select(. != null)] catch null)" for expression in self._jq]
        self._program = jq.compile(f"[{', '.join(parts)}]") if parts else None

    def evaluate(self, obj: Object) -> QueryResults:
        results: QueryResults = {}
        if self._program is not None:
            results.update(zip(self._jq, self._program.input_value(obj).first(), strict=True))
        for expression, program in self._cel.items():
            outcome = program.evaluate(TypedObject(obj, self._type))
            if outcome.error:
                self.errors[expression] = outcome.error
            results[expression] = None if outcome.error else [convert_to_json(outcome.value)]
        return results
