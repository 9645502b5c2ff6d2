"""Converts custom objects between versions by the webhook of their definition."""

from __future__ import annotations

import random
from collections.abc import Iterator, Sequence
from functools import lru_cache

import msgspec
import orjson

from orchestrator.api.custom.catalog import Catalog
from orchestrator.api.custom.definition import ConversionWebhook, CustomResource
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Encoded, Object, encode
from orchestrator.apiserver.admission.webhooks.client import WebhookClient
from orchestrator.apiserver.admission.webhooks.configurations import Address
from orchestrator.apiserver.admission.webhooks.refusals import CallFailed
from orchestrator.apiserver.conversion.review import UNKNOWN_VERSION, ConversionFailed, answer, question, title
from orchestrator.apiserver.storage import encoded_of
from orchestrator.apiserver.uids import new_uid
from orchestrator.store.protocol import Value

TIMEOUT_SECONDS = 30
"""How long one call may take, as in Kubernetes."""
MAX_OBJECTS = 500
"""The most objects in one ConversionReview. Longer lists are split over several reviews."""
MAX_REVIEW_BYTES = 4 * 1024 * 1024
"""The maximum JSON size of the objects in one review; a larger object is sent alone. The client refuses answers of 16
MiB."""
MAX_KEPT_BYTES = 32 * 1024 * 1024
"""The size limit of the cache of converted objects, which saves watches and repeated reads from converting a revision
twice. The oldest entries are evicted first."""


class Converter:
    """One per server."""

    def __init__(self, client: WebhookClient, kinds: Catalog, source: random.Random) -> None:
        self._client = client
        self._kinds = kinds
        self._random = source
        self._kept: dict[tuple[str, int, str], Encoded] = {}
        """The converted objects by key, revision and apiVersion. The cache is cleared when a definition changes."""
        self._kept_bytes = 0
        self._generation = kinds.generation

    async def convert(self, resource: CustomResource, objects: Sequence[Object]) -> list[Object]:
        """The objects in the version of ``resource``. Raises ``StatusError`` if the webhook gives no valid answer.

        The result can share parts with the given objects, which are not changed.
        """
        wanted, made = resource.api_version, list(objects)
        places = [place for place, obj in enumerate(objects) if obj["apiVersion"] != wanted]
        texts = [orjson.dumps(objects[place]) for place in places]
        for part in parts([len(text) for text in texts]):
            found = await self._asked(
                resource, [objects[places[each]] for each in part], [texts[each] for each in part]
            )
            for each, obj in zip(part, found, strict=True):
                made[places[each]] = resource.converted(obj)
        return made

    async def _asked(self, resource: CustomResource, objects: Sequence[Object], texts: Sequence[bytes]) -> list[Object]:
        """Convert ``objects`` with one call of the webhook. ``texts`` are the same objects as JSON."""
        webhook = resource.webhook
        assert webhook is not None
        uid = new_uid(self._random)
        try:
            if not webhook.version:
                raise ConversionFailed(f"failed: {UNKNOWN_VERSION}")
            body = question(webhook.version, uid, resource.api_version, texts)
            reply = await self._client.post(_address(webhook), TIMEOUT_SECONDS, body)
            return answer(reply, webhook.version, uid, resource.api_version, objects)
        except CallFailed as failure:
            raise failed(objects[0], f"failed: {failure.reason}") from failure
        except ConversionFailed as failure:
            raise failed(objects[0], failure.reason) from failure

    # Stored values

    def kept(self, resource: CustomResource, value: Value) -> Object | None:
        """The object of a stored value in the version of ``resource``. None: the webhook has to be asked."""
        found = self._keeping().get((value.key, value.mod_revision, resource.api_version))
        if found is not None:
            return found.decode()
        obj = resource.current(encoded_of(value).decode())
        return obj if obj["apiVersion"] == resource.api_version else None

    async def value(self, resource: CustomResource, value: Value) -> Object:
        """The object of one stored value, in the version of ``resource``."""
        found = await self.values(resource, [value])
        return encoded_of(found[0]).decode()

    async def values(self, resource: CustomResource, values: Sequence[Value]) -> list[Value]:
        """Stored values with their objects in the version of ``resource``. Those that need the webhook share a call."""
        made: list[Encoded | None] = []
        sources: dict[int, Object] = {}
        kept, wanted = self._keeping(), resource.api_version
        for place, value in enumerate(values):
            found = kept.get((value.key, value.mod_revision, wanted))
            if found is None:
                obj = resource.current(encoded_of(value).decode())
                if obj["apiVersion"] == wanted:
                    found = encode(obj, value.mod_revision)
                else:
                    sources[place] = obj
            made.append(found)
        if sources:
            generation = self._kinds.generation
            converted = await self.convert(resource, list(sources.values()))
            for place, obj in zip(sources, converted, strict=True):
                made[place] = encoded = encode(obj, values[place].mod_revision)
                if generation == self._kinds.generation:
                    self._keep((values[place].key, values[place].mod_revision, wanted), encoded)
        return [
            value if found is None else msgspec.structs.replace(value, parts=found.parts())
            for value, found in zip(values, made, strict=True)
        ]

    def _keeping(self) -> dict[tuple[str, int, str], Encoded]:
        """The cache of converted objects. It is cleared after a definition changed, since the webhook may have
        changed."""
        if self._generation != self._kinds.generation:
            self._generation = self._kinds.generation
            self._kept.clear()
            self._kept_bytes = 0
        return self._kept

    def _keep(self, key: tuple[str, int, str], encoded: Encoded) -> None:
        kept = self._keeping()
        before = kept.pop(key, None)
        self._kept_bytes += _size(encoded) - (0 if before is None else _size(before))
        kept[key] = encoded
        while self._kept_bytes > MAX_KEPT_BYTES:
            self._kept_bytes -= _size(kept.pop(next(iter(kept))))


def parts(sizes: Sequence[int]) -> Iterator[range]:
    """Pure: the positions of the objects that go into each review, by their sizes in bytes."""
    start = total = 0
    for place, size in enumerate(sizes):
        if place > start and (place - start == MAX_OBJECTS or total + size > MAX_REVIEW_BYTES):
            yield range(start, place)
            start, total = place, 0
        total += size
    if sizes:
        yield range(start, len(sizes))


def _size(encoded: Encoded) -> int:
    return sum(map(len, encoded.parts()))


@lru_cache(256)
def _address_of(config: bytes) -> Address:
    return Address.of(orjson.loads(config))


def _address(webhook: ConversionWebhook) -> Address:
    return _address_of(orjson.dumps(webhook.client))


def failed(obj: Object, reason: str) -> errors.StatusError:
    """The error for a failed conversion. As upstream, its Status has no ``reason``."""
    error = errors.status(500, "", f"conversion webhook for {title(obj['apiVersion'], obj['kind'])} {reason}")
    del error.status["reason"]
    return error
