"""Evaluates the expressions of a policy for one write."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from orchestrator.api.admission_cel import activation
from orchestrator.api.admission_terms import BOOL, BUDGET, Decide
from orchestrator.api.custom.catalog import Catalog
from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.admission.matching.access import decider
from orchestrator.apiserver.admission.matching.conditions import meets
from orchestrator.apiserver.admission.matching.request import describe, is_namespace, old_of
from orchestrator.apiserver.admission.matching.views import seen_as
from orchestrator.apiserver.admission.policies.selection import Invocation
from orchestrator.apiserver.authorizer import Authorizer
from orchestrator.apiserver.conversion.views import view_of
from orchestrator.apiserver.keys import object_key
from orchestrator.apiserver.mirror import Mirror
from orchestrator.apiserver.writes.write import Write

NAMESPACE_METADATA = (
    "name",
    "generateName",
    "uid",
    "resourceVersion",
    "generation",
    "creationTimestamp",
    "deletionTimestamp",
    "deletionGracePeriodSeconds",
    "labels",
    "annotations",
    "finalizers",
)
"""The metadata of ``namespaceObject``."""


class EvaluationFailed(Exception):
    """An expression does not compile or cannot be evaluated. The message is Kubernetes'."""


class Evaluation:
    """Evaluates the CEL expressions of one policy for one write, binding and parameter."""

    def __init__(self, invocation: Invocation, values: Object, decide: Decide) -> None:
        self._scope = invocation.policy.scope
        self._conditions = invocation.policy.conditions
        self._values = values
        self._decide = decide
        self._activation = activation(self._scope, values, decide)

    def matches(self) -> bool:
        """Whether the match conditions hold. Raises EvaluationFailed."""
        holds, problem = meets(self._conditions, self._values, self._decide, self._scope)
        if problem:
            raise EvaluationFailed(problem)
        return holds

    def result(self, text: str, returns: tuple[str, ...] = BOOL) -> Any:
        """The value of one expression. Raises EvaluationFailed, OutOfBudget."""
        value, problem = self._activation.evaluate(text, returns)
        if problem:
            raise EvaluationFailed(problem)
        return value

    def start_again(self) -> None:
        """Reset the CEL cost budget for the expressions that follow."""
        self._activation.left = BUDGET


class Expressions:
    """One per server."""

    def __init__(self, mirror: Mirror, kinds: Catalog, authorizer: Authorizer) -> None:
        self._mirror = mirror
        self._kinds = kinds
        self._authorizer = authorizer

    def of(self, write: Write, invocation: Invocation) -> Evaluation:
        resource, below = invocation.resource, write.call.subresource
        values: Object = {
            "object": seen_as(self._kinds, view_of(write, write.new, resource), resource, below),
            "oldObject": seen_as(self._kinds, view_of(write, old_of(write), resource), resource, below),
            "request": describe(write, resource),
            "namespaceObject": self._namespace(write),
        }
        if invocation.policy.scope.params:
            values["params"] = invocation.parameter
        return Evaluation(invocation, values, decider(self._authorizer, write))

    def _namespace(self, write: Write) -> Object | None:
        name = write.call.namespace
        if not name or is_namespace(write.resource):
            return None
        found = self._mirror.get(object_key("", "namespaces", "", name))
        return None if found is None else _visible(found, NAMESPACE_METADATA)


def _visible(namespace: Object, metadata: Iterable[str]) -> Object:
    given = namespace["metadata"]
    made: Object = {"metadata": {name: given[name] for name in metadata if name in given}}
    return made | {part: namespace[part] for part in ("spec", "status") if part in namespace}
