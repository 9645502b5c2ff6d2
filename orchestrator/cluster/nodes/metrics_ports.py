"""The HTTPS ports at which the scheduler and the controllers serve their metrics, as Kubernetes' programs do."""

import socket
from functools import partial

from aiohttp import web

from actors import ActorError, Exit, Ref
from orchestrator.apimachinery.status_error import StatusError
from orchestrator.apiserver.http.metrics import group_samples, list_component_samples
from orchestrator.apiserver.kubelets.access import check_path_access
from orchestrator.apiserver.kubelets.port import LazyHttpsPort
from orchestrator.client.errors import TransportError
from orchestrator.client.metrics.exposition import TEXT_HEADERS, encode_metrics, list_process_families
from orchestrator.cluster.components import REPORT_SECONDS
from orchestrator.cluster.errors import ConfigError
from orchestrator.cluster.keys import build_component_tls_context
from orchestrator.cluster.nodes.metrics_addresses import split_address
from orchestrator.cluster.nodes.system_pods import CONTROL_PLANE, find_actor_problems
from orchestrator.cluster.runtime import ClusterRuntime
from orchestrator.cluster.specs import build_component_spec
from orchestrator.cluster.status_report import ReportMetrics

HEALTH_PATHS = ("/healthz", "/livez", "/readyz")
"""As in Kubernetes, these paths need no credentials."""


async def open_metrics_ports(cluster: ClusterRuntime) -> None:
    """Raises ``ConfigError``."""
    for component, address in cluster.config.metrics_addresses.items():
        if component in CONTROL_PLANE:
            try:
                _listen(address).close()
            except OSError as error:
                raise ConfigError(f"metricsAddresses.{component}", f"cannot listen: {error.strerror}") from error
            factory = partial(MetricsPort, cluster, component)
            await cluster.system.spawn(build_component_spec(factory, f"{component}-port"))


def _listen(address: str) -> socket.socket:
    host, port = split_address(address)
    family = socket.AF_INET6 if ":" in host else socket.AF_INET
    listener = socket.create_server((host, port), family=family, dualstack_ipv6=host == "::")
    listener.setblocking(False)
    return listener


class MetricsPort(LazyHttpsPort):
    def __init__(self, cluster: ClusterRuntime, component: str) -> None:
        assert cluster.pki is not None
        make_tls = partial(build_component_tls_context, cluster.pki, component)
        super().__init__(_listen(cluster.config.metrics_addresses[component]), make_tls)
        self._client = cluster.client
        self._component = component

    async def stop(self, exit: Exit) -> None:
        with self._listener:
            await super().stop(exit)

    async def _handle_request(self, request: web.BaseRequest) -> web.Response:
        assert self._server is not None
        if request.path in HEALTH_PATHS:
            problem = find_actor_problems(self.context.system)[self._component]
            return web.Response(status=500 if problem else 200, text=problem or "ok")
        if request.path != "/metrics":
            return web.Response(status=404, text="404 page not found\n")
        try:
            refusal = await check_path_access(self._client, request, self._server.connection_table)
            return web.Response(body=await self._encode_metrics(), headers=TEXT_HEADERS) if refusal is None else refusal
        except (ActorError, StatusError, TransportError) as error:
            self.context.log.warning("a request for metrics has failed", reason=str(error))
            return web.Response(status=500, text="Internal error\n")

    async def _encode_metrics(self) -> bytes:
        reporter: Ref[ReportMetrics] = self.context.system.ref("report")
        components = await reporter.ask(ReportMetrics(), REPORT_SECONDS)
        is_scheduler = self._component == "kube-scheduler"
        own = [entry for entry in components if entry.path and entry.path.endswith("scheduler") is is_scheduler]
        families = [*group_samples(list_component_samples(own)), *list_process_families()]
        return await self.context.blocking(encode_metrics, families)
