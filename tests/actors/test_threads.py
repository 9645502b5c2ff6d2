"""Messages sent from other threads than the system's."""

import asyncio
import threading
from collections.abc import Callable
from typing import Any

import pytest

from actors import Actor, Mailbox, Ref, System, Tell, Unpackable, fail

pytestmark = pytest.mark.real_loop


class Reading(Tell):
    number: int


class Start(Tell):
    pass


class Device(Actor):
    def __init__(self, numbers: list[int], enough: asyncio.Event, count: int) -> None:
        self.numbers = numbers
        self.enough = enough
        self.count = count

    async def receive(self, message: Reading) -> None:
        self.numbers.append(message.number)
        if len(self.numbers) == self.count:
            self.enough.set()


class Reader(Actor):
    """Sends readings from a thread that it starts in one of several ways."""

    def __init__(self, to: Ref[Any], start: Callable[[Any, Callable[[], None]], Any]) -> None:
        self.to = to
        self.start_thread = start

    async def receive(self, message: Start) -> None:
        await self.start_thread(self.context, self._send_readings)

    def _send_readings(self) -> None:
        for number in range(100):
            assert self.to.tell_nowait(Reading(number))


THREAD_STARTERS: dict[str, Callable[[Any, Callable[[], None]], Any]] = {
    "blocking": lambda context, read: context.blocking(read),
    "to_thread": lambda context, read: asyncio.to_thread(read),
    "executor": lambda context, read: context.system.loop.run_in_executor(None, read),
}


@pytest.mark.parametrize("way", THREAD_STARTERS)
async def test_a_message_from_a_thread_arrives_at_once_and_in_order(way: str) -> None:
    """SEMANTICS 1.10"""
    numbers: list[int] = []
    async with System() as system:
        enough = asyncio.Event()
        device = await system.spawn(Device, numbers, enough, 100)
        reader = await system.spawn(Reader, device, THREAD_STARTERS[way])
        await reader.tell(Start())
        await asyncio.wait_for(enough.wait(), 10.0)
    assert numbers == list(range(100))


async def test_an_idle_loop_wakes_for_a_thread() -> None:
    """SEMANTICS 1.10"""
    numbers: list[int] = []
    async with System() as system:
        enough = asyncio.Event()
        device = await system.spawn(Device, numbers, enough, 1)
        threading.Thread(target=device.tell_nowait, args=(Reading(7),)).start()
        await enough.wait()  # No timer wakes the loop.
    assert numbers == [7]


async def test_another_event_loop_tells_too_and_errors_reach_it() -> None:
    """SEMANTICS 1.10"""
    numbers: list[int] = []
    errors: list[Exception] = []
    async with System() as system:
        device = await system.spawn(Device, numbers, asyncio.Event(), 0, mailbox=Mailbox(8, fail))

        async def elsewhere() -> None:
            await device.tell(Reading(1))
            for bad in (device.tell, device.tell_nowait):
                try:
                    await bad(Reading(object()))  # type: ignore[arg-type, misc]
                except Unpackable as error:
                    errors.append(error)

        await asyncio.to_thread(asyncio.run, elsewhere())
        await system.idle()
    assert numbers == [1]
    assert len(errors) == 2
    assert not device.tell_nowait(Reading(2)), "the system has stopped"
