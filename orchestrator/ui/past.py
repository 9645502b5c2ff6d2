"""The recorded changes: those of one object (``/podium/v1/history``), and those of all (``/podium/v1/timeline``).

``limit`` and ``before`` (a revision) select a page of them. ``next`` in the answer is the ``before`` of the next page;
0: there is none.
"""

from __future__ import annotations

from aiohttp import web

from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.timestamps import rfc3339_micro
from orchestrator.apiserver.door_messages import PastChange, PastVersion, ReadHistory, ReadTimeline
from orchestrator.apiserver.http.paths import resource_path
from orchestrator.apiserver.http.query import boolean, integer
from orchestrator.apiserver.http.routing import Exchange
from orchestrator.client.protocol import Target
from orchestrator.ui.responses import json_response

HISTORY = "/podium/v1/history"
TIMELINE = "/podium/v1/timeline"
DEFAULT_LIMIT = 50
MAX_NUMBER = 2**63 - 1
REQUEST_SECONDS = 60.0


async def serve_history(exchange: Exchange) -> web.Response:
    """The versions of the object at ``path``, oldest first. ``status=false`` omits changes of the status alone."""
    request, who = exchange.request, exchange.user
    status = boolean(request.query.get("status") or "true")
    asked = ReadHistory(who, object_of(request), _limit(request), status, _number(request, "before"))
    history = await exchange.server.api.ask(asked, REQUEST_SECONDS)
    if history.status is not None:
        raise errors.from_status(history.status)
    versions = [version_of(one) for one in history.versions]
    return json_response({"exists": history.exists, "versions": versions, "next": history.next})


async def serve_timeline(exchange: Exchange) -> web.Response:
    """The changes in ``namespace`` after revision ``after``, newest first. ``components=false``: only by users."""
    request, who = exchange.request, exchange.user
    if "system:unauthenticated" in who.groups:
        raise errors.unauthorized()
    namespace, components = request.query.get("namespace", ""), boolean(request.query.get("components") or "true")
    asked = ReadTimeline(
        who, namespace, _number(request, "after"), _number(request, "before"), _limit(request), components
    )
    timeline = await exchange.server.api.ask(asked, REQUEST_SECONDS)
    return json_response({"changes": [_change(one) for one in timeline.changes], "next": timeline.next})


def object_of(request: web.BaseRequest) -> Target:
    """The object that the parameter ``path`` names. Raises BadRequest."""
    found = resource_path(request.query.get("path", ""))
    if found is None or not found.target.name or found.target.subresource:
        raise errors.bad_request("path: expected the path of an object, such as /api/v1/namespaces/default/pods/web")
    return found.target


def path_of(target: Target) -> str:
    root = f"/apis/{target.group}" if target.group else "/api"
    place = f"/namespaces/{target.namespace}" if target.namespace else ""
    return f"{root}/{target.version}{place}/{target.resource}/{target.name}"


def version_of(found: PastVersion) -> Object:
    """A version as JSON. ``time``, ``cause`` and ``deleted`` are omitted if they are unknown or false."""
    version = {"revision": found.revision, "by": found.by, "object": found.object, "created": found.created}
    optional = {"time": found.at and rfc3339_micro(found.at), "cause": found.cause, "deleted": found.deleted}
    return version | {name: value for name, value in optional.items() if value}


def _change(found: PastChange) -> Object:
    target = found.target
    return {
        "revision": found.revision,
        "time": rfc3339_micro(found.at),
        "by": found.by,
        "verb": found.verb,
        "kind": found.kind,
        "namespace": target.namespace,
        "name": target.name,
        "path": path_of(target),
    }


def _limit(request: web.BaseRequest) -> int:
    limit = _number(request, "limit", DEFAULT_LIMIT)
    if limit < 1:
        raise errors.bad_request("limit: must be greater than 0")
    return limit


def _number(request: web.BaseRequest, name: str, default: int = 0) -> int:
    number = integer(request.query.get(name) or str(default))
    if not 0 <= number <= MAX_NUMBER:
        raise errors.bad_request(f"{name}: must be greater than 0 and less than 2^63")
    return number
