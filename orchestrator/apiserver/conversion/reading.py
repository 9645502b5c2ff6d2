"""The store as reads and watches of a kind with a conversion webhook see it: every object is in the requested version.

So selectors, pages and responses need not know of the conversion.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

import msgspec

from orchestrator.api.custom.definition import CustomResource
from orchestrator.api.schema import Resource
from orchestrator.apiserver.conversion.converter import WebhookConverter
from orchestrator.apiserver.storage import StoreClient
from orchestrator.store.protocol import GetReply, RangeReply, Value


def storage_for_reading(storage: StoreClient, converter: WebhookConverter, resource: Resource) -> StoreClient:
    """What reads of ``resource`` use: the store itself, unless a webhook converts its objects."""
    if isinstance(resource, CustomResource) and resource.webhook is not None:
        return ConvertingStoreClient(storage, converter, resource)
    return storage


class ConvertingStoreClient(StoreClient):
    """A ``StoreClient`` that converts the objects it reads to the version of ``resource``."""

    converts = True

    def __init__(self, storage: StoreClient, converter: WebhookConverter, resource: CustomResource) -> None:
        super().__init__(storage.store)
        self._stored = storage
        self._converter = converter
        self._resource = resource

    async def get(self, keys: Sequence[str], revision: int = 0) -> GetReply:
        reply = await self._stored.get(keys, revision)
        converted = iter(await self.convert_values([value for value in reply.values if value is not None]))
        return GetReply(reply.revision, [None if value is None else next(converted) for value in reply.values])

    async def range(
        self,
        prefix: str,
        *,
        after: str = "",
        limit: int = 0,
        revision: int = 0,
        fields: Mapping[str, str] | None = None,
        count_only: bool = False,
    ) -> RangeReply:
        reply = await self._stored.range(
            prefix, after=after, limit=limit, revision=revision, fields=fields, count_only=count_only
        )
        return msgspec.structs.replace(reply, values=await self.convert_values(reply.values))

    async def convert_values(self, values: Sequence[Value]) -> list[Value]:
        return await self._converter.convert_values(self._resource, values)
