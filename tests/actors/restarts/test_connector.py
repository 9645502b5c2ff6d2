"""The systems of a shared store connect when a ref needs the connection."""

import asyncio

import pytest

from actors import Down, Limits
from tests.actors.restarts.fleet import Fleet, Say


async def test_messages_wait_in_order_for_the_connection_within_the_limit_of_the_outbox():
    """SEMANTICS 24.9"""
    async with Fleet(limits=Limits(outbox_frames=3)) as fleet:
        await fleet.spawn_listener("b")
        listener = fleet.systems["a"].ref("listener", "b")
        assert [listener.tell_nowait(Say(number)) for number in range(4)] == [True, True, True, False]
        await asyncio.gather(listener.tell(Say("waited")), listener.ask(Say("asked")))
        await listener.ask(Say("last"))
        allowed = [[0, 1, 2, "waited", "asked", "last"]]
        if getattr(asyncio.get_running_loop(), "shuffled", False):  # Either of the two tasks may start first.
            allowed.append([0, 1, 2, "asked", "waited", "last"])
        assert fleet.heard["b"] in allowed
        assert fleet.systems["a"].remoting.statistics().peers[0].asked == 0


async def test_an_ask_or_a_watch_that_is_given_up_before_the_connection_is_not_sent():
    async with Fleet() as fleet:
        await fleet.spawn_listener("b")
        listener = fleet.systems["a"].ref("listener", "b")
        for call in (listener.ask(Say(1)), listener.ended()):
            with pytest.raises(TimeoutError):
                await asyncio.wait_for(call, 0.0001)
        await listener.ask(Say(2))
        assert fleet.heard["b"] == [2]
        assert fleet.systems["a"].remoting.statistics().peers[0].watching == 0


async def test_a_watch_connects():
    async with Fleet() as fleet:
        assert (await fleet.systems["a"].ref("nobody", "b").ended()).reason == "missing"


async def test_a_drain_waits_for_the_connection():
    async with Fleet(drain_seconds=5.0) as fleet:
        await fleet.spawn_listener("b")
        fleet.store.seconds = 0.3
        await fleet.systems["a"].ref("listener", "b").tell(Say(1))
        await fleet.systems["a"].stop()
        assert fleet.heard["b"] == [1]


async def test_a_system_is_found_although_it_was_looked_up_before_it_started():
    async with Fleet() as fleet:
        listener = fleet.systems["a"].ref("listener", "d")
        with pytest.raises(Down, match="disconnected"):
            await listener.ask(Say(1))
        assert not listener.tell_nowait(Say(2))
        await asyncio.sleep(1.0)
        await fleet.start("d")
        await fleet.spawn_listener("d")
        await listener.ask(Say(3))
        assert fleet.heard["d"] == [3]


@pytest.mark.parametrize("name", "ab")
async def test_messages_fail_while_a_system_is_cut_off_and_arrive_under_its_next_lease(name):
    """SEMANTICS 24.9"""
    async with Fleet() as fleet:
        await fleet.spawn_listener("b")
        listener = fleet.systems["a"].ref("listener", "b")
        fleet.isolate(name)
        with pytest.raises(Down, match="disconnected"):
            await listener.ask(Say(1))
        await asyncio.sleep(60.0)
        fleet.heal()
        await asyncio.sleep(5.0)
        await listener.ask(Say(2))
        assert fleet.heard["b"] == [2]
