"""Asks the server of an aggregated API for its resources, which also tells whether it is available."""

from __future__ import annotations

from typing import NamedTuple

import msgspec

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quoting import quote
from orchestrator.apiserver.admission.webhooks.client import reason_of
from orchestrator.apiserver.admission.webhooks.endpoints import Endpoints
from orchestrator.apiserver.admission.webhooks.refusals import CallFailed
from orchestrator.apiserver.aggregation.connections import address_of, fetch
from orchestrator.apiserver.aggregation.definition import ServedBy
from orchestrator.apiserver.aggregation.discovery import ResourceList, resources_of
from orchestrator.apiserver.aggregation.front_proxy import FrontProxy
from orchestrator.client.protocol import Identity

CHECKER = Identity("system:kube-aggregator", ("system:masters",))


class Checked(NamedTuple):
    """The result of an availability check. ``reason`` and ``message`` go into the APIService's condition
    ``Available``."""

    available: bool
    reason: str
    message: str
    resources: list[Object]


async def check(server: ServedBy, service: Object | None, endpoints: Endpoints, proxy: FrontProxy | None) -> Checked:
    """Check whether an aggregated API server is available. ``service`` is its Service; None if that is missing."""
    import aiohttp

    place = f"service/{server.service} in {quote(server.namespace)}"
    if service is None:
        return _missing("ServiceNotFound", f"{place} is not present")
    ports = [each for each in service["spec"].get("ports") or () if each.get("port") == server.port]
    if not ports and service["spec"].get("type") != "ExternalName":
        return _missing("ServicePortError", f"{place} is not listening on port {server.port}")
    try:
        host, port = await endpoints.one_of(server.namespace, server.service, server.port)
    except CallFailed:
        name = quote(ports[0].get("name") or "")
        return _missing("MissingEndpoints", f"endpointslices for {place} have no addresses with port name {name}")
    url = f"{address_of((host, port))}{server.path}"
    try:
        return Checked(True, "Passed", "all checks passed", resources_of(await _fetch(server, (host, port), proxy)))
    except CallFailed as failure:
        reason = failure.reason
    except (aiohttp.ClientError, OSError, ValueError) as error:
        reason = f'Get "{url}": {reason_of(error)}'
    endpoints.forget(server.namespace, server.service, server.port)
    return _missing("FailedDiscoveryCheck", f"failing or missing response from {url}: {reason}")


def _missing(reason: str, message: str) -> Checked:
    return Checked(False, reason, message, [])


async def _fetch(server: ServedBy, place: tuple[str, int], proxy: FrontProxy | None) -> ResourceList:
    status, body = await fetch(server, place, server.path, CHECKER, proxy)
    if not 200 <= status < 300:
        raise CallFailed(f"bad status from {address_of(place)}{server.path}: {status}")
    return msgspec.json.decode(body, type=ResourceList)
