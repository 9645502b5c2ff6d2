"""Counts the requests of each client, for ``podium bench``. Nothing is counted before ``CountRequests``."""

from collections.abc import Mapping
from http import HTTPStatus

import msgspec
from aiohttp import web

from actors import Ask
from orchestrator.apiserver.http.routing import Exchange, Handler
from orchestrator.apiserver.http.verbs import derive_verb

MAX_ROWS = 2000
"""Further combinations of verb and resource share one row for each client."""
OTHER_CLIENTS = "other credentials"


class RequestCount(msgspec.Struct):
    """The requests of one client with one verb for one resource. Outside the resources, ``resource`` is the path."""

    client: str
    verb: str
    group: str
    resource: str
    subresource: str
    kind: str = ""
    """Empty if the server does not serve the resource."""
    requests: int = 0
    conflicts: int = 0
    unchanged: int = 0


class CountRequests(Ask[list[RequestCount]], wire_name="orchestrator.apiserver.http.CountRequests"):
    """Asks for the counts since the first such message.

    ``clients`` names the clients by the serial number of their certificate, in decimal. The name "" is not counted.
    """

    clients: dict[str, str]


class RequestCounter:
    def __init__(self, clients: Mapping[str, str]) -> None:
        self._clients = {int(serial): name for serial, name in clients.items()}
        self._rows: dict[tuple[str, str, str, str, str], RequestCount] = {}

    def list_counts(self) -> list[RequestCount]:
        return list(self._rows.values())

    async def count_request(self, call_next: Handler, exchange: Exchange) -> web.StreamResponse:
        """The middleware. A request counts when it arrives, because a watch may never end."""
        certificate = exchange.request.get_extra_info("peercert")
        client = self._clients.get(int(certificate["serialNumber"], 16) if certificate else -1, OTHER_CLIENTS)
        if not client:
            return await call_next(exchange)
        key = client, *_describe_request(exchange)
        if key not in self._rows and len(self._rows) >= MAX_ROWS:
            key = client, "other", "", "", ""
        row = self._rows.get(key) or self._rows.setdefault(key, RequestCount(*key))
        row.requests += 1
        row.kind = row.kind or _find_kind(exchange, row)
        response = await call_next(exchange)
        row.kind = row.kind or _find_kind(exchange, row)  # The request may have loaded a new definition.
        row.conflicts += response.status == HTTPStatus.CONFLICT
        row.unchanged += exchange.changed_nothing
        return response


def _describe_request(exchange: Exchange) -> tuple[str, str, str, str]:
    request, path = exchange.request, exchange.resource_path
    if path is None:
        return request.method.lower(), "", request.path, ""
    verb = derive_verb(request, path) or request.method.lower()
    if verb == "patch" and request.headers.get("Content-Type", "").startswith("application/apply-patch"):
        verb = "apply"
    return verb, path.target.group, path.target.resource, path.target.subresource


def _find_kind(exchange: Exchange, row: RequestCount) -> str:
    if exchange.resource_path is None:
        return ""
    resource = exchange.server.definitions.catalog.resource(
        row.group, exchange.resource_path.target.version, row.resource
    )
    return "" if resource is None else resource.kind
