"""``GET /podium/v1/at/MOMENT/...``: the Kubernetes API as it was at an earlier moment, read-only.

What follows the moment is a path of the API, with its query. So ``kubectl --server https://HOST:PORT/podium/v1/at/10m``
works too. Without such a path, the response gives the revision and time of the moment.
"""

from __future__ import annotations

from typing import Any, Protocol

import orjson
from aiohttp import web

from actors import Ref
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.timestamps import rfc3339_micro
from orchestrator.apiserver.door_messages import FindPast, FoundMoment
from orchestrator.apiserver.http.paths import ResourcePath, resource_path
from orchestrator.client.protocol import Identity, Verb

AT = "/podium/v1/at/"
REQUEST_SECONDS = 60.0
DOCUMENTS = ("api", "apis", "openapi/", "version")
"""Documents about the API, which clients read first. They are always the current ones."""
READ = (Verb.GET, Verb.LIST)
MEASURED = "metrics.k8s.io"


class Door(Protocol):
    """The part of ``HttpDoor`` that answers requests."""

    async def serve(self, request: web.BaseRequest, who: Identity) -> web.StreamResponse: ...

    async def resource(
        self, request: web.BaseRequest, who: Identity, path: ResourcePath, moment: FoundMoment | None = None
    ) -> web.StreamResponse: ...


async def serve_past(door: Door, api: Ref[Any], request: web.BaseRequest, who: Identity) -> web.StreamResponse:
    """Serve a read at an earlier moment. It is authorized by the user's current permissions."""
    text, _, rest = request.path.removeprefix(AT).partition("/")
    if request.method not in ("GET", "HEAD"):
        raise errors.method_not_served()
    if "system:unauthenticated" in who.groups:
        raise errors.unauthorized()
    path = resource_path(f"/{rest}")
    if rest and path is None:
        if not rest.startswith(DOCUMENTS):
            raise errors.no_such_route()
        return await door.serve(request.clone(rel_url=request.rel_url.with_path(f"/{rest}")), who)
    found: FoundMoment = await api.ask(FindPast(text), REQUEST_SECONDS)
    if found.status is not None:
        raise errors.from_status(found.status)
    if path is None:
        body = {"revision": found.revision, "time": rfc3339_micro(found.at)}
        return web.Response(body=orjson.dumps(body), content_type="application/json")
    return await door.resource(request, who, path, found)


def check(verb: Verb, group: str, subresource: str) -> None:
    """Only stored objects can be read at an earlier moment."""
    if verb not in READ or subresource:
        raise errors.bad_request("only objects and lists of them can be read at an earlier moment")
    if group == MEASURED:
        raise errors.bad_request("usage is not recorded")
