"""Finds the parameters that a binding names (``paramRef``)."""

from __future__ import annotations

from orchestrator.api.custom.catalog import Catalog
from orchestrator.api.schema import Resource
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.selectors import SelectorError, from_label_selector
from orchestrator.apiserver.admission.matching.views import in_version
from orchestrator.apiserver.admission.policies.configurations import Binding, Policy
from orchestrator.apiserver.keys import object_key
from orchestrator.apiserver.mirror import Mirror

NO_NAMESPACE = "cannot use namespaced paramRef in policy binding that matches cluster-scoped resources"
CLUSTER_SCOPED = "paramRef.namespace must not be provided for a cluster-scoped `paramKind`"
NOT_FOUND = "no params found for policy binding with `Deny` parameterNotFoundAction"


class BadParameters(Exception):
    """The policy or its binding cannot be used for the request."""


class Parameters:
    """One per server."""

    def __init__(self, mirror: Mirror, kinds: Catalog) -> None:
        self._mirror = mirror
        self._kinds = kinds

    def resource(self, policy: Policy) -> Resource | None:
        """The resource of the policy's ``paramKind``; None: it has none. Raises BadParameters if it is not served."""
        if policy.parameter is None:
            return None
        found = self._kinds.kind(*policy.parameter)
        if found is None:
            group, version, kind = policy.parameter
            raise BadParameters(f"failed to find resource referenced by paramKind: '{group}/{version}, Kind={kind}'")
        return found

    def find(self, resource: Resource | None, binding: Binding, namespace: str) -> list[Object | None]:
        """The parameter objects of a binding; the policy is evaluated once for each. ``namespace`` is the namespace of
        the request.

        Raises BadParameters.
        """
        wanted = binding.parameter
        if resource is None or wanted is None:
            return [None]
        place = wanted.get("namespace") or ""
        if not resource.namespaced and place:
            raise BadParameters(CLUSTER_SCOPED)
        if resource.namespaced:
            place = place or namespace
            if not place:
                raise BadParameters(NO_NAMESPACE)
        if not self._mirror.is_complete(resource.group, resource.plural):
            return []  # a new policy has no effect until the server has listed its parameters
        found = (
            self._named(resource, wanted["name"], place)
            if wanted.get("name")
            else self._selected(resource, wanted.get("selector"), place)
        )
        if not found and wanted.get("parameterNotFoundAction") == "Deny":
            raise BadParameters(NOT_FOUND)
        return [in_version(self._kinds, each, resource) for each in found]

    def _named(self, resource: Resource, name: str, namespace: str) -> list[Object]:
        found = self._mirror.get(object_key(resource.group, resource.plural, namespace, name))
        return [] if found is None else [found]

    def _selected(self, resource: Resource, selector: Object | None, namespace: str) -> list[Object]:
        try:
            wanted = from_label_selector(selector or {})
        except SelectorError as error:
            raise BadParameters(str(error)) from error
        objects = self._mirror.items(resource.group, resource.plural, namespace)
        return [each for each in objects if wanted.matches(each["metadata"].get("labels"))]
