"""The context variables of an actor, and the task of its ``start`` and ``stop``."""

import asyncio
from contextlib import AsyncExitStack
from contextvars import ContextVar
from typing import Any

import anyio
import pytest

from actors import Actor, Ask, Down, Exit, Keyed, StartFailed, System, temporary

TENANT: ContextVar[str] = ContextVar("tenant", default="nobody")


class Enter(Ask[str]):
    tenant: str
    seconds: float = 0.0


class Who(Ask[str]):
    way: str = "handler"


async def read_tenant() -> str:
    return TENANT.get()


class Session(Actor):
    def __init__(self, key: str = "") -> None:
        self.key = key

    async def receive(self, message: Enter | Who) -> str:
        if isinstance(message, Enter):
            TENANT.set(message.tenant)
            await asyncio.sleep(message.seconds)
        elif message.way == "later":
            return self.context.later(read_tenant())
        elif message.way == "task":
            return await asyncio.create_task(read_tenant())
        elif message.way == "crash":
            raise RuntimeError("as told")
        return TENANT.get()


@pytest.mark.parametrize("way", ["handler", "later", "task"])
async def test_an_actor_sees_only_its_own_variables(way: str) -> None:
    """SEMANTICS 4.9"""
    async with System() as system:
        sessions = await system.spawn(Keyed(Session))
        entries = [sessions.of(name).ask(Enter(name, seconds)) for name, seconds in (("ann", 2.0), ("bob", 1.0))]
        assert await asyncio.gather(*entries) == ["ann", "bob"]
        assert [await sessions.of(name).ask(Who(way)) for name in ("ann", "eve", "bob")] == ["ann", "nobody", "bob"]
        with pytest.raises(Down):
            await sessions.of("ann").ask(Who("crash"))
        assert await sessions.of("ann").ask(Who(way)) == "nobody"


async def test_variables_pass_neither_to_nor_from_the_caller_of_spawn() -> None:
    """SEMANTICS 4.9"""
    tenants: list[str] = []

    class Starting(Session):
        async def start(self) -> None:
            tenants.append(TENANT.get())
            await asyncio.sleep(1.0)
            self.token = TENANT.set("actor")

    class Stopping(Starting):
        async def stop(self, exit: Exit) -> None:
            TENANT.reset(self.token)
            tenants.append("reset")

    TENANT.set("system")
    async with System() as system:
        TENANT.set("request")
        for kind in (Starting, Stopping):
            assert await (await system.spawn(kind)).ask(Who()) == "actor"
            assert TENANT.get() == "request"
    assert tenants == ["system", "system", "reset"]


class Client(Actor):
    """Holds a task group from ``start`` to ``stop``."""

    def __init__(self, library: Any, events: list[str], failure: str = "") -> None:
        self.library, self.events, self.failure = library, events, failure

    async def start(self) -> None:
        self.stack = AsyncExitStack()
        if self.library is anyio:
            (await self.stack.enter_async_context(anyio.create_task_group())).start_soon(self._work)
        else:
            (await self.stack.enter_async_context(asyncio.TaskGroup())).create_task(self._work())
        if self.failure == "start":
            raise RuntimeError("as told")

    async def _work(self) -> None:
        await asyncio.sleep(1.0)
        if self.failure == "task":
            raise ConnectionError

    async def stop(self, exit: Exit) -> None:
        try:
            await self.stack.aclose()
            self.events.append(f"closed after {exit.reason}")
        except* ConnectionError:
            self.events.append(f"failed after {exit.reason}")


@pytest.mark.parametrize("library", [anyio, asyncio])
async def test_a_task_group_can_last_from_start_to_stop(library: Any) -> None:
    """SEMANTICS 7.12"""
    events: list[str] = []
    async with System() as system:
        with pytest.raises(StartFailed):
            await system.spawn(Client, library, events, "start")
        failing = await system.spawn(Client, library, events, "task", restart=temporary)
        assert (await failing.ended()).reason == "cancelled"
        await system.spawn(Client, library, events)
    assert events == ["closed after crashed", "failed after cancelled", "closed after shutdown"]


