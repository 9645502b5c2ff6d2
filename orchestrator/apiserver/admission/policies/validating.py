"""Validating policies: every expression has to give true."""

from __future__ import annotations

from collections.abc import Iterator

import msgspec
import orjson

from orchestrator.api.admission_terms import TEXT, TEXT_OR_NULL, OutOfBudget
from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.admission.policies.configurations import VALIDATING
from orchestrator.apiserver.admission.policies.expressions import Evaluation, EvaluationFailed, Expressions
from orchestrator.apiserver.admission.policies.refusals import Denial, invalid
from orchestrator.apiserver.admission.policies.selection import Invocation, Selection
from orchestrator.apiserver.writes.write import Write

FAILURES = "validation.policy.admission.k8s.io/validation_failure"
"""The audit annotation of bindings with the action ``Audit``."""
MAX_FAILURES = 50
"""The maximum number of failures of one write in the ``FAILURES`` annotation."""
MAX_MESSAGE_BYTES = 5 * 1024
MAX_ANNOTATION_CHARACTERS = 10 * 1024


class Failure(msgspec.Struct, frozen=True):
    """A validation that does not hold, or cannot be evaluated."""

    index: int
    message: str
    reason: str = ""


class Outcome(msgspec.Struct):
    """What the policies say about one write."""

    denials: list[Denial] = msgspec.field(default_factory=list)
    audited: list[Object] = msgspec.field(default_factory=list)
    annotations: dict[str, list[str]] = msgspec.field(default_factory=dict)


class Validating:
    """One per server."""

    def __init__(self, selection: Selection, expressions: Expressions) -> None:
        self._selection = selection
        self._expressions = expressions

    def run(self, write: Write) -> None:
        """Raises the first denial, after all policies were evaluated."""
        outcome = Outcome()
        for invocation in self._selection.invocations(VALIDATING, write):
            write.seen = None  # ``writes.cache`` must not give this result to equal writes
            if not invocation.problem:
                self._evaluate(write, invocation, outcome)
            elif not invocation.policy.ignores_failure:
                outcome.denials.append(Denial(invocation, invocation.problem))
        for key, values in outcome.annotations.items():
            write.annotate(key, ", ".join(dict.fromkeys(values)))
        if outcome.audited:
            write.annotate(FAILURES, orjson.dumps(outcome.audited[:MAX_FAILURES]).decode())
        if outcome.denials:
            raise invalid(write, outcome.denials[0])

    def _evaluate(self, write: Write, invocation: Invocation, outcome: Outcome) -> None:
        evaluation, policy = self._expressions.of(write, invocation), invocation.policy
        try:
            if not evaluation.matches():
                return
        except EvaluationFailed as error:
            if not policy.ignores_failure:
                _report(write, invocation, Failure(0, str(error)), outcome)
            return
        try:
            failures = list(_failures(evaluation, invocation))
        except OutOfBudget as error:
            if not policy.ignores_failure:
                _report(write, invocation, Failure(0, str(error)), outcome)
            return
        for failure in failures:
            _report(write, invocation, failure, outcome)
        self._annotate(evaluation, invocation, outcome)

    def _annotate(self, evaluation: Evaluation, invocation: Invocation, outcome: Outcome) -> None:
        policy = invocation.policy
        evaluation.start_again()
        for given in policy.spec.get("auditAnnotations") or ():
            try:
                value = evaluation.result(given["valueExpression"].strip(), TEXT_OR_NULL)
            except (EvaluationFailed, OutOfBudget) as error:
                if not policy.ignores_failure:
                    outcome.denials.append(Denial(invocation, str(error)))
                continue
            if isinstance(value, str) and value.strip():
                key = f"{policy.name}/{given['key']}"
                outcome.annotations.setdefault(key, []).append(value.strip()[:MAX_ANNOTATION_CHARACTERS])


def _failures(evaluation: Evaluation, invocation: Invocation) -> Iterator[Failure]:
    for index, validation in enumerate(invocation.policy.spec.get("validations") or ()):
        try:
            holds = evaluation.result(validation["expression"])
        except EvaluationFailed as error:
            if not invocation.policy.ignores_failure:
                yield Failure(index, str(error))
            continue
        if holds is not True:
            yield Failure(index, _message(evaluation, validation), validation.get("reason") or "Invalid")


def _message(evaluation: Evaluation, validation: Object) -> str:
    expression = validation.get("messageExpression")
    if expression:
        try:
            said = evaluation.result(expression, TEXT)
        except EvaluationFailed:
            said = None
        if isinstance(said, str):
            said = said.strip()
            if said and "\n" not in said and len(said.encode()) <= MAX_MESSAGE_BYTES:
                return said
    return (validation.get("message") or "").strip() or f"failed expression: {validation['expression'].strip()}"


def _report(write: Write, invocation: Invocation, failure: Failure, outcome: Outcome) -> None:
    """Apply the binding's ``validationActions`` to a failed validation."""
    policy, binding = invocation.policy, invocation.binding
    assert binding is not None
    for action in binding.actions:
        if action == "Deny":
            outcome.denials.append(Denial(invocation, failure.message, failure.reason))
        elif action == "Warn":
            place = f"ValidatingAdmissionPolicy '{policy.name}' with binding '{binding.name}'"
            warning = f"Validation failed for {place}: {failure.message}"
            if warning not in write.call.warnings:
                write.call.warnings.append(warning)
        elif action == "Audit":
            outcome.audited.append(
                {
                    "message": failure.message,
                    "policy": policy.name,
                    "binding": binding.name,
                    "expressionIndex": failure.index,
                    "validationActions": list(binding.actions),
                }
            )
