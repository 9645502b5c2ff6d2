"""Health checks for load balancers: whether a node has endpoints of a Service with ``externalTrafficPolicy: Local``.

A balancer asks each node at the Service's ``healthCheckNodePort`` and sends traffic only to those that answer 200.
"""

from collections.abc import Collection, Mapping, Sequence
from typing import NamedTuple

from aiohttp import web

from orchestrator.apimachinery.encoded import Object
from orchestrator.http.limits.listener import Listener, bind_sockets
from orchestrator.http.limits.web_server import LimitedWebServer
from orchestrator.network.proxy import listening
from orchestrator.network.proxy.candidates import list_candidates, select_ip_slices
from orchestrator.network.proxy.topology import ProxyLocation, filter_by_node_address

STOP_SECONDS = 1.0
"""How long open requests may still run when the server closes."""
ListenAddress = tuple[str, int]
"""Address and port."""


class HealthCheck(NamedTuple):
    service: str
    """Namespace/name."""
    endpoints: int
    """The number of ready endpoints on the node.

    Terminating pods do not count, so that load balancers drain them in time.
    """


def build_health_checks(
    service: Object, slices: Sequence[Object], location: ProxyLocation
) -> dict[ListenAddress, HealthCheck]:
    """The health check response for each node address and port. Pure."""
    spec, metadata = service["spec"], service["metadata"]
    port = spec.get("healthCheckNodePort")
    if not port:
        return {}
    name, health_checks = f"{metadata['namespace']}/{metadata['name']}", {}
    for address in location.node_addresses:
        local_candidates = [
            candidate
            for service_port in spec["ports"]
            for candidate in filter_by_node_address(
                list_candidates(select_ip_slices(slices), service_port.get("name", "")), address, location
            )
        ]
        health_checks[address, port] = HealthCheck(
            name, _count_endpoints({candidate.endpoint.address for candidate in local_candidates if candidate.ready})
        )
    return health_checks


def _count_endpoints(addresses: Collection[str]) -> int:
    """The number of endpoints behind these addresses. A dual-stack endpoint has two addresses but counts once."""
    ipv6_count = sum(":" in address for address in addresses)
    return max(ipv6_count, len(addresses) - ipv6_count)


class HealthCheckServer:
    """Serves the health checks over HTTP at each wanted address and port."""

    def __init__(self) -> None:
        self._checks: Mapping[ListenAddress, HealthCheck] = {}
        self._listeners: dict[ListenAddress, Listener] = {}
        self._server = LimitedWebServer(self._handle_request)

    async def set_checks(self, wanted: Mapping[ListenAddress, HealthCheck]) -> dict[ListenAddress, str]:
        """Serve exactly the ``wanted`` checks.

        Returns the addresses and ports that could not be opened, with the reasons.
        """
        self._checks = dict(wanted)
        for site in self._listeners.keys() - wanted.keys():
            await self._server.stop_listening(self._listeners.pop(site))
        failures: dict[ListenAddress, str] = {}
        for site in wanted.keys() - self._listeners.keys():
            try:
                self._listeners[site] = self._server.listen(
                    await bind_sockets(**listening.build_listen_arguments(*site))
                )
            except OSError as error:
                failures[site] = error.strerror or str(error)
        return failures

    async def close(self) -> None:
        await self._server.close(STOP_SECONDS)

    async def _handle_request(self, request: web.BaseRequest) -> web.Response:
        address, port = (request.transport.get_extra_info("sockname") if request.transport else ("", 0))[:2]
        check = self._checks.get((address, port))
        if check is None:
            return web.Response(status=503)
        namespace, _, name = check.service.partition("/")
        body = {
            "service": {"namespace": namespace, "name": name},
            "localEndpoints": check.endpoints,
            "serviceProxyHealthy": True,
        }
        headers = {"X-Content-Type-Options": "nosniff", "X-Load-Balancing-Endpoint-Weight": str(check.endpoints)}
        response = web.json_response(body, status=200 if check.endpoints else 503, headers=headers)
        response.force_close()  # No keep-alive: a load balancer asks only every few seconds.
        return response
