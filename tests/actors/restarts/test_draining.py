"""A draining system hands over each key when its running work has ended, and cuts none of that work."""

import asyncio
import itertools
import random
from contextlib import AsyncExitStack

import pytest
from structlog.testing import capture_logs

from actors import Actor, Down, Mailbox, System, child, keep_latest
from actors.testing import SharedMemoryStore
from tests.actors.restarts.accounts import Book, ListEntries, Locate, Note
from tests.actors.restarts.pairs import Systems, find, measure_stop, start_ask, start_pair
from tests.actors.restarts.talkers import Talker, listen

ENDLESS = 10**6


async def begin(work):
    task = asyncio.create_task(work)
    await asyncio.sleep(0.3)
    return task


async def test_an_idle_key_moves_at_once_and_no_new_key_is_taken_while_another_key_streams():
    """SEMANTICS 24.10"""
    async with start_pair(Talker, drain_seconds=30.0) as (systems, old, new):
        talk = await begin(listen(find(new), 10))
        stop = await begin(measure_stop(old))
        assert "accounts/bob" not in systems.store.claims
        for system, key in [(old, "bob"), (new, "bob"), (old, "eve")]:
            assert await find(system, key).ask(Locate(), 1.0) == "new"
        assert await talk == ["old"] * 10
        assert await stop < 11.0


@pytest.mark.parametrize("sender", ["old", "new"])
async def test_a_new_stream_waits_for_the_next_holder_and_outlives_the_drain_of_the_key(sender):
    """SEMANTICS 24.10, 7.8"""
    async with start_pair(Talker, drain_seconds=30.0) as (_, old, new):
        talk = await begin(listen(find(new), 8))
        stop = await begin(old.stop())
        assert await listen(find(old if sender == "old" else new), 12, timeout=20.0) == ["new"] * 12
        assert await talk == ["old"] * 8
        await stop


async def test_an_endless_stream_makes_no_ask_and_no_stream_time_out():
    """SEMANTICS 24.10"""
    async with start_pair(Talker, drain_seconds=20.0) as (_, old, new):
        endless = await begin(listen(find(new), ENDLESS))
        stop = await begin(measure_stop(old))
        assert await listen(find(new), 1) == await listen(find(new), 1, timeout=1.0) == ["old"]
        assert await find(old).ask(Locate(), 0.1) == "old"
        holders = []
        while not stop.done():
            holders.append(await find(new).ask(Locate()))
            await asyncio.sleep(0.2)
        assert holders[0] == "old"
        assert await find(new).ask(Locate()) == "new"
        assert 22.0 <= await stop < 23.0
        with pytest.raises(Down):
            await endless


async def test_a_backlog_moves_after_the_running_handler():
    """SEMANTICS 24.10"""
    async with start_pair(Talker, drain_seconds=60.0) as (_, old, new):
        asks = [start_ask(new, Book(number, 8.0), timeout=100.0) for number in range(5)]
        await asyncio.sleep(0.3)
        assert await measure_stop(old) < 9.0
        assert await asyncio.gather(*asks) == list(range(5))
        assert sorted(await find(new).ask(ListEntries())) == list(range(5))


class SlowTalker(Talker):
    async def receive(self, message):
        await self.context.clock.sleep(0.1 if isinstance(message, Note) else 0.0)
        return await super().receive(message)


@pytest.mark.parametrize("mailbox", [Mailbox(), Mailbox(100, keep_latest(repr))])
async def test_queued_tells_are_handled_although_the_heir_stops_without_a_drain(mailbox):
    """SEMANTICS 24.10, 7.8"""
    async with start_pair(child(SlowTalker, mailbox=mailbox), drain_seconds=30.0) as (systems, old, new):
        for number in range(20):
            await find(old).tell(Note(number))
        stop = await begin(old.stop())
        await asyncio.sleep(0.5)
        await new.stop(drain_seconds=0.0)
        await stop
        assert await find(await systems.start("next")).ask(ListEntries()) == list(range(20))


