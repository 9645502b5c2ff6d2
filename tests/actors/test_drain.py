"""A stop that lets actors finish their work, signals, and askers of a system that stops."""

import asyncio
import signal
from typing import Any

import pytest

from actors import (
    Actor,
    Ask,
    Backoff,
    Down,
    JobRules,
    Jobs,
    Keyed,
    Limits,
    Mailbox,
    PoolSize,
    Ref,
    System,
    Tell,
    child,
    submit,
)
from actors.testing import MemoryStore
from tests.actors.cast import Counter, Sleep, Total
from tests.actors.remoting.nodes import two_nodes
from tests.actors.remoting.placed_table import SEEN, Row, Table, two_nodes_with_spawner


class Item(Tell):
    number: int


class Task(Ask[None]):
    number: int


class Sink(Actor):
    """Takes a second for each item, and crashes over a negative one."""

    def __init__(self, done: list[int]) -> None:
        self.done = done

    async def receive(self, message: Item | Task) -> None:
        await self.context.clock.sleep(1.0)
        if message.number < 0:
            raise ValueError("negative")
        self.done.append(message.number)


class Relay(Actor):
    """Passes items on, in one of the ways in which an actor can."""

    def __init__(self, to: Ref[Any], way: str) -> None:
        self.to, self.way = to, way

    async def start(self) -> None:
        self.stream = self.context.stream(self.to, credit=1)

    async def receive(self, message: Item) -> Any:
        match self.way:
            case "stream":
                await self.stream.push(message)
            case "pipe":
                self.context.pipe_to(asyncio.sleep(5.0, message), self.to)
            case "later":
                return self.context.later(self._tell_after_delay(message))
            case _:
                await self._tell_after_delay(message)
        return None

    async def _tell_after_delay(self, message: Any) -> None:
        await asyncio.sleep(2.0)
        await self.to.tell(message)


async def send_items(ref: Ref[Any], numbers: Any = range(10)) -> None:
    for number in numbers:
        await ref.tell(Item(number))


async def test_a_drain_ends_when_the_mailboxes_are_empty() -> None:
    """SEMANTICS 7.8"""
    done: list[int] = []
    async with System(drain_seconds=60.0) as system:
        await send_items(await system.spawn(Sink, done))
    assert done == list(range(10))
    assert 10.0 <= system.clock.monotonic() < 10.1
    assert not system.statistics().dead_letters


async def test_a_drain_has_a_limit(caplog: pytest.LogCaptureFixture) -> None:
    """SEMANTICS 7.8"""
    done: list[int] = []
    async with System(drain_seconds=60.0) as system:
        await send_items(await system.spawn(Sink, done))
        await system.stop(drain_seconds=3.5)
    assert done == [0, 1, 2, 3]
    assert system.statistics().dead_letters == {"stopped": 6}


@pytest.mark.parametrize("way", ["tell", "later", "stream", "pipe"])
async def test_a_drain_follows_the_work_from_actor_to_actor(way: str) -> None:
    """SEMANTICS 7.8"""
    done: list[int] = []
    async with System(drain_seconds=60.0) as system:
        relay = await system.spawn(Relay, system.ref("sink"), way)
        await system.spawn(Sink, done, name="sink")
        await send_items(relay, range(3))
    assert sorted(done) == [0, 1, 2]


async def test_a_drain_waits_for_restarts_and_for_the_actors_of_keys() -> None:
    """SEMANTICS 7.8"""
    done: list[int] = []
    async with System(drain_seconds=60.0) as system:
        sinks = await system.spawn(Keyed(child(lambda key: Sink(done), backoff=Backoff(2.0))))
        await send_items(sinks.of("a"), [1, -1, 2])
    assert done == [1, 2]


@pytest.mark.parametrize(("stored", "expected"), [(False, [0, 1, 2]), (True, [0])])
async def test_a_drain_waits_for_the_jobs_that_a_stop_would_lose(stored: bool, expected: list[int]) -> None:
    """SEMANTICS 7.8"""
    done: list[int] = []
    async with System(drain_seconds=60.0, store=MemoryStore() if stored else None) as system:
        jobs = await system.spawn(Jobs, child(Sink, done), PoolSize(), JobRules(per_second=0.5), name="jobs")
        for number in range(3):
            await submit(jobs, Task(number))
    assert done == expected


async def test_one_actor_is_drained_while_others_are_busy() -> None:
    """SEMANTICS 7.8"""
    done: list[int] = []
    async with System() as system:
        sink = await system.spawn(Sink, done)
        await send_items(await system.spawn(Sink, []), range(100))
        await send_items(sink, range(3))
        await system.stop_actor(sink, drain_seconds=60.0)
        assert done == [0, 1, 2]
        assert system.clock.monotonic() < 3.1


async def test_a_drain_waits_for_messages_sent_ahead_to_a_placed_actor() -> None:
    """SEMANTICS 7.8"""
    async with two_nodes_with_spawner() as (a, _):
        table = await a.spawn(Table, name="table", node="b")
        for number in range(100):
            await table.tell(Row(number, seconds=0.0 if number < 97 else 3.0))
        await a.stop(drain_seconds=60.0)
        assert [*SEEN.values()] == [list(range(100))]
        assert a.clock.monotonic() < 15.0


