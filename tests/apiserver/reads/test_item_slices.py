"""Long lists travel in slices: from the store, to the HTTP server, and through its encoders."""

import json

import msgspec
import orjson
import pytest
import yaml

from orchestrator.apiserver import storage
from orchestrator.apiserver.http.encoding.conversion import json_to_yaml
from orchestrator.apiserver.http.encoding.lists import ListStream
from orchestrator.apiserver.http.encoding.sliced_list import SlicedList
from orchestrator.apiserver.offloading import SLICE_BYTES
from orchestrator.apiserver.reads.item_slices import ItemCollector
from orchestrator.store.protocol import VALUE_OVERHEAD_BYTES
from tests.apiserver.harness import config_map, pod, start_api_server
from tests.apiserver.http.secured_server import CONFIG_MAPS, start_secured_server
from tests.apiserver.reads.objects import create_config_maps, item_names

ALL_NAMES = ["c0", "c1", "c2", "c3", "c4"]


@pytest.fixture
def between_slices(monkeypatch):
    """Makes each value a slice. The coroutine functions in the returned list run before a range's second slice."""
    steps, read_range = [], storage.StoreClient._read_range

    async def read_after_steps(client, request):
        while request.after and steps:
            await steps.pop(0)()
        return await read_range(client, request)

    monkeypatch.setattr(storage, "RANGE_SLICE_BYTES", VALUE_OVERHEAD_BYTES)
    monkeypatch.setattr(storage.StoreClient, "_read_range", read_after_steps)
    return steps


async def test_all_slices_of_a_list_have_the_revision_of_the_first(between_slices):
    async with start_api_server() as api:
        await create_config_maps(api)
        before = await api.list("configmaps")
        between_slices.append(lambda: api.create("configmaps", config_map("c9")))
        between_slices.append(lambda: api.delete("configmaps", "c3"))
        assert await api.list("configmaps") == before
        assert item_names(before) == ALL_NAMES
        assert not between_slices


async def test_a_watch_reports_the_changes_that_happen_between_its_initial_slices(between_slices):
    async with start_api_server() as api:
        await create_config_maps(api)
        between_slices.append(lambda: api.delete("configmaps", "c3"))
        response, frames = await api.watch("configmaps")
        assert item_names(response) == ALL_NAMES
        assert [(event.value.key[-2:], event.deleted) for event in (await frames.get()).events] == [("c3", True)]


async def test_a_compaction_between_slices_does_not_fail_the_list(between_slices):
    async with start_api_server() as api:
        await create_config_maps(api)
        between_slices += [lambda: api.delete("configmaps", "c0"), api.compact]
        assert item_names(await api.list("configmaps")) == ALL_NAMES[1:]


@pytest.mark.parametrize(("limit", "remaining"), [(1, 4), (3, 2), (5, None), (6, None)])
async def test_a_page_of_several_slices_is_full(between_slices, limit, remaining):
    async with start_api_server() as api:
        await create_config_maps(api)
        page = await api.list("configmaps", limit=limit)
        assert (item_names(page), page.remaining) == (ALL_NAMES[:limit], remaining)
        assert bool(page.continue_token) == bool(remaining)


async def test_an_indexed_field_selects_in_every_slice(between_slices):
    async with start_api_server() as api:
        for number in range(5):
            await api.create("pods", pod(f"p{number}", nodeName=f"node-{number % 2}"))
        between_slices.append(lambda: api.create("pods", pod("p6", nodeName="node-0")))
        assert item_names(await api.list("pods", field_selector="spec.nodeName=node-0")) == ["p0", "p2", "p4"]


@pytest.mark.slow
@pytest.mark.real_loop
async def test_a_long_list_reaches_an_http_client_in_several_messages(monkeypatch):
    slice_sizes, add_slice = [], ItemCollector.add_slice
    monkeypatch.setattr(
        ItemCollector, "add_slice", lambda self, part: slice_sizes.append(len(part.items)) or add_slice(self, part)
    )
    async with start_secured_server() as server:
        token = await server.create_user("ann", "cluster-admin")
        for name in ALL_NAMES:
            await server.api.create("configmaps", config_map(name, text="x" * SLICE_BYTES))
        _, listed = await server.call(token, CONFIG_MAPS)
        _, text = await server.call(token, CONFIG_MAPS, headers={"Accept": "application/yaml"})
        headers = {"Authorization": f"Bearer {token}"}
        async with server.session.get(
            f"{CONFIG_MAPS}?watch=true&labelSelector=!cached", headers=headers, read_bufsize=1 << 20
        ) as watch:
            watched = [json.loads(await watch.content.readline())["object"] for _ in ALL_NAMES]
        _, deleted = await server.call(token, CONFIG_MAPS, "DELETE")
    for items in (listed["items"], yaml.load(text, yaml.CSafeLoader)["items"], watched, deleted["items"]):
        assert [item["metadata"]["name"] for item in items] == ALL_NAMES
    assert set(slice_sizes) == {1}
    assert len(slice_sizes) >= 3 * len(ALL_NAMES)


@pytest.mark.parametrize("slice_sizes", [[], [1], [2, 1, 3]])
async def test_a_sliced_list_is_encoded_like_the_whole_list(slice_sizes):
    head = {"kind": "ConfigMapList", "apiVersion": "v1", "metadata": {"resourceVersion": "7"}}
    batches = [[{"metadata": {"name": f"c{size}"}, "data": {"a": "]\n}"}}] * size for size in slice_sizes]
    sliced = SlicedList(head, "items", [orjson.dumps(batch)[1:-1] for batch in batches])
    whole = orjson.dumps(head | {"items": [item for batch in batches for item in batch]})

    async def iter_texts():
        for text in sliced.slices:
            yield text

    pieces = [piece async for piece in ListStream(head, "items", iter_texts()).iter_indented_json()]
    assert b"".join(pieces) == msgspec.json.format(whole, indent=2)
    assert json_to_yaml(sliced) == json_to_yaml(whole)
