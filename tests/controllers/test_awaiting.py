"""Plans that wait for an outside system, and the constructors that give them one."""

import asyncio

import pytest

from actors import StartFailed
from podium import Cluster, Controller, SetCondition, SetStatus, run_controllers
from tests.controllers.tenants import build_tenant, install_tenants

READY = SetCondition("Ready", True, "Done")


class Calling(Controller, kind="tenants.example.com/v1"):
    timeout_seconds = 5

    def __init__(self, call):
        super().__init__()
        self.call = call

    async def plan(self, obj, observed, now):
        return await self.call(obj)


@pytest.fixture
async def cluster():
    async with Cluster(nodes=0, clock="virtual") as cluster:
        await install_tenants(cluster)
        yield cluster


async def test_a_call_that_hangs_is_cancelled_and_repeated_while_other_objects_go_on(cluster):
    cancelled = set()

    async def call(obj):
        if obj.name != "quick" and obj.name not in cancelled:
            try:
                await asyncio.Event().wait()
            finally:
                cancelled.add(obj.name)
        return READY

    await cluster.run(Calling, call=call)
    await cluster.apply([*(build_tenant(f"slow-{number}") for number in range(10)), build_tenant("quick")])
    await cluster.wait("tenant/quick", "Ready", timeout=1)
    assert not cancelled
    await cluster.wait("tenant/slow-9", "Ready", timeout=6)


@pytest.mark.real_loop
async def test_virtual_time_waits_for_a_call_in_real_time(cluster):
    await cluster.run(Calling, call=lambda obj: asyncio.to_thread(lambda: READY))
    await cluster.apply(build_tenant())
    await cluster.wait("tenant/a", "Ready", timeout=0.1)


async def test_the_result_for_a_replaced_object_is_dropped(cluster):
    async def call(obj):
        await cluster.system.clock.sleep(2)
        return SetStatus({f"size{obj.spec['size']}": True})

    await cluster.run(Calling, call=call)
    await cluster.apply(build_tenant(size=1))
    await cluster.advance(seconds=1)
    await cluster.delete("tenant/a")
    await cluster.apply(build_tenant(size=2))
    await cluster.advance(seconds=5)
    assert (await cluster.get("tenant/a")).status == {"size2": True}


async def test_an_async_generator_continues_after_each_action_is_done(cluster):
    class Stepping(Controller, kind="tenants.example.com/v1"):
        async def plan(self, obj, observed, now):
            yield SetStatus({"step": 1})
            yield None
            yield SetStatus({"seen": (await cluster.get("tenant/a")).status.step})

    await cluster.run(Stepping)
    await cluster.apply(build_tenant())
    await cluster.wait("tenant/a", lambda tenant: tenant.status.seen == 1, timeout=0.1)


async def test_a_wrong_argument_is_refused(cluster):
    with pytest.raises(TypeError, match="cannot create Calling: missing a required argument: 'call'"):
        await cluster.run(Calling)
    with pytest.raises(TypeError, match="no constructor of Calling takes the argument 'cal'"):
        await run_controllers(Calling, call=None, cal=None)


async def test_a_constructor_may_pass_arguments_on_but_not_take_the_name_of_an_attribute(cluster):
    class Passing(Calling):
        def __init__(self, *args, call, **options):
            Controller.__init__(self, *args, **options)
            self.call = call

    class Clashing(Calling):
        def __init__(self, client):
            self.client = client

    await cluster.run(Passing, call=lambda obj: asyncio.sleep(0, READY))
    await cluster.apply(build_tenant())
    await cluster.wait("tenant/a", "Ready")
    with pytest.raises(StartFailed, match=r"Clashing sets self\.client"):
        await cluster.run(Clashing, client=None)
