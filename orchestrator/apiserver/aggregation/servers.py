"""The aggregated APIs of an ``ApiServer``: which there are, whether they are available, where their requests go.

Each API has a task that asks its server for the resources, in short intervals until it answers. The task updates the
APIService's condition ``Available`` when the result changes.
"""

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import AbstractContextManager, nullcontext
from typing import Any

from actors import Context
from orchestrator.api.groups.apiregistration import GROUP
from orchestrator.apimachinery import conditions, errors
from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.admission.webhooks.denials import CallFailed
from orchestrator.apiserver.admission.webhooks.endpoints import EndpointResolver
from orchestrator.apiserver.aggregation.checks import CHECKER, AvailabilityResult, check_availability
from orchestrator.apiserver.aggregation.definition import AggregatedApi, AggregatedServer, parse_aggregated_server
from orchestrator.apiserver.aggregation.front_proxy import FrontProxy
from orchestrator.apiserver.authorization.authorizer import Authorizer
from orchestrator.apiserver.authorization.rbac import RequestAttributes
from orchestrator.apiserver.frontend_messages import FindServer, FoundServer
from orchestrator.apiserver.keys import object_key, split_key
from orchestrator.apiserver.mirror import ObjectMirror
from orchestrator.apiserver.storage import StoreClient
from orchestrator.client.kinds import APISERVICES
from orchestrator.client.protocol import ApiRequest, Response
from orchestrator.client.requests import patch_status

RECHECK_SECONDS = 30.0
RETRY_SECONDS = 2.0
"""The delay before a server that does not respond is checked again."""

UNAVAILABLE = "service unavailable"
Submit = Callable[[ApiRequest], Awaitable[Response]]


class AggregatedServerRegistry:
    """Tracks the aggregated API servers of one ``ApiServer``.

    ``changed`` is called when the discovery documents change. ``submit`` serves an API request.
    """

    def __init__(
        self,
        context: Context,
        storage: StoreClient,
        mirror: ObjectMirror,
        authorizer: Authorizer,
        proxy: FrontProxy | None,
        *,
        changed: Callable[[], None],
        submit: Submit,
    ) -> None:
        self._context = context
        self._mirror = mirror
        self._authorizer = authorizer
        self._proxy = proxy
        self._changed = changed
        self._submit = submit
        self._endpoints = EndpointResolver(storage, mirror, context.clock, context.random)
        self._outside: Callable[[], AbstractContextManager[None]] = getattr(context.clock, "outside", nullcontext)
        """Keeps a virtual clock from advancing while a server, which runs in real time, answers."""
        self._servers: dict[str, tuple[AggregatedServer, asyncio.Task[Any]]] = {}
        """The server of each APIService, by the APIService's name, with the task that checks the server."""
        self._check_results: dict[str, AvailabilityResult] = {}
        mirror.add_listener(GROUP, "apiservices", self._on_api_service_changed)

    def list_apis(self) -> list[AggregatedApi]:
        apis = []
        for name, (server, _) in self._servers.items():
            last = self._check_results.get(name)
            available, resources = (last.available, last.resources) if last else (False, [])
            apis.append(AggregatedApi(server.group, server.version, server.priority, available, resources))
        return apis

    async def find_server(self, message: FindServer) -> FoundServer:
        """The address of a server. The reply has a Status if the request is forbidden or the server unavailable."""
        target = message.target
        place = (target.resource, target.subresource, target.namespace, target.name)
        attributes = RequestAttributes(message.verb, target.group, target.version, *place)
        if target.resource:
            try:
                await self._authorizer.require_allowed(message.identity, attributes)
            except errors.StatusError as refused:
                return FoundServer(status=refused.status)
        name = f"{target.version}.{target.group}"
        last = self._check_results.get(name)
        if last is None or not last.available or name not in self._servers:
            return FoundServer(status=errors.service_unavailable(UNAVAILABLE).status)
        server = self._servers[name][0]
        try:
            host, port = await self._endpoints.choose_endpoint(server.namespace, server.service, server.port)
        except CallFailed:
            return FoundServer(status=errors.service_unavailable(UNAVAILABLE).status)
        return FoundServer(host, port, server)

    def _on_api_service_changed(self, key: str, before: Object | None, after: Object | None) -> None:
        name = split_key(key)[3]
        server = parse_aggregated_server(after) if after is not None else None
        tracked = self._servers.get(name)
        if server == (tracked and tracked[0]):
            return
        if tracked is not None:
            tracked[1].cancel()
            del self._servers[name]
            self._check_results.pop(name, None)
        if server is not None:
            task = self._context.task(self._check_periodically(server), f"checks of {name}")
            self._servers[name] = (server, task)
        self._changed()

    async def _check_periodically(self, server: AggregatedServer) -> None:
        while True:
            service = self._mirror.get(object_key("", "services", server.namespace, server.service))
            with self._outside():
                result = await check_availability(server, service, self._endpoints, self._proxy)
            if result != self._check_results.get(server.name):
                self._check_results[server.name] = result
                self._changed()
            await self._write_available_condition(server, result)
            await self._context.clock.sleep(RECHECK_SECONDS if result.available else RETRY_SECONDS)

    async def _write_available_condition(self, server: AggregatedServer, result: AvailabilityResult) -> None:
        """Write the condition ``Available`` into the APIService, unless it says so already."""
        api_service = self._mirror.get(object_key(GROUP, "apiservices", "", server.name)) or {}
        current, now = conditions.list_conditions(api_service), self._context.clock.time()
        condition = conditions.make("Available", result.available, result.reason, result.message, now)
        if not api_service or conditions.put(current, condition) == current:
            return
        change = conditions.build_patch(current, condition)
        request = patch_status(APISERVICES, server.name, "", api_service["metadata"]["uid"], change)
        response = await self._submit(ApiRequest(CHECKER, request))
        if response.code >= 400 and response.code != 404:
            self._context.log.warning("the availability of an API was not written", name=server.name)
