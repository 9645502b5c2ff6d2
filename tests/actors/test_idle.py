"""A key that has work is not idle."""

import asyncio
from typing import Any

import pytest

from actors import (
    Actor,
    Ask,
    Jobs,
    Keyed,
    PoolSize,
    Secret,
    Subscribe,
    Subscriptions,
    System,
    Tell,
    Topic,
    child,
    submit,
)
from actors.durable.wakeups import PREFIX
from actors.testing import MemoryNetwork, MemoryStore, SharedMemoryStore
from tests.actors.remoting.nodes import two_nodes

IDLE_SECONDS = 10.0


class Begin(Ask[None]):
    way: str


class Done(Tell):
    pass


class Mail(Ask[None]):
    pass


class Cart(Actor):
    def __init__(self, key: str, times: list[float]) -> None:
        self.times = times

    async def receive(self, message: Begin | Done | Mail) -> None:
        context = self.context
        if not isinstance(message, Begin):
            await asyncio.sleep(4.0 if isinstance(message, Mail) else 0.0)
            self.times.append(context.clock.monotonic())
        elif message.way == "pipe_to":
            context.pipe_to(asyncio.sleep(35.0, Done()), context.ref)
        elif message.way == "signal_after":
            context.signal_after(35.0, Done())
        elif message.way == "child":
            await (await context.spawn(Cart, "", self.times)).ask(Begin("send_after"))
        elif message.way:
            context.send_after(35.0, Done(), activity=message.way == "send_after")


@pytest.mark.parametrize("way", ["pipe_to", "send_after", "signal_after", "child"])
async def test_a_key_is_stopped_only_after_its_work(way: str) -> None:
    """SEMANTICS 21.2"""
    times: list[float] = []
    async with System() as system:
        cart = (await system.spawn(Keyed(child(Cart, times), IDLE_SECONDS))).of("ann")
        await cart.ask(Begin(way))
        await cart.ended()
        assert times == [35.0]
        assert system.clock.monotonic() <= 35.0 + IDLE_SECONDS


async def test_a_timer_without_activity_becomes_a_dead_letter() -> None:
    """SEMANTICS 21.2"""
    async with System() as system:
        cart = (await system.spawn(Keyed(child(Cart, []), IDLE_SECONDS))).of("ann")
        await cart.ask(Begin("no activity"))
        await cart.ended()
        assert system.statistics().dead_letters == {"idle": 1}


@pytest.mark.parametrize("remote", [False, True])
async def test_a_publication_wakes_an_idle_subscriber(remote: bool) -> None:
    """SEMANTICS 14.3"""
    times: list[float] = []
    async with two_nodes() as (near, far):
        topic = (await near.spawn(Keyed(lambda key: Topic(), IDLE_SECONDS))).of("news")
        home = far if remote else near
        await home.spawn(Keyed(child(Cart, times), IDLE_SECONDS), name="carts")
        cart = near.ref("carts", home.name).of("ann")
        if remote:
            await cart.ask(Begin(""))
        await topic.ask(Subscribe(cart))
        for count in (1, 2, 3):
            await asyncio.sleep(3 * IDLE_SECONDS)
            assert "carts/ann" not in home.cells
            await topic.tell(Done())
            await asyncio.sleep(1.0)
            assert len(times) == count
        await home.stop_actor(home.ref("carts/ann"))
        await asyncio.sleep(1.0)
        assert await topic.ask(Subscriptions()) == []


def build_queues(times: list[float]) -> Keyed[Any]:
    return Keyed(lambda key: Jobs(child(Cart, key, times), PoolSize(1, 1)), IDLE_SECONDS)


async def test_stored_jobs_below_a_key_continue_in_the_next_run() -> None:
    """SEMANTICS 21.2, 23.10"""
    times: list[float] = []
    store = MemoryStore()
    async with System(store=store) as system:
        queues = await system.spawn(build_queues(times), name="queues")
        for _ in range(20):
            await submit(queues.of("a/b"), Mail())
        await asyncio.sleep(41.0)
    assert len(times) == 11
    async with System(store=store) as system:
        await system.spawn(build_queues(times), name="queues")
        await asyncio.sleep(4000.0)
        assert len(times) == 20
        assert list(system.cells) == ["queues"]
        assert await store.scan(PREFIX) == []


async def test_another_system_takes_over_the_jobs_of_a_stopped_one() -> None:
    """SEMANTICS 23.10"""
    times: list[float] = []
    store, network, secret = SharedMemoryStore(lease_seconds=10.0), MemoryNetwork(), Secret(b"x" * 16)
    async with System("two", store=store, network=network.host("two")) as two:
        await two.listen("tcp://two:7000", secret)
        await two.spawn(build_queues(times), name="queues")
        async with System("one", store=store, network=network.host("one")) as one:
            await one.listen("tcp://one:7000", secret)
            queues = await one.spawn(build_queues(times), name="queues")
            await submit(queues.of("mail"), Mail(), delay_seconds=60.0)
            await asyncio.sleep(25.0)
        await asyncio.sleep(60.0)
    assert times == [pytest.approx(64.0, abs=0.5)]
