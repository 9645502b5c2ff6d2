"""The router shares the status of a route with other controllers."""

import asyncio

import pytest

from orchestrator.client.client import Client
from tests.network.gateway_api.harness import KINDS, start_router

pytestmark = [pytest.mark.real_loop, pytest.mark.slow]


async def test_a_parent_that_another_controller_has_just_added_stays(monkeypatch):
    other = {"controllerName": "example.com/other", "parentRef": {"name": "other"}}
    patch, pending, written = Client.patch, [other], asyncio.Queue()

    async def patch_second(client, kind, *arguments, **options):
        if kind != KINDS["httproutes"]:
            return await patch(client, kind, *arguments, **options)
        if pending:
            await patch(client, kind, "web", "default", {"status": {"parents": [pending.pop()]}}, **options)
        written.put_nowait(route := await patch(client, kind, *arguments, **options))
        return route

    monkeypatch.setattr(Client, "patch", patch_second)
    async with start_router(monkeypatch) as harness:
        await harness.create_gateway("front")
        await harness.serve_route("web", "front")
        route = await asyncio.wait_for(written.get(), 30)
    assert [parent["parentRef"]["name"] for parent in route["status"]["parents"]] == ["other", "front"]
