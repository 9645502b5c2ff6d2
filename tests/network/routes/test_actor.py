"""The router reports routes that the kernel keeps refusing."""

from functools import partial

from orchestrator.client.kinds import NODES
from orchestrator.health import list_lasting_failures
from orchestrator.network.routes.actor import NodeRouter
from tests.support.harness import FakeApiHarness


async def test_refused_routes_are_reported_until_the_kernel_accepts_them():
    async def replace_routes(routes):
        if error:
            raise OSError(error)

    error = "no vxlan"
    async with FakeApiHarness.start() as harness:
        await harness.client.create(NODES, {"metadata": {"name": "own"}})
        await harness.system.spawn(partial(NodeRouter, harness.create_informers(), ["own"], "", replace_routes))
        await harness.settle(60.0)
        assert [failure.cause for failure in list_lasting_failures(harness.system)] == ["no vxlan"]
        error = ""
        await harness.settle(10.0)
        assert list_lasting_failures(harness.system) == []
