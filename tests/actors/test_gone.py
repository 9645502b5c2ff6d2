"""Work for askers that no longer wait, and actors that are busy for one that does."""

import asyncio
import threading
from collections.abc import Coroutine, Iterable
from typing import Any

import pytest

from actors import (
    Actor,
    Ask,
    AskTimeout,
    BlockingPool,
    Pool,
    PoolSize,
    PoolStatus,
    ReceiveTimeout,
    System,
    temporary,
)
from actors.blocking import run


class Job(Ask[int]):
    number: int


class Worker(Actor):
    def __init__(self, done: list[int]) -> None:
        self.done = done

    async def receive(self, message: Job) -> int:
        await self.context.clock.sleep(1.0)
        self.done.append(message.number)
        return message.number


async def start_in_order(asks: Iterable[Coroutine[Any, Any, Any]]) -> list[asyncio.Task[Any]]:
    """Start each after the one before it has been sent, in every order of ready callbacks."""
    tasks = []
    for ask in asks:
        tasks.append(asyncio.create_task(ask))
        await asyncio.sleep(0.001)
    return tasks


async def test_an_ask_whose_asker_was_cancelled_is_not_handled() -> None:
    """SEMANTICS 8.7"""
    done: list[int] = []
    async with System() as system:
        worker = await system.spawn(Worker, done)
        asks = await start_in_order(worker.ask(Job(number), timeout=60.0) for number in range(5))
        await asyncio.sleep(0.5)
        for ask in asks[:4]:
            ask.cancel()
        assert await asks[4] == 4
    assert done == [0, 4]


async def test_a_pool_skips_jobs_that_nobody_waits_for() -> None:
    """SEMANTICS 16.6"""
    done: list[int] = []
    async with System() as system:
        pool = await system.spawn(Pool, lambda: Worker(done), PoolSize(maximum=1), later=4)
        asks = await start_in_order(pool.ask(Job(number), timeout=60.0) for number in range(4))
        await asyncio.sleep(0.5)
        late = asyncio.create_task(pool.ask(Job(4), timeout=60.0))
        for ask in asks[1:3]:
            ask.cancel()
        with pytest.raises(AskTimeout):
            await pool.ask(Job(5), timeout=0.2)
        assert (await pool.ask(PoolStatus())).queued == 2, "those that were given up make room for others"
        assert [await asks[0], await asks[3], await late] == [0, 3, 4]
    assert done == [0, 3, 4]


@pytest.mark.real_loop
async def test_a_blocking_pool_skips_jobs_that_nobody_waits_for() -> None:
    """SEMANTICS 18.3"""
    gate = threading.Event()
    GATES[:], COUNTED[:] = [gate], []
    THREAD_BLOCKED.clear()
    async with System() as system:
        pool = await system.spawn(BlockingPool, 1)
        first = asyncio.create_task(pool.ask(run(block_on_gate)))
        second = asyncio.create_task(pool.ask(run(count_call)))
        while not THREAD_BLOCKED.is_set():  # noqa: ASYNC110 (set by a thread)
            await asyncio.sleep(0)
        second.cancel()
        await asyncio.gather(second, return_exceptions=True)
        gate.set()
        await first
        assert await pool.ask(run(count_call)) == 1


GATES: list[threading.Event] = []
THREAD_BLOCKED = threading.Event()
COUNTED: list[int] = []


def block_on_gate() -> None:
    THREAD_BLOCKED.set()
    GATES.pop().wait(10.0)


def count_call() -> int:
    COUNTED.append(1)
    return len(COUNTED)


class Studio(Actor):
    """Ends after 3 s without work; a picture takes 8 s."""

    async def start(self) -> None:
        self.context.receive_timeout(3.0)

    async def receive(self, message: Job | ReceiveTimeout) -> Any:
        if isinstance(message, ReceiveTimeout):
            return self.context.stop()
        return self.context.later(self._draw_picture(message.number))

    async def _draw_picture(self, number: int) -> int:
        await self.context.clock.sleep(8.0)
        return number


async def test_an_actor_that_owes_a_reply_is_not_idle() -> None:
    """SEMANTICS 11.3"""
    async with System() as system:
        studio = await system.spawn(Studio, restart=temporary)
        assert await studio.ask(Job(1), timeout=60.0) == 1
        await asyncio.sleep(2.9)
        assert system.whereis(studio.path) is not None
        await asyncio.sleep(3.0)
        assert system.whereis(studio.path) is None
