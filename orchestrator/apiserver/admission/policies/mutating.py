"""Mutating policies: one after the other by name, each sees what the ones before it changed.

If one changed the object, the built-in plugins run again. Then the policies with ``reinvocationPolicy: IfNeeded`` run a
second time, if the object was changed after they had seen it.
"""

from __future__ import annotations

from orchestrator.api.admission_terms import CONFIGURATION, PATCH, OutOfBudget
from orchestrator.api.custom.catalog import Catalog
from orchestrator.apimachinery import json_patch
from orchestrator.apimachinery.copying import deep
from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.admission.matching.reinvocation import Invoked
from orchestrator.apiserver.admission.matching.views import in_version, kind_of, seen_as, settled
from orchestrator.apiserver.admission.policies.configurations import MUTATING
from orchestrator.apiserver.admission.policies.expressions import EvaluationFailed, Expressions
from orchestrator.apiserver.admission.policies.merging import Unmergeable, merged
from orchestrator.apiserver.admission.policies.refusals import Denial, unchanged
from orchestrator.apiserver.admission.policies.selection import Invocation, Selection
from orchestrator.apiserver.writes.write import Write


class Mutating:
    """One per server."""

    def __init__(self, selection: Selection, expressions: Expressions, kinds: Catalog) -> None:
        self._selection = selection
        self._expressions = expressions
        self._kinds = kinds

    def run(self, write: Write) -> None:
        """The second run for a write evaluates only the policies that are due. Raises ``StatusError``."""
        first = write.policies is None
        invoked = write.policies = write.policies or Invoked()
        if not first:
            invoked.compare(write.new)
        denials: list[Denial] = []
        for each in self._selection.invocations(MUTATING, write):
            write.seen = None  # ``writes.cache`` must not give this result to equal writes
            if each.problem:
                denials.append(Denial(each, each.problem))
                continue
            key = _key(each)
            if not first and key not in invoked.due:
                continue
            before = write.new
            if not self._apply(write, each, denials):
                continue
            if write.new != before:
                invoked.changed()
                write.reinvokes = True
            if each.policy.spec.get("reinvocationPolicy") == "IfNeeded":
                invoked.unchanged.add(key)
        invoked.last = deep(write.new) if first and invoked.unchanged else None
        fatal = [denial for denial in denials if not denial.invocation.policy.ignores_failure]
        if fatal:
            raise unchanged(write, fatal)

    def _apply(self, write: Write, invocation: Invocation, denials: list[Denial]) -> bool:
        """Apply the mutations of a policy. False: its match conditions do not hold."""
        try:
            if not self._expressions.of(write, invocation).matches():
                return False
        except EvaluationFailed as error:
            denials.append(Denial(invocation, str(error), "Invalid"))
            return False
        for mutation in invocation.policy.spec.get("mutations") or ():
            if write.new is None:
                break
            try:
                self._mutate(write, invocation, mutation)
            except (EvaluationFailed, OutOfBudget, Unmergeable) as error:
                denials.append(Denial(invocation, str(error), "Invalid"))
        return True

    def _mutate(self, write: Write, invocation: Invocation, mutation: Object) -> None:
        """Replace ``write.new`` by the object after one mutation. Raises EvaluationFailed, OutOfBudget,
        Unmergeable."""
        resource, below = invocation.resource, write.call.subresource
        evaluation = self._expressions.of(write, invocation)
        obj = seen_as(self._kinds, write.new, resource, below)
        assert obj is not None
        if mutation["patchType"] == "JSONPatch":
            patch = evaluation.result(mutation["jsonPatch"]["expression"].strip(), PATCH)
            try:
                made = json_patch.apply(obj, patch)
            except json_patch.PatchError as error:
                if "test failed" in str(error):
                    return  # a failed ``test`` operation means that the patch does not apply to this object
                raise Unmergeable(f"JSON Patch: {error}") from error
        else:
            configuration = evaluation.result(mutation["applyConfiguration"]["expression"].strip(), CONFIGURATION)
            kind = kind_of(resource, below)
            made = merged(obj, configuration, self._kinds.type(*kind) if self._kinds.has_type(*kind) else None)
        if not isinstance(made, dict):
            raise Unmergeable("JSON Patch: the result is no object")
        write.new = in_version(self._kinds, settled(self._kinds, obj, made, resource, below), write.resource)


def _key(invocation: Invocation) -> tuple[str, str, str, str]:
    assert invocation.binding is not None
    metadata = (invocation.parameter or {}).get("metadata") or {}
    return (
        invocation.policy.name,
        invocation.binding.name,
        metadata.get("namespace") or "",
        metadata.get("name") or "",
    )