async def test_cancelling_spawn_cancels_start_and_calls_stop() -> None:
    """SEMANTICS 7.4, 7.12"""
    tasks: list[Any] = []

    class Slow(Actor):
        async def start(self) -> None:
            tasks.append(asyncio.current_task())
            await asyncio.sleep(100.0)

        async def stop(self, exit: Exit) -> None:
            await asyncio.sleep(1.0)
            tasks.append(asyncio.current_task())

    async with System() as system:
        with anyio.move_on_after(1.0):
            await system.spawn(Slow)
        assert system.clock.monotonic() == 2.0
        assert tasks == [tasks[0]] * 2
        assert not system.cells


class Remembering(Actor):
    """Records the task of each hook without using it."""

    def __init__(self, tasks: list[Any], wait: Any = None) -> None:
        self.tasks, self.wait = tasks, wait

    async def start(self) -> None:
        self.tasks.append(asyncio.current_task())
        if self.wait is not None:
            await self.wait()

    async def stop(self, exit: Exit) -> None:
        self.tasks.extend([asyncio.current_task(), exit.reason])


async def test_a_start_that_does_not_wait_costs_no_turn_of_the_loop_and_shares_its_task_with_stop() -> None:
    """SEMANTICS 7.12"""
    tasks: list[Any] = []
    async with System() as system:
        turned, known_tasks = system.loop.create_future(), asyncio.all_tasks()
        system.loop.call_soon(turned.set_result, None)
        await system.spawn(Remembering, tasks)
        assert not turned.done()
        assert asyncio.all_tasks() - known_tasks == set(tasks)
    assert tasks[0] is tasks[1]
    assert tasks[0] is not asyncio.current_task()


async def test_the_task_of_start_is_an_ordinary_task_whose_cancellation_ends_the_instance() -> None:
    """SEMANTICS 7.12"""
    tasks: list[Any] = []
    async with System() as system:
        ref = await system.spawn(Remembering, tasks, name="one", restart=temporary)
        task = tasks[0]
        assert (task.get_name(), task.get_loop(), task.done()) == ("one: start and stop", system.loop, False)
        task.cancel()
        await ref.ended()
        await task
    assert tasks == [task, task, "cancelled"]


async def test_a_start_that_is_cancelled_in_its_first_step_cancels_what_it_awaits() -> None:
    """SEMANTICS 7.12"""
    tasks: list[Any] = []
    awaited = asyncio.get_running_loop().create_future()

    async def cancel_and_wait() -> None:
        tasks[0].cancel()
        with pytest.raises(asyncio.CancelledError):
            await awaited
        assert tasks[0].uncancel() == 0

    async with System() as system:
        await system.spawn(Remembering, tasks, cancel_and_wait)
        assert awaited.cancelled()
    assert tasks[2] == "shutdown"


async def test_several_starts_can_wait_for_one_future() -> None:
    ready = asyncio.get_running_loop().create_future()
    async with System() as system:
        system.loop.call_later(1.0, ready.set_result, None)
        await asyncio.gather(*(system.spawn(Remembering, [], lambda: ready) for _ in range(3)), ready)
        assert len(system.cells) == 3


async def test_a_task_from_start_that_ends_its_actor_at_once_does_not_fail_the_start() -> None:
    reasons: list[str] = []

    class Brief(Actor):
        async def start(self) -> None:
            self.context.task(self._finish(), "finish")

        async def _finish(self) -> None:
            self.context.stop()

        async def receive(self, message: Who) -> None: ...

        async def stop(self, exit: Exit) -> None:
            reasons.append(exit.reason)

    async with System() as system:
        await system.spawn(Brief, restart=temporary)
        await asyncio.sleep(1.0)
        assert reasons == ["normal"]
