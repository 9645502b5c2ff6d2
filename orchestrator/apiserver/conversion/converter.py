"""Converts custom objects between versions by the webhook of their definition."""

import asyncio
import random
from collections.abc import Iterator, Sequence

import msgspec
import orjson

from orchestrator.api.codec.answers import format_kind
from orchestrator.api.custom.catalog import ResourceCatalog
from orchestrator.api.custom.definition import ConversionWebhook, CustomResource
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.bounded_cache import PART_BYTES, bounded_cache
from orchestrator.apimachinery.encoded import EncodedObject, Object, encode
from orchestrator.apiserver.admission.webhooks.client import WebhookClient
from orchestrator.apiserver.admission.webhooks.configurations import WebhookAddress
from orchestrator.apiserver.admission.webhooks.denials import CallFailed
from orchestrator.apiserver.conversion.review import (
    UNKNOWN_VERSION,
    ConversionFailed,
    encode_conversion_request,
    parse_conversion_response,
)
from orchestrator.apiserver.storage import to_encoded_object
from orchestrator.apiserver.uids import new_uid
from orchestrator.store.protocol import Value

TIMEOUT_SECONDS = 30
"""How long one call may take, as in Kubernetes."""
MAX_OBJECTS = 500
"""The most objects in one ConversionReview. Longer lists are split over several reviews."""
MAX_REVIEW_BYTES = 4 * 1024 * 1024
"""The maximum JSON size of the objects in one review; a larger object is sent alone. The client refuses responses of 16
MiB."""
MAX_CACHED_BYTES = 32 * 1024 * 1024
"""The size limit of the cache of converted objects, which saves watches and repeated reads from converting a revision
twice. The oldest entries are evicted first."""
CACHE_SECONDS = 5.0
"""How long a conversion is reused. Nothing tells the server that a webhook's program has been corrected."""


