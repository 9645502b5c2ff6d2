"""A keyed topic keeps its subscribers on all systems of a shared store."""

import asyncio
import random

import pytest

from actors import Down, Subscribe, Subscriptions, System, Topic, Unsubscribe
from tests.actors.restarts.fleet import SECRET, Fleet, Listener, Say


class TopicWithStart(Topic):
    async def start(self):
        self._store = "its own"


@pytest.mark.parametrize("topic", [Topic, TopicWithStart])
async def test_a_moved_topic_delivers_everything_and_reports_the_gap_on_request(topic):
    """SEMANTICS 14.5, 14.6"""
    async with Fleet(topic) as fleet:
        await fleet.say("a", "unheard")
        await fleet.subscribe("b", credit=1)
        await fleet.subscribe("c", report_gaps=True)
        for number in range(100):
            await fleet.room("a").ask(Say(number))
        await fleet.systems["a"].stop()
        await fleet.say("b", "moved")
        assert fleet.heard == {"b": [*range(100), "moved"], "c": [*range(100), "gap", "moved"]}


@pytest.mark.parametrize(
    "interrupt",
    [
        lambda fleet: fleet.isolate("a"),
        lambda fleet: fleet.systems["a"].kill("rooms/lobby"),
        lambda fleet: fleet.network.reset("c"),
    ],
    ids=["its system dies", "the topic crashes", "the connection breaks"],
)
async def test_a_subscriber_learns_of_a_gap_without_a_further_publication(interrupt):
    """SEMANTICS 14.5, 14.6"""
    async with Fleet() as fleet:
        await fleet.say("a", "unheard")
        await fleet.subscribe("c", report_gaps=True)
        interrupt(fleet)
        await asyncio.sleep(60.0)
        assert fleet.heard["c"] == ["gap"]
        await fleet.say("b", 1)
        assert fleet.heard["c"] == ["gap", 1]


@pytest.mark.parametrize(("seconds", "heard"), [(60.0, ["gap", 2]), (500.0, [])])
async def test_a_subscription_waits_five_minutes_for_a_system_that_is_cut_off(seconds, heard):
    """SEMANTICS 14.7"""
    async with Fleet() as fleet:
        await fleet.subscribe("a")
        await fleet.subscribe("c", report_gaps=True)
        fleet.isolate("c")
        await asyncio.sleep(seconds)
        await fleet.say("b", 1)
        fleet.heal()
        await asyncio.sleep(30.0)
        await fleet.say("b", 2)
        assert fleet.heard == {"a": [1, 2], "c": heard}


async def test_an_actor_of_a_restarted_system_does_not_inherit_the_subscription_of_its_path():
    """SEMANTICS 14.7"""
    async with Fleet() as fleet:
        await fleet.say("a", "unheard")
        await fleet.subscribe("c", report_gaps=True)
        fleet.isolate("c")
        await asyncio.sleep(60.0)
        await fleet.systems["c"].stop()
        fleet.heal()
        await fleet.start("c")
        await fleet.spawn_listener("c")
        await asyncio.sleep(60.0)
        await fleet.say("b", "private")
        assert fleet.heard["c"] == []
        assert await fleet.store.states.scan("") == []


async def test_ended_subscriptions_leave_nothing_in_the_store():
    async with Fleet() as fleet:
        first, second, _ = [await fleet.subscribe(name) for name in "abc"]
        await fleet.room("b").ask(Subscribe(second, credit=1))
        await fleet.systems["a"].stop_actor(first)
        assert [await fleet.room("b").ask(Unsubscribe(second)) for _ in range(2)] == [True, False]
        await fleet.systems["c"].stop()
        assert await fleet.room("b").ask(Subscriptions()) == []
        await asyncio.sleep(1.0)
        assert await fleet.store.states.scan("") == []


async def test_a_subscription_that_is_not_stored_is_not_confirmed():
    async with Fleet() as fleet:
        await fleet.say("a", "unheard")
        fleet.store.cut.add("a")
        with pytest.raises(Down, match="subscriptions were not stored"):
            await fleet.subscribe("a")


async def test_a_subscriber_outside_the_store_is_served_and_not_stored():
    async with Fleet() as fleet, System("guest", network=fleet.network.host("guest")) as guest:
        await guest.connect("tcp://a:7000", SECRET)
        await guest.ref("rooms/lobby", "a").ask(Subscribe(await guest.spawn(Listener, "guest", fleet.heard)))
        await fleet.say("b", 1)
        assert fleet.heard["guest"] == [1]
        assert await fleet.store.states.scan("") == []


@pytest.mark.parametrize("name", "ac")
async def test_a_keyed_subscriber_that_is_stopped_for_good_is_unsubscribed(name):
    async with Fleet() as fleet:
        await fleet.say("a", "unheard")
        ann = fleet.systems[name].ref("users/ann")
        await ann.ask(Say(1))
        await fleet.room(name).ask(Subscribe(ann))
        assert [entry.subscriber for entry in await fleet.room(name).ask(Subscriptions())] == [ann]
        await fleet.say("b", 2)
        await fleet.systems[name].stop_actor(ann)
        await asyncio.sleep(1.0)
        await fleet.say("b", 3)
        assert fleet.heard["ann"] == [1, 2]


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(12))
async def test_subscribers_hear_each_publication_once_while_systems_are_replaced(seed):
    """SEMANTICS 14.7"""
    chance, expected = random.Random(seed), {name: [] for name in ("a", "b", "c", "ann")}
    async with Fleet() as fleet:
        for name in "abc":
            await fleet.subscribe(name)
        name = chance.choice("abc")
        await fleet.systems[name].ref("users/ann").ask(Say("start"))
        await fleet.room(name).ask(Subscribe(fleet.systems[name].ref("users/ann")))
        fleet.heard["ann"].clear()
        for number in range(6):
            name = chance.choice("abc")
            if chance.random() < 0.5:
                fleet.isolate(name)
                await asyncio.sleep(40.0)
            await fleet.systems[name].stop()
            fleet.heal()
            await fleet.start(name)
            await fleet.subscribe(name)
            await asyncio.sleep(chance.choice([1.0, 120.0]))
            await fleet.say(chance.choice("abc"), number)
            for heard in expected.values():
                heard.append(number)
            assert fleet.heard == expected
