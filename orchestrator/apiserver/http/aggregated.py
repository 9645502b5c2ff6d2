"""Passes the requests for an aggregated API on to the server of that API."""

from __future__ import annotations

from aiohttp import web

from orchestrator.apimachinery import errors
from orchestrator.apiserver.frontend_messages import FindServer
from orchestrator.apiserver.http.deadline import REQUEST_SECONDS
from orchestrator.apiserver.http.query import parse_boolean
from orchestrator.apiserver.http.routing import Exchange


async def forward_if_aggregated(exchange: Exchange) -> web.StreamResponse | None:
    """The response of an aggregated API server; None if the path does not belong to an aggregated API."""
    server, request = exchange.server, exchange.request
    await server.definitions.refresh_catalog()
    if not server.definitions.apis:
        return None
    from orchestrator.apiserver.aggregation.forwarding import (
        forward_to_aggregated_server,
        parse_aggregated_target,
        verb_of,
    )

    target = parse_aggregated_target(request.path)
    if target is None or (target.group, target.version) not in server.definitions.apis:
        return None
    verb = verb_of(request.method, target, watch=parse_boolean(request.query.get("watch", "false")))
    backend = await server.api.ask(FindServer(exchange.user, verb, target), REQUEST_SECONDS)
    if backend.status is not None:
        raise errors.from_status(backend.status)
    with server.definitions.streams.track():
        return await forward_to_aggregated_server(
            server.actor, request, exchange.user, backend, server.config.front_proxy
        )
