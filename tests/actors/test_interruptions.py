"""The outcome of a test, such as that of pytest-timeout, reaches the program. Other exceptions crash their actor."""

import asyncio
from contextlib import AsyncExitStack, suppress

import pytest

from actors import Actor, ActorError, Ask, Keyed, System, child
from actors.testing import DeterministicLoop

PLACES = ["constructor", "start", "handler", "later", "task", "stop"]


class Interrupted(pytest.fail.Exception):
    pass


class Panic(BaseException):
    """Like the exception by which PyO3 reports a panic in Rust."""


class Work(Ask[None]):
    pass


class Busy(Actor):
    def __init__(self, key, place, error):
        self.place, self.error = place, error
        self.fail_in("constructor")

    def fail_in(self, place):
        if place == self.place:
            raise self.error

    async def work(self, place):
        await asyncio.sleep(0)
        self.fail_in(place)

    async def start(self):
        await self.work("start")

    async def receive(self, message: Work):
        await self.work("handler")
        self.context.task(self.work("task"), "work")
        return self.context.later(self.work("later"))

    async def stop(self, exit):
        await self.work("stop")


async def work_and_wait(system, place, error):
    busy = await system.spawn(Keyed(child(Busy, place, error), idle_seconds=1.0), name="busy")
    with suppress(ActorError):
        await busy.of("a").ask(Work())
    await asyncio.sleep(60.0)


@pytest.mark.parametrize("place", PLACES)
@pytest.mark.parametrize("error", [Interrupted(), BaseExceptionGroup("tasks", [ValueError(), Interrupted()])])
async def test_an_interruption_ends_the_block_of_its_system_at_once(place, error):
    """SEMANTICS 5.7"""
    loop = asyncio.get_running_loop()
    started_at = loop.time()
    with pytest.raises(type(error)) as raised:
        async with System() as system:
            await work_and_wait(system, place, error)
    assert raised.value is error
    assert loop.time() - started_at < 5.0
    assert asyncio.current_task().cancelling() == 0


@pytest.mark.parametrize("place", PLACES)
@pytest.mark.parametrize("error", [Panic(), BaseExceptionGroup("tasks", [ValueError(), Panic()])])
async def test_a_panic_ends_only_its_actor(place, error):
    """SEMANTICS 5.7"""
    async with System() as system:
        await work_and_wait(system, place, error)
        healthy = await system.spawn(Busy, "c", "nowhere", error)
        assert await healthy.ask(Work()) is None


async def test_an_interruption_during_the_stop_of_the_system_is_raised():
    with pytest.raises(Interrupted):
        async with System() as system:
            await system.spawn(Busy, "a", "stop", Interrupted())


@pytest.mark.parametrize("error", [SystemExit(3), asyncio.CancelledError(), GeneratorExit()])
async def test_an_exit_or_a_cancellation_in_a_handler_ends_only_the_actor(error):
    """SEMANTICS 5.3"""
    async with System() as system:
        await work_and_wait(system, "handler", error)
        assert system.statistics().crashes == 1


def test_an_interruption_cancels_a_test_whose_fixture_has_started_the_system():
    with asyncio.Runner(loop_factory=DeterministicLoop) as runner:
        stack = AsyncExitStack()
        system = runner.run(stack.enter_async_context(System()))
        with pytest.raises(asyncio.CancelledError):
            runner.run(work_and_wait(system, "handler", Interrupted()))
        with pytest.raises(Interrupted):
            runner.run(stack.aclose())
