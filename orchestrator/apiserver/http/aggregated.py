"""Passes the requests for an aggregated API on to the server of that API."""

from aiohttp import web

from orchestrator.apimachinery import errors
from orchestrator.apiserver.frontend_messages import FindServer
from orchestrator.apiserver.http.deadline import REQUEST_SECONDS
from orchestrator.apiserver.http.resolution import authorize_request
from orchestrator.apiserver.http.routing import Exchange
from orchestrator.client.protocol import Target


async def forward_if_aggregated(exchange: Exchange) -> web.StreamResponse | None:
    """The response of an aggregated API server; None if the path does not belong to an aggregated API."""
    server, request = exchange.server, exchange.request
    await server.definitions.refresh_catalog()
    if not server.definitions.apis:
        return None
    from orchestrator.apiserver.aggregation.forwarding import forward_to_aggregated_server, parse_document_path

    path = exchange.resource_path
    api = parse_document_path(request.path) if path is None else (path.target.group, path.target.version)
    if api is None or api not in server.definitions.apis:
        return None
    if path is not None:  # The route of a document has authorized its path.
        await authorize_request(exchange, path)
    backend = await server.api.ask(FindServer(exchange.user, "", Target(*api, "")), REQUEST_SECONDS)
    if backend.status is not None:
        raise errors.from_status(backend.status)
    with server.definitions.streams.track():
        return await forward_to_aggregated_server(
            server.actor, request, exchange.user, backend, server.config.front_proxy
        )
