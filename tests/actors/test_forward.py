"""Forwarding: priority, room in the next mailbox, and what happens to messages that it does not take."""

import asyncio
from typing import Any

import pytest

from actors import Actor, Ask, Mailbox, Ref, System, Tell, drop_newest, fail


class Row(Tell):
    number: int


class Count(Ask[int]):
    pass


class Slow(Actor):
    """Takes 10 ms for each row."""

    def __init__(self, rows: list[int]) -> None:
        self.rows = rows

    async def receive(self, message: Row | Count) -> int | None:
        if isinstance(message, Count):
            return len(self.rows)
        await self.context.clock.sleep(0.01)
        self.rows.append(message.number)
        return None


class Gate(Actor):
    def __init__(self, to: Ref[Any], seconds: float = 0.0) -> None:
        self.to = to
        self.seconds = seconds

    async def receive(self, message: Row | Count) -> Any:
        await self.context.clock.sleep(self.seconds)
        return self.context.forward(self.to)


async def test_a_forwarded_message_waits_for_room() -> None:
    """SEMANTICS 4.8"""
    rows: list[int] = []
    async with System() as system:
        slow = await system.spawn(Slow, rows, mailbox=Mailbox(2))
        gate = await system.spawn(Gate, slow, mailbox=Mailbox(2))
        started_at = system.clock.monotonic()
        for number in range(50):
            await gate.tell(Row(number))
        assert system.clock.monotonic() - started_at > 0.4, "the sender is slowed down too"
        assert await gate.ask(Count()) == 50
    assert rows == list(range(50))


async def test_a_forwarded_message_keeps_its_priority() -> None:
    """SEMANTICS 4.8"""
    rows: list[int] = []
    async with System() as system:
        slow = await system.spawn(Slow, rows)
        gate = await system.spawn(Gate, slow)
        for number in range(5):
            await gate.tell(Row(number))
        await asyncio.sleep(0.001)
        await gate.tell(Row(9), urgent=True)
        await system.idle()
    assert rows == [0, 9, 1, 2, 3, 4]


class Chatty(Actor):
    """Sends three rows for each that it gets to the gate, which forwards them to this actor."""

    def __init__(self, rows: list[int]) -> None:
        self.rows = rows

    async def receive(self, message: Row) -> None:
        self.rows.append(message.number)
        if message.number == 0:
            for number in range(1, 4):
                await self.context.system.ref("gate").tell(Row(number))


async def test_a_message_that_would_wait_in_vain_becomes_a_dead_letter() -> None:
    """SEMANTICS 4.8. Whether it is one message or two depends on the order of ready callbacks."""
    rows: list[int] = []
    async with System() as system:
        chatty = await system.spawn(Chatty, rows, mailbox=Mailbox(1))
        await system.spawn(Gate, chatty, 0.01, name="gate", mailbox=Mailbox(1))
        await chatty.tell(Row(0))
        await asyncio.sleep(0.001)
        await chatty.tell(Row(4))
        await system.idle()
        lost = system.statistics().dead_letters
        assert lost in ({"full": 1}, {"full": 2})
        assert len(rows) + lost["full"] == 5
        assert system.statistics().crashes == 0
        assert system.clock.monotonic() < 0.1


@pytest.mark.parametrize(("overflow", "reason"), [(fail, "full"), (drop_newest, "dropped")])
async def test_a_forwarded_message_that_is_not_taken_is_a_dead_letter(overflow: Any, reason: str) -> None:
    """SEMANTICS 4.8"""
    rows: list[int] = []
    async with System() as system:
        gate = await system.spawn(Gate, await system.spawn(Slow, rows, mailbox=Mailbox(2, overflow)))
        for number in range(10):
            await gate.tell(Row(number))
        await system.idle()
        assert len(rows) + system.statistics().dead_letters[reason] == 10
        assert system.statistics().crashes == 0


async def test_a_message_that_waits_for_room_outlives_who_forwarded_it() -> None:
    """SEMANTICS 4.8"""
    rows: list[int] = []
    async with System() as system:
        slow = await system.spawn(Slow, rows, mailbox=Mailbox(1))
        gate = await system.spawn(Gate, slow)
        for number in range(5):
            await gate.tell(Row(number))
        await asyncio.sleep(0.001)
        system.kill(gate.path)
        await asyncio.sleep(1.0)
        await system.idle()
    assert rows == list(range(5))


async def test_only_the_handler_forwards_its_message() -> None:
    """SEMANTICS 4.8"""
    errors: list[str] = []

    class Tardy(Actor):
        async def receive(self, message: Any) -> Any:
            return self.context.later(self._later())

        async def _later(self) -> None:
            with pytest.raises(RuntimeError) as error:
                self.context.forward(self.context.ref)
            errors.append(str(error.value))

    async with System() as system:
        await (await system.spawn(Tardy)).tell(Row(1))
        await system.idle()
    assert errors == ["expected to be in the handler of a message: there is nothing to forward"]


async def test_urgent_messages_do_not_wait_behind_others_for_room() -> None:
    """SEMANTICS 3.2"""
    rows: list[int] = []
    async with System() as system:
        slow = await system.spawn(Slow, rows, mailbox=Mailbox(1))
        tells = []
        for number in range(6):
            tells.append(asyncio.create_task(slow.tell(Row(number))))
            await asyncio.sleep(0.0001)
        await asyncio.wait_for(slow.tell(Row(9), urgent=True), 0.001)
        await asyncio.gather(*tells)
        await system.idle()
    assert rows == [0, 9, 1, 2, 3, 4, 5]
