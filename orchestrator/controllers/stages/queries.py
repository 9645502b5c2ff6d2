"""Evaluates the expressions of several Stages together: jq reads the object once for all of them."""

from __future__ import annotations

from typing import Any

import jq

from orchestrator.api.cel.checker import Environment
from orchestrator.api.cel.errors import CelError
from orchestrator.api.cel.plain import plain
from orchestrator.api.cel.program import Program, compile_program
from orchestrator.api.cel.types import DYN
from orchestrator.apimachinery.encoded import Object
from orchestrator.controllers.stages.errors import StageError
from orchestrator.controllers.stages.stage import Expression

Found = dict[Expression, list[Any] | None]
"""The values that each expression finds, without nulls; None if it fails."""


def check(expression: Expression) -> None:
    """Raises ``StageError``."""
    try:
        if expression.language == "cel":
            compile_program(expression.text, Environment({"self": DYN}))
        else:
            jq.compile(expression.text)
    except (CelError, ValueError) as error:
        raise StageError(f"{expression.text}: {' '.join(str(error).split())}") from error


class Queries:
    def __init__(self, expressions: set[Expression]) -> None:
        """All ``expressions`` must have passed ``check``."""
        self._jq = [one for one in expressions if one.language == "jq"]
        self._cel: dict[Expression, Program] = {
            one: compile_program(one.text, Environment({"self": DYN})) for one in expressions if one.language == "cel"
        }
        parts = [f"(try [{one.text}\n | select(. != null)] catch null)" for one in self._jq]
        self._program = jq.compile(f"[{', '.join(parts)}]") if parts else None

    def run(self, obj: Object) -> Found:
        found: Found = {}
        if self._program is not None:
            found.update(zip(self._jq, self._program.input_value(obj).first(), strict=True))
        for expression, program in self._cel.items():
            outcome = program.evaluate(obj)
            found[expression] = None if outcome.problem else [plain(outcome.value)]
        return found
