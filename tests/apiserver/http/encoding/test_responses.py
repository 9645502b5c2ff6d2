"""Long responses are complete, and other tasks run while they are encoded."""

import asyncio
import gzip
from collections.abc import Callable
from typing import Any

import orjson
import pytest

from actors import LoopClock
from orchestrator.api.schema import load_schema
from orchestrator.apimachinery.encoded import encode
from orchestrator.apiserver.http.encoding.json_cache import partial_metadata_json, to_json
from orchestrator.apiserver.http.encoding.negotiation import JSON, MediaType
from orchestrator.apiserver.http.encoding.object_cache import ObjectCache
from orchestrator.apiserver.http.encoding.responses import (
    GZIP_FROM_BYTES,
    MAX_WARNING_CHARACTERS,
    ResponseFormat,
    build_http_response,
)
from orchestrator.apiserver.offloading import SLICE_ITEMS, Offloader
from orchestrator.client.protocol import Response
from tests.apiserver.http.encoding.response_body import read_body

ITEMS = SLICE_ITEMS * 10 + 1


def make_list_response() -> Response:
    data = {"x": "y" * 500}
    names = [f"c-{number}" for number in range(ITEMS)]
    maps = [{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}, "data": data} for name in names]
    return Response(200, 7, items=[encode(obj, 7) for obj in maps])


class BlockingCallCounter(Offloader):
    """Counts the functions that are run in a thread."""

    def __init__(self) -> None:
        super().__init__(LoopClock())
        self.blocked = 0

    async def run_in_thread(self, function: Callable[..., bytes], *args: Any) -> bytes:
        self.blocked += 1
        return function(*args)


async def encode_list(view: ResponseFormat, counter: BlockingCallCounter) -> tuple[Any, int]:
    """The body of the response, and how often another task ran meanwhile."""
    turns = 0

    async def count_turns() -> None:
        nonlocal turns
        while True:
            turns += 1
            await asyncio.sleep(0)

    resource = load_schema().resource("", "v1", "configmaps")
    assert resource is not None
    task = asyncio.create_task(count_turns())
    response = await build_http_response(make_list_response(), view, resource, ObjectCache(), 0.0, counter)
    task.cancel()
    body = read_body(response)
    packed = response.headers.get("Content-Encoding") == "gzip"
    return orjson.loads(gzip.decompress(body) if packed else body), turns


@pytest.mark.parametrize("form", ["", "Table"])
async def test_a_list_is_written_in_chunks_and_is_complete(form: str) -> None:
    counter = BlockingCallCounter()
    body, turns = await encode_list(ResponseFormat(MediaType(JSON, {"as": form, "v": "v1"} if form else {})), counter)
    row_names = [row["object"]["metadata"]["name"] for row in body["rows"]] if form else None
    assert (row_names or [item["metadata"]["name"] for item in body["items"]]) == [f"c-{n}" for n in range(ITEMS)]
    assert turns >= ITEMS // SLICE_ITEMS
    assert counter.blocked == 0


async def test_a_large_answer_is_compressed_in_slices() -> None:
    counter = BlockingCallCounter()
    body, turns = await encode_list(ResponseFormat(MediaType(JSON, {}), gzip=True), counter)
    assert len(orjson.dumps(body)) > GZIP_FROM_BYTES
    assert len(body["items"]) == ITEMS
    assert turns >= ITEMS // SLICE_ITEMS


def test_the_metadata_alone_has_the_same_bytes_as_in_the_object() -> None:
    """Clients compare ``fieldsV1`` as text."""
    fields = {"f:spec": {"f:replicas": {}, "f:paused": {}}, "f:metadata": {}}
    metadata = {"name": "web", "managedFields": [{"manager": "me", "fieldsV1": fields}]}
    encoded = encode({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata, "spec": {}}, 7)
    alone = partial_metadata_json(encoded, "meta.k8s.io/v1")
    shared = alone[alone.index(b'"metadata":') : -1]
    assert b'"resourceVersion":"7"' in shared
    assert shared in to_json(encoded)


async def test_warnings_beyond_a_total_length_are_cut_and_dropped() -> None:
    async def send(*warnings: str) -> list[int]:
        response, view = Response(200, warnings=warnings), ResponseFormat(MediaType(JSON, {}))
        resource = load_schema().resource("", "v1", "configmaps")
        sent = await build_http_response(response, view, resource, ObjectCache(), 0.0, BlockingCallCounter())
        return [header.count("x") for header in sent.headers.getall("Warning")]

    assert await send("x" * MAX_WARNING_CHARACTERS) == [MAX_WARNING_CHARACTERS]
    assert await send("x" * MAX_WARNING_CHARACTERS, "x") == [256, 1]
    assert await send(*["x" * 128] * 1000) == [128] * 32
