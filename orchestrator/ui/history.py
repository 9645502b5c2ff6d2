"""The recorded changes: those of one object (``/podium/v1/history``), and those of all (``/podium/v1/timeline``).

``limit`` and ``before`` (a revision) select a page of them. ``next`` in the response is the ``before`` of the next
page; 0: there is none. ``gaps`` lists the periods whose changes are missing, if there are any.
"""

from urllib.parse import unquote

import msgspec
import orjson
from aiohttp import web

from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.timestamps import rfc3339_micro
from orchestrator.apiserver.frontend_messages import PastChange, ReadHistory, ReadTimeline
from orchestrator.apiserver.http.audit import audit_additional_read, audit_as_read
from orchestrator.apiserver.http.paths import parse_resource_path
from orchestrator.apiserver.http.query import parse_boolean, parse_integer
from orchestrator.apiserver.http.routing import Exchange
from orchestrator.client.protocol import Target
from orchestrator.store.archive.protocol import HistoryGap
from orchestrator.ui.responses import json_response
from orchestrator.ui.versions import encode_version

HISTORY = "/podium/v1/history"
TIMELINE = "/podium/v1/timeline"
DEFAULT_LIMIT = 50
MAX_NUMBER = 2**63 - 1
REQUEST_SECONDS = 60.0


async def serve_history(exchange: Exchange) -> web.Response:
    """The versions of the object at ``path``, oldest first. ``status=false`` omits changes of the status alone.

    With ``encoded=true`` each object is a string of JSON, in which JavaScript does not round large integers.
    """
    request, identity = exchange.request, exchange.user
    target = parse_object_path(request)
    audit_as_read(target)
    status = parse_boolean(request.query.get("status") or "true")
    query = ReadHistory(identity, target, _parse_limit(request), status, _parse_number(request, "before"))
    history = await exchange.server.api.ask(query, REQUEST_SECONDS)
    if history.status is not None:
        raise errors.from_status(history.status)
    versions = [encode_version(version) for version in history.versions]
    if parse_boolean(request.query.get("encoded") or "false"):
        versions = [version | {"object": orjson.dumps(version["object"]).decode()} for version in versions]
    page = {"exists": history.exists, "versions": versions, "next": history.next} | _encode_gaps(history.gaps)
    return json_response(page | {"withheld": history.withheld} if history.withheld else page)


async def serve_timeline(exchange: Exchange) -> web.Response:
    """The changes in ``namespace`` after revision ``after``, newest first. ``components=false``: only by users."""
    request, identity = exchange.request, exchange.user
    if "system:unauthenticated" in identity.groups:
        raise errors.unauthorized()
    namespace, components = request.query.get("namespace", ""), parse_boolean(request.query.get("components") or "true")
    query = ReadTimeline(
        identity,
        namespace,
        _parse_number(request, "after"),
        _parse_number(request, "before"),
        _parse_limit(request),
        components,
    )
    timeline = await exchange.server.api.ask(query, REQUEST_SECONDS)
    for collection in dict.fromkeys(msgspec.structs.replace(change.target, name="") for change in timeline.changes):
        audit_additional_read(exchange.server.api, collection)
    page = {"changes": [_encode_change(change) for change in timeline.changes], "next": timeline.next}
    page |= _encode_gaps(timeline.gaps) | ({"expired": True} if timeline.has_expired else {})
    return json_response(page | {"restricted": True} if timeline.is_restricted else page)


def parse_object_path(request: web.BaseRequest) -> Target:
    """The object that the parameter ``path`` names. Raises BadRequest.

    The value is a ``Target.path``. A path without percent-encoding works too, because no name contains ``%``.
    """
    parsed = parse_resource_path(unquote(request.query.get("path", "")))
    if parsed is None or parsed.is_malformed or not parsed.target.name or parsed.target.subresource:
        raise errors.bad_request("path: expected the path of an object, such as /api/v1/namespaces/default/pods/web")
    return parsed.target


def _encode_change(change: PastChange) -> Object:
    target = change.target
    return {
        "revision": change.revision,
        "time": rfc3339_micro(change.at),
        "by": change.by,
        "verb": change.verb,
        "kind": change.kind,
        "namespace": target.namespace,
        "name": target.name,
        "path": target.path,
    }


def _encode_gaps(gaps: list[HistoryGap]) -> Object:
    encoded = [
        {"after": after, "until": until, "began": rfc3339_micro(began / 1000), "ended": rfc3339_micro(ended / 1000)}
        for after, until, began, ended in map(msgspec.structs.astuple, gaps)
    ]
    return {"gaps": encoded} if encoded else {}


def _parse_limit(request: web.BaseRequest) -> int:
    limit = _parse_number(request, "limit", DEFAULT_LIMIT)
    if limit < 1:
        raise errors.bad_request("limit: must be greater than 0")
    return limit


def _parse_number(request: web.BaseRequest, name: str, default: int = 0) -> int:
    number = parse_integer(request.query.get(name) or str(default))
    if not 0 <= number <= MAX_NUMBER:
        raise errors.bad_request(f"{name}: must be greater than 0 and less than 2^63")
    return number
