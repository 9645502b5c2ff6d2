"""Which resource a request names."""

from orchestrator.api.custom.catalog import ResourceCatalog
from orchestrator.api.custom.definition import CustomResource
from orchestrator.api.discovery import build_api_resource_list
from orchestrator.api.features.selection import Features
from orchestrator.api.schema import Resource
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import encode_part
from orchestrator.client.protocol import Identity, Request, Response, Target, Verb

COMPONENT_PREFIXES = ("system:serviceaccount:kube-system:", "system:node:", "system:kube-")
"""The prefixes of the user names of the cluster's own components."""


def resolve_resource(kinds: ResourceCatalog, request: Request) -> Resource:
    """Returns the resource that a request names.

    Raises NotFound for a path that is not served, and MethodNotAllowed for a verb that the resource does not have.
    """
    target = request.target
    resource = kinds.resource(target.group, target.version, target.resource)
    if resource is None or not (verbs := list_target_verbs(resource, target)):
        raise errors.no_such_route()
    if request.verb not in verbs:
        if target.subresource:
            raise errors.method_not_served()
        raise errors.method_not_allowed(resource.group, resource.plural, request.verb)
    if request.verb is Verb.CREATE:
        require_creatable(resource)
    return resource


def list_target_verbs(resource: Resource, target: Target) -> tuple[str, ...]:
    """The verbs of the target's resource or subresource. There are none if the target does not fit the kind's scope.

    The namespace of a target selects the RoleBindings that apply, so a kind without a namespace must not accept one.
    """
    if (target.name and not target.namespace) if resource.namespaced else target.namespace:
        return ()
    if not target.subresource:
        return resource.verbs
    subresource = resource.subresources.get(target.subresource)
    return () if subresource is None else subresource.verbs


def require_creatable(resource: Resource) -> None:
    """Raise MethodNotAllowed if the kind's definition is being deleted."""
    if isinstance(resource, CustomResource) and resource.terminating:
        raise errors.method_not_allowed(resource.group, resource.plural, Verb.CREATE)


def require_served(features: Features, identity: Identity, request: Request) -> None:
    """Raise NotFound for a resource that is turned off, unless the request may be that of a component or an informer.

    This concerns clients in the same process. The HTTP server refuses all requests for such a resource.
    """
    target = request.target
    is_internal = request.verb in (Verb.LIST, Verb.WATCH) or identity.user.startswith(COMPONENT_PREFIXES)
    if not is_internal and features.hides(target.group, target.version, target.resource):
        raise errors.no_such_route()


def serve_discovery(kinds: ResourceCatalog, request: Request) -> Response:
    """The resources of a group and version, for a client that does not use HTTPS."""
    group, version = request.target.group, request.target.version
    document = build_api_resource_list(group, version, kinds.select_group(group).served)
    if document is None or request.verb is not Verb.GET:
        return Response(404, body=encode_part(errors.no_such_route().status))
    return Response(200, body=encode_part(document))
