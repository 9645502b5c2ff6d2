"""Which resource a request names."""

from __future__ import annotations

from orchestrator.api.custom.catalog import ResourceCatalog
from orchestrator.api.custom.definition import CustomResource
from orchestrator.api.features.selection import Features
from orchestrator.api.schema import Resource
from orchestrator.apimachinery import errors
from orchestrator.client.protocol import Identity, Request, Verb

COMPONENT_PREFIXES = ("system:serviceaccount:kube-system:", "system:node:", "system:kube-")
"""The prefixes of the user names of the cluster's own components."""


def resolve_resource(kinds: ResourceCatalog, request: Request) -> Resource:
    """Returns the resource that a request names.

    Raises NotFound for a path that is not served, and MethodNotAllowed for a verb that the resource does not have.
    """
    target = request.target
    resource = kinds.resource(target.group, target.version, target.resource)
    if resource is None:
        raise errors.no_such_route()
    if target.subresource:
        subresource = resource.subresources.get(target.subresource)
        if subresource is None:
            raise errors.no_such_route()
        verbs: tuple[str, ...] = subresource.verbs
    else:
        verbs = resource.verbs
    if request.verb not in verbs or _is_create_while_terminating(resource, request):
        if target.subresource:
            raise errors.method_not_served()
        raise errors.method_not_allowed(resource.group, resource.plural, request.verb)
    return resource


def require_served(features: Features, identity: Identity, request: Request) -> None:
    """Raise NotFound for a resource that is turned off, unless the request may be that of a component or an informer.

    This concerns clients in the same process. The HTTP server refuses all requests for such a resource.
    """
    target = request.target
    is_internal = request.verb in (Verb.LIST, Verb.WATCH) or identity.user.startswith(COMPONENT_PREFIXES)
    if not is_internal and features.hides(target.group, target.version, target.resource):
        raise errors.no_such_route()


def _is_create_while_terminating(resource: Resource, request: Request) -> bool:
    """Whether new objects are refused because the kind's definition is being deleted."""
    return isinstance(resource, CustomResource) and resource.terminating and request.verb == Verb.CREATE