async def test_the_messages_of_a_timer_do_not_hold_a_key():
    """SEMANTICS 24.10"""

    class Ticking(SlowTalker):
        async def start(self):
            self.context.send_every(0.05, Note(0))

    async with start_pair(Ticking, drain_seconds=30.0) as (_, old, _):
        assert await measure_stop(old) < 2.0


@pytest.mark.parametrize("key", ["ann", "eve"])
@pytest.mark.parametrize("offset", [0.0, 0.005, 0.01, 0.02])
async def test_no_tell_is_lost_if_all_systems_stop_at_once(key, offset):
    """SEMANTICS 24.10, 7.8"""

    class Relay(Actor):
        async def receive(self, message):
            await self.context.clock.sleep(0.001)
            await find(self.context.system, key).tell(message)

    async with start_pair(SlowTalker, drain_seconds=30.0) as (systems, old, new):
        relay = await old.spawn(Relay)
        for number in range(10):
            await relay.tell(Note(number))
        stop = asyncio.create_task(old.stop())
        await asyncio.sleep(offset)
        assert await measure_stop(new) < 3.0
        await stop
        assert sorted(await find(await systems.start("next"), key).ask(ListEntries())) == list(range(10))


async def test_a_key_moves_between_two_later_replies_that_follow_each_other_at_once():
    """SEMANTICS 24.10"""
    async with start_pair(Talker, drain_seconds=30.0) as (systems, old, _):

        async def ask_twice():
            return [await find(old).ask(Book(number, 5.003, later=True), 30.0) for number in range(2)]

        asking = await begin(ask_twice())
        stop = await begin(old.stop())
        await asyncio.sleep(6.0)
        assert systems.store.claims["accounts/ann"].node == "new"
        assert await asking == [0, 1]
        await stop


async def test_a_key_answers_again_when_its_running_handler_begins_a_later_reply():
    """SEMANTICS 24.10"""

    class Slow(Talker):
        async def receive(self, message):
            await self.context.clock.sleep(1.0 if isinstance(message, Book) else 0.0)
            return await super().receive(message)

    async with start_pair(Slow, drain_seconds=30.0) as (_, old, new):
        asking = await begin(find(new).ask(Book(1, 20.0, later=True), 30.0))
        stop = await begin(old.stop())
        assert await find(new).ask(Locate()) == "old"
        assert await asking == 1
        await stop


async def test_a_key_serves_its_waiting_streams_when_its_heir_stops_too():
    """SEMANTICS 24.10"""
    async with start_pair(Talker, drain_seconds=30.0) as (_, old, new):
        talk = await begin(listen(find(old), 10))
        stop = await begin(old.stop())
        waiting = await begin(listen(find(old), 2, timeout=None))
        await new.stop()
        assert await asyncio.wait_for(waiting, 3.0) == ["old"] * 2
        await asyncio.gather(talk, stop)


async def test_waiting_streams_survive_a_crash_of_their_key():
    """SEMANTICS 24.10"""
    async with start_pair(Talker, drain_seconds=30.0) as (_, old, new):
        endless = await begin(listen(find(new), ENDLESS))
        stop = await begin(old.stop())
        waiting = await begin(listen(find(new), 2, timeout=None))
        old.kill("accounts/ann")
        assert await waiting == ["new"] * 2
        await asyncio.gather(endless, stop, return_exceptions=True)


async def test_no_more_streams_wait_than_the_mailbox_holds():
    """SEMANTICS 24.10"""
    async with start_pair(child(Talker, mailbox=Mailbox(2)), drain_seconds=30.0) as (_, old, new):
        talk = await begin(listen(find(new), 5))
        stop = await begin(old.stop())
        talks = [await begin(listen(find(new), 1, timeout=None)) for _ in range(3)]
        assert await asyncio.gather(*talks) == [["new"], ["new"], ["old"]]
        await asyncio.gather(talk, stop)


