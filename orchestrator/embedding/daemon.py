"""The cluster of a daemon that accepts fault injection requests (the setting ``faults``)."""

from __future__ import annotations

from contextlib import nullcontext
from functools import cached_property
from typing import Any

from aiohttp import web

from orchestrator.apiserver.http.routing import Exchange, Handler
from orchestrator.apiserver.http.server import HttpServer
from orchestrator.client.protocol import ApiRequest, Response
from orchestrator.embedding.errors import TimeIsReal
from orchestrator.embedding.https_server import EmbeddedServer
from orchestrator.embedding.injection.control_routes import ClusterControlRoutes
from orchestrator.embedding.injection.faulty_cluster import FaultyCluster
from orchestrator.embedding.injection.injector import Faults


class DaemonServer(EmbeddedServer):
    """Skips fault injection while no fault is in force, except for watches, which can be cut at any time."""

    async def intercept_request(self, call_next: Handler, exchange: Exchange) -> web.StreamResponse:
        if self._links.is_healthy and "watch" not in exchange.request.raw_path:
            return await call_next(exchange)
        return await super().intercept_request(call_next, exchange)

    async def call_api_server(self, request: web.BaseRequest, call: ApiRequest, seconds: float) -> Response:
        if self._links.is_healthy:
            return await HttpServer.call_api_server(self, request, call, seconds)
        return await super().call_api_server(request, call, seconds)


class FaultyDaemon(FaultyCluster):
    """A daemon's cluster with fault injection. It runs in real time."""

    http_server_type = DaemonServer
    virtual = False

    @cached_property
    def faults(self) -> Faults:
        return Faults(self, nullcontext)

    async def advance(self, seconds: float = 0.0) -> None:
        raise TimeIsReal("advance()")

    def make_http_server(self, *args: Any, **options: Any) -> EmbeddedServer:
        self.usable.set()
        server = super().make_http_server(*args, **options)
        server.switches = ClusterControlRoutes(self, self.take_fault_warnings)
        return server
