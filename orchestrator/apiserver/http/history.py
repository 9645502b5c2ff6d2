"""``GET /podium/v1/at/MOMENT/...``: the Kubernetes API as it was at an earlier time, read-only.

``MOMENT`` is a revision, a duration or a timestamp. What follows it is a path of the API, with its query. So
``kubectl --server https://HOST:PORT/podium/v1/at/10m`` works too. Without such a path, the response gives the revision
and its timestamp.
"""

from collections.abc import Awaitable, Callable
from dataclasses import replace

import orjson
from aiohttp import web

from orchestrator.apimachinery import errors
from orchestrator.apimachinery.timestamps import rfc3339_micro
from orchestrator.apiserver.frontend_messages import FindRevision, FoundRevision
from orchestrator.apiserver.http.audit import audit_as_read
from orchestrator.apiserver.http.paths import ResourcePath, parse_resource_path
from orchestrator.apiserver.http.routing import Exchange, Handler
from orchestrator.client.protocol import Verb

AT = "/podium/v1/at/"
REQUEST_SECONDS = 60.0
DOCUMENTS = ("api", "apis", "openapi/", "version")
"""Documents about the API, which clients read first. They are always the current ones."""
READ = (Verb.GET, Verb.LIST)
MEASURED = "metrics.k8s.io"


ResourceHandler = Callable[[Exchange, ResourcePath, str], Awaitable[web.StreamResponse]]


async def serve_historical_read(
    serve_resource: ResourceHandler, serve_document: Handler, exchange: Exchange
) -> web.StreamResponse:
    """Serve a read at an earlier time. It is authorized by the user's current permissions."""
    request = exchange.request
    text, _, rest = request.path.removeprefix(AT).partition("/")
    path = parse_resource_path(f"/{rest}")
    if path is not None:
        audit_as_read(path.target)
    if "system:unauthenticated" in exchange.user.groups:
        raise errors.unauthorized()
    if rest and path is None:
        if not rest.startswith(DOCUMENTS):
            raise errors.no_such_route()
        document_request = request.clone(rel_url=request.rel_url.with_path(f"/{rest}"))
        return await serve_document(replace(exchange, request=document_request))
    if path is not None:
        return await serve_resource(exchange, path, text)
    past = await find_revision(exchange, text)
    body = {"revision": past.revision, "time": rfc3339_micro(past.at)}
    return web.Response(body=orjson.dumps(body), content_type="application/json")


async def find_revision(exchange: Exchange, moment: str) -> FoundRevision:
    """Find the revision that ``moment`` names in the recorded history. Raises ``StatusError``."""
    past: FoundRevision = await exchange.server.api.ask(FindRevision(moment), REQUEST_SECONDS)
    if past.status is not None:
        raise errors.from_status(past.status)
    return past


def require_historical_read(verb: Verb, group: str, subresource: str) -> None:
    """Check that a request reads stored objects, since nothing else can be read at an earlier time. Raises
    BadRequest."""
    if verb not in READ or subresource:
        raise errors.bad_request("only objects and lists of them can be read at an earlier time")
    if group == MEASURED:
        raise errors.bad_request("usage is not recorded")
