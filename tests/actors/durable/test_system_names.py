"""A durable actor without a key does not start under a name that the next run will not have."""

import pytest

from actors import Actor, Jobs, Keyed, StartFailed, Supervisor, System, child, list_jobs, submit
from actors.testing import MemoryStore, SharedMemoryStore
from tests.actors.durable.purses import Add, Coins

NAME = "web-5f3a9c1e"


@pytest.mark.parametrize("arguments", [[Coins], [Jobs, Actor]], ids=["fields", "jobs"])
async def test_a_name_that_looks_random_is_refused_with_its_remedies(arguments):
    """SEMANTICS 24.4"""
    async with System(NAME, store=SharedMemoryStore()) as system:
        with pytest.raises(StartFailed, match=r"looks random.*Keyed.*stable_name=True"):
            await system.spawn(*arguments, name="purse")
        assert await (await system.spawn(Keyed(lambda key: Coins()), name="purses")).of("ann").ask(Add()) == {
            "coins": 0
        }


async def test_a_name_that_is_declared_stable_or_has_stored_data_is_accepted():
    """SEMANTICS 24.4"""
    store = SharedMemoryStore()
    async with System(NAME, store=store, stable_name=True) as system:
        await (await system.spawn(Coins, name="purse")).ask(Add(1))
    async with System(NAME, store=store) as system:
        assert [await (await system.spawn(Coins, name=name)).ask(Add()) for name in ("new", "purse")] == [
            {"coins": 0},
            {"coins": 1},
        ]


@pytest.mark.parametrize("queue", [child(Jobs, Actor), child(Supervisor(children=[child(Jobs, Actor, name="jobs")]))])
async def test_a_queue_is_refused_under_a_new_name_that_looks_random(queue):
    """SEMANTICS 23.12"""
    async with System(store=MemoryStore()) as system:
        with pytest.raises(StartFailed, match=r"looks random.*Keyed.*stable_name=True"):
            await system.spawn(queue.factory, *queue.args, name=NAME)


async def test_a_queue_with_stored_jobs_keeps_its_name():
    """SEMANTICS 23.12"""
    store = MemoryStore()
    async with System(store=store, stable_name=True) as system:
        await submit(await system.spawn(Jobs, Actor, name=NAME), Add(), id="first", delay_seconds=60.0)
    async with System(store=store) as system:
        assert [job.id for job in await list_jobs(await system.spawn(Jobs, Actor, name=NAME))] == ["first"]


async def test_the_name_does_not_matter_for_a_store_of_one_system():
    async with System(NAME, store=MemoryStore()) as system:
        assert await (await system.spawn(Coins, name="purse")).ask(Add()) == {"coins": 0}
