"""Asks the server of an aggregated API for its resources, which also tells whether it is available."""

from typing import NamedTuple

from orchestrator.api.codec.answers import Answer
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quoting import quote
from orchestrator.apiserver.admission.webhooks.client import describe_call_error
from orchestrator.apiserver.admission.webhooks.denials import CallFailed
from orchestrator.apiserver.admission.webhooks.endpoints import EndpointResolver
from orchestrator.apiserver.aggregation.connections import fetch_as_user, format_server_url
from orchestrator.apiserver.aggregation.definition import AggregatedServer
from orchestrator.apiserver.aggregation.discovery import ResourceList, build_discovery_entries
from orchestrator.apiserver.aggregation.front_proxy import FrontProxy
from orchestrator.client.protocol import Identity

CHECKER = Identity("system:kube-aggregator", ("system:masters",))


class AvailabilityResult(NamedTuple):
    """The result of an availability check. ``reason`` and ``message`` go into the APIService's condition
    ``Available``."""

    available: bool
    reason: str
    message: str
    resources: list[Object]


async def check_availability(
    server: AggregatedServer, service: Object | None, endpoints: EndpointResolver, proxy: FrontProxy | None
) -> AvailabilityResult:
    """Check whether an aggregated API server is available. ``service`` is its Service; None if that is missing."""
    import aiohttp

    place = f"service/{server.service} in {quote(server.namespace)}"
    if service is None:
        return _build_unavailable_result("ServiceNotFound", f"{place} is not present")
    ports = [
        service_port for service_port in service["spec"].get("ports") or () if service_port.get("port") == server.port
    ]
    if not ports and service["spec"].get("type") != "ExternalName":
        return _build_unavailable_result("ServicePortError", f"{place} is not listening on port {server.port}")
    try:
        host, port = await endpoints.choose_endpoint(server.namespace, server.service, server.port)
    except CallFailed:
        name = quote(ports[0].get("name") or "")
        return _build_unavailable_result(
            "MissingEndpoints", f"endpointslices for {place} have no addresses with port name {name}"
        )
    url = f"{format_server_url((host, port))}{server.path}"
    try:
        return AvailabilityResult(
            True,
            "Passed",
            "all checks passed",
            build_discovery_entries(await _fetch_resource_list(server, (host, port), proxy)),
        )
    except CallFailed as failure:
        reason = failure.reason
    except (aiohttp.ClientError, OSError, ValueError) as error:
        reason = f'Get "{url}": {describe_call_error(error)}'
    endpoints.invalidate(server.namespace, server.service, server.port)
    return _build_unavailable_result("FailedDiscoveryCheck", f"failing or missing response from {url}: {reason}")


def _build_unavailable_result(reason: str, message: str) -> AvailabilityResult:
    return AvailabilityResult(False, reason, message, [])


async def _fetch_resource_list(
    server: AggregatedServer, address: tuple[str, int], proxy: FrontProxy | None
) -> ResourceList:
    status, body = await fetch_as_user(server, address, server.path, CHECKER, proxy)
    if not 200 <= status < 300:
        raise CallFailed(f"bad status from {format_server_url(address)}{server.path}: {status}")
    return Answer(body).decode(ResourceList)
