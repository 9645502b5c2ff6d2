"""Streams with credit."""

import asyncio
from typing import Any

import pytest

from actors import (
    Actor,
    Ask,
    AskCycle,
    Backoff,
    Down,
    Mailbox,
    MailboxFull,
    Ref,
    Stream,
    System,
    Tell,
    Trace,
    Unpackable,
    drop_newest,
    drop_oldest,
    fail,
    keep_latest,
    temporary,
    wait,
)
from actors.mailbox import Overflow
from actors.patterns.topic import build_field_key


class Item(Tell):
    number: int
    fatal: bool = False
    key: str = ""


class Odd(Tell):
    what: Any


class Send(Ask[int]):
    """Push ``count`` items in the handler. The reply is how many were accepted."""

    count: int


class Question(Ask[int]):
    pass


class Consumer(Actor):
    def __init__(self, seen: list[Any], seconds: float = 0.1, ask: Ref[Any] | None = None) -> None:
        self.seen, self.seconds, self.asks = seen, seconds, ask

    async def receive(self, message: Any) -> None:
        self.seen.append(message.number)
        if message.fatal:
            raise RuntimeError("as told")
        if self.asks is not None:
            try:
                await self.asks.ask(Question())
            except AskCycle as cycle:
                self.seen.append(cycle)
        await self.context.clock.sleep(self.seconds)


class Producer(Actor):
    """Exposes its stream to the test."""

    def __init__(
        self, to: Ref[Any], opened_streams: list[Stream], overflow: Overflow, credit: int = 2, capacity: int = 3
    ) -> None:
        self.to, self.made, self.overflow, self.credit, self.capacity = to, opened_streams, overflow, credit, capacity

    async def start(self) -> None:
        self.made.append(
            self.context.stream(self.to, credit=self.credit, capacity=self.capacity, overflow=self.overflow)
        )

    async def receive(self, message: Any) -> Any:
        match message:
            case Send(count):
                taken = 0
                for number in range(count):
                    await self.made[-1].push(Item(number))
                    taken += 1
                return taken
            case Question():
                return 1
        return None


async def spawn_stream_pair(
    system: System, overflow: Overflow, seen: list[Any], *, seconds: float = 0.1, credit: int = 2, capacity: int = 3
) -> tuple[Ref[Any], Stream]:
    streams: list[Stream] = []
    consumer = await system.spawn(Consumer, seen, seconds, name="consumer", backoff=Backoff(0.01))
    await system.spawn(Producer, consumer, streams, overflow, credit, capacity, name="producer")
    return consumer, streams[0]


async def test_no_more_than_the_credit_is_in_the_hands_of_the_consumer() -> None:
    """SEMANTICS 13.1"""
    seen: list[Any] = []
    async with System() as system:
        consumer, stream = await spawn_stream_pair(system, wait, seen, credit=4, capacity=100)
        for number in range(50):
            await stream.push(Item(number))
        peak = 0
        while stream.statistics().queued:
            mailbox = next(node for node in system.tree().children if node.path == consumer.path).statistics.mailbox
            peak = max(peak, mailbox)
            await asyncio.sleep(0.03)
        await stream.drained()
        assert seen == list(range(50)), "in order, each once"
        assert 2 <= peak <= 4
        assert stream.statistics().sent == 50
        assert stream.statistics().outstanding == 0


async def test_wait_holds_the_pusher_until_there_is_room() -> None:
    """SEMANTICS 13.2"""
    seen: list[Any] = []
    async with System() as system:
        _, stream = await spawn_stream_pair(system, wait, seen, seconds=1.0, credit=1, capacity=2)
        for number in range(3):
            await stream.push(Item(number))
        await asyncio.sleep(0.1)
        await stream.push(Item(3))
        assert not stream.offer(Item(99)), "one that does not wait is not taken"
        late, quits, last = [await start_push(stream, number) for number in (4, 98, 5)]
        assert not late.done()
        quits.cancel()
        await asyncio.gather(late, last)
        await stream.drained()
        assert seen == [0, 1, 2, 3, 4, 5]


async def start_push(stream: Stream, number: int) -> asyncio.Task[None]:
    task = asyncio.create_task(stream.push(Item(number)))
    await asyncio.sleep(0.01)
    return task