async def test_a_drain_waits_for_messages_that_wait_for_credit() -> None:
    """SEMANTICS 7.8"""
    async with two_nodes(limits=Limits(window_bytes=4096)) as (a, b):
        await b.spawn(Table, name="far", mailbox=Mailbox(1))
        for number in range(20):
            await a.ref("far", "b").tell(Row(number, seconds=0.1))
            await a.ref("far", "b").tell(Padding(bytes(1000)))
        await a.stop(drain_seconds=60.0)
        await asyncio.sleep(10.0)
        assert SEEN.pop("far") == list(range(20))


class Padding(Tell):
    data: bytes


async def test_a_drain_that_is_cancelled_still_stops_the_system() -> None:
    async with System() as system:
        await send_items(await system.spawn(Sink, []))
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(system.stop(drain_seconds=60.0), 1.5)
        assert system.statistics().actors == 0


async def test_the_block_waits_for_a_stop_that_another_task_has_begun() -> None:
    """SEMANTICS 7.10"""
    done: list[int] = []
    async with System() as system:
        await send_items(await system.spawn(Sink, done), range(3))
        stopping = asyncio.create_task(system.stop(drain_seconds=60.0))
        await asyncio.sleep(0.5)
    assert done == [0, 1, 2]
    await stopping


async def test_an_actor_can_stop_its_system() -> None:
    """SEMANTICS 7.10"""

    class Quitter(Actor):
        async def receive(self, message: Task) -> None:
            await self.context.system.stop()

    async with System() as system:
        await (await system.spawn(Quitter)).ask(Task(0))
        await asyncio.sleep(0.1)
        assert not system.running
        assert system.statistics().actors == 0


async def test_an_ask_of_a_system_that_stops_or_has_stopped_raises_down() -> None:
    """SEMANTICS 7.9"""
    async with System() as system:
        counter = await system.spawn(Counter)
        first = asyncio.create_task(counter.ask(Sleep(2.0)))
        await asyncio.sleep(0.1)
        stopping = asyncio.create_task(system.stop())
        await asyncio.sleep(0.1)
        with pytest.raises(Down, match="its system stops"):
            await counter.ask(Total())
        assert await first == "slept"
        await stopping
    with pytest.raises(Down, match="its system stops"):
        await counter.ask(Total())


async def test_nobody_waits_for_a_system_that_did_not_stop_in_time() -> None:
    """SEMANTICS 7.6, 7.9"""

    class Keeps(Actor):
        async def start(self) -> None:
            self.context.send_every(1.0, Item(0), self.context.system.ref("nobody"))
            self.context.task(asyncio.sleep(1e6), "for ever")

        async def receive(self, message: Task) -> Any:
            return self.context.later(asyncio.sleep(1e6)) if message.number else self.context.stash()

    async with System(stop_seconds=1.0) as system:
        keeps = await system.spawn(Keeps)
        elder = await system.spawn(Counter, mailbox=Mailbox(1))
        youngest = await system.spawn(Counter)
        sent = [keeps.ask(Task(0), 1e5), keeps.ask(Task(1), 1e5), youngest.ask(Sleep(100.0), 1e5)]
        asks = asyncio.gather(*sent, *(elder.ask(Sleep(100.0), 1e5) for _ in range(3)), return_exceptions=True)
        await asyncio.sleep(0.1)
        others = asyncio.gather(elder.tell(Item(0)), elder.ended())
        await asyncio.sleep(0.1)
    async with asyncio.timeout(1.0):
        assert [type(error) for error in await asks] == [Down] * 6
        await others
    assert system.statistics().actors == 0


@pytest.mark.real_loop
@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT])
async def test_the_first_signal_ends_the_wait_and_the_second_the_drain(number: signal.Signals) -> None:
    """SEMANTICS 7.11"""
    before = signal.getsignal(number)
    async with asyncio.timeout(30.0), System(drain_seconds=1000.0) as system:
        counter = await system.spawn(Counter, stop_seconds=0.001)
        pending_ask = asyncio.ensure_future(counter.ask(Sleep(1000.0), 1000.0))
        system.loop.call_soon(signal.raise_signal, number)
        assert await system.until_signal() is number
        system.loop.call_soon(signal.raise_signal, number)
    with pytest.raises(Down):
        await pending_ask
    assert signal.getsignal(number) == before


@pytest.mark.real_loop
async def test_the_wait_for_a_signal_ends_with_the_system() -> None:
    """SEMANTICS 7.11"""
    async with System() as system:
        stopping = asyncio.create_task(system.stop())
        assert await system.until_signal() is None
        assert await system.until_signal() is None
    await stopping


@pytest.mark.parametrize("seconds", ["5", -1, float("nan")])
def test_an_invalid_time_is_refused(seconds) -> None:
    with pytest.raises(ValueError, match="drain_seconds: expected 0 or more"):
        System(drain_seconds=seconds)
