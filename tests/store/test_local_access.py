"""A store answers without a message only while it runs and is the only voter."""

from actors import System
from orchestrator.store.protocol import Batch, Change, Get
from tests.store.group import StoreGroup


async def test_a_single_member_is_read_locally_until_it_stops():
    async with System() as system:
        group = StoreGroup(system, 1)
        await group.start_all()
        await group.ref(1).ask(Batch([Change("a", (b"1",), 0)]))
        assert group.local[1].reader(["a", "b"]) == await group.ref(1).ask(Get(["a", "b"]))
        await group.stop(1)
        assert group.local[1].reader is None


async def test_no_member_of_a_group_is_read_locally():
    async with System() as system:
        group = StoreGroup(system, 3)
        await group.start_all()
        await group.ref(await group.leader()).ask(Batch([Change("a", (b"1",), 0)]))
        assert [group.local[number].reader(["a"]) for number in group.numbers] == [None] * 3
