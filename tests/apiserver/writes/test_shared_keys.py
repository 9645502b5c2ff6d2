"""Concurrent updates of one object are committed together."""

import asyncio
import random
from typing import Any

import pytest

from orchestrator.apiserver.config import ServerConfig
from orchestrator.client.protocol import Options, PatchType, Response
from orchestrator.store.protocol import AFTER
from tests.apiserver.harness import ApiServerHarness, body_of, config_map, pod, start_api_server


async def test_patches_of_one_object_share_a_proposal_and_none_is_lost() -> None:
    messages: list[str] = []
    async with start_api_server(tap=lambda header, _frame: messages.append(header.type)) as api:
        created = await api.create("configmaps", config_map("a"))
        messages.clear()
        responses = await asyncio.gather(
            *[api.patch("configmaps", "a", {"data": {f"k{number}": "x"}}) for number in range(100)]
        )
        assert sum("store.protocol.Batch" in name for name in messages) <= 4
        assert {response.code for response in responses} == {200}
        assert len({response.revision for response in responses}) == 100
        for number, response in enumerate(responses):
            assert f"k{number}" in body_of(response)["data"]
        stored = await api.get("configmaps", "a")
        assert len(stored["data"]) == 100
        assert (
            int(stored["metadata"]["resourceVersion"])
            == max(response.revision for response in responses)
            > created.revision
        )


async def test_each_patch_sees_what_the_one_before_it_made() -> None:
    async with start_api_server() as api:
        await api.create("configmaps", config_map("a", count="0"))

        def step(number: int) -> Any:
            patch = [
                {"op": "test", "path": "/data/count", "value": str(number)},
                {"op": "replace", "path": "/data/count", "value": str(number + 1)},
            ]
            return api.patch("configmaps", "a", patch, PatchType.JSON)

        responses = await asyncio.gather(*map(step, (0, 1, 2, 7, 3)))
        assert [response.code for response in responses] == [200, 200, 200, 422, 200]
        assert (await api.get("configmaps", "a"))["data"] == {"count": "4"}


async def test_an_outdated_revision_is_refused_among_others() -> None:
    async with start_api_server() as api:
        created = body_of(await api.create("configmaps", config_map("a")))
        stale = {"metadata": {"resourceVersion": created["metadata"]["resourceVersion"]}, "data": {"stale": "x"}}
        patches = [{"data": {"x": "1"}}, {"data": {"y": "1"}}, stale, {"data": {"z": "1"}}]
        responses = await asyncio.gather(*[api.patch("configmaps", "a", patch) for patch in patches])
        assert [response.code for response in responses] == [200, 200, 409, 200]
        assert set((await api.get("configmaps", "a"))["data"]) == {"x", "y", "z"}


async def test_the_marker_for_a_predicted_revision_is_not_accepted_as_a_revision() -> None:
    async with start_api_server() as api:
        await api.create("configmaps", config_map("a"))
        patches = [
            {"data": {"x": "1"}},
            {"data": {"y": "1"}},
            {"metadata": {"resourceVersion": str(AFTER)}, "data": {}},
            {"metadata": {"resourceVersion": str(AFTER)}, "data": {"z": "1"}},
        ]
        responses = await asyncio.gather(*[api.patch("configmaps", "a", patch) for patch in patches])
        assert [response.code for response in responses] == [200, 200, 409, 409]


async def test_a_delete_ends_the_updates_behind_it() -> None:
    async with start_api_server() as api:
        await api.create("configmaps", config_map("a"))
        responses = await asyncio.gather(
            api.patch("configmaps", "a", {"data": {"x": "1"}}),
            api.patch("configmaps", "a", {"data": {"y": "1"}}),
            api.delete("configmaps", "a"),
            api.patch("configmaps", "a", {"data": {"z": "1"}}),
            api.patch("configmaps", "a", {"data": {"z": "2"}}),
        )
        assert [response.code for response in responses] == [200, 200, 200, 404, 404]


