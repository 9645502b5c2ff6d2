"""The start of an actor on another node may end at any point, as when a pool shrinks or stops."""

import asyncio
from contextlib import suppress

import pytest

from actors import Actor, Ask, StartFailed, System
from actors.processes.parent_store import Load
from actors.processes.placement import HowBusy, HowEnded, Place, Ready, Remove
from actors.supervision import Restart
from actors.testing import MemoryStore
from tests.actors.cast import Total
from tests.actors.remoting.placed_table import two_nodes_with_spawner
from tests.support.polling import wait_until

LIBRARY_ASKS = {
    "place": lambda owner: Place(owner, "module:Worker", [], Restart.PERMANENT, 1.0, 1, ""),
    "ready": lambda _: Ready(),
    "how-ended": HowEnded,
    "how-busy": HowBusy,
    "remove": Remove,
    "load": lambda _: Load(["key"]),
}


class Label(Ask[str]):
    pass


STARTED = []


class Labelled(Actor):
    def __init__(self, label, start_seconds=0.0):
        self.label, self.start_seconds = label, start_seconds

    async def start(self):
        await asyncio.sleep(self.start_seconds)
        STARTED.append(self.label)

    async def receive(self, message: Label):
        return self.label


async def test_a_spawn_after_a_cancelled_one_of_the_same_name_starts_its_own_actor():
    """SEMANTICS 15.14"""
    async with two_nodes_with_spawner() as (a, _):
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(a.spawn(Labelled, "old", 2, node="b", name="same"), 1)
        actor = await asyncio.wait_for(a.spawn(Labelled, "new", node="b", name="same"), 5)
        assert await actor.ask(Label()) == "new"


@pytest.mark.parametrize("delay_seconds", [0, 0.0005, 0.001])
async def test_a_spawn_that_is_cancelled_after_the_start_hook_leaves_no_actor_to_the_next(delay_seconds):
    """SEMANTICS 15.14"""
    STARTED.clear()
    async with two_nodes_with_spawner() as (a, _):
        first = asyncio.create_task(a.spawn(Labelled, "old", node="b", name="same"))
        await wait_until(lambda: STARTED, interval_seconds=0.0001)
        await asyncio.sleep(delay_seconds)
        first.cancel()
        with suppress(asyncio.CancelledError):
            await a.stop_actor(await first)
        actor = await a.spawn(Labelled, "new", node="b", name="same")
        await asyncio.sleep(1)
        assert await actor.ask(Label()) == "new"


async def test_a_cancelled_or_failed_spawn_leaves_nothing_on_the_other_node():
    """SEMANTICS 15.14"""
    async with two_nodes_with_spawner() as (a, b):
        before = set(b.cells)
        b._attach_store(MemoryStore())
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(a.spawn(Labelled, "cancelled", 2, node="b"), 1)
        with pytest.raises(StartFailed):
            await a.spawn(Labelled, "failed", "no number", node="b")
        await asyncio.sleep(2)
        assert (set(b.cells), b._storage.state_keys) == (before, {})


class Slow(Actor):
    async def receive(self, message):
        await asyncio.sleep(2)
        return {Place: self.context.ref, Load: [], Total: 0}.get(type(message))


async def cancel_a_running_and_a_queued_ask(build_message):
    async with System() as system:
        slow = await system.spawn(Slow)
        asks = [asyncio.ensure_future(slow.ask(build_message(slow), None)) for _ in range(2)]
        await asyncio.sleep(1)
        for ask in asks:
            ask.cancel()
        await asyncio.sleep(2)
        assert system.statistics().dead_letters == {"late": 1, "expired": 1}


@pytest.mark.parametrize("name", LIBRARY_ASKS)
async def test_an_ask_that_the_library_has_cancelled_is_not_logged(name, capsys):
    """SEMANTICS 2.9"""
    await cancel_a_running_and_a_queued_ask(LIBRARY_ASKS[name])
    assert "dead letter" not in capsys.readouterr().out


async def test_an_ask_that_the_application_has_cancelled_is_logged(capsys):
    """SEMANTICS 2.9"""
    await cancel_a_running_and_a_queued_ask(lambda _: Total())
    assert capsys.readouterr().out.count("event='dead letter'") == 2