class WebhookConverter:
    """Converts custom objects by their conversion webhook, and caches the results. Each server has one."""

    def __init__(self, client: WebhookClient, kinds: ResourceCatalog, source: random.Random) -> None:
        self._client = client
        self._kinds = kinds
        self._random = source
        self._cache: dict[tuple[str, int, str], tuple[EncodedObject, float]] = {}
        """The converted objects and the times of their conversions, by key, revision and apiVersion."""
        self._loop = asyncio.get_running_loop()  # A webhook runs in real time, even if the cluster's clock is virtual.
        self._cached_bytes = 0
        self._generation = kinds.generation

    async def convert(self, resource: CustomResource, objects: Sequence[Object]) -> list[Object]:
        """The objects in the version of ``resource``. Raises ``StatusError`` if the webhook gives no valid response.

        The result can share parts with the given objects, which are not changed.
        """
        api_version, results = resource.api_version, list(objects)
        places = [place for place, obj in enumerate(objects) if obj["apiVersion"] != api_version]
        texts = [orjson.dumps(objects[place]) for place in places]
        for batch in split_into_reviews([len(text) for text in texts]):
            converted = await self._call_webhook(
                resource, [objects[places[index]] for index in batch], [texts[index] for index in batch]
            )
            for index, obj in zip(batch, converted, strict=True):
                results[places[index]] = resource.prune_converted(obj)
        return results

    async def _call_webhook(
        self, resource: CustomResource, objects: Sequence[Object], json_objects: Sequence[bytes]
    ) -> list[Object]:
        """Convert ``objects`` with one call of the webhook. ``json_objects`` are the same objects as JSON."""
        webhook = resource.webhook
        assert webhook is not None
        uid = new_uid(self._random)
        try:
            if not webhook.version:
                raise ConversionFailed(f"failed: {UNKNOWN_VERSION}")
            body = encode_conversion_request(webhook.version, uid, resource.api_version, json_objects)
            reply = await self._client.post(_get_webhook_address(webhook), TIMEOUT_SECONDS, body)
            return parse_conversion_response(reply, webhook.version, uid, resource.api_version, objects)
        except CallFailed as failure:
            raise conversion_failed_error(objects[0], f"failed: {failure.reason}") from failure
        except ConversionFailed as failure:
            raise conversion_failed_error(objects[0], failure.reason) from failure

    # Stored values

    def get_without_webhook(
        self, resource: CustomResource, value: Value, max_age_seconds: float = CACHE_SECONDS
    ) -> Object | None:
        """The object of a stored value in the version of ``resource``; None if that needs a call of the webhook."""
        cached = self._get_cached(value, resource.api_version, max_age_seconds)
        if cached is not None:
            return cached.decode()
        obj = resource.normalize_stored(to_encoded_object(value).decode())
        return obj if obj["apiVersion"] == resource.api_version else None

    async def convert_value(self, resource: CustomResource, value: Value) -> Object:
        """The object of one stored value, in the version of ``resource``."""
        converted = await self.convert_values(resource, [value])
        return to_encoded_object(converted[0]).decode()

    async def convert_values(
        self, resource: CustomResource, values: Sequence[Value], max_age_seconds: float = CACHE_SECONDS
    ) -> list[Value]:
        """Stored values with their objects in the version of ``resource``. Those that need the webhook share a call."""
        results: list[EncodedObject | None] = []
        sources: dict[int, Object] = {}
        api_version = resource.api_version
        for place, value in enumerate(values):
            result = self._get_cached(value, api_version, max_age_seconds)
            if result is None:
                obj = resource.normalize_stored(to_encoded_object(value).decode())
                if obj["apiVersion"] == api_version:
                    result = encode(obj, value.mod_revision)
                else:
                    sources[place] = obj
            results.append(result)
        if sources:
            generation = self._kinds.generation
            converted = await self.convert(resource, list(sources.values()))
            for place, obj in zip(sources, converted, strict=True):
                results[place] = encoded = encode(obj, values[place].mod_revision)
                if generation == self._kinds.generation:
                    self._add_to_cache((values[place].key, values[place].mod_revision, api_version), encoded)
        return [
            value if result is None else msgspec.structs.replace(value, parts=result.parts())
            for value, result in zip(values, results, strict=True)
        ]

    def _get_cached(self, value: Value, api_version: str, max_age_seconds: float) -> EncodedObject | None:
        entry = self._get_current_cache().get((value.key, value.mod_revision, api_version))
        return entry[0] if entry is not None and self._loop.time() - entry[1] < max_age_seconds else None

    def _get_current_cache(self) -> dict[tuple[str, int, str], tuple[EncodedObject, float]]:
        """The cache of converted objects. It is cleared after a definition changed, since the webhook may have
        changed."""
        if self._generation != self._kinds.generation:
            self._generation = self._kinds.generation
            self._cache.clear()
            self._cached_bytes = 0
        return self._cache

    def _add_to_cache(self, key: tuple[str, int, str], encoded: EncodedObject) -> None:
        cache = self._get_current_cache()
        before = cache.pop(key, None)
        self._cached_bytes += _count_encoded_bytes(encoded) - (0 if before is None else _count_encoded_bytes(before[0]))
        cache[key] = encoded, self._loop.time()
        while self._cached_bytes > MAX_CACHED_BYTES:
            self._cached_bytes -= _count_encoded_bytes(cache.pop(next(iter(cache)))[0])


def split_into_reviews(sizes: Sequence[int]) -> Iterator[range]:
    """Pure: the positions of the objects that go into each review, by their sizes in bytes."""
    start = total = 0
    for place, size in enumerate(sizes):
        if place > start and (place - start == MAX_OBJECTS or total + size > MAX_REVIEW_BYTES):
            yield range(start, place)
            start, total = place, 0
        total += size
    if sizes:
        yield range(start, len(sizes))


def _count_encoded_bytes(encoded: EncodedObject) -> int:
    return sum(map(len, encoded.parts()))


@bounded_cache(256, PART_BYTES)
def _parse_client_config(config: bytes) -> WebhookAddress:
    return WebhookAddress.from_client_config(orjson.loads(config))


def _get_webhook_address(webhook: ConversionWebhook) -> WebhookAddress:
    return _parse_client_config(orjson.dumps(webhook.client))


def conversion_failed_error(obj: Object, reason: str) -> errors.StatusError:
    """The error for a failed conversion. As upstream, its Status has no ``reason``."""
    error = errors.status(500, "", f"conversion webhook for {format_kind(obj['apiVersion'], obj['kind'])} {reason}")
    del error.status["reason"]
    return error
