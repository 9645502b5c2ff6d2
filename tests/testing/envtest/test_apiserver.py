"""The API server of envtest, within this process."""

from __future__ import annotations

import asyncio

from orchestrator.store.log.memory_log import MemoryLog
from orchestrator.testing.envtest.apiserver import REMOVAL_SECONDS, EnvtestApiServer
from tests.apiserver.harness import ApiServerHarness, body_of, pod


async def test_operators_have_time_to_see_that_a_pod_is_deleted() -> None:
    async with EnvtestApiServer(None, MemoryLog()) as plane:
        api = ApiServerHarness(plane.system, plane.api)
        await api.create("serviceaccounts", {"metadata": {"name": "default"}})  # no controller creates it
        assert (await api.create("pods", pod("p"))).code == 201
        clock = asyncio.get_running_loop().time
        began = clock()
        removed = body_of(await api.delete("pods", "p"))
        assert clock() - began >= REMOVAL_SECONDS
        assert removed["metadata"]["deletionTimestamp"]
        assert (await api.get("pods", "p"))["code"] == 404
