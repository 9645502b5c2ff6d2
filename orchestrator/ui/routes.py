"""The HTTP requests of the web page that are not part of the Kubernetes API."""

from functools import partial
from typing import TYPE_CHECKING

import orjson
from aiohttp import web

from orchestrator.apimachinery import errors
from orchestrator.apimachinery.addresses import format_url_host
from orchestrator.apimachinery.names import check_dns_label
from orchestrator.apiserver.authentication.authenticator import get_certificate_seconds_left
from orchestrator.apiserver.frontend_messages import CloseSession, MakeLink, OpenSession
from orchestrator.apiserver.http.identity import read_credential
from orchestrator.apiserver.http.limits.bodies import read_body
from orchestrator.apiserver.http.limits.turns import TurnQueue
from orchestrator.apiserver.http.routing import ANY_METHOD, READ_METHODS, Access, Exchange, Route
from orchestrator.http.limits.web_server import log_refused_login
from orchestrator.ui.history import HISTORY, TIMELINE, parse_object_path, serve_history, serve_timeline
from orchestrator.ui.pages import CACHE_FOREVER, ROOT, SECURITY_HEADERS, load_static_file
from orchestrator.ui.responses import json_response

if TYPE_CHECKING:
    from orchestrator.ui.reasons import ReplayScheduling

LINKS_PATH = "/podium/v1/links"
"""POST: a link that logs the caller in to the page."""
SESSION_PATH = f"{ROOT}/session"
"""POST ``{"code": ...}``: exchange the code of a link for a token."""
CLOCK_PATH = f"{ROOT}/clock"
"""GET: the cluster's time, which may be virtual. The page also learns from it that the server still answers."""
LOGOUT_PATH = "/podium/v1/logout"
"""POST with the token of a session: end that session."""
WHY_PATH, CHAIN_PATH = "/podium/v1/why", "/podium/v1/chain"
"""GET with the ``path`` of an object: ``WHY_PATH`` returns the root cause of its state, ``CHAIN_PATH`` the writes that
led to it."""
PROBLEMS_PATH = "/podium/v1/problems"
"""GET: everything that needs attention, in the cluster or in a ``namespace``."""
MAP_PATH = "/podium/v1/map"
"""GET: the objects of a ``namespace`` and the links between them."""
MANIFESTS_PATH = "/podium/v1/manifests/{operation}"
"""POST: convert between the text of the editor and JSON."""
MAX_CODE_BYTES = 1024
MAX_CONVERSION_BYTES = 12 * 1024 * 1024
"""A conversion receives a text and two versions of its object, each escaped as a JSON string."""
MAX_WAITING_CONVERSIONS = 16
"""A user's conversions run one at a time, so that they leave worker threads for other requests."""
REQUEST_SECONDS = 10.0


def list_ui_routes(replay: ReplayScheduling | None = None, *, cluster_name: str = "") -> list[Route]:
    """The routes of the web page. ``replay`` explains why a pod has its node, and the page shows ``cluster_name``.

    The authenticated routes need no RBAC permission of their own: each read uses the caller's permissions.
    """
    conversions = TurnQueue(1, MAX_WAITING_CONVERSIONS)
    return [
        Route(("POST",), SESSION_PATH, partial(_open_session, cluster_name), Access.PUBLIC),
        Route(("GET",), CLOCK_PATH, _serve_clock, Access.PUBLIC),
        Route(READ_METHODS, ROOT + "/{path...}", serve_page, Access.PUBLIC),
        Route(("POST",), LINKS_PATH, serve_login_link, Access.AUTHENTICATED),
        Route(("POST",), LOGOUT_PATH, _close_session, Access.AUTHENTICATED),
        Route(ANY_METHOD, HISTORY, serve_history, Access.AUTHENTICATED),
        Route(ANY_METHOD, TIMELINE, serve_timeline, Access.AUTHENTICATED),
        Route(ANY_METHOD, WHY_PATH, serve_why, Access.AUTHENTICATED),
        Route(("GET",), PROBLEMS_PATH, serve_problems, Access.AUTHENTICATED),
        Route(("GET",), MAP_PATH, serve_map, Access.AUTHENTICATED),
        Route(("POST",), MANIFESTS_PATH, partial(_serve_conversion, conversions), Access.AUTHENTICATED),
        Route(ANY_METHOD, CHAIN_PATH, partial(serve_chain, replay), Access.AUTHENTICATED),
    ]


async def serve_page(exchange: Exchange) -> web.Response:
    """Serve a file of the web page."""
    request = exchange.request
    static_file = await exchange.server.actor.context.blocking(load_static_file, request.path)
    if static_file is None:
        return web.Response(status=404, text="404 page not found\n")
    headers = SECURITY_HEADERS | {
        "ETag": f'"{static_file.etag}"',
        "Cache-Control": CACHE_FOREVER if static_file.immutable else "no-cache",
    }
    if request.headers.get("If-None-Match", "").strip('W/"') == static_file.etag:
        return web.Response(status=304, headers=headers)
    headers |= {"Content-Type": static_file.type, "Vary": "Accept-Encoding"}
    if "gzip" in request.headers.get("Accept-Encoding", ""):
        return web.Response(body=static_file.gzipped, headers=headers | {"Content-Encoding": "gzip"})
    return web.Response(body=static_file.body, headers=headers)


async def _serve_clock(exchange: Exchange) -> web.Response:
    return json_response({"seconds": exchange.server.actor.context.clock.time()})


