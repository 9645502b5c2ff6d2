"""A system that stops moves its keys and their unhandled messages to the other systems of its store."""

import asyncio
from contextlib import AsyncExitStack

import pytest

from actors import Actor, Down, Limits, Mailbox, child
from tests.actors.restarts.accounts import Account, Book, ListEntries, Locate, Note
from tests.actors.restarts.pairs import Systems, find, measure_stop, start_ask, start_pair
from tests.actors.restarts.simulation import run_seed


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(8))
def test_rolling_restarts_under_load_fail_no_ask(seed):
    """SEMANTICS 24.6"""
    assert run_seed(seed)["handled messages"] > 50


async def test_concurrent_first_asks_share_one_dial():
    """SEMANTICS 24.8"""
    async with AsyncExitStack() as stack:
        systems = Systems(stack, Account, {})
        holder, other = await systems.start("a"), await systems.start("b")
        for key in range(20):
            await find(holder, key).ask(Locate())
        asks, most_connections = [], 0
        for key in range(20):
            asks.append(start_ask(other, Book(key, 0.1), key))
            await asyncio.sleep(0.005)
            most_connections = max(most_connections, systems.network.connections())
        assert await asyncio.gather(*asks) == list(range(20))
        assert most_connections == 1


async def test_asks_that_are_under_way_during_the_stop_are_answered():
    """SEMANTICS 24.6"""
    async with start_pair() as (_, old, new):
        stopping, asks = asyncio.create_task(old.stop()), []
        for number in range(40):
            asks.append(start_ask(new, Book(number)))
            await asyncio.sleep(0.01)
        assert await asyncio.gather(*asks) == list(range(40))
        await stopping
        assert sorted(await find(new).ask(ListEntries())) == list(range(40))


@pytest.mark.parametrize("options", [{}, {"limits": Limits(window_bytes=200)}], ids=["queued", "without credit"])
async def test_unhandled_tells_of_both_systems_move_to_the_next_holder(options):
    """SEMANTICS 24.6"""
    async with start_pair(child(Account, mailbox=Mailbox(20)), **options) as (_, old, new):
        busy = start_ask(old, Book(0, 1.0))
        await asyncio.sleep(0.1)
        for number in range(1, 41):
            await find(old if number < 10 else new).tell(Note(number))
        await asyncio.sleep(0.1)
        await old.stop()
        await busy
        await asyncio.sleep(1.0)
        assert sorted(await find(new).ask(ListEntries())) == list(range(41))
        assert not old.statistics().dead_letters


async def test_a_stop_does_not_wait_for_the_backlog_of_a_peer():
    """SEMANTICS 24.6"""
    async with start_pair() as (_, old, new):
        asks = [start_ask(new, Book(number, 1.0), timeout=200.0) for number in range(100)]
        await asyncio.sleep(0.5)
        assert await measure_stop(old) < 2.0
        assert await asyncio.gather(*asks) == list(range(100))
        assert sorted(await find(new).ask(ListEntries())) == list(range(100))


@pytest.mark.parametrize("message", [Book(1, 1.0, also="bob"), Book(1, 1.0, later=True)], ids=["nested", "later"])
async def test_a_key_finishes_the_ask_that_it_has_begun(message):
    """SEMANTICS 24.7"""
    async with start_pair() as (_, old, new):
        asking = start_ask(new, message)
        await asyncio.sleep(0.2)
        await old.stop()
        assert await asking == 1
        assert await find(new).ask(ListEntries()) == [1]


async def test_a_reply_that_takes_long_delays_the_move_of_its_key_by_two_seconds():
    """SEMANTICS 24.7"""
    async with start_pair() as (_, old, new):
        asking = start_ask(new, Book(1, 100.0, later=True), timeout=None)
        await asyncio.sleep(0.2)
        assert 2.0 < await measure_stop(old) < 3.0
        with pytest.raises(Down, match="shutdown"):
            await asking
        assert await find(new).ask(ListEntries()) == []


async def test_a_stopping_system_gets_the_replies_to_its_own_asks():
    """SEMANTICS 24.7"""
    async with start_pair() as (_, _, new):
        asking = start_ask(new, Book(1, 1.0))
        await asyncio.sleep(0.2)
        await new.stop()
        assert await asking == 1


async def test_a_drain_waits_for_forwarded_asks():
    """SEMANTICS 7.8"""
    async with start_pair() as (_, _, new):
        asking = start_ask(new, Book(1, 10.0), timeout=None)
        await asyncio.sleep(0.2)
        await new.stop(drain_seconds=20.0)
        assert await asking == 1


class SlowToStop(Actor):
    async def stop(self, exit):
        await self.context.clock.sleep(20.0)


async def test_keys_move_before_the_other_actors_stop():
    """SEMANTICS 24.6"""
    async with start_pair() as (_, old, new):
        await old.spawn(SlowToStop, stop_seconds=25.0)
        stopping = asyncio.create_task(old.stop())
        await asyncio.sleep(0.1)
        assert await find(new).ask(Locate(), timeout=1.0) == "new"
        await stopping


async def test_a_system_that_connects_during_a_slow_stop_takes_the_key_from_a_valid_lease():
    """SEMANTICS 24.1, 24.6"""
    async with AsyncExitStack() as stack:
        systems = Systems(stack, Account, {})
        old, new = await systems.start("old"), await systems.start("new")
        await find(old).ask(Book(1))
        await old.spawn(SlowToStop, stop_seconds=25.0)
        stopping = asyncio.create_task(old.stop())
        await asyncio.sleep(15.0)
        assert systems.store.claims["accounts/ann"].node == "old"
        assert await find(new).ask(ListEntries(), timeout=2.0) == [1]
        await stopping


class Relay(Account):
    """Stores the number of a ``Book``, and passes the message to an actor that does not exist."""

    async def receive(self, message):
        if not isinstance(message, Book):
            return await super().receive(message)
        await self.book(message)
        return self.context.forward(self.context.system.ref("nobody"))


async def test_an_ask_that_its_key_has_forwarded_is_not_handled_again():
    """SEMANTICS 24.6"""
    async with start_pair(child(Relay, stop_seconds=20.0)) as (_, old, new):
        asking = start_ask(new, Book(1, 17.0), timeout=None)  # It ends after the time for moving keys.
        await asyncio.sleep(0.2)
        await old.stop()
        with pytest.raises(Down, match="its system stops"):
            await asking
        assert await find(new).ask(ListEntries()) == [1]


async def test_an_unreachable_peer_delays_a_stop_by_five_seconds():
    """SEMANTICS 24.7"""
    async with start_pair(limits=Limits(silence_seconds=100.0)) as (systems, old, _):
        systems.network.partition(["old"], ["new"])
        assert await measure_stop(old) == pytest.approx(5.0, abs=0.2)
        systems.network.heal()
        await asyncio.sleep(10.0)
