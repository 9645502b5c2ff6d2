"""Counts the requests of each client, for ``podium bench``. Nothing is counted before ``CountRequests``."""

from collections import Counter
from collections.abc import Mapping
from http import HTTPStatus

import msgspec
from aiohttp import web

from actors import Ask
from orchestrator.apiserver.http.routing import Exchange, Handler
from orchestrator.apiserver.http.verbs import derive_verb

MAX_ROWS = 2000
"""Further combinations of verb and resource share one row for each client."""
MAX_READS = 200_000
"""The most different reads that are remembered, to recognize a repetition."""
OTHER_CLIENTS = "other credentials"


RowKey = tuple[str, str, str, str, str]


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
    forbidden: int = 0
    cacheable: int = 0
    unselected: int = 0
    watch_bytes: int = 0


class CountRequests(Ask[list[RequestCount]], wire_name="orchestrator.apiserver.http.CountRequests"):
    """Asks for the counts since the first such message.

    ``clients`` names the clients by their token or the decimal serial number of their certificate. The name "" is not
    counted.
    """

    clients: dict[str, str]


class RequestCounter:
    def __init__(self, clients: Mapping[str, str]) -> None:
        self._clients = clients
        self._rows: dict[RowKey, RequestCount] = {}
        self._watches: dict[int, tuple[web.BaseRequest, RowKey]] = {}
        """The open watches, by the identity of their request."""
        self._watch_counts: Counter[RowKey] = Counter()
        self._reads: set[int] = set()
        """The hashes of the earlier reads."""

    def list_counts(self) -> list[RequestCount]:
        rows = {key: msgspec.structs.replace(row) for key, row in self._rows.items()}
        for request, key in self._watches.values():
            rows[key].watch_bytes += request.writer.output_size
        return list(rows.values())

    async def count_request(self, call_next: Handler, exchange: Exchange) -> web.StreamResponse:
        """The middleware. A request counts when it arrives, because a watch may never end."""
        if not (client := self._clients.get(_read_credential(exchange.request), OTHER_CLIENTS)):
            return await call_next(exchange)
        key = client, *_describe_request(exchange)
        if key not in self._rows and len(self._rows) >= MAX_ROWS:
            key = client, "other", "", "", ""
        row = self._rows.get(key) or self._rows.setdefault(key, RequestCount(*key))
        row.requests += 1
        row.kind = row.kind or _find_kind(exchange, row)
        row.unselected += _is_unselected(exchange, row.verb)
        if row.verb == "watch":
            response = await self._follow_watch(call_next, exchange, key)
        else:
            row.cacheable += row.verb in ("get", "list") and self._can_cache_answer(exchange.request, row)
            response = await call_next(exchange)
        row.kind = row.kind or _find_kind(exchange, row)  # The request may have loaded a new definition.
        row.conflicts += response.status == HTTPStatus.CONFLICT
        row.forbidden += response.status == HTTPStatus.FORBIDDEN and _is_denied(response)
        row.unchanged += exchange.changed_nothing and "dryRun" not in exchange.request.query
        return response

    async def _follow_watch(self, call_next: Handler, exchange: Exchange, key: RowKey) -> web.StreamResponse:
        request = exchange.request
        self._watches[id(request)] = request, key
        self._watch_counts[key] += 1
        try:
            return await call_next(exchange)
        finally:
            del self._watches[id(request)]
            self._watch_counts[key] -= 1
            self._rows[key].watch_bytes += request.writer.output_size

    def _can_cache_answer(self, request: web.BaseRequest, row: RequestCount) -> bool:
        """Whether the client watches the resource, or has sent this read before."""
        read = hash((row.client, request.path_qs))
        is_repeated = read in self._reads
        if len(self._reads) < MAX_READS:
            self._reads.add(read)
        is_watched = self._watch_counts[row.client, "watch", row.group, row.resource, ""] > 0
        return (is_repeated or is_watched) and row.subresource in ("", "status")


def _read_credential(request: web.BaseRequest) -> str:
    if certificate := request.get_extra_info("peercert"):
        return str(int(certificate["serialNumber"], 16))
    return request.headers.get("Authorization", "").partition(" ")[2]


def _is_unselected(exchange: Exchange, verb: str) -> bool:
    """Whether this is the first page of a list without a selector, or such a watch of all namespaces."""
    query, path = exchange.request.query, exchange.resource_path
    if path is None or path.target.name or any(map(query.get, ("labelSelector", "fieldSelector", "continue"))):
        return False
    return verb == "list" or (verb == "watch" and not path.target.namespace)


def _is_denied(response: web.StreamResponse) -> bool:
    """Whether a response with the status 403 comes from authorization. Admission and quotas use that status too."""
    return isinstance(response, web.Response) and isinstance(response.body, bytes) and b" cannot " in response.body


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
