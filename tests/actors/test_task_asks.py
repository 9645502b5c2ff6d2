"""Cycles of asks that a handler makes through other tasks, and asks without a timeout."""

import asyncio
from collections.abc import Awaitable, Callable
from typing import Any

import anyio
import pytest

from actors import Actor, Ask, AskCycle, Down, Ref, RoundRobin, Router, System, ask_many
from tests.actors.cast import Counter, Sleep
from tests.actors.remoting.nodes import two_nodes

Call = Callable[[], Awaitable[Any]]


async def in_task_group(call: Call) -> None:
    async with asyncio.TaskGroup() as group:
        group.create_task(call())


async def in_anyio_task_group(call: Call) -> None:
    async with anyio.create_task_group() as group:
        group.start_soon(call)


async def await_task_late(call: Call) -> None:
    task = asyncio.create_task(call())
    await asyncio.sleep(1.0)
    await task


async def leave_task_running(call: Call) -> None:
    asyncio.create_task(call())  # noqa: RUF006
    await asyncio.sleep(1.0)


async def race_task(call: Call) -> None:
    tasks = [asyncio.create_task(call()), asyncio.create_task(asyncio.sleep(1.0))]
    await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)


BLOCKING_WAYS: dict[str, Callable[[Call], Awaitable[Any]]] = {
    "gather": lambda call: asyncio.gather(call(), asyncio.sleep(0.1)),
    "wait_for": lambda call: asyncio.wait_for(call(), 30.0),
    "shield": lambda call: asyncio.shield(call()),
    "wait": lambda call: asyncio.wait([asyncio.create_task(call())]),
    "nested": lambda call: asyncio.wait_for(in_task_group(call), 30.0),
    "TaskGroup": in_task_group,
    "anyio": in_anyio_task_group,
    "late": await_task_late,
}
WAYS = {**BLOCKING_WAYS, "await": lambda call: call(), "background": leave_task_running, "race": race_task}


class Visit(Ask[None]):
    """Ask the first of ``refs`` in the first of ``ways``, and pass the rest on."""

    refs: list[Ref[Any]]
    ways: list[str]


class Party(Actor):
    def __init__(self, cycles: list[list[str]]) -> None:
        self.cycles = cycles

    async def start(self) -> None:
        self.context.join(self.context.path)

    async def receive(self, message: Visit) -> None:
        async def call() -> None:
            try:
                await message.refs[0].ask(Visit(message.refs[1:], message.ways[1:]), timeout=None)
            except AskCycle as cycle:
                self.cycles.append(cycle.paths)

        if message.refs:
            await WAYS[message.ways[0]](call)


@pytest.mark.parametrize("way", BLOCKING_WAYS)
@pytest.mark.parametrize("order", ["first", "last", "both"])
async def test_a_cycle_through_a_task_is_detected(way: str, order: str) -> None:
    """SEMANTICS 8.5"""
    cycles: list[list[str]] = []
    ways = {"first": [way, "await"], "last": ["await", way], "both": [way, way]}[order]
    async with System() as system:
        a, b = [await system.spawn(Party, cycles, name=name) for name in "ab"]
        await a.ask(Visit([b, a], ways))
    assert [set(cycle) for cycle in cycles] in ([{"local/a", "local/b"}], [{"a", "b"}])


@pytest.mark.parametrize("way", ["background", "race"])
async def test_a_task_that_the_handler_can_do_without_closes_no_cycle(way: str) -> None:
    """SEMANTICS 8.5"""
    cycles: list[list[str]] = []
    async with System() as system:
        a, b = [await system.spawn(Party, cycles) for _ in range(2)]
        await a.ask(Visit([b, a], [way, "await"]))
        await asyncio.sleep(1.0)
        assert system.statistics().asks == 0
    assert cycles == []


async def test_a_cycle_through_a_task_and_a_router_is_detected() -> None:
    """SEMANTICS 8.9"""
    cycles: list[list[str]] = []
    async with System() as system:
        a, _ = [await system.spawn(Party, cycles, name=name) for name in "ab"]
        await a.ask(Visit([await system.spawn(Router, "b", RoundRobin), a], ["gather", "await"]))
    assert len(cycles) == 1


async def test_a_cycle_through_tasks_on_two_nodes_is_detected() -> None:
    """SEMANTICS 15.18"""
    cycles: list[list[str]] = []
    async with two_nodes() as (near, far):
        a = await near.spawn(Party, cycles, name="one")
        await far.spawn(Party, cycles, name="two")
        await a.ask(Visit([near.ref("two", "b"), a], ["gather", "TaskGroup"]))
    assert [set(cycle) for cycle in cycles] == [{"a/one", "b/two"}]


async def test_an_ask_without_a_timeout_waits_for_the_reply_or_the_end() -> None:
    """SEMANTICS 8.12"""
    async with two_nodes() as (near, far):
        refs = [await near.spawn(Counter), near.ref((await far.spawn(Counter)).path, "b")]
        assert await ask_many(refs, Sleep(100.0), timeout=None) == ["slept"] * 2
        pending = asyncio.create_task(refs[0].ask(Sleep(100.0), timeout=None))
        await asyncio.sleep(1.0)
        near.kill(refs[0].path)
        with pytest.raises(Down):
            await pending
