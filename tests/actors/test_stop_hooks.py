"""The hook ``stop`` of an actor without ``start``, and hooks of unusual actors."""

import asyncio

import pytest

from actors import Actor, Ask, Down, Durable, StartFailed, System, Tell
from actors.testing import MemoryStore


class Line(Tell):
    text: str


class Sink(Actor):
    def __init__(self, lines):
        self.lines = lines

    async def receive(self, message: Line):
        self.lines.append(message.text)


class Buffer(Actor):
    async def stop(self, exit):
        await self.context.system.ref("sink").tell(Line("last"))


async def test_an_older_actor_handles_what_a_younger_one_sends_in_its_stop():
    lines = []
    async with System() as system:
        await system.spawn(Sink, lines, name="sink")
        await system.spawn(Buffer)
    assert lines == ["last"]


async def test_the_event_loop_runs_between_the_stops_of_two_actors():
    loop, events = asyncio.get_running_loop(), []

    class Closing(Actor):
        async def stop(self, exit):
            events.append("stop")
            loop.call_soon(events.append, "turn")

    async with System() as system:
        for _ in range(3):
            await system.spawn(Closing)
    assert events == ["stop", "turn"] * 3


class Divide(Ask[float]):
    by: int


class HasOwnContext(Actor):
    async def start(self):
        self.context = "of a conversation"

    async def receive(self, message: Divide):
        return 1 / message.by


async def test_an_actor_that_assigns_the_attribute_context_is_restarted():
    async with System() as system:
        ref = await system.spawn(HasOwnContext)
        with pytest.raises(Down):
            await ref.ask(Divide(0))
        assert await ref.ask(Divide(1)) == 1


class StopsItself(Actor):
    count: Durable[int] = 0

    async def start(self):
        await self.context.system.stop_actor(self.context.ref)


class StopsItselfWithHook(StopsItself):
    async def stop(self, exit):
        pass


@pytest.mark.parametrize("cls", [StopsItself, StopsItselfWithHook])
async def test_a_start_that_stops_its_own_actor_fails_at_once(cls):
    async with System(store=MemoryStore()) as system, asyncio.timeout(1):
        with pytest.raises(StartFailed):
            await system.spawn(cls, name="one")
