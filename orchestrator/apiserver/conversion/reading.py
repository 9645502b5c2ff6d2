"""The store as reads and watches of a kind with a conversion webhook see it: every object is in the requested version.

So selectors, pages and responses need not know of the conversion.
"""

import math
from collections.abc import Mapping, Sequence

import msgspec

from orchestrator.api.custom.definition import CustomResource
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apiserver.call import Call
from orchestrator.apiserver.conversion.converter import WebhookConverter
from orchestrator.apiserver.storage import MetadataStoreClient, StoreClient
from orchestrator.apiserver.versions import get_conversion
from orchestrator.client.protocol import Verb
from orchestrator.store.protocol import GetReply, RangeReply, Value


def storage_for_reading(storage: StoreClient, converter: WebhookConverter, call: Call) -> StoreClient:
    """What the read ``call`` uses: the store itself, unless a webhook converts its objects or metadata suffices."""
    resource = call.resource
    if isinstance(resource, CustomResource) and resource.webhook is not None:
        uses_cache = call.verb in (Verb.LIST, Verb.WATCH) or bool(call.options.resource_version)  # as kube-apiserver
        return ConvertingStoreClient(storage, converter, resource, uses_cache=uses_cache)
    return MetadataStoreClient(storage.store) if _needs_only_metadata(call) else storage


def _needs_only_metadata(call: Call) -> bool:
    """Field selectors need whole objects, and so do the history and conversions that can change the metadata."""
    if not call.options.metadata_only or call.options.field_selector or call.options.at:
        return False
    conversion = get_conversion(call.resource)
    return conversion is None or not conversion.uses_metadata


class ConvertingStoreClient(StoreClient):
    """A ``StoreClient`` that converts the objects it reads to the version of ``resource``."""

    converts = True

    def __init__(
        self, storage: StoreClient, converter: WebhookConverter, resource: CustomResource, *, uses_cache: bool
    ) -> None:
        super().__init__(storage.store)
        self._stored = storage
        self._converter = converter
        self._resource = resource
        self._uses_cache = uses_cache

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
        max_bytes: int = 0,
    ) -> RangeReply:
        reply = await self._stored.range(
            prefix,
            after=after,
            limit=limit,
            revision=revision,
            fields=fields,
            count_only=count_only,
            max_bytes=max_bytes,
        )
        return msgspec.structs.replace(reply, values=await self.convert_values(reply.values))

    async def convert_values(self, values: Sequence[Value]) -> list[Value]:
        converter, resource = self._converter, self._resource
        if not self._uses_cache:
            return await converter.convert_values(resource, values, 0)
        try:
            return await converter.convert_values(resource, values)
        except StatusError:  # kube-apiserver serves these reads from its watch cache while the webhook is down.
            if any(converter.get_without_webhook(resource, value, math.inf) is None for value in values):
                raise
            return await converter.convert_values(resource, values, math.inf)
