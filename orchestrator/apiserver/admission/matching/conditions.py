"""The match conditions of a webhook or a policy."""

from __future__ import annotations

from collections.abc import Iterable

from orchestrator.api.admission_cel import activation
from orchestrator.api.admission_terms import BOOL, MATCH_BUDGET, Decide, OutOfBudget, Scope
from orchestrator.apimachinery.encoded import Object


def meets(conditions: Iterable[str], values: Object, decide: Decide, scope: Scope | None = None) -> tuple[bool, str]:
    """Returns whether all expressions are true, and an error text if none is false but some cannot be evaluated."""
    problems = []
    evaluation = None
    for text in conditions:
        if evaluation is None:
            evaluation = activation(scope, values, decide)
            evaluation.left = MATCH_BUDGET
        try:
            holds, problem = evaluation.evaluate(text, BOOL)
        except OutOfBudget as error:
            return False, str(error)
        if problem:
            problems.append(problem)
        elif holds is not True:
            return False, ""
    return not problems, problems[0] if len(problems) == 1 else f"[{', '.join(problems)}]" if problems else ""