@pytest.mark.parametrize("joins", [True, False])
@pytest.mark.parametrize("seed", range(6))
async def test_every_answer_is_in_the_history(seed: int, joins: bool) -> None:
    """Random writes of few objects at once: the object in each answer is what a watch shows at that revision."""
    source = random.Random(seed)
    async with start_api_server(ServerConfig(joins_updates=joins)) as api:
        _, frames = await api.watch("pods")
        responses: list[Response] = []

        async def client() -> None:
            for _ in range(10):  # the watcher has no credit for many more frames
                responses.append(await _send_random_write(api, source))

        await asyncio.gather(*[client() for _ in range(12)])
        last = max(response.revision for response in responses if response.code < 300)
        parts_by_revision: dict[int, tuple[bytes, ...]] = {}
        while not parts_by_revision or max(parts_by_revision) < last:
            for event in (await frames.get()).events:
                assert event.value.mod_revision not in parts_by_revision
                parts_by_revision[event.value.mod_revision] = () if event.deleted else event.value.parts
    assert {response.code for response in responses} <= {200, 201, 404, 409, 422}
    changed = [response for response in responses if response.code < 300 and response.object is not None]
    assert len(changed) > 30
    for response in changed:
        if parts_by_revision.get(response.revision):  # the answer to a delete has more than the event
            assert response.object is not None
            assert parts_by_revision[response.revision] == response.object.parts()


async def _send_random_write(api: ApiServerHarness, source: random.Random) -> Response:
    name, number = f"p{source.randrange(2)}", str(source.randrange(5))
    match source.randrange(7):
        case 0:
            return await api.create("pods", pod(name))
        case 1:
            return await api.delete("pods", name, grace_period_seconds=0)
        case 2:
            return await api.patch("pods", name, {"status": {"message": number}}, subresource="status")
        case 3:
            return await api.patch("pods", name, {"spec": {"containers": []}})  # refused
        case 4:
            stored = await api.get("pods", name)
            if stored["kind"] == "Status":
                return await api.patch("pods", name, {})
            stored["metadata"]["labels"] = {"seen": number}
            return await api.update("pods", stored)
        case _:
            return await api.patch("pods", name, {"metadata": {"labels": {f"l{number}": number}}})


@pytest.mark.parametrize("dry_key", "bc")
async def test_a_dry_run_among_concurrent_patches_leaves_no_trace(api, dry_key):
    await api.create("configmaps", config_map("a"))
    responses = await asyncio.gather(
        *[api.patch("configmaps", "a", {"data": {key: ""}}, options=Options(dry_run=key == dry_key)) for key in "abcd"]
    )
    assert set((await api.get("configmaps", "a"))["data"]) == set("abcd") - {dry_key}
    assert AFTER not in [response.revision for response in responses]


async def test_a_large_patch_among_concurrent_patches_loses_no_change(api):
    await api.create("configmaps", config_map("a"))
    data = {"a": "", "b": "x" * 5000, "c": "x" * 100_000, "d": "", "e": ""}
    await asyncio.gather(*[api.patch("configmaps", "a", {"data": {key: value}}) for key, value in data.items()])
    assert (await api.get("configmaps", "a"))["data"] == data


async def test_a_patch_that_a_quota_refuses_is_not_stored_by_the_next_patch(api):
    await api.create("services", {"metadata": {"name": "a"}, "spec": {"ports": [{"port": 80}]}})
    none = {"services.nodeports": "0"}
    await api.create("resourcequotas", {"metadata": {"name": "a"}, "spec": {"hard": none}})
    await api.patch("resourcequotas", "a", {"status": {"hard": none, "used": none}}, subresource="status")
    patches = [{"metadata": {"labels": {key: ""}}} for key in "abc"]
    patches.insert(2, {"spec": {"type": "NodePort"}})
    responses = await asyncio.gather(*[api.patch("services", "a", patch) for patch in patches])
    assert [response.code for response in responses] == [200, 200, 403, 200]
    assert (await api.get("services", "a"))["spec"]["type"] == "ClusterIP"