async def test_an_actor_logs_once_that_it_has_reached_its_limit_of_streams():
    """SEMANTICS 8.13"""
    async with System(store=SharedMemoryStore()) as system:
        talker = await system.spawn(Talker, "ann", name="ann", later=3)
        with capture_logs() as logs:
            await asyncio.gather(*(listen(talker, 1) for _ in range(2)))
            assert not logs
            await asyncio.gather(*(listen(talker, 1) for _ in range(9)))
    assert [(line["limit"], line["setting"]) for line in logs] == [(3, "later")]


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(6))
async def test_rolling_deploys_cut_no_stream_or_ask_and_lose_no_tell(seed):
    """SEMANTICS 24.6, 24.10"""
    chance, numbers, sent = random.Random(seed), itertools.count(), {key: [] for key in "uvwxyz"}
    closing = asyncio.Event()

    async def run_client(key):
        while not closing.is_set():
            account = find(chance.choice(serving), key)
            sent[key] += [told := next(numbers), asked := next(numbers)]
            await account.tell(Note(told))
            book = account.ask(Book(asked, 5.0, later=chance.random() < 0.5), 30.0)
            talk, _ = await asyncio.gather(listen(account, 5, timeout=30.0), book)
            assert len(talk) == 5
            await asyncio.sleep(chance.uniform(0.1, 1.0))

    async with AsyncExitStack() as stack:
        systems = Systems(stack, Talker, {"drain_seconds": 20.0})
        serving = [await systems.start(f"first{number}") for number in range(3)]
        clients = asyncio.gather(*map(run_client, sent))
        for number in range(6):
            await asyncio.sleep(chance.uniform(1.0, 12.0))
            assert await measure_stop(serving.pop(0)) < 20.0
            serving.append(await systems.start(f"next{number}"))
        closing.set()
        await clients
        assert {key: sorted(await find(serving[0], key).ask(ListEntries())) for key in sent} == sent


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(6))
async def test_systems_that_drain_at_once_lose_no_message(seed):
    """SEMANTICS 24.6, 24.10"""
    chance, sent = random.Random(seed), {key: [] for key in "uvwxyz"}
    async with AsyncExitStack() as stack:
        systems = Systems(stack, Talker, {"drain_seconds": 20.0})
        *leaving, staying = everyone = [await systems.start(name) for name in "abcd"]
        for system in everyone:  # Each system stays busy with a key of its own, and knows the others.
            await find(system, system.name).ask(Locate())
        for system, other in itertools.permutations(everyone, 2):
            await find(system, other.name).ask(Locate())
        for key in sent:
            await find(chance.choice(leaving), key).ask(Locate())
        work = [await begin(listen(find(staying, system.name), 8)) for system in leaving]
        work += [asyncio.create_task(system.stop()) for system in leaving]
        for number in range(0, 300, 2):
            account = find(chance.choice(everyone), key := chance.choice(list(sent)))
            sent[key] += [number, number + 1]
            await account.tell(Note(number))
            work.append(asyncio.create_task(account.ask(Book(number + 1))))
            await asyncio.sleep(chance.uniform(0.0, 0.02))
        await asyncio.gather(*work)
        assert {key: sorted(await find(staying, key).ask(ListEntries())) for key in sent} == sent


async def test_keys_move_during_the_drain_after_its_loop_has_crashed():
    """SEMANTICS 24.10"""
    failures = [RuntimeError("unexpected")]

    class Faulty(Talker):
        def _has_work(self):
            if asyncio.current_task().get_name().endswith("drain keys") and failures:
                raise failures.pop()
            return False

    async with start_pair(Faulty, drain_seconds=30.0) as (_, old, new):
        talk = await begin(listen(find(new), 10))
        stop = await begin(old.stop())
        assert await find(new, "bob").ask(Locate(), 1.0) == "new"
        assert old.loops.failures["handover"] == 1
        await asyncio.gather(talk, stop)
