"""Resolves an HTTP request to its resource, scope, subresource and verb. Every route of a resource starts here.

As in Kubernetes, only a caller who is permitted to send a request learns that the request is not served or invalid.
"""

from orchestrator.api.custom.definition import CustomResource
from orchestrator.api.schema import Resource
from orchestrator.apimachinery import errors
from orchestrator.apiserver.frontend_messages import AuthorizeResource
from orchestrator.apiserver.http.audit import audit_decision
from orchestrator.apiserver.http.deadline import REQUEST_SECONDS
from orchestrator.apiserver.http.paths import ResourcePath
from orchestrator.apiserver.http.routing import Exchange
from orchestrator.apiserver.http.verbs import METHODS, PROXIED_METHODS, derive_attributes, derive_verb
from orchestrator.apiserver.resource_lookup import list_target_verbs
from orchestrator.client.protocol import Verb

OBJECT_VERBS = frozenset((Verb.GET, Verb.UPDATE, Verb.PATCH, Verb.DELETE))


def resolve_verb(exchange: Exchange, path: ResourcePath, resource: Resource | None) -> str:
    """The verb of a request for ``resource``. Raises NotFound if the path is not served, and MethodNotAllowed if the
    path is not served with the request's method."""
    verbs = () if resource is None else _list_path_verbs(path, resource)
    if not verbs:
        raise errors.no_such_route()
    method, verb = exchange.request.method, derive_verb(exchange.request, path)
    if path.target.subresource == "proxy":
        is_served = method in PROXIED_METHODS
    else:
        is_served = verb in verbs and (method == "GET" if path.watch else method in METHODS)
    if is_served:
        return verb
    if isinstance(resource, CustomResource) and resource.namespaced and not path.target.namespace:
        raise errors.no_such_route()
    raise errors.method_not_served()


def _list_path_verbs(path: ResourcePath, resource: Resource) -> set[str]:
    target = path.target
    if path.is_malformed or (path.has_namespace and not resource.namespaced):
        return set()
    verbs = set(list_target_verbs(resource, target))
    if path.watch:
        return verbs & {Verb.WATCH}
    if resource.namespaced and not target.namespace:
        return verbs & {Verb.LIST, Verb.WATCH}
    if target.subresource:
        return verbs
    return verbs & OBJECT_VERBS if target.name else verbs - OBJECT_VERBS


async def authorize_request(exchange: Exchange, path: ResourcePath) -> None:
    """Authorize a request that the HTTP server answers itself, and audit the decision. Raises Forbidden."""
    message = AuthorizeResource(exchange.user, derive_attributes(exchange.request, path))
    reply = await exchange.server.api.ask(message, REQUEST_SECONDS)
    audit_decision(reply.decision)
    if reply.status is not None:
        raise errors.from_status(reply.status)
