"""Which verb an HTTP request for a resource is, and the kind of its body."""

from __future__ import annotations

from aiohttp import web

from orchestrator.api.schema import Resource
from orchestrator.apimachinery import errors
from orchestrator.apiserver.http.paths import ResourcePath
from orchestrator.apiserver.http.query import parse_boolean
from orchestrator.client.protocol import Verb

OPTIONS_OF = {"POST": "CreateOptions", "PUT": "UpdateOptions", "PATCH": "PatchOptions", "DELETE": "DeleteOptions"}
"""The options that a query of each HTTP method has; "ListOptions" for others."""
PROXIED = {
    "DELETE": "delete",
    "GET": "get",
    "HEAD": "get",
    "OPTIONS": "",
    "PATCH": "patch",
    "POST": "create",
    "PUT": "update",
}
"""The HTTP methods that ``proxy`` subresources accept, with the verb to authorize. Only ``*`` permits OPTIONS."""
METHODS = {
    "GET": (Verb.LIST, Verb.GET),
    "POST": (Verb.CREATE, Verb.CREATE),
    "PUT": (Verb.UPDATE, Verb.UPDATE),
    "PATCH": (Verb.PATCH, Verb.PATCH),
    "DELETE": (Verb.DELETECOLLECTION, Verb.DELETE),
}
"""The verbs of an HTTP method, for a path without and with an object name."""


def verb_of(request: web.BaseRequest, path: ResourcePath, resource: Resource) -> Verb:
    """The verb of a request. Raises MethodNotAllowed for an unsupported HTTP method."""
    verbs = METHODS.get(request.method)
    target = path.target
    if verbs is None or (request.method in ("PUT", "PATCH") and not target.name):
        raise errors.method_not_served()
    if request.method == "POST" and target.name and not target.subresource:
        raise errors.method_not_served()
    if _is_watch(request, path):
        return Verb.WATCH
    verb = verbs[bool(target.name)]
    if verb is Verb.DELETECOLLECTION and verb not in resource.verbs:
        raise errors.method_not_served()
    return verb


def derive_verb(request: web.BaseRequest, path: ResourcePath) -> str:
    """The verb to authorize before the resource is known; "" for an HTTP method without a verb."""
    if _is_watch(request, path):
        return Verb.WATCH.value
    verbs = METHODS.get("GET" if request.method == "HEAD" else request.method)
    return "" if verbs is None else verbs[bool(path.target.name)].value


def _is_watch(request: web.BaseRequest, path: ResourcePath) -> bool:
    if request.method != "GET" or path.target.subresource:
        return False
    watch_parameter = request.query.get("watch")
    return path.watch or (watch_parameter is not None and parse_boolean(watch_parameter))


def body_kind(method: str, path: ResourcePath, resource: Resource) -> str:
    """The required kind of the request body; "" if the body is optional."""
    if method == "DELETE":
        return ""
    subresource = resource.subresources.get(path.target.subresource)
    return subresource.kind if subresource is not None else resource.kind
