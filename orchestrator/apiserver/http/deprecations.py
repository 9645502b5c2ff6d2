"""Deprecated resources: every response carries a warning."""

from __future__ import annotations

from orchestrator.api.custom.definition import CustomResource
from orchestrator.api.schema import Resource

DEPRECATED = {
    ("", "endpoints"): "v1 Endpoints is deprecated in v1.33+; use discovery.k8s.io/v1 EndpointSlice",
    ("", "componentstatuses"): "v1 ComponentStatus is deprecated in v1.19+",
}


def get_deprecation_warning(resource: Resource) -> str:
    """The warning; "" if the resource is not deprecated."""
    if isinstance(resource, CustomResource):
        return resource.deprecation_warning
    return DEPRECATED.get((resource.group, resource.plural), "")
