"""The garbage collector's caches of aggregated kinds. They hold only metadata, and are filled by polling."""

import asyncio
from collections.abc import Iterable, Mapping

from orchestrator.apimachinery.encoded import decode_part, encode
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.cache import Cache, Index, MutableCache
from orchestrator.client.kinds import Kind
from orchestrator.client.protocol import Request, Verb
from orchestrator.client.view import View
from orchestrator.controllers.api.aggregated_client import AggregatedClient, select_aggregated_services

POLL_SECONDS = 30.0
POLL_AFTER_WRITE_SECONDS = 1.0
COLLECTED_VERBS = frozenset(("list", "watch", "delete"))

ObjectChange = tuple[Kind, View | None, View | None]
"""A kind, and an object before and after a change."""


class AggregatedCaches:
    """One cache for each collectable kind. A cache keeps its content while its server does not answer."""

    def __init__(self, client: AggregatedClient, indexes: Mapping[str, Index]) -> None:
        self.client = client
        self.caches: dict[str, Cache] = {}
        """The caches by the label of their kind."""
        self._indexes = indexes
        self._kinds_by_service: dict[str, list[Kind]] = {}
        self._poll_lock = asyncio.Lock()

    async def poll(self, api_services: Iterable[View]) -> list[ObjectChange]:
        """List all objects again, and return what has changed. All caches are replaced at once."""
        async with self._poll_lock:
            caches: dict[str, Cache] = {}
            for kind in await self._discover_kinds(api_services):
                if kind.label not in caches and (cache := await self._load_cache(kind)) is not None:
                    caches[kind.label] = cache
            previous, self.caches = self.caches, caches
            return [change for label, cache in caches.items() for change in _diff_caches(previous.get(label), cache)]

    async def _discover_kinds(self, api_services: Iterable[View]) -> list[Kind]:
        kinds_by_service: dict[str, list[Kind]] = {}
        for service in select_aggregated_services(api_services):
            try:
                kinds_by_service[service.name] = await self.client.discover_kinds(service, COLLECTED_VERBS)
            except StatusError:
                kinds_by_service[service.name] = self._kinds_by_service.get(service.name, [])
        self._kinds_by_service = kinds_by_service
        return [kind for kinds in kinds_by_service.values() for kind in kinds]

    async def _load_cache(self, kind: Kind) -> Cache | None:
        try:
            items = await self.client.list_metadata(kind)
        except StatusError:
            return self.caches.get(kind.label)
        # The resourceVersion of another server need not be a number, so it is kept as text beside the metadata.
        objects = ({"metadata": metadata, "version": metadata.get("resourceVersion", "")} for metadata in items)
        cache = MutableCache(kind, self._indexes)
        cache.replace(map(encode, objects), 0)
        return cache

    async def write(self, request: Request, view: View) -> int:
        """Send a merge patch or a delete on the condition that the object is still as in ``view``. Returns the code."""
        preconditions = {"uid": view.uid, "resourceVersion": view.rest["version"]}
        try:
            if request.verb == Verb.DELETE:
                await self.client.delete(request.target, request.options.propagation_policy, preconditions)
            else:
                metadata = decode_part(request.body)["metadata"] | preconditions
                await self.client.patch(request.target, {"metadata": metadata})
        except StatusError as error:
            return error.code
        return 200


def _diff_caches(before: Cache | None, after: Cache) -> Iterable[ObjectChange]:
    for key in dict.fromkeys((*(before.keys() if before is not None else ()), *after.keys())):
        old, new = before.get_key(key) if before is not None else None, after.get_key(key)
        if old is None or new is None or old.encoded.metadata != new.encoded.metadata:
            yield after.kind, old, new
