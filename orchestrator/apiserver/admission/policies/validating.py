"""Validating policies: every expression has to give true."""

from collections.abc import Iterator

import msgspec
import orjson

from orchestrator.api.admission.expressions import TEXT, TEXT_OR_NULL, OutOfBudget
from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.admission.policies.configurations import VALIDATING
from orchestrator.apiserver.admission.policies.denials import Denial, validation_denied_error
from orchestrator.apiserver.admission.policies.expressions import EvaluationFactory, EvaluationFailed, PolicyEvaluation
from orchestrator.apiserver.admission.policies.selection import PolicyInvocation, PolicySelector
from orchestrator.apiserver.writes.write import Write

FAILURES = "validation.policy.admission.k8s.io/validation_failure"
"""The audit annotation of bindings with the action ``RequestAuditor``."""
MAX_FAILURES = 50
"""The maximum number of failures of one write in the ``FAILURES`` annotation."""
MAX_MESSAGE_BYTES = 5 * 1024
MAX_ANNOTATION_CHARACTERS = 10 * 1024


class ValidationFailure(msgspec.Struct, frozen=True):
    """A validation that does not hold, or cannot be evaluated."""

    index: int
    message: str
    reason: str = ""


class ValidationOutcome(msgspec.Struct):
    """What the policies say about one write."""

    denials: list[Denial] = msgspec.field(default_factory=list)
    audited: list[Object] = msgspec.field(default_factory=list)
    annotations: dict[str, list[str]] = msgspec.field(default_factory=dict)


class ValidatingPolicyPlugin:
    """The admission plugin that evaluates validating policies. Each server has one."""

    def __init__(self, selection: PolicySelector, expressions: EvaluationFactory) -> None:
        self._selection = selection
        self._expressions = expressions

    def run(self, write: Write) -> None:
        """Evaluate all validating policies for a write, then raise the first denial."""
        outcome = ValidationOutcome()
        for invocation in self._selection.iter_invocations(VALIDATING, write):
            write.cache_key = None  # ``writes.template_cache`` must not give this result to equal writes
            if not invocation.error:
                self._evaluate_policy(write, invocation, outcome)
            elif not invocation.policy.ignores_failure:
                outcome.denials.append(Denial(invocation, invocation.error))
        for key, values in outcome.annotations.items():
            write.annotate(key, ", ".join(dict.fromkeys(values)))
        if outcome.audited:
            write.annotate(FAILURES, orjson.dumps(outcome.audited[:MAX_FAILURES]).decode())
        if outcome.denials:
            raise validation_denied_error(write, outcome.denials[0])

    def _evaluate_policy(self, write: Write, invocation: PolicyInvocation, outcome: ValidationOutcome) -> None:
        evaluation, policy = self._expressions.create_evaluation(write, invocation), invocation.policy
        try:
            if not evaluation.meets_match_conditions():
                return
        except EvaluationFailed as error:
            if not policy.ignores_failure:
                _apply_validation_actions(write, invocation, ValidationFailure(0, str(error)), outcome)
            return
        try:
            failures = list(_iter_failures(evaluation, invocation))
        except OutOfBudget as error:
            if not policy.ignores_failure:
                _apply_validation_actions(write, invocation, ValidationFailure(0, str(error)), outcome)
            return
        for failure in failures:
            _apply_validation_actions(write, invocation, failure, outcome)
        self._evaluate_audit_annotations(evaluation, invocation, outcome)

    def _evaluate_audit_annotations(
        self, evaluation: PolicyEvaluation, invocation: PolicyInvocation, outcome: ValidationOutcome
    ) -> None:
        policy = invocation.policy
        evaluation.reset_budget()
        for annotation in policy.spec.get("auditAnnotations") or ():
            try:
                value = evaluation.evaluate(annotation["valueExpression"].strip(), TEXT_OR_NULL)
            except (EvaluationFailed, OutOfBudget) as error:
                if not policy.ignores_failure:
                    outcome.denials.append(Denial(invocation, str(error)))
                continue
            if isinstance(value, str) and value.strip():
                key = f"{policy.name}/{annotation['key']}"
                outcome.annotations.setdefault(key, []).append(value.strip()[:MAX_ANNOTATION_CHARACTERS])


def _iter_failures(evaluation: PolicyEvaluation, invocation: PolicyInvocation) -> Iterator[ValidationFailure]:
    for index, validation in enumerate(invocation.policy.spec.get("validations") or ()):
        try:
            holds = evaluation.evaluate(validation["expression"])
        except EvaluationFailed as error:
            if not invocation.policy.ignores_failure:
                yield ValidationFailure(index, str(error))
            continue
        if holds is not True:
            yield ValidationFailure(
                index, _build_failure_message(evaluation, validation), validation.get("reason") or "Invalid"
            )


def _build_failure_message(evaluation: PolicyEvaluation, validation: Object) -> str:
    expression = validation.get("messageExpression")
    if expression:
        try:
            message = evaluation.evaluate(expression, TEXT)
        except EvaluationFailed:
            message = None
        if isinstance(message, str):
            message = message.strip()
            if message and "\n" not in message and len(message.encode()) <= MAX_MESSAGE_BYTES:
                return message
    return (validation.get("message") or "").strip() or f"failed expression: {validation['expression'].strip()}"


def _apply_validation_actions(
    write: Write, invocation: PolicyInvocation, failure: ValidationFailure, outcome: ValidationOutcome
) -> None:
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
