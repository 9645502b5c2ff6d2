"""Which verb an HTTP request for a resource is, and the kind of its body."""

from typing import TYPE_CHECKING

from orchestrator.api.schema import Resource
from orchestrator.apiserver.authorization.authorizer import COLLECTIONS, add_selectors, attributes_of_target
from orchestrator.apiserver.authorization.rbac import RequestAttributes
from orchestrator.apiserver.http.paths import ResourcePath
from orchestrator.apiserver.http.query import parse_boolean
from orchestrator.client.protocol import Verb

if TYPE_CHECKING:
    from aiohttp import web

PROXIED_METHODS = ("DELETE", "GET", "HEAD", "OPTIONS", "PATCH", "POST", "PUT")
"""The HTTP methods that ``proxy`` subresources accept. OPTIONS has no verb, so only ``*`` permits it."""
METHODS = {
    "GET": (Verb.LIST, Verb.GET),
    "POST": (Verb.CREATE, Verb.CREATE),
    "PUT": (Verb.UPDATE, Verb.UPDATE),
    "PATCH": (Verb.PATCH, Verb.PATCH),
    "DELETE": (Verb.DELETECOLLECTION, Verb.DELETE),
}
"""The verbs of an HTTP method, for a path without and with an object name."""
VERBS = {verb.value: verb for verb in Verb}


def derive_verb(request: web.BaseRequest, path: ResourcePath) -> str:
    """The verb to authorize, whether or not the resource has it; "" for an HTTP method without a verb."""
    if path.watch:
        return "watch"
    verbs = METHODS.get("GET" if request.method == "HEAD" else request.method)
    if verbs is None:
        return ""
    verb = verbs[bool(path.target.name)]
    return "watch" if verb == "list" and parse_boolean(request.query.get("watch", "false")) else str(verb)


def derive_attributes(request: web.BaseRequest, path: ResourcePath) -> RequestAttributes:
    """What the authorizers decide about."""
    attributes = attributes_of_target(derive_verb(request, path), path.target)
    if attributes.verb not in COLLECTIONS or path.watch:  # Below ``/watch/``, a selector earns no permission.
        return attributes
    return add_selectors(attributes, request.query.get("fieldSelector", ""), request.query.get("labelSelector", ""))


def body_kind(method: str, path: ResourcePath, resource: Resource) -> str:
    """The required kind of the request body; "" if the body is optional."""
    if method == "DELETE":
        return ""
    subresource = resource.subresources.get(path.target.subresource)
    return subresource.kind if subresource is not None else resource.kind
