"""Finds the parameters that a binding names (``paramRef``)."""

from orchestrator.api.custom.catalog import ResourceCatalog
from orchestrator.api.schema import Resource
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.selectors import SelectorError, from_label_selector
from orchestrator.apiserver.admission.matching.views import convert_to_version
from orchestrator.apiserver.admission.policies.configurations import AdmissionPolicy, PolicyBinding
from orchestrator.apiserver.keys import object_key
from orchestrator.apiserver.mirror import ObjectMirror

NO_NAMESPACE = "cannot use namespaced paramRef in policy binding that matches cluster-scoped resources"
CLUSTER_SCOPED = "paramRef.namespace must not be provided for a cluster-scoped `paramKind`"
NOT_FOUND = "no params found for policy binding with `Deny` parameterNotFoundAction"


class BadParameters(Exception):
    """The policy or its binding cannot be used for the request."""


class ParameterResolver:
    """Finds the parameter objects of policy bindings in the mirror. Each server has one."""

    def __init__(self, mirror: ObjectMirror, kinds: ResourceCatalog) -> None:
        self._mirror = mirror
        self._kinds = kinds

    def resolve_param_kind(self, policy: AdmissionPolicy) -> Resource | None:
        """The resource of the policy's ``paramKind``; None: it has none. Raises BadParameters if it is not served."""
        if policy.parameter is None:
            return None
        resource = self._kinds.kind(*policy.parameter)
        if resource is None:
            group, version, kind = policy.parameter
            raise BadParameters(f"failed to find resource referenced by paramKind: '{group}/{version}, Kind={kind}'")
        return resource

    def find_parameters(self, resource: Resource | None, binding: PolicyBinding, namespace: str) -> list[Object | None]:
        """The parameter objects of a binding; the policy is evaluated once for each. ``namespace`` is the namespace of
        the request.

        Raises BadParameters.
        """
        param_ref = binding.parameter
        if resource is None or param_ref is None:
            return [None]
        param_namespace = param_ref.get("namespace") or ""
        if not resource.namespaced and param_namespace:
            raise BadParameters(CLUSTER_SCOPED)
        if resource.namespaced:
            param_namespace = param_namespace or namespace
            if not param_namespace:
                raise BadParameters(NO_NAMESPACE)
        if not self._mirror.is_complete(resource.group, resource.plural):
            return []  # a new policy has no effect until the server has listed its parameters
        objects = (
            self._find_by_name(resource, param_ref["name"], param_namespace)
            if param_ref.get("name")
            else self._find_by_selector(resource, param_ref.get("selector"), param_namespace)
        )
        if not objects and param_ref.get("parameterNotFoundAction") == "Deny":
            raise BadParameters(NOT_FOUND)
        return [convert_to_version(self._kinds, obj, resource) for obj in objects]

    def _find_by_name(self, resource: Resource, name: str, namespace: str) -> list[Object]:
        obj = self._mirror.get(object_key(resource.group, resource.plural, namespace, name))
        return [] if obj is None else [obj]

    def _find_by_selector(self, resource: Resource, selector: Object | None, namespace: str) -> list[Object]:
        try:
            label_selector = from_label_selector(selector or {})
        except SelectorError as error:
            raise BadParameters(str(error)) from error
        objects = self._mirror.items(resource.group, resource.plural, namespace)
        return [obj for obj in objects if label_selector.matches(obj["metadata"].get("labels"))]
