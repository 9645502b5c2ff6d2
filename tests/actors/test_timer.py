"""Timers whose messages do not count as activity."""

from __future__ import annotations

import asyncio
from typing import Any

import pytest

from actors import Actor, Exit, Keyed, ReceiveTimeout, System, Tell, child
from tests.actors.cast import Sleep


class Tick(Tell):
    seconds: float


class Ticking(Actor):
    def __init__(self, key: str, ends: list[float], periods: list[float], seconds: float, activity: bool) -> None:
        self.ends, self.periods, self.seconds, self.activity = ends, periods, seconds, activity

    async def start(self) -> None:
        for period in self.periods:
            self.context.send_every(period, Tick(self.seconds), activity=self.activity)

    async def receive(self, message: Tick | Sleep) -> Any:
        if isinstance(message, Sleep) and message.seconds < 0:
            return self.context.later(asyncio.sleep(-message.seconds, "slept"))
        await asyncio.sleep(message.seconds)
        return "slept"

    async def stop(self, exit: Exit) -> None:
        self.ends.append(self.context.clock.monotonic())


@pytest.mark.parametrize("seconds", [0.0, 0.4])
@pytest.mark.parametrize("periods", [[10.0], [7.0], [5.0, 10.0], [1.0, 1.0]])
async def test_the_actor_of_a_key_ends_although_its_timers_run(periods: list[float], seconds: float) -> None:
    """SEMANTICS 11.6"""
    ends: list[float] = []
    async with System() as system:
        keyed = await system.spawn(Keyed(child(Ticking, ends, periods, seconds, False), idle_seconds=60.0))
        await keyed.of("a").ask(Sleep(0.0))
        await asyncio.sleep(300.0)
        assert ends == [pytest.approx(60.5, abs=0.5)]
        assert system.totals()["Ticking"].handled >= 60.0 // periods[0]


@pytest.mark.parametrize(("seconds", "last"), [(0.0, 45.0), (22.0, 67.0), (-22.0, 67.0)])
async def test_other_work_between_the_ticks_is_activity(seconds: float, last: float) -> None:
    """SEMANTICS 11.6"""
    ends: list[float] = []
    async with System() as system:
        keyed = await system.spawn(Keyed(child(Ticking, ends, [10.0], 0.0, False), idle_seconds=60.0))
        await keyed.of("a").ask(Sleep(0.0))
        await asyncio.sleep(45.0)
        await keyed.of("a").ask(Sleep(seconds), 60.0)
        await asyncio.sleep(300.0)
        assert ends == [pytest.approx(last + 60.0, abs=0.1)]


async def test_an_ordinary_timer_is_activity() -> None:
    """SEMANTICS 11.6"""
    ends: list[float] = []
    async with System() as system:
        keyed = await system.spawn(Keyed(child(Ticking, ends, [10.0], 0.0, True), idle_seconds=60.0))
        await keyed.of("a").ask(Sleep(0.0))
        await asyncio.sleep(300.0)
        assert ends == []


async def test_a_receive_timeout_comes_although_timers_run() -> None:
    """SEMANTICS 11.6"""
    timeouts: list[float] = []

    class Session(Actor):
        async def start(self) -> None:
            self.context.receive_timeout(10.0)
            self.context.send_every(3.0, Tick(0.0), activity=False)
            self.context.send_after(5.0, Tick(0.0), activity=False)

        async def receive(self, message: Tick | ReceiveTimeout) -> None:
            if isinstance(message, ReceiveTimeout):
                timeouts.append(self.context.clock.monotonic())

    async with System() as system:
        await system.spawn(Session)
        await asyncio.sleep(35.0)
    assert timeouts == [10.0, 20.0, 30.0]