async def _open_session(cluster_name: str, exchange: Exchange) -> web.Response:
    body = await read_body(exchange.request, MAX_CODE_BYTES)
    try:
        payload = orjson.loads(body)
        code, tab = payload["code"], payload.get("tab", "")
    except (orjson.JSONDecodeError, KeyError, TypeError) as error:
        raise errors.bad_request('expected {"code": ...}') from error
    session = await exchange.server.api.ask(OpenSession(str(code), str(tab)), REQUEST_SECONDS)
    if not session.token:
        log_refused_login(exchange.request, session.reason)
        raise errors.unauthorized()
    return json_response(
        {"token": session.token, "user": session.user, "expires": session.expires, "cluster": cluster_name}
    )


async def _close_session(exchange: Exchange) -> web.Response:
    if not exchange.session_token:
        raise errors.bad_request("only a session of the web page can log out")
    await exchange.server.api.ask(CloseSession(exchange.session_token), REQUEST_SECONDS)
    return json_response({})


async def serve_why(exchange: Exchange) -> web.Response:
    """Serve the root cause of an object's state."""
    from orchestrator.ui.log_tail import read_log_tail
    from orchestrator.ui.pod_connection import try_connection
    from orchestrator.ui.reads import resolve_subject
    from orchestrator.ui.reasons import build_why_response

    subject = resolve_subject(parse_object_path(exchange.request), await exchange.server.definitions.refresh_catalog())
    server = exchange.server
    now = server.actor.context.clock.time()
    may_connect = exchange.request.query.get("connect") == "true"
    cause = await build_why_response(
        server.api,
        exchange.user,
        subject,
        offloader=server.offloader,
        now=now,
        read_log=partial(read_log_tail, server.actor, server.api, exchange.user),
        with_facts=exchange.request.query.get("facts") == "true",
        connect=partial(try_connection, server.actor, server.api, exchange.user) if may_connect else None,
        host=_get_direct_host(exchange.request),
    )
    return json_response(cause)


def _get_direct_host(request: web.BaseRequest) -> str:
    """The address at which the client has reached this server; "" if a tunnel or a published port lies between."""
    address, port = (request.get_extra_info("sockname") or ("", 0))[:2]
    names = {f"{format_url_host(address)}:{port}", f"localhost:{port}" * (address == "127.0.0.1")}
    return address if request.host in names else ""


async def serve_problems(exchange: Exchange) -> web.Response:
    """Serve the list of everything that needs attention."""
    from orchestrator.ui.log_tail import read_log_tail
    from orchestrator.ui.reasons import build_problems_response

    server, namespace = exchange.server, exchange.request.query.get("namespace", "")
    if namespace and check_dns_label(namespace):
        raise errors.bad_request("namespace: expected the name of a namespace")
    problems = await build_problems_response(
        server.api,
        exchange.user,
        namespace,
        offloader=server.offloader,
        now=server.actor.context.clock.time(),
        read_log=partial(read_log_tail, server.actor, server.api, exchange.user),
    )
    return json_response(problems)


async def serve_map(exchange: Exchange) -> web.Response:
    """Serve the map of a namespace."""
    from orchestrator.ui.log_tail import read_log_tail
    from orchestrator.ui.namespace_map import build_map, list_route_kinds
    from orchestrator.ui.reasons import perform_search

    server, namespace = exchange.server, exchange.request.query.get("namespace", "default")
    if check_dns_label(namespace):
        raise errors.bad_request("namespace: expected the name of a namespace")
    search = build_map(namespace, list_route_kinds(await server.definitions.refresh_catalog()))
    now, read_log = server.actor.context.clock.time(), partial(read_log_tail, server.actor, server.api, exchange.user)
    return json_response(await perform_search(server.api, exchange.user, search, server.offloader, now, read_log))


async def _serve_conversion(turns: TurnQueue, exchange: Exchange) -> web.Response:
    from orchestrator.ui.manifests import convert

    if "system:unauthenticated" in exchange.user.groups:
        raise errors.unauthorized()
    await turns.acquire(exchange.user.user)
    try:
        body = await read_body(exchange.request, MAX_CONVERSION_BYTES)
        operation = exchange.request.path.rpartition("/")[2]
        return json_response(await exchange.server.offloader.run_in_thread(convert, operation, body))
    finally:
        turns.release(exchange.user.user)


async def serve_chain(replay: ReplayScheduling | None, exchange: Exchange) -> web.Response:
    """Serve the chain of writes that led to an object's state."""
    from orchestrator.ui.reads import resolve_subject
    from orchestrator.ui.reasons import build_chain_response

    subject = resolve_subject(parse_object_path(exchange.request), await exchange.server.definitions.refresh_catalog())
    server = exchange.server
    now = server.actor.context.clock.time()
    chain = await build_chain_response(server.api, exchange.user, subject, replay, offloader=server.offloader, now=now)
    return json_response(chain)


async def serve_login_link(exchange: Exchange) -> web.Response:
    """Issue a login link. Every authenticated caller except a bootstrap token may log in to the page as itself."""
    if "system:unauthenticated" in exchange.user.groups:
        raise errors.unauthorized()
    certificate = exchange.request.get_extra_info("peercert")
    valid_seconds = get_certificate_seconds_left(certificate) if certificate else None
    message = MakeLink(exchange.user, read_credential(exchange.request), valid_seconds)
    link = await exchange.server.api.ask(message, REQUEST_SECONDS)
    if link.status is not None:
        raise errors.from_status(link.status)
    return json_response({"path": f"{ROOT}/#login={link.code}", "user": exchange.user.user})
