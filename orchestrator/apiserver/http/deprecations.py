"""Deprecated resources: every response carries a warning."""

from __future__ import annotations

from orchestrator.api.custom.definition import CustomResource
from orchestrator.api.features.gates import LATEST_MINOR
from orchestrator.api.schema import PRERELEASE_APIS, Resource

DEPRECATED = {
    ("", "endpoints"): "v1 Endpoints is deprecated in v1.33+; use discovery.k8s.io/v1 EndpointSlice",
    ("", "componentstatuses"): "v1 ComponentStatus is deprecated in v1.19+",
}


def get_deprecation_warning(resource: Resource) -> str:
    """The warning; "" if the resource is not deprecated."""
    if isinstance(resource, CustomResource):
        return resource.deprecation_warning
    if resource.version != "v1":
        return _get_prerelease_warning(resource)
    return DEPRECATED.get((resource.group, resource.plural), "")


def _get_prerelease_warning(resource: Resource) -> str:
    """Kubernetes deprecates an alpha or beta version three releases before it removes the version."""
    for api in PRERELEASE_APIS:
        deprecated, removed = api.last_minor - 2, api.last_minor + 1
        if api[:3] == (resource.group, resource.version, resource.kind) and deprecated <= LATEST_MINOR:
            return f"{resource.api_version} {api.kind} is deprecated in v1.{deprecated}+, unavailable in v1.{removed}+"
    return ""
