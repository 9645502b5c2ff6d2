"""A durable actor without a key does not start under a name that the next run will not have."""

import pytest

from actors import Actor, Jobs, Keyed, StartFailed, System
from actors.testing import MemoryStore, SharedMemoryStore
from tests.actors.durable.test_accepted import Balance, Deposit, Purse

NAME = "web-5f3a9c1e"


@pytest.mark.parametrize("arguments", [[Purse], [Jobs, Actor]], ids=["fields", "jobs"])
async def test_a_name_that_looks_random_is_refused_with_its_remedies(arguments):
    """SEMANTICS 24.4"""
    async with System(NAME, store=SharedMemoryStore()) as system:
        with pytest.raises(StartFailed, match=r"looks random.*Keyed.*stable_name=True"):
            await system.spawn(*arguments, name="purse")
        assert await (await system.spawn(Keyed(Purse), name="purses")).of("ann").ask(Balance()) == 0


async def test_a_name_that_is_declared_stable_or_has_stored_data_is_accepted():
    """SEMANTICS 24.4"""
    store = SharedMemoryStore()
    async with System(NAME, store=store, stable_name=True) as system:
        await (await system.spawn(Purse, name="purse")).tell(Deposit())
    async with System(NAME, store=store) as system:
        assert [await (await system.spawn(Purse, name=name)).ask(Balance()) for name in ("new", "purse")] == [0, 1]


async def test_the_name_does_not_matter_for_a_store_of_one_system():
    async with System(NAME, store=MemoryStore()) as system:
        assert await (await system.spawn(Purse, name="purse")).ask(Balance()) == 0
