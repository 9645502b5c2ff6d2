"""The cluster of a daemon that accepts fault injection requests (the setting ``faults``)."""

from contextlib import nullcontext, suppress
from functools import cached_property
from typing import Any

from aiohttp import web

from actors import Down, Ref, child
from orchestrator.apiserver.http.routing import Exchange, Handler
from orchestrator.apiserver.http.server import HttpServer
from orchestrator.client.protocol import ApiRequest, Response
from orchestrator.cluster.placement import has_worker_api_servers
from orchestrator.cluster.specs import RESTART_BACKOFF, SERVER_LATER, SERVER_MAILBOX
from orchestrator.embedding.errors import TimeIsReal
from orchestrator.embedding.faults import FailStarts, Fault, Heal, Kill
from orchestrator.embedding.https_server import STREAMING_SUBRESOURCES, EmbeddedServer
from orchestrator.embedding.injection.control_routes import ClusterControlRoutes
from orchestrator.embedding.injection.faulty_cluster import FaultyCluster
from orchestrator.embedding.injection.injector import Faults
from orchestrator.embedding.injection.relay import RELAY_PATH, FaultRelay, FaultState, RelayedWatches
from orchestrator.embedding.injection.worker_faults import WORKER_FAULTS_PATH, SetFaultState

WORKER_SECONDS = 60.0
"""How long a busy worker process may take to put a fault into effect."""


class DaemonServer(EmbeddedServer):
    """Skips fault injection while no fault is in force, except for watches and streams, which faults can cut."""

    async def intercept_request(self, call_next: Handler, exchange: Exchange) -> web.StreamResponse:
        path = exchange.resource_path
        is_stream = path is not None and path.target.subresource in STREAMING_SUBRESOURCES
        if self._links.is_healthy and not is_stream and "watch" not in exchange.request.raw_path:
            return await call_next(exchange)
        return await super().intercept_request(call_next, exchange)

    async def call_api_server(self, request: web.BaseRequest, call: ApiRequest, seconds: float) -> Response:
        if self._links.is_healthy:
            return await HttpServer.call_api_server(self, request, call, seconds)
        return await super().call_api_server(request, call, seconds)


class FaultyDaemon(FaultyCluster):
    """A daemon's cluster with fault injection. It runs in real time, and may have worker processes."""

    http_server_type = DaemonServer
    virtual = False
    relays_faults = True

    @cached_property
    def faults(self) -> Faults:
        return Faults(self, nullcontext)

    async def advance(self, seconds: float = 0.0) -> None:
        raise TimeIsReal("advance()")

    def make_http_server(self, *args: Any, **options: Any) -> EmbeddedServer:
        self.usable.set()
        server = super().make_http_server(*args, **options)
        server.switches = ClusterControlRoutes(self, lambda: self.record, is_complete=not self.config.workers)
        return server

    async def _start_api(self) -> None:
        await super()._start_api()
        if self.config.workers:
            watches: RelayedWatches = {}
            await self.system.spawn(
                child(
                    lambda: FaultRelay(
                        lambda identity: self.client_for(identity).transport, self._read_fault_state, watches
                    ),
                    name=RELAY_PATH,
                    mailbox=SERVER_MAILBOX,
                    backoff=RESTART_BACKOFF,
                    later=SERVER_LATER,
                )
            )

    def is_actor_path(self, path: str) -> bool:
        return super().is_actor_path(path) or (bool(self.config.workers) and _is_informer_path(path))

    async def inject(self, fault: Fault) -> bool:
        """Also puts ``fault`` into effect in the worker processes."""
        done = await super().inject(fault)
        for worker in self.components.list_worker_nodes():
            actor: Ref[SetFaultState | Kill | FailStarts | Heal] = self.system.ref(WORKER_FAULTS_PATH, worker)
            with suppress(Down):  # A worker process that restarts reads the state itself.
                await actor.ask(SetFaultState(self._read_fault_state()), WORKER_SECONDS)
                if isinstance(fault, Heal) or (
                    isinstance(fault, Kill | FailStarts) and self._runs_in_workers(fault.path)
                ):
                    done |= await actor.ask(fault, WORKER_SECONDS)
        return done

    def _runs_in_workers(self, path: str) -> bool:
        """Whether each worker process has an actor of its own at ``path``. Its API server follows the first one."""
        return _is_informer_path(path) or (
            has_worker_api_servers(self.config.place) and path.partition("/")[0] == "events"
        )

    def _read_fault_state(self) -> FaultState:
        skews = self.node_factory.simulation.list_clock_skews()
        return FaultState(not self.links.is_healthy, self.links.lags, sorted(self.off), skews, self._pull_errors)


def _is_informer_path(path: str) -> bool:
    return path.partition("/")[0] == "informers"
