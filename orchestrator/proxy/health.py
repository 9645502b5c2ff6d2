"""Health checks for load balancers: whether a node has endpoints of a Service with ``externalTrafficPolicy: Local``.

A balancer asks each node at the Service's ``healthCheckNodePort`` and sends traffic only to those that answer 200.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from typing import NamedTuple

from aiohttp import web

from orchestrator.apimachinery.encoded import Object
from orchestrator.proxy import listening
from orchestrator.proxy.candidates import candidates
from orchestrator.proxy.nearness import Place, at

Site = tuple[str, int]
"""Address and port."""


class Check(NamedTuple):
    service: str
    """Namespace/name."""
    endpoints: int
    """The number of ready endpoints on the node.

    Terminating pods do not count, so that load balancers drain them in time.
    """


def checks(service: Object, slices: Sequence[Object], place: Place) -> dict[Site, Check]:
    """The health check response for each node address and port. Pure."""
    spec, metadata = service["spec"], service["metadata"]
    port = spec.get("healthCheckNodePort")
    if not port:
        return {}
    name, made = f"{metadata['namespace']}/{metadata['name']}", {}
    for address in place.node_addresses:
        found = [one for each in spec["ports"] for one in at(candidates(slices, each.get("name", "")), address, place)]
        made[address, port] = Check(name, _count({one.endpoint.address for one in found if one.ready}))
    return made


def _count(addresses: Collection[str]) -> int:
    """The number of endpoints behind these addresses. A dual-stack endpoint has two addresses but counts once."""
    six = sum(":" in address for address in addresses)
    return max(six, len(addresses) - six)


class HealthChecks:
    """Serves the health checks over HTTP at each wanted address and port."""

    def __init__(self) -> None:
        self._wanted: Mapping[Site, Check] = {}
        self._open: dict[Site, web.BaseSite] = {}
        self._runner = web.ServerRunner(web.Server(self._answer))

    async def put(self, wanted: Mapping[Site, Check]) -> dict[Site, str]:
        """Serve exactly the ``wanted`` checks.

        Returns the addresses and ports that could not be opened, with the reasons.
        """
        self._wanted = dict(wanted)
        for site in self._open.keys() - wanted.keys():
            await self._open.pop(site).stop()
        if wanted and self._runner.server is None:
            await self._runner.setup()
        failures: dict[Site, str] = {}
        for site in wanted.keys() - self._open.keys():
            listener: web.BaseSite | None = None
            try:
                listener = listening.site(self._runner, *site)
                await listener.start()
            except OSError as error:
                failures[site] = error.strerror or str(error)
                if listener is not None:
                    await listener.stop()
            else:
                self._open[site] = listener
        return failures

    async def close(self) -> None:
        await self._runner.cleanup()

    async def _answer(self, request: web.BaseRequest) -> web.Response:
        address, port = (request.transport.get_extra_info("sockname") if request.transport else ("", 0))[:2]
        check = self._wanted.get((address, port))
        if check is None:
            return web.Response(status=503)
        namespace, _, name = check.service.partition("/")
        body = {
            "service": {"namespace": namespace, "name": name},
            "localEndpoints": check.endpoints,
            "serviceProxyHealthy": True,
        }
        headers = {"X-Content-Type-Options": "nosniff", "X-Load-Balancing-Endpoint-Weight": str(check.endpoints)}
        answer = web.json_response(body, status=200 if check.endpoints else 503, headers=headers)
        answer.force_close()  # No keep-alive: a load balancer asks only every few seconds.
        return answer
