"""Forwards a request of ``HttpServer`` to the server of an aggregated API, with the identity of the user."""

from __future__ import annotations

from aiohttp import web
from yarl import URL

from actors import Actor
from orchestrator.apimachinery import errors
from orchestrator.apiserver.admission.webhooks.denials import CallFailed
from orchestrator.apiserver.aggregation.connections import set_identity_headers, tls_context
from orchestrator.apiserver.aggregation.front_proxy import FrontProxy
from orchestrator.apiserver.frontend_messages import FoundServer
from orchestrator.apiserver.http.paths import NAMESPACE_SUBRESOURCES
from orchestrator.apiserver.streaming.forward import relay_request
from orchestrator.apiserver.streaming.headers import build_backend_headers
from orchestrator.client.protocol import Identity, Target

VERBS = {"POST": "create", "PUT": "update", "PATCH": "patch"}


def parse_aggregated_target(path: str) -> Target | None:
    """The group version of a path below ``/apis/`` or ``/openapi/v3/apis/``, with the resource if it names one."""
    root, *parts = [part for part in path.split("/") if part] or [""]
    if root == "openapi" and parts[:2] == ["v3", "apis"] and len(parts) == 4:
        return Target(parts[2], parts[3], "")
    if root != "apis" or len(parts) < 2:
        return None
    group, version, *rest = parts
    if rest[:1] == ["watch"]:
        rest = rest[1:]
    namespace = ""
    if rest[:1] == ["namespaces"] and len(rest) > 2 and rest[2] not in NAMESPACE_SUBRESOURCES:
        namespace, rest = rest[1], rest[2:]
    resource, name, subresource = [*rest, "", "", ""][:3]
    return Target(group, version, resource, namespace, name, subresource)


def verb_of(method: str, target: Target, *, watch: bool) -> str:
    """The verb to authorize. A method that Kubernetes does not use has the verb ""."""
    if method in ("GET", "HEAD"):
        return "watch" if watch else "get" if target.name else "list"
    if method == "DELETE":
        return "delete" if target.name else "deletecollection"
    return VERBS.get(method, "")


async def forward_to_aggregated_server(
    actor: Actor, request: web.BaseRequest, identity: Identity, location: FoundServer, proxy: FrontProxy | None
) -> web.StreamResponse:
    """Forwards a request to an aggregated API server and relays the response. Raises ServiceUnavailable if the server
    cannot be reached."""
    server = location.server
    assert server is not None
    host = f"[{location.host}]" if ":" in location.host else location.host
    url = URL(f"https://{host}:{location.port}{request.rel_url.raw_path_qs}", encoded=True)
    headers = set_identity_headers(
        build_backend_headers(request.headers, request.remote or "", {"Host": server.host}), identity
    )
    try:
        tls = tls_context(server.authorities, server.insecure, proxy)
    except CallFailed as failure:
        raise errors.internal(failure.reason) from failure
    return await relay_request(actor, request, url, headers, None, tls=tls, server_name=server.host)
