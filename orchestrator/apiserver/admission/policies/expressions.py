"""Evaluates the expressions of a policy for one write."""

from collections.abc import Iterable
from typing import Any

from orchestrator.api.admission.environment import create_activation
from orchestrator.api.admission.expressions import BOOL, BUDGET, AccessDecider
from orchestrator.api.custom.catalog import ResourceCatalog
from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.admission.matching.access import make_access_checker
from orchestrator.apiserver.admission.matching.conditions import evaluate_match_conditions
from orchestrator.apiserver.admission.matching.request import build_admission_request, is_namespace, old_object_of
from orchestrator.apiserver.admission.matching.views import view_as_resource
from orchestrator.apiserver.admission.policies.selection import PolicyInvocation
from orchestrator.apiserver.authorization.authorizer import Authorizer
from orchestrator.apiserver.conversion.views import get_prepared_view
from orchestrator.apiserver.keys import object_key
from orchestrator.apiserver.mirror import ObjectMirror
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


class PolicyEvaluation:
    """Evaluates the CEL expressions of one policy for one write, binding and parameter."""

    def __init__(self, invocation: PolicyInvocation, values: Object, decide: AccessDecider) -> None:
        self._scope = invocation.policy.scope
        self._conditions = invocation.policy.conditions
        self._values = values
        self._decide = decide
        self._activation = create_activation(self._scope, values, decide)

    def meets_match_conditions(self) -> bool:
        """Whether the match conditions hold. Raises EvaluationFailed."""
        holds, error = evaluate_match_conditions(self._conditions, self._values, self._decide, self._scope)
        if error:
            raise EvaluationFailed(error)
        return holds

    def evaluate(self, text: str, returns: tuple[str, ...] = BOOL) -> Any:
        """The value of one expression. Raises EvaluationFailed, OutOfBudget."""
        value, error = self._activation.evaluate(text, returns)
        if error:
            raise EvaluationFailed(error)
        return value

    def reset_budget(self) -> None:
        """Reset the CEL cost budget for the expressions that follow."""
        self._activation.remaining_budget = BUDGET


class EvaluationFactory:
    """Creates the evaluations of policies, with the variables of their CEL expressions. Each server has one."""

    def __init__(self, mirror: ObjectMirror, kinds: ResourceCatalog, authorizer: Authorizer) -> None:
        self._mirror = mirror
        self._kinds = kinds
        self._authorizer = authorizer

    def create_evaluation(self, write: Write, invocation: PolicyInvocation) -> PolicyEvaluation:
        resource, subresource = invocation.resource, write.call.subresource
        values: Object = {
            "object": view_as_resource(
                self._kinds, get_prepared_view(write, write.new, resource), resource, subresource
            ),
            "oldObject": view_as_resource(
                self._kinds, get_prepared_view(write, old_object_of(write), resource), resource, subresource
            ),
            "request": build_admission_request(write, resource),
            "namespaceObject": self._get_namespace_object(write),
        }
        if invocation.policy.scope.params:
            values["params"] = invocation.parameter
        return PolicyEvaluation(invocation, values, make_access_checker(self._authorizer, write))

    def _get_namespace_object(self, write: Write) -> Object | None:
        name = write.call.namespace
        if not name or is_namespace(write.resource):
            return None
        namespace = self._mirror.get(object_key("", "namespaces", "", name))
        return None if namespace is None else _select_visible_fields(namespace, NAMESPACE_METADATA)


def _select_visible_fields(namespace: Object, metadata: Iterable[str]) -> Object:
    full_metadata = namespace["metadata"]
    visible: Object = {"metadata": {name: full_metadata[name] for name in metadata if name in full_metadata}}
    return visible | {part: namespace[part] for part in ("spec", "status") if part in namespace}
