"""A leftover container that cannot be removed fails alone."""

import asyncio

from actors import Actor, System, child
from actors.patterns.tasks import BackgroundTasks
from orchestrator.health import list_lasting_failures
from orchestrator.kubelet.runtime.errors import NoSuchContainer, RuntimeFailure
from orchestrator.kubelet.runtime.leftovers import remove_leftovers


async def test_a_failing_removal_stops_neither_the_start_nor_other_removals_and_is_named_until_it_succeeds():
    errors, removed = {"1": RuntimeFailure("RemoveFailed", "busy"), "2": NoSuchContainer("2")}, []

    async def remove(container_id):
        if container_id in errors:
            raise errors[container_id]
        removed.append(container_id)

    class Node(Actor):
        async def start(self):
            await remove_leftovers({"1": "stuck", "2": "pruned", "3": "plain"}, remove, BackgroundTasks())

    async with System() as system:
        await system.spawn(child(Node, name="node"))
        assert removed == ["3"]
        assert [failure.cause for failure in list_lasting_failures(system)] == ["stuck: busy"]
        del errors["1"]
        await asyncio.sleep(20)
        assert removed == ["3", "1"]
        assert not list_lasting_failures(system)


async def test_the_start_continues_as_soon_as_all_leftovers_are_removed():
    loop = asyncio.get_running_loop()
    start = loop.time()
    await remove_leftovers({"1": "plain"}, lambda _: asyncio.sleep(0.5), BackgroundTasks())
    assert loop.time() - start == 0.5
