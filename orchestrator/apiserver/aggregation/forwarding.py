"""Forwards a request of ``HttpServer`` to the server of an aggregated API, with the identity of the user."""

from aiohttp import web
from yarl import URL

from actors import Actor
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.addresses import format_url_host
from orchestrator.apiserver.admission.webhooks.denials import CallFailed
from orchestrator.apiserver.aggregation.connections import set_identity_headers, tls_context
from orchestrator.apiserver.aggregation.front_proxy import FrontProxy
from orchestrator.apiserver.frontend_messages import FoundServer
from orchestrator.apiserver.streaming.forward import relay_request
from orchestrator.apiserver.streaming.headers import build_backend_headers
from orchestrator.client.protocol import Identity


def parse_document_path(path: str) -> tuple[str, str] | None:
    """The group and version whose discovery or OpenAPI document has this path."""
    match path.strip("/").split("/"):
        case ["apis", group, version] | ["openapi", "v3", "apis", group, version]:
            return group, version
    return None


async def forward_to_aggregated_server(
    actor: Actor, request: web.BaseRequest, identity: Identity, location: FoundServer, proxy: FrontProxy | None
) -> web.StreamResponse:
    """Forwards a request to an aggregated API server and relays the response. Raises ServiceUnavailable if the server
    cannot be reached."""
    server = location.server
    assert server is not None
    host = format_url_host(location.host)
    url = URL(f"https://{host}:{location.port}{request.rel_url.raw_path_qs}", encoded=True)
    headers = set_identity_headers(
        build_backend_headers(request.headers, request.remote or "", {"Host": server.host}), identity
    )
    try:
        tls = tls_context(server.authorities, server.insecure, proxy)
    except CallFailed as failure:
        raise errors.internal(failure.reason) from failure
    return await relay_request(actor, request, url, headers, None, tls=tls, server_name=server.host)
