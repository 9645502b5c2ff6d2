"""Several systems share a store: one of them holds each key."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager
from typing import Any
from unittest.mock import patch

import pytest

from actors import (
    Actor,
    Ask,
    Down,
    Job,
    Jobs,
    Keyed,
    PoolSize,
    Ref,
    Secret,
    StoreFailed,
    Supervisor,
    System,
    child,
    submit,
)
from actors.durable.journal import Journal
from actors.testing import MemoryNetwork, SharedMemoryStore
from tests.actors.durable.conformance import every_call_fails_until_a_session_has_reopened
from tests.actors.durable.purse import Add, Purse, Where

SECRET = Secret(b"a secret of the tests")
LEASE_SECONDS = 10.0


class Print(Ask[int]):
    number: int


class Printer(Actor):
    def __init__(self, done: list[int]) -> None:
        self.done = done

    async def receive(self, message: Print) -> int:
        await self.context.clock.sleep(1.0)
        self.done.append(message.number)
        return message.number


class Shop:
    """Some systems, each with the actor ``purses``."""

    def __init__(self, store: SharedMemoryStore, network: MemoryNetwork) -> None:
        self.store = store
        self.network = network
        self.running: list[str] = []
        self.purses: dict[str, Ref[Any]] = {}
        self.systems: dict[str, System] = {}

    @asynccontextmanager
    async def system(self, name: str, idle_seconds: float = 60.0) -> AsyncIterator[System]:
        async with System(name, seed=ord(name), store=self.store, network=self.network.host(name)) as system:
            await system.listen(f"tcp://{name}:1", SECRET)
            spec = Keyed(child(Purse, self.running), idle_seconds)
            self.systems[name] = system
            self.purses[name] = await system.spawn(spec, name="purses")
            yield system


@asynccontextmanager
async def start_shop(*names: str, idle_seconds: float = 60.0) -> AsyncIterator[Shop]:
    shop = Shop(SharedMemoryStore(LEASE_SECONDS), MemoryNetwork())
    async with AsyncExitStack() as stack:
        for name in names:
            await stack.enter_async_context(shop.system(name, idle_seconds))
        yield shop


async def test_one_system_holds_a_key() -> None:
    """SEMANTICS 24.1"""
    async with start_shop("a", "b", "c") as shop:
        asks = [shop.purses[name].of("ann").ask(Add(1)) for name in "abc" * 5]
        assert sorted(await asyncio.gather(*asks)) == list(range(1, 16))
        assert shop.running == ["ann"]
        assert len({await shop.purses[name].of("ann").ask(Where()) for name in "abc"}) == 1


async def test_killing_a_key_ends_its_stuck_actor_on_the_system_that_holds_it() -> None:
    """SEMANTICS 24.11"""
    async with start_shop("a", "b") as shop:
        ann = {name: purses.of("ann") for name, purses in shop.purses.items()}
        assert await ann["a"].ask(Where()) == await ann["b"].ask(Where()) == "a"
        shop.systems["a"].cells["purses/ann"].signal(lambda _: asyncio.Event().wait())
        waiting = asyncio.create_task(ann["b"].ask(Add(1)))
        await asyncio.sleep(1.0)
        assert not waiting.done()
        assert shop.systems["b"].kill("purses/ann")
        assert await waiting == 1
        assert [system.statistics().crashes for system in shop.systems.values()] == [1, 0]
        assert not shop.systems["b"].kill("purses/bob")


async def test_an_idle_key_moves_to_whoever_speaks_next() -> None:
    """SEMANTICS 24.1"""
    async with start_shop("a", "b", idle_seconds=5.0) as shop:
        ann = {name: purses.of("ann") for name, purses in shop.purses.items()}
        assert await ann["a"].ask(Where()) == await ann["b"].ask(Where()) == "a"
        assert await ann["a"].ask(Add(1)) == 1
        await asyncio.sleep(6.0)
        assert shop.running == []
        assert shop.store.claims == {}
        assert await ann["b"].ask(Add(1)) == 2
        assert await ann["a"].ask(Where()) == "b"


async def test_the_keys_of_a_lost_system_move_when_its_lease_ends() -> None:
    """SEMANTICS 24.2, 24.6"""
    async with start_shop("a", "b") as shop:
        ann = {name: purses.of("ann") for name, purses in shop.purses.items()}
        assert await ann["a"].ask(Add(1)) == 1
        assert await ann["b"].ask(Add(1)) == 2
        shop.store.cut.add("a")
        shop.network.partition("a", "b")
        with pytest.raises(Down) as lost:  # It may have been handled there.
            await ann["b"].ask(Add(1), timeout=60.0)
        assert lost.value.reason == "disconnected"
        assert await ann["b"].ask(Add(1), timeout=60.0) == 3
        assert await ann["b"].ask(Where()) == "b"
        shop.store.cut.clear()
        shop.network.heal()
        await asyncio.sleep(LEASE_SECONDS)
        assert await ann["a"].ask(Add(1), timeout=60.0) == 4


async def test_changes_after_the_lease_are_not_stored() -> None:
    """SEMANTICS 24.3"""
    async with start_shop("a", "b") as shop:
        ann = {name: purses.of("ann") for name, purses in shop.purses.items()}
        assert await ann["a"].ask(Add(1)) == 1
        shop.store.end("a")  # a pause of its process, say
        with pytest.raises(Down, match="not saved"):
            await ann["a"].ask(Add(100))
        assert await ann["b"].ask(Add(1), timeout=30.0) == 2


async def test_other_durable_actors_belong_to_their_system() -> None:
    """SEMANTICS 24.4"""
    async with start_shop("a", "b") as shop:
        for name, system in shop.systems.items():
            purse = await system.spawn(Purse, name, shop.running, name="purse")
            assert await purse.ask(Add(ord(name))) == ord(name)
            assert await purse.ask(Where()) == name


async def test_two_systems_of_one_name_do_not_run_together() -> None:
    """SEMANTICS 24.5"""
    shop = Shop(SharedMemoryStore(LEASE_SECONDS), MemoryNetwork())
    async with shop.system("a"):
        with pytest.raises(StoreFailed, match="another system is called 'a'"):
            async with System("a", store=shop.store):
                pass
    async with shop.system("a"):
        assert await shop.purses["a"].of("ann").ask(Add(1)) == 1


async def test_a_queue_below_a_key_exists_once_and_moves() -> None:
    """SEMANTICS 24.1"""
    store, network, done = SharedMemoryStore(LEASE_SECONDS), MemoryNetwork(), []  # type: ignore[var-annotated]

    def queue(name: str) -> Jobs:
        return Jobs(child(Printer, done), PoolSize(0, 1))

    async def start(stack: AsyncExitStack, name: str) -> Ref[Any]:
        system = await stack.enter_async_context(System(name, store=store, network=network.host(name)))
        await system.listen(f"tcp://{name}:1", SECRET)
        return (await system.spawn(Keyed(queue, None), name="queues")).of("mails")

    async with AsyncExitStack() as there:
        async with AsyncExitStack() as here:
            first, second = await start(here, "a"), await start(there, "b")
            for number in range(10):
                await submit((first, second)[number % 2], Print(number), id=str(number))
            await asyncio.sleep(4.5)
            assert done == [0, 1, 2, 3]
        assert await Job(second, "9", Print).result() == 9
        assert sorted(set(done)) == list(range(10))


async def test_asks_that_a_stopping_system_has_not_handled_go_to_the_next_holder() -> None:
    """SEMANTICS 24.6"""
    shop = Shop(SharedMemoryStore(LEASE_SECONDS), MemoryNetwork())
    async with shop.system("a"):
        ann = shop.purses["a"].of("ann")
        async with shop.system("b"):
            assert await shop.purses["b"].of("ann").ask(Add(0)) == 0
            assert await ann.ask(Where()) == "b"
            asks = [asyncio.create_task(ann.ask(Add(1, 1.0), timeout=60.0)) for _ in range(10)]
            await asyncio.sleep(2.5)
        assert sorted(await asyncio.gather(*asks)) == list(range(1, 11))
        assert await ann.ask(Where()) == "a"


async def test_a_call_that_began_under_an_earlier_lease_has_no_effect() -> None:
    store = SharedMemoryStore()
    session = store.session("a")
    await session.open()
    store.seconds = 2.0
    late = asyncio.create_task(session.release(["key"]))
    await asyncio.sleep(1.0)
    store.seconds = 0.0
    await session.open()
    await session.claim(["key"], "")
    with pytest.raises(StoreFailed, match="lease of a is over"):
        await late
    assert store.claims["key"].node == "a"


async def test_a_key_that_starts_again_during_its_release_stays_claimed(monkeypatch) -> None:
    async with start_shop("a", "b", idle_seconds=5.0) as shop:
        ann = {name: purses.of("ann") for name, purses in shop.purses.items()}
        await asyncio.gather(ann["a"].ask(Add(1)), shop.purses["a"].of("bob").ask(Add(1)))
        with monkeypatch.context() as patch:
            patch.setattr(Journal, "flush", lambda journal: asyncio.sleep(2.0))
            await asyncio.sleep(6.0)
        assert shop.running == []
        await ann["a"].ask(Add(1))
        await asyncio.sleep(2.0)
        assert [await shop.purses["b"].of(key).ask(Where()) for key in ("ann", "bob")] == ["a", "b"]


async def test_the_simulated_store_fails_like_a_real_one_while_it_reopens():
    store = SharedMemoryStore()
    session = store.session("a")
    await session.open()
    await every_call_fails_until_a_session_has_reopened(session, patch.object(store, "cut", {"a"}))


@pytest.mark.parametrize("outage_seconds", [5.0, 25.0, 300.0])
@pytest.mark.parametrize("is_supervised", [False, True])
async def test_an_outage_does_not_use_up_the_restarts_of_an_actor_without_a_key(outage_seconds, is_supervised):
    """SEMANTICS 24.4"""
    store, done = SharedMemoryStore(LEASE_SECONDS), []
    async with System("a", store=store) as system:
        spec = child(Jobs, child(Printer, done), name="printers")
        await (system.spawn(Supervisor(children=[spec]), name="shop") if is_supervised else system.spawn(spec))
        await submit(system.ref("shop/printers" if is_supervised else "printers"), Print(1), delay_seconds=1.0)
        store.cut.add("a")
        await asyncio.sleep(outage_seconds)
        done.clear()
        store.cut.clear()
        await asyncio.sleep(LEASE_SECONDS)
        assert done == [1]


async def test_a_system_stops_while_a_restart_waits_for_the_store():
    store = SharedMemoryStore(LEASE_SECONDS)
    async with asyncio.timeout(22.0), System("a", store=store) as system:
        await submit(await system.spawn(Jobs, child(Printer, []), name="printers"), Print(1), delay_seconds=1.0)
        store.cut.add("a")
        await asyncio.sleep(20.0)


async def test_a_key_that_loses_its_lease_during_a_restart_does_not_start_without_a_claim(monkeypatch):
    """SEMANTICS 24.1"""
    async with start_shop("a", "b") as shop:
        assert await shop.purses["a"].of("ann").ask(Add(1)) == 1
        journal = shop.systems["a"].journal
        load = journal.load

        async def load_after_the_lease(key):
            monkeypatch.undo()
            shop.store.cut.add("a")
            await asyncio.sleep(0.9 * LEASE_SECONDS)
            return await load(key)

        monkeypatch.setattr(journal, "load", load_after_the_lease)
        shop.systems["a"].kill("purses/ann")
        await asyncio.sleep(2 * LEASE_SECONDS)
        assert await shop.purses["b"].of("ann").ask(Add(1)) == 2
        shop.store.cut.clear()
        await asyncio.sleep(2 * LEASE_SECONDS)
        assert await shop.purses["a"].of("ann").ask(Where()) == "b"
