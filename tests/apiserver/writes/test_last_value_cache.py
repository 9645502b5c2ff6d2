"""Cached values of objects save reads, but no response may depend on an outdated one."""

import asyncio
from typing import Any

import pytest

from actors import Ref
from orchestrator.apimachinery.encoded import EncodedObject, encode
from orchestrator.apiserver.storage import to_encoded_object
from orchestrator.apiserver.writes.last_value_cache import MAX_VALUES, LastValueCache
from orchestrator.client.protocol import Options, PatchType, Verb
from orchestrator.store.protocol import Batch, Change, Get, GetReply, Value
from tests.apiserver.harness import ApiServerHarness, body_of, config_map, request, start_api_server

KEY = "core/configmaps/default/a"


def make_value(key: str, revision: int) -> Value:
    return Value(key, (b"m", b"", b"r"), revision, 1, 1)


def store_ref(api: ApiServerHarness) -> Ref[Any]:
    return api.system.ref("store")


async def write_directly_to_store(api: ApiServerHarness, **data: str) -> None:
    """Change the object in the store directly, as another API server would."""
    reply: GetReply = await store_ref(api).ask(Get([KEY]))
    (stored,) = reply.values
    assert stored is not None
    obj = to_encoded_object(stored).decode() | {"data": data}
    await store_ref(api).ask(Batch([Change(KEY, encode(obj).parts(), stored.mod_revision)]))


def test_a_later_revision_is_kept_against_an_older_one() -> None:
    cache = LastValueCache()
    cache.put(make_value("a", 5))
    cache.put(make_value("a", 4))
    cached = cache.get("a")
    assert cached is not None
    assert cached.mod_revision == 5


def test_the_longest_unwritten_goes_when_it_is_full() -> None:
    cache = LastValueCache()
    for number in range(MAX_VALUES):
        cache.put(make_value(str(number), 1))
    cache.put(make_value("0", 2))
    cache.put(make_value("new", 3))
    assert len(cache) == MAX_VALUES
    assert cache.get("1") is None
    assert cache.get("0") is not None


def test_a_write_over_another_revision_than_the_known_one_is_forgotten() -> None:
    cache = LastValueCache()
    cache.put(make_value("a", 5))
    cache.record_commit(Change("a", (None, b"s", None), 6), EncodedObject(b"m", b"s", b"r"), 7)
    assert cache.get("a") is None


async def test_an_unconditional_update_goes_over_what_somebody_else_wrote() -> None:
    async with start_api_server() as api:
        await api.create("configmaps", config_map("a", x="1"))
        await write_directly_to_store(api, x="theirs")
        changed = await api.update("configmaps", config_map("a", x="2"))
        assert changed.code == 200
        assert body_of(changed)["data"] == {"x": "2"}


async def test_an_update_at_the_revision_of_somebody_else_is_no_conflict() -> None:
    async with start_api_server() as api:
        await api.create("configmaps", config_map("a", x="1"))
        await write_directly_to_store(api, x="theirs")
        current = await api.get("configmaps", "a")
        changed = await api.update("configmaps", current | {"data": {"x": "2"}})
        assert changed.code == 200


async def test_an_update_at_the_remembered_revision_is_a_conflict_when_it_stands_no_more() -> None:
    async with start_api_server() as api:
        await api.create("configmaps", config_map("a", x="1"))
        outdated = await api.get("configmaps", "a")
        await write_directly_to_store(api, x="theirs")
        assert (await api.update("configmaps", outdated | {"data": {"x": "2"}})).code == 409


async def test_an_update_that_would_change_nothing_answers_with_what_stands() -> None:
    async with start_api_server() as api:
        await api.create("configmaps", config_map("a", x="1"))
        await write_directly_to_store(api, x="theirs")
        same = await api.update("configmaps", config_map("a", x="theirs"))
        assert body_of(same) == await api.get("configmaps", "a")


async def test_a_patch_that_only_what_is_remembered_refuses_is_tried_on_what_stands() -> None:
    async with start_api_server() as api:
        await api.create("configmaps", config_map("a", x="1"))
        await write_directly_to_store(api, x="theirs")
        patch = [{"op": "test", "path": "/data/x", "value": "theirs"}]
        response = await api.ask(request(Verb.PATCH, "configmaps", "a", body=patch, patch_type=PatchType.JSON))
        assert response.code == 200


async def test_what_somebody_else_deleted_is_not_found() -> None:
    async with start_api_server() as api:
        await api.create("configmaps", config_map("a"))
        await store_ref(api).ask(Batch([Change(KEY, None)]))
        assert (await api.ask(request(Verb.DELETE, "configmaps", "a"))).code == 404


async def test_a_delete_of_one_uid_spares_what_was_made_anew() -> None:
    async with start_api_server() as api:
        uid = body_of(await api.create("configmaps", config_map("a")))["metadata"]["uid"]
        await write_directly_to_store(api, x="theirs")
        other = await api.ask(request(Verb.DELETE, "configmaps", "a", options=Options(precondition_uid="other")))
        assert other.code == 409
        assert (
            await api.ask(request(Verb.DELETE, "configmaps", "a", options=Options(precondition_uid=uid)))
        ).code == 200


@pytest.mark.parametrize("writers", [2, 50])
async def test_what_many_ask_in_one_turn_goes_to_the_store_together(writers: int) -> None:
    frames = []
    async with start_api_server(tap=lambda header, _frame: frames.append(header.type)) as api:
        await api.create("configmaps", config_map("first"))
        frames.clear()
        bodies = [config_map(f"a{number}") for number in range(writers)]
        responses = await asyncio.gather(*(api.create("configmaps", body) for body in bodies))
        assert [response.code for response in responses] == [201] * writers
        assert sum(name.endswith("protocol.Batch") for name in frames) == 1
