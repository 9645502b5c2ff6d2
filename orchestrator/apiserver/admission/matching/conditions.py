"""The match conditions of a webhook or a policy."""

from collections.abc import Iterable

from orchestrator.api.admission.environment import create_activation
from orchestrator.api.admission.expressions import BOOL, MATCH_BUDGET, AccessDecider, OutOfBudget, PolicyScope
from orchestrator.apimachinery.encoded import Object


def evaluate_match_conditions(
    conditions: Iterable[str], values: Object, decide: AccessDecider, scope: PolicyScope | None = None
) -> tuple[bool, str]:
    """Returns whether all expressions are true, and an error text if none is false but some cannot be evaluated."""
    errors = []
    evaluation = None
    for text in conditions:
        if evaluation is None:
            evaluation = create_activation(scope, values, decide)
            evaluation.remaining_budget = MATCH_BUDGET
        try:
            holds, message = evaluation.evaluate(text, BOOL)
        except OutOfBudget as error:
            return False, str(error)
        if message:
            errors.append(message)
        elif holds is not True:
            return False, ""
    return not errors, errors[0] if len(errors) == 1 else f"[{', '.join(errors)}]" if errors else ""
