"""Deprecated resources: every response carries a warning."""

from orchestrator.api.custom.definition import CustomResource
from orchestrator.api.schema import PRERELEASE_APIS, Resource
from orchestrator.version import find_release_minor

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


def find_removal_minor(resource: Resource) -> int | None:
    """The minor version of Kubernetes that removes an alpha or beta resource; None for other resources."""
    key = (resource.group, resource.version, resource.kind)
    return next((api.last_minor + 1 for api in PRERELEASE_APIS if api[:3] == key), None)


def _get_prerelease_warning(resource: Resource) -> str:
    """Kubernetes deprecates an alpha or beta version three releases before it removes the version."""
    removed = find_removal_minor(resource)
    if removed is None or (deprecated := removed - 3) > find_release_minor(resource.minor):
        return ""
    return f"{resource.api_version} {resource.kind} is deprecated in v1.{deprecated}+, unavailable in v1.{removed}+"