@pytest.mark.parametrize(
    ("overflow", "expected"),
    [(drop_oldest, [0, 4, 5, 6]), (drop_newest, [0, 1, 2, 3]), (keep_latest(build_field_key("key")), [0, 6, 5])],
)
async def test_a_full_stream_drops_as_its_policy_says(overflow: Overflow, expected: list[int]) -> None:
    """SEMANTICS 13.3"""
    seen: list[Any] = []
    async with System() as system:
        _, stream = await spawn_stream_pair(system, overflow, seen, credit=1)
        await stream.push(Item(0))
        await asyncio.sleep(0.05)
        for number in range(1, 7):
            await stream.push(Item(number, key="even" if number % 2 == 0 else "odd"))
        await stream.drained()
        assert sorted(seen) == sorted(expected)
        assert stream.statistics().dropped == 7 - len(expected)


async def test_a_full_stream_fails_as_its_policy_says() -> None:
    """SEMANTICS 13.3"""
    seen: list[Any] = []
    async with System() as system:
        _, stream = await spawn_stream_pair(system, fail, seen, credit=1, capacity=1)
        await stream.push(Item(0))
        await asyncio.sleep(0.05)
        await stream.push(Item(1))
        with pytest.raises(MailboxFull, match="consumer is full"):
            await stream.push(Item(2))
        await stream.drained()
        assert seen == [0, 1]


async def test_credit_comes_back_from_a_consumer_that_crashes() -> None:
    """SEMANTICS 13.4"""
    seen: list[Any] = []
    async with System() as system:
        _, stream = await spawn_stream_pair(system, wait, seen, credit=3)
        for number in range(30):
            await stream.push(Item(number, fatal=number % 7 == 3))
        await stream.drained()
        assert seen == list(range(30)), "the one in hand is lost, what waits is not"


async def test_credit_comes_back_from_a_consumer_that_hangs() -> None:
    """SEMANTICS 13.4"""
    seen: list[Any] = []
    async with System() as system:
        _, stream = await spawn_stream_pair(system, wait, seen, seconds=100.0, credit=1)
        await stream.push(Item(0))
        await stream.push(Item(1))
        await asyncio.sleep(61.0)
        assert stream.statistics().outstanding == 1
        assert stream.statistics().sent == 2


async def test_a_stream_ends_with_its_consumer_and_with_close() -> None:
    """SEMANTICS 13.5"""
    seen: list[Any] = []
    async with System() as system:
        consumer, stream = await spawn_stream_pair(system, wait, seen, credit=1, capacity=1)
        for number in range(2):
            await stream.push(Item(number))
        waits = [asyncio.create_task(stream.push(Item(number))) for number in (2, 3)]
        await asyncio.sleep(0.01)
        await system.stop_actor(consumer)
        with pytest.raises(Down):
            await asyncio.gather(*waits)
        with pytest.raises(Down):
            await stream.push(Item(3))
        streams: list[Stream] = []
        again = await system.spawn(Consumer, seen, name="consumer", restart=temporary)
        await system.spawn(Producer, again, streams, wait)
        await streams[0].push(Item(7))
        streams[0].close()
        assert not streams[0].offer(Item(8))


async def test_a_handler_that_waits_for_its_own_asker_gets_a_cycle() -> None:
    """SEMANTICS 13.6"""
    seen: list[Any] = []
    streams: list[Stream] = []
    async with System() as system:
        producer = system.ref("producer")
        consumer = await system.spawn(Consumer, seen, 1.0, producer, name="consumer")
        await system.spawn(Producer, consumer, streams, wait, 1, 1, name="producer")
        assert await producer.ask(Send(6), timeout=60.0) == 6
        assert any(isinstance(entry, AskCycle) for entry in seen)


async def test_what_cannot_be_packed_is_raised_in_the_pusher() -> None:
    """SEMANTICS 1.2"""
    async with System() as system:
        _, stream = await spawn_stream_pair(system, wait, [])
        with pytest.raises(Unpackable, match="what"):
            await stream.push(Odd(object()))


