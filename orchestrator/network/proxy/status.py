"""Serves the status of the proxy at kube-proxy's ports, for load balancers and diagnostic tools.

A load balancer asks ``/healthz`` whether a node can forward the traffic of Services with ``externalTrafficPolicy:
Cluster``. Services with the policy ``Local`` have their own checks, which ``health`` serves.
"""

from typing import NamedTuple

from aiohttp import web

from actors import AskTimeout, Clock
from actors.log import Log
from orchestrator.apimachinery.timestamps import rfc3339
from orchestrator.client.informers import Informers
from orchestrator.client.kinds import NODES
from orchestrator.client.metrics.components import Histogram
from orchestrator.client.metrics.exposition import (
    TEXT_HEADERS,
    HistogramFamily,
    MetricFamily,
    encode_metrics,
    list_process_families,
)
from orchestrator.client.view import View
from orchestrator.http.limits.listener import bind_sockets
from orchestrator.http.limits.web_server import LimitedWebServer
from orchestrator.network.proxy.health import STOP_SECONDS
from orchestrator.network.proxy.listening import build_listen_arguments
from orchestrator.network.proxy.topology import ProxyLocation

LOOPBACK = "127.0.0.1"
MAX_SYNC_SECONDS = 60.0
"""The proxy is unhealthy while one update takes longer than this. kube-proxy has the same default."""
DELETION_TAINT = "ToBeDeletedByClusterAutoscaler"

log = Log(name="orchestrator.proxy")


class StatusPorts(NamedTuple):
    health: int = 10256
    """The port of ``/healthz`` and ``/livez``, at all addresses of the nodes."""
    mode: int = 10249
    """The port of ``/proxyMode`` and ``/metrics``, at ``mode_host``."""
    mode_host: str = LOOPBACK


class ProxyStatusServer:
    """The HTTP server for the status. The proxy calls ``begin_sync`` and ``finish_sync`` around each update."""

    def __init__(self, ports: StatusPorts, location: ProxyLocation, informers: Informers, clock: Clock) -> None:
        self._ports = ports
        self._location = location
        self._informers = informers
        self._clock = clock
        self._server = LimitedWebServer(self._handle_request)
        self._mode = ""
        self._sync_durations = Histogram.exponential(0.001, 2, 15)
        self._last_sync_time = 0.0
        self._sync_deadline: float | None = None
        """The monotonic time by which the running update must end; None between updates."""

    async def open(self) -> None:
        """Listen wherever the ports are free. Another cluster on this machine may have the loopback address."""
        sites = [(address, self._ports.health) for address in self._location.node_addresses]
        for address, port in (*sites, (self._ports.mode_host, self._ports.mode)):
            try:
                self._server.listen(await bind_sockets(**build_listen_arguments(address, port)))
            except OSError as error:
                log.info("the status of the proxy is not served", address=address, port=port, reason=error.strerror)

    async def close(self) -> None:
        await self._server.close(STOP_SECONDS)

    def begin_sync(self) -> None:
        self._sync_deadline = self._clock.monotonic() + MAX_SYNC_SECONDS

    def finish_sync(self, *, uses_nftables: bool) -> None:
        self._mode = "nftables" if uses_nftables else "userspace"
        if self._sync_deadline is not None:
            self._sync_durations.observe(max(0, self._clock.monotonic() + MAX_SYNC_SECONDS - self._sync_deadline))
        self._last_sync_time, self._sync_deadline = self._clock.time(), None

    async def _handle_request(self, request: web.BaseRequest) -> web.Response:
        address, port = (request.transport.get_extra_info("sockname") if request.transport else ("", 0))[:2]
        if port == self._ports.mode and request.path == "/proxyMode":
            response = web.Response(text=self._mode, status=200 if self._mode else 503)
        elif port == self._ports.mode and request.path == "/metrics":
            response = web.Response(body=self._encode_metrics(), headers=TEXT_HEADERS)
        elif port == self._ports.health and request.path == "/healthz":
            response = self._build_health_response(nodeEligible=await self._is_node_eligible(address))
        elif port == self._ports.health and request.path == "/livez":
            response = self._build_health_response()
        else:
            response = web.Response(status=404, text="404 page not found\n")
        response.force_close()  # No keep-alive: a load balancer asks only every few seconds.
        return response

    def _encode_metrics(self) -> bytes:
        prefix = "kubeproxy_sync_proxy_rules"
        durations = HistogramFamily(
            f"{prefix}_duration_seconds", "Duration of an update of the rules.", (), [((), self._sync_durations)]
        )
        last = MetricFamily(
            f"{prefix}_last_timestamp_seconds",
            "Time of the last update of the rules.",
            (),
            [((), self._last_sync_time)],
        )
        return encode_metrics([durations, last, *list_process_families()])

    def _build_health_response(self, **conditions: bool) -> web.Response:
        is_late = self._sync_deadline is not None and self._clock.monotonic() > self._sync_deadline
        conditions["healthy"] = bool(self._mode) and not is_late
        times = {"lastUpdated": rfc3339(self._last_sync_time), "currentTime": rfc3339(self._clock.time())}
        return web.json_response({**times, **conditions}, status=200 if all(conditions.values()) else 503)

    async def _is_node_eligible(self, address: str) -> bool:
        """Whether the node at ``address`` should get traffic. An address of the machine stands for all its nodes."""
        names = [name for name, node_address in self._location.nodes if node_address == address]
        try:
            nodes = await self._informers.synced(NODES)
        except AskTimeout:
            return False
        return any(_accepts_traffic(nodes.get_key(name)) for name in names or dict(self._location.nodes))


def _accepts_traffic(node: View | None) -> bool:
    if node is None or node.object["metadata"].get("deletionTimestamp"):
        return False
    return all(taint["key"] != DELETION_TAINT for taint in node.spec.get("taints") or ())
