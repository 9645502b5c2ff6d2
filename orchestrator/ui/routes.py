"""The HTTP requests of the web page that are not part of the Kubernetes API."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import TYPE_CHECKING, Any

import orjson
from aiohttp import web

from actors import Actor, Ref
from orchestrator.apimachinery import errors
from orchestrator.apiserver.door_messages import MakeLink, OpenSession
from orchestrator.client.protocol import Identity
from orchestrator.ui.pages import FOREVER, HEADERS, ROOT, page
from orchestrator.ui.past import HISTORY, TIMELINE, serve_history, serve_timeline
from orchestrator.ui.responses import json_response

if TYPE_CHECKING:
    from orchestrator.api.custom.catalog import Catalog
    from orchestrator.ui.reasons import Replay

LINKS = "/podium/v1/links"
"""POST: a link that logs the caller in to the page."""
SESSION = f"{ROOT}/session"
"""POST ``{"code": ...}``: exchange the code of a link for a token."""
WHY, CHAIN = "/podium/v1/why", "/podium/v1/chain"
"""GET with the ``path`` of an object: ``WHY`` returns the root cause of its state, ``CHAIN`` the writes that led to
it."""
MAX_CODE_BYTES = 1024
REQUEST_SECONDS = 10.0


def is_page(path: str) -> bool:
    return path == ROOT or path.startswith(f"{ROOT}/")


async def serve_page(actor: Actor, api: Ref[Any], request: web.BaseRequest) -> web.Response:
    """Answer a request below ``/ui``. None of them is authenticated."""
    if request.path == SESSION:
        return await _open_session(api, request)
    if request.method not in ("GET", "HEAD"):
        raise errors.method_not_served()
    found = await actor.context.blocking(page, request.path)
    if found is None:
        return web.Response(status=404, text="404 page not found\n")
    headers = HEADERS | {"ETag": f'"{found.tag}"', "Cache-Control": FOREVER if found.lasting else "no-cache"}
    if request.headers.get("If-None-Match", "").strip('W/"') == found.tag:
        return web.Response(status=304, headers=headers)
    headers |= {"Content-Type": found.type, "Vary": "Accept-Encoding"}
    if "gzip" in request.headers.get("Accept-Encoding", ""):
        return web.Response(body=found.packed, headers=headers | {"Content-Encoding": "gzip"})
    return web.Response(body=found.body, headers=headers)


async def _open_session(api: Ref[Any], request: web.BaseRequest) -> web.Response:
    if request.method != "POST":
        raise errors.method_not_served()
    body = await request.content.read(MAX_CODE_BYTES)
    try:
        asked = orjson.loads(body)
        code, tab = asked["code"], asked.get("tab", "")
    except (orjson.JSONDecodeError, KeyError, TypeError) as wrong:
        raise errors.bad_request('expected {"code": ...}') from wrong
    opened = await api.ask(OpenSession(str(code), str(tab)), REQUEST_SECONDS)
    if not opened.token:
        raise errors.unauthorized()
    return json_response({"token": opened.token, "user": opened.user, "expires": opened.expires})


def is_own(path: str) -> bool:
    """Whether ``serve_own`` answers requests to this path."""
    return path in OWN


async def serve_own(api: Ref[Any], request: web.BaseRequest, who: Identity) -> web.Response:
    """Answer a request to one of the routes that need no RBAC permission of their own."""
    return await OWN[request.path](api, request, who)


async def serve_why(
    api: Ref[Any], request: web.BaseRequest, who: Identity, kinds: Catalog, replay: Replay | None
) -> web.Response:
    """Answer ``WHY`` or ``CHAIN``. Every read of the diagnosis uses the caller's identity and permissions."""
    from orchestrator.ui.reads import asked_about
    from orchestrator.ui.reasons import reason, story

    asked = asked_about(request, kinds)
    return json_response(await (reason(api, who, asked) if request.path == WHY else story(api, who, asked, replay)))


async def make_link(api: Ref[Any], request: web.BaseRequest, who: Identity) -> web.Response:
    """Every authenticated caller may log in to the page as itself."""
    if request.method != "POST":
        raise errors.method_not_served()
    if "system:unauthenticated" in who.groups:
        raise errors.unauthorized()
    made = await api.ask(MakeLink(who), REQUEST_SECONDS)
    return json_response({"path": f"{ROOT}/#login={made.code}", "user": who.user})


OWN: dict[str, Callable[[Ref[Any], web.BaseRequest, Identity], Awaitable[web.Response]]] = {
    LINKS: make_link,
    HISTORY: serve_history,
    TIMELINE: serve_timeline,
}
"""Routes that check the caller's rights themselves."""
