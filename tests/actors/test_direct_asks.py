"""Asks whose receiver runs at once, without a turn of the event loop."""

import asyncio
from typing import Any

import pytest

from actors import Actor, Ask, Down, Ref, System, temporary
from actors._core.worker import DIRECT_ASKS, Workers


class Who(Ask[str]):
    """The name of the task that handles it, and of the tasks below."""

    depth: int = 0


class Wait(Ask[int]):
    pass


class Clerk(Actor):
    def __init__(self, next: Ref[Any] | None = None) -> None:
        self.next = next

    async def receive(self, message: Who | Wait) -> Any:
        task = asyncio.current_task()
        assert task is not None
        if isinstance(message, Wait):
            async with asyncio.timeout(60.0):  # bound to the task that runs the handler
                await asyncio.sleep(1.0)
            assert asyncio.current_task() is task
            return 1
        below = "" if self.next is None else await self.next.ask(Who())
        assert asyncio.current_task() is task, "the task is the same after an ask"
        return f"{task.get_name()} {below}".strip()


async def count_loop_turns(work: Any) -> int:
    """The number of turns that the event loop makes meanwhile."""
    loop, turns = asyncio.get_running_loop(), 0

    def turn() -> None:
        nonlocal turns, handle
        turns += 1
        handle = loop.call_soon(turn)

    handle = loop.call_soon(turn)
    try:
        await work
    finally:
        handle.cancel()
    return turns


async def test_others_run_between_asks() -> None:
    """SEMANTICS 4.2"""
    async with System() as system:
        clerk = await system.spawn(Clerk)

        async def ask_many() -> None:
            for _ in range(10 * DIRECT_ASKS):
                await clerk.ask(Who())

        turns = await count_loop_turns(ask_many())
        assert turns >= 10
        assert turns <= 30 or getattr(asyncio.get_running_loop(), "shuffled", False)


async def test_asks_of_many_tasks_are_handled_together(monkeypatch: pytest.MonkeyPatch) -> None:
    batches, handle = 0, Workers._handle_batch

    def count_batch(self: Workers, *args: Any) -> Any:
        nonlocal batches
        batches += 1
        return handle(self, *args)

    async with System() as system:
        clerk = await system.spawn(Clerk)
        await clerk.ask(Who())
        monkeypatch.setattr(Workers, "_handle_batch", count_batch)
        await asyncio.gather(*[clerk.ask(Who()) for _ in range(50)])
        assert batches <= 5 or getattr(asyncio.get_running_loop(), "shuffled", False)


async def test_each_handler_has_a_task_of_its_own() -> None:
    async with System() as system:
        last = await system.spawn(Clerk)
        for _ in range(20):
            last = await system.spawn(Clerk, last)
        own_task = asyncio.current_task()
        for _ in range(3):
            tasks = (await last.ask(Who())).split()
            assert tasks == [f"clerk-{number}" for number in range(21, 0, -1)]
        assert asyncio.current_task() is own_task


async def test_a_handler_that_waits_does_not_hold_its_asker() -> None:
    async with System() as system:
        slow, quick = await system.spawn(Clerk), await system.spawn(Clerk)
        await quick.ask(Who())
        pending_ask = asyncio.create_task(slow.ask(Wait()))
        await asyncio.sleep(0.0)
        assert await quick.ask(Who())
        assert not pending_ask.done()
        assert await pending_ask == 1


class Kill(Ask[None]):
    path: str


class Killer(Actor):
    async def receive(self, message: Kill) -> None:
        self.context.system.kill(message.path)


class Victim(Actor):
    def __init__(self, killer: Ref[Any], notes: list[str]) -> None:
        self.killer = killer
        self.notes = notes

    async def receive(self, message: Who) -> None:
        try:
            await self.killer.ask(Kill(self.context.path))
        except asyncio.CancelledError:
            self.notes.append("cancelled")
            raise
        self.notes.append("continued")


async def test_a_handler_killed_by_the_actor_that_it_asks_is_cancelled_and_no_other() -> None:
    """SEMANTICS 3.1"""
    notes: list[str] = []
    async with System() as system:
        killer, clerk = await system.spawn(Killer), await system.spawn(Clerk)
        for number in range(20):
            await clerk.ask(Who())
            victim = await system.spawn(Victim, killer, notes, restart=temporary)
            with pytest.raises(Down) as down:
                await victim.ask(Who())
            assert down.value.reason == "killed"
            assert notes == ["cancelled"] * (number + 1)
            assert await clerk.ask(Wait()) == 1
        assert system.statistics().crashes == 20


async def test_an_asker_cancelled_by_the_receiver_notices_in_its_ask() -> None:
    class Canceller(Actor):
        async def receive(self, message: Who) -> str:
            asker.cancel()
            return ""

    async def ask() -> None:
        for _ in range(3):
            await clerk.ask(Who())
        with pytest.raises(asyncio.CancelledError):
            await canceller.ask(Who())

    async with System() as system:
        clerk, canceller = await system.spawn(Clerk), await system.spawn(Canceller)
        asker = asyncio.create_task(ask())
        await asker


async def test_a_handler_cancelled_with_its_system_ends() -> None:
    async with System(stop_seconds=1.0) as system:
        clerk = await system.spawn(Clerk, stop_seconds=0.1)
        await clerk.ask(Who())
        pending_ask = asyncio.create_task(clerk.ask(Wait()))
        await asyncio.sleep(0.0)
    with pytest.raises(Down):
        await pending_ask