async def test_an_idle_stream_owns_no_task_and_a_trace_goes_with_its_message() -> None:
    """SEMANTICS 13.7"""
    traces: list[Any] = []

    async with System(tap=lambda header, frame: traces.append(header.trace)) as system:
        _, stream = await spawn_stream_pair(system, wait, [])
        from actors._core import current

        for number in range(3):
            current.set_cause(Trace(number))
            await stream.push(Item(number))
        current.set_cause(None)
        await stream.drained()
        assert traces == [Trace(0), Trace(1), Trace(2)]
        node = next(node for node in system.tree().children if node.path == "producer")
        assert node.statistics.tasks == 0


async def test_a_consumer_that_fails_when_full_costs_its_message_and_no_more() -> None:
    """SEMANTICS 13.4"""
    seen: list[Any] = []
    streams: list[Stream] = []
    async with System() as system:
        consumer = await system.spawn(Consumer, seen, mailbox=Mailbox(1, fail))
        await system.spawn(Producer, consumer, streams, wait, 4, 8)
        for number in range(8):
            await streams[0].push(Item(number))
        await streams[0].drained()
        assert streams[0].statistics().dropped + len(seen) <= 8
        assert seen
        assert seen[0] == 0


async def test_a_change_after_the_push_does_not_reach_the_consumer() -> None:
    """SEMANTICS 13.7"""
    seen: list[Any] = []

    class Keeper(Actor):
        async def receive(self, message: Odd) -> None:
            seen.append(message.what)

    streams: list[Stream] = []
    async with System() as system:
        await system.spawn(Producer, await system.spawn(Keeper), streams, wait)
        numbers = [1]
        await streams[0].push(Odd(numbers))
        numbers.append(2)
        await streams[0].drained()
    assert seen == [[1]]


async def test_all_messages_that_were_sent_before_close_are_handled() -> None:
    seen: list[Any] = []
    async with System() as system:
        _, stream = await spawn_stream_pair(system, wait, seen, seconds=1.0, credit=3, capacity=5)
        for number in range(5):
            await stream.push(Item(number))
        await asyncio.sleep(0.1)
        stream.close()
        await stream.drained()
        await system.idle()
        assert seen == [0, 1, 2]


async def test_a_stream_to_a_full_mailbox_keeps_its_order_and_leaves_one_message_waiting() -> None:
    """SEMANTICS 13.1, 13.4"""
    seen: list[Any] = []
    streams: list[Stream] = []
    async with System() as system:
        consumer = await system.spawn(Consumer, seen, 1.0, mailbox=Mailbox(1))
        await system.spawn(Producer, consumer, streams, wait, 4, 12)
        for number in range(12):
            await streams[0].push(Item(number))
        await asyncio.sleep(0.5)
        assert len(consumer._cell.box.waiting[0]) == 1
        await streams[0].drained()
        assert seen == list(range(12))


async def test_stop_can_use_a_stream_that_was_sending() -> None:
    class Polite(Producer):
        async def stop(self, exit_: Any) -> None:
            await self.made[0].push(Item(9))
            await self.made[0].drained()

    seen: list[Any] = []
    async with System() as system:
        producer = await system.spawn(Polite, await system.spawn(Consumer, seen, 0.1), [], wait)
        await producer.ask(Send(3))
        await asyncio.sleep(0.05)
        await system.stop_actor(producer)
        assert seen == [0, 1, 2, 9]


async def test_a_handler_that_waits_until_its_stream_is_drained_is_part_of_a_cycle() -> None:
    """SEMANTICS 13.6"""

    class Patient(Producer):
        async def receive(self, message: Any) -> Any:
            reply = await super().receive(message)
            await self.made[0].drained()
            return reply

    seen: list[Any] = []
    async with System() as system:
        consumer = await system.spawn(Consumer, seen, 0.1, system.ref("producer"))
        producer = await system.spawn(Patient, consumer, [], wait, name="producer")
        assert await producer.ask(Send(1), timeout=1.0) == 1
        assert any(isinstance(entry, AskCycle) for entry in seen)


async def test_an_exception_in_the_key_of_the_consumers_mailbox_crashes_the_producer() -> None:
    streams: list[Stream] = []
    async with System() as system:
        consumer = await system.spawn(Consumer, [], mailbox=Mailbox(1, keep_latest(lambda message: 1 / 0)))
        producer = await system.spawn(Producer, consumer, streams, wait, restart=temporary)
        await streams[0].push(Item(0))
        assert "ZeroDivisionError" in (await producer.ended()).error
