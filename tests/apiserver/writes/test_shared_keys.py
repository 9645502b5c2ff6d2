"""Updates of one object that are asked for at the same time are committed together."""

from __future__ import annotations

import asyncio
import random
from typing import Any

import pytest

from orchestrator.apiserver.config import ServerConfig
from orchestrator.client.protocol import PatchType, Response
from orchestrator.store.protocol import AFTER
from tests.apiserver.harness import ApiServerHarness, body_of, config_map, pod, start_api_server


async def test_patches_of_one_object_share_a_proposal_and_none_is_lost() -> None:
    messages: list[str] = []
    async with start_api_server(tap=lambda header, _frame: messages.append(header.type)) as api:
        made = await api.create("configmaps", config_map("a"))
        messages.clear()
        answers = await asyncio.gather(
            *[api.patch("configmaps", "a", {"data": {f"k{number}": "x"}}) for number in range(100)]
        )
        assert sum("store.protocol.Batch" in name for name in messages) <= 4
        assert {answer.code for answer in answers} == {200}
        assert len({answer.revision for answer in answers}) == 100
        for number, answer in enumerate(answers):
            assert f"k{number}" in body_of(answer)["data"]
        found = await api.get("configmaps", "a")
        assert len(found["data"]) == 100
        assert int(found["metadata"]["resourceVersion"]) == max(answer.revision for answer in answers) > made.revision


async def test_each_patch_sees_what_the_one_before_it_made() -> None:
    async with start_api_server() as api:
        await api.create("configmaps", config_map("a", count="0"))

        def step(number: int) -> Any:
            patch = [
                {"op": "test", "path": "/data/count", "value": str(number)},
                {"op": "replace", "path": "/data/count", "value": str(number + 1)},
            ]
            return api.patch("configmaps", "a", patch, PatchType.JSON)

        answers = await asyncio.gather(*map(step, (0, 1, 2, 7, 3)))
        assert [answer.code for answer in answers] == [200, 200, 200, 422, 200]
        assert (await api.get("configmaps", "a"))["data"] == {"count": "4"}


async def test_an_outdated_revision_is_refused_among_others() -> None:
    async with start_api_server() as api:
        made = body_of(await api.create("configmaps", config_map("a")))
        stale = {"metadata": {"resourceVersion": made["metadata"]["resourceVersion"]}, "data": {"stale": "x"}}
        patches = [{"data": {"x": "1"}}, {"data": {"y": "1"}}, stale, {"data": {"z": "1"}}]
        answers = await asyncio.gather(*[api.patch("configmaps", "a", patch) for patch in patches])
        assert [answer.code for answer in answers] == [200, 200, 409, 200]
        assert set((await api.get("configmaps", "a"))["data"]) == {"x", "y", "z"}


async def test_the_number_for_a_foreseen_revision_is_no_revision() -> None:
    async with start_api_server() as api:
        await api.create("configmaps", config_map("a"))
        patches = [
            {"data": {"x": "1"}},
            {"data": {"y": "1"}},
            {"metadata": {"resourceVersion": str(AFTER)}, "data": {}},
        ]
        answers = await asyncio.gather(*[api.patch("configmaps", "a", patch) for patch in patches])
        assert [answer.code for answer in answers] == [200, 200, 409]


async def test_a_delete_ends_the_updates_behind_it() -> None:
    async with start_api_server() as api:
        await api.create("configmaps", config_map("a"))
        answers = await asyncio.gather(
            api.patch("configmaps", "a", {"data": {"x": "1"}}),
            api.patch("configmaps", "a", {"data": {"y": "1"}}),
            api.delete("configmaps", "a"),
            api.patch("configmaps", "a", {"data": {"z": "1"}}),
            api.patch("configmaps", "a", {"data": {"z": "2"}}),
        )
        assert [answer.code for answer in answers] == [200, 200, 200, 404, 404]


@pytest.mark.parametrize("joins", [True, False])
@pytest.mark.parametrize("seed", range(6))
async def test_every_answer_is_in_the_history(seed: int, joins: bool) -> None:
    """Random writes of few objects at once: the object in each answer is what a watch shows at that revision."""
    source = random.Random(seed)
    async with start_api_server(ServerConfig(joins_updates=joins)) as api:
        _, frames = await api.watch("pods")
        answers: list[Response] = []

        async def client() -> None:
            for _ in range(10):  # the watcher has no credit for many more frames
                answers.append(await _write(api, source))

        await asyncio.gather(*[client() for _ in range(12)])
        last = max(answer.revision for answer in answers if answer.code < 300)
        shown: dict[int, tuple[bytes, ...]] = {}
        while not shown or max(shown) < last:
            for event in (await frames.get()).events:
                assert event.value.mod_revision not in shown
                shown[event.value.mod_revision] = () if event.deleted else event.value.parts
    assert {answer.code for answer in answers} <= {200, 201, 404, 409, 422}
    changed = [answer for answer in answers if answer.code < 300 and answer.object is not None]
    assert len(changed) > 30
    for answer in changed:
        if shown.get(answer.revision):  # the answer to a delete has more than the event
            assert answer.object is not None
            assert shown[answer.revision] == answer.object.parts()


async def _write(api: ApiServerHarness, source: random.Random) -> Response:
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
            found = await api.get("pods", name)
            if found["kind"] == "Status":
                return await api.patch("pods", name, {})
            found["metadata"]["labels"] = {"seen": number}
            return await api.update("pods", found)
        case _:
            return await api.patch("pods", name, {"metadata": {"labels": {f"l{number}": number}}})
