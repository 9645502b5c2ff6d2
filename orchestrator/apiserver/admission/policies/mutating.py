"""Mutating policies: one after the other by name, each sees what the ones before it changed.

Rules and selectors are matched against the object before the first mutation. If any mutation was applied, the built-in
plugins run again, and then so do the policies with ``reinvocationPolicy: IfNeeded``, even the one that ran last.
"""

from orchestrator.api.admission.expressions import CONFIGURATION, PATCH, OutOfBudget
from orchestrator.api.custom.catalog import ResourceCatalog
from orchestrator.api.custom.definition import CustomResource
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.patch import json_patch
from orchestrator.apiserver.admission.matching.reinvocation import ReinvocationState
from orchestrator.apiserver.admission.matching.views import (
    convert_to_version,
    get_body_kind,
    normalize_mutated_object,
    view_as_resource,
)
from orchestrator.apiserver.admission.policies.configurations import MUTATING
from orchestrator.apiserver.admission.policies.denials import Denial, mutation_failed_error
from orchestrator.apiserver.admission.policies.expressions import EvaluationFactory, EvaluationFailed
from orchestrator.apiserver.admission.policies.merging import MutationError, merge_apply_configuration
from orchestrator.apiserver.admission.policies.selection import PolicyInvocation, PolicySelector
from orchestrator.apiserver.writes.write import Write


class MutatingPolicyPlugin:
    """The admission plugin that applies mutating policies. Each server has one."""

    def __init__(self, selection: PolicySelector, expressions: EvaluationFactory, kinds: ResourceCatalog) -> None:
        self._selection = selection
        self._expressions = expressions
        self._kinds = kinds

    def run(self, write: Write) -> None:
        """Apply the mutating policies to a write. A second run evaluates only the policies that are due. Raises
        ``StatusError``."""
        first = write.invoked_policies is None
        invoked = write.invoked_policies = write.invoked_policies or ReinvocationState()
        invoked.mark_object_changed()
        denials: list[Denial] = []
        for invocation in list(self._selection.iter_invocations(MUTATING, write)):
            write.cache_key = None  # ``writes.template_cache`` must not give this result to equal writes
            if invocation.error:
                denials.append(Denial(invocation, invocation.error))
                continue
            key = _build_reinvocation_key(invocation)
            if not first and key not in invoked.to_reinvoke:
                continue
            if not self._apply_policy(write, invocation, denials):
                continue
            if invocation.policy.spec.get("reinvocationPolicy") == "IfNeeded":
                invoked.up_to_date.add(key)
        fatal = [denial for denial in denials if not denial.invocation.policy.ignores_failure]
        if fatal:
            raise mutation_failed_error(write, fatal)

    def _apply_policy(self, write: Write, invocation: PolicyInvocation, denials: list[Denial]) -> bool:
        """Apply the mutations of a policy. False: its match conditions do not hold."""
        try:
            if not self._expressions.create_evaluation(write, invocation).meets_match_conditions():
                return False
        except EvaluationFailed as error:
            denials.append(Denial(invocation, str(error), "Invalid"))
            return False
        for mutation in invocation.policy.spec.get("mutations") or ():
            if write.new is None:
                break
            try:
                self._apply_mutation(write, invocation, mutation)
                write.reinvokes = True
            except (EvaluationFailed, OutOfBudget, MutationError) as error:
                denials.append(Denial(invocation, str(error), "Invalid"))
        return True

    def _apply_mutation(self, write: Write, invocation: PolicyInvocation, mutation: Object) -> None:
        """Replace ``write.new`` by the object after one mutation. Raises EvaluationFailed, OutOfBudget,
        MutationError."""
        resource, subresource = invocation.resource, write.call.subresource
        evaluation = self._expressions.create_evaluation(write, invocation)
        obj = view_as_resource(self._kinds, write.new, resource, subresource)
        assert obj is not None
        if mutation["patchType"] == "JSONPatch":
            patch = evaluation.evaluate(mutation["jsonPatch"]["expression"].strip(), PATCH)
            try:
                mutated = json_patch.apply(obj, patch)
            except json_patch.PatchTestError:
                return  # a failed ``test`` operation means that the patch does not apply to this object
            except json_patch.PatchError as error:
                raise MutationError(f"JSON Patch: {error}") from error
        else:
            configuration = evaluation.evaluate(mutation["applyConfiguration"]["expression"].strip(), CONFIGURATION)
            kind = get_body_kind(resource, subresource)
            mutated = merge_apply_configuration(
                obj, configuration, self._kinds.type(*kind) if self._kinds.has_type(*kind) else None
            )
        if not isinstance(mutated, dict):
            raise MutationError("JSON Patch: the result is no object")
        is_built_in = not isinstance(resource, CustomResource)
        normalized = normalize_mutated_object(self._kinds, obj, mutated, resource, subresource, strict=is_built_in)
        write.new = convert_to_version(self._kinds, normalized, write.resource)


def _build_reinvocation_key(invocation: PolicyInvocation) -> tuple[str, str, str, str]:
    assert invocation.binding is not None
    metadata = (invocation.parameter or {}).get("metadata") or {}
    return (
        invocation.policy.name,
        invocation.binding.name,
        metadata.get("namespace") or "",
        metadata.get("name") or "",
    )
