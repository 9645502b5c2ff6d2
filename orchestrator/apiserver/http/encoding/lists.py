"""Encodes a list one slice at a time. Other tasks run between two slices."""

import asyncio
from collections.abc import AsyncIterator
from dataclasses import dataclass

import orjson

from orchestrator.api.codec.protobuf_writer import encode_envelope, encode_message, find_type
from orchestrator.api.codec.wire import encode_repeated_field
from orchestrator.api.custom.definition import CustomResource
from orchestrator.api.schema import Resource
from orchestrator.apimachinery.encoded import EncodedObject, Object
from orchestrator.apiserver.http.encoding.conversion import indent_json
from orchestrator.apiserver.http.encoding.forms import Form
from orchestrator.apiserver.http.encoding.list_cache import MAX_BYTES, ListCacheEntry
from orchestrator.apiserver.http.encoding.object_cache import ObjectCache, unpack_runs
from orchestrator.apiserver.http.encoding.sliced_list import SlicedList
from orchestrator.apiserver.offloading import Offloader, iter_slices
from orchestrator.client.protocol import Response

INDENTED_START, INDENTED_END = b"[\n  [\n", b"\n  ]\n]"
"""What surrounds the indented items of an array at the second level, where the items of a list are."""
ITEMS_FIELD = 2
"""The number of the field ``items``, which is the last field in the message of every list."""


@dataclass(frozen=True, slots=True)
class ListStream:
    """An object with the fields of ``head``, and then an array under ``key``, which can be read once."""

    head: Object
    key: str
    slices: AsyncIterator[bytes]

    async def iter_json(self) -> AsyncIterator[bytes]:
        yield orjson.dumps(self.head | {self.key: []}).removesuffix(b"]}")
        separator = b""
        async for text in self.slices:
            yield separator + text
            separator = b","
        yield b"]}\n"

    async def iter_indented_json(self) -> AsyncIterator[bytes]:
        yield indent_json(orjson.dumps(self.head | {self.key: []})).removesuffix(b"]\n}")
        separator, end = b"\n", b"]\n}"
        async for text in self.slices:
            yield separator + indent_json(b"[[%b]]" % text)[len(INDENTED_START) : -len(INDENTED_END)]
            separator, end = b",\n", b"\n  ]\n}"
        yield end

    async def iter_protobuf(self, minor: int) -> AsyncIterator[bytes]:
        api_version, kind = self.head["apiVersion"], self.head["kind"]
        pieces = [encode_message(self.head, find_type(api_version, kind, minor)), *[data async for data in self.slices]]
        start, end = encode_envelope(api_version, kind, sum(map(len, pieces)))
        for piece in (start, *pieces, end):
            yield piece
            await asyncio.tasks.sleep(0)

    async def collect(self) -> SlicedList:
        return SlicedList(self.head, self.key, [text async for text in self.slices])


async def encode_items(
    response: Response, form: Form, cache: ObjectCache, entry: ListCacheEntry | None, offloader: Offloader
) -> AsyncIterator[list[bytes]]:
    """The encoded items of a response in slices, or the cached items if the response says that they are current."""
    slices = entry.get_items_if_current(response.stamp) if entry else None
    if slices is not None:
        for runs in slices:
            yield unpack_runs(runs)
            await asyncio.tasks.sleep(0)
    else:
        slices, size = [], 0
        async for batch in iter_slices(response.items or (), EncodedObject.count_bytes):
            texts, runs = await offloader.run(cache.pack_slice, form, batch)
            size += sum(map(len, runs))
            if entry is not None and size > MAX_BYTES:
                entry.store(None, [])
                entry, slices = None, []
            if entry is not None:
                slices.append(runs)
            yield texts
    if entry is not None:
        entry.store(response.stamp, slices)


def join_items(resource: Resource, form: Form, texts: list[bytes]) -> bytes:
    """A slice of a list's array."""
    if form.message is not None:
        return encode_repeated_field(ITEMS_FIELD, texts)
    if form.is_partial or isinstance(resource, CustomResource):
        return b",".join(texts)
    # Items of a typed list have no kind and apiVersion: the first two keys of the cached JSON, cut off here.
    skipped = len(orjson.dumps({"kind": form.kind, "apiVersion": form.api_version}))
    return b"{" + b",{".join([text[skipped:] for text in texts])
