"""Nothing is stored below an actor whose name depends on the order of spawning."""

import pytest

from actors import Actor, Down, Jobs, Keyed, StartFailed, Supervisor, System, child
from actors.testing import MemoryStore
from tests.actors.durable.till import Pay, Till, Total


@pytest.mark.parametrize("durable", [child(Till, name="till"), child(Jobs, Actor, name="till")], ids=["fields", "jobs"])
async def test_an_ancestor_without_a_name_is_refused_with_the_name_that_keeps_the_state(durable):
    """SEMANTICS 22.1"""
    branch = child(Supervisor(children=[durable]), name="branch")
    async with System(store=MemoryStore()) as system:
        with pytest.raises(StartFailed, match="give that actor a name; name='supervisor-1' keeps"):
            await system.spawn(Supervisor(children=[branch]))


async def test_the_keys_of_a_keyed_without_a_name_do_not_start():
    """SEMANTICS 22.1"""
    async with System(store=MemoryStore()) as system:
        tills = await system.spawn(Keyed(Till))
        with pytest.raises(Down, match="give that actor a name"):
            await tills.of("ann").ask(Total())


async def test_a_former_number_works_as_a_name_beside_siblings_without_names():
    """SEMANTICS 22.1"""
    store = MemoryStore()
    for run in (1, 2):
        async with System(store=store) as system:
            tills = await system.spawn(Keyed(Till), name="keyed-1")
            assert (await system.spawn(Keyed(Till))).path == "keyed-2"
            assert await tills.of("ann").ask(Pay(1)) == run
