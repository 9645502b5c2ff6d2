"""Timers: their cancellation, their messages in full mailboxes, and messages that do not count as activity."""

import asyncio
from typing import Any

import pytest

from actors import (
    Actor,
    Exit,
    Keyed,
    Mailbox,
    ReceiveTimeout,
    System,
    Tell,
    child,
    drop_newest,
    drop_oldest,
    fail,
    keep_latest,
    wait,
)
from actors.mailbox import Overflow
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


class Run(Tell):
    pass


class Scripted(Actor):
    """Runs ``script`` for its first message, and records the times of ticks."""

    def __init__(self, script: Any, ticks: list[float]) -> None:
        self.script, self.ticks = script, ticks
        self.stashes = False

    async def receive(self, message: Run | Tick | Sleep) -> Any:
        if isinstance(message, Run):
            return await self.script(self)
        if isinstance(message, Tick):
            if self.stashes:
                return self.context.stash()
            self.ticks.append(self.context.clock.monotonic())
        await asyncio.sleep(message.seconds)
        return None


@pytest.mark.parametrize("method", ["send_after", "send_every", "signal_after"])
@pytest.mark.parametrize("crash", [False, True])
async def test_a_queued_message_of_a_cancelled_timer_is_not_handled(method: str, crash: bool) -> None:
    """SEMANTICS 11.2"""

    async def script(actor: Scripted) -> None:
        timer = getattr(actor.context, method)(1.0, Tick(0.0))
        await asyncio.sleep(2.5)
        if crash:
            raise RuntimeError("as told")
        timer.cancel()

    ticks: list[float] = []
    async with System() as system:
        await (await system.spawn(Scripted, script, ticks)).tell(Run())
        await asyncio.sleep(10.0)
    assert ticks == []
    assert system.statistics().dead_letters == {}


async def test_a_stashed_message_of_a_timer_ends_with_the_instance() -> None:
    """SEMANTICS 11.2"""

    async def script(actor: Scripted) -> None:
        actor.stashes = True
        actor.context.send_after(1.0, Tick(0.0))

    ticks: list[float] = []
    async with System() as system:
        ref = await system.spawn(Scripted, script, ticks)
        await ref.tell(Run())
        await asyncio.sleep(2.0)
        system.kill(ref.path)
        await asyncio.sleep(10.0)
    assert ticks == []


@pytest.mark.parametrize("overflow", [wait, fail, drop_newest, drop_oldest, keep_latest(id)])
async def test_a_full_mailbox_loses_no_message_of_a_timer(overflow: Overflow) -> None:
    """SEMANTICS 11.7"""

    async def script(actor: Scripted) -> None:
        for _ in range(3):
            actor.context.send_after(1.0, Tick(0.0))
        await asyncio.sleep(5.0)

    ticks: list[float] = []
    async with System() as system:
        ref = await system.spawn(Scripted, script, ticks, mailbox=Mailbox(2, overflow))
        await ref.tell(Run())
        for _ in range(40):
            await asyncio.sleep(0.25)
            ref.tell_nowait(Sleep(0.0))
    assert len(ticks) == 3


async def test_a_slow_actor_has_one_pending_tick_for_each_timer_and_still_takes_messages() -> None:
    """SEMANTICS 11.7"""

    async def script(actor: Scripted) -> None:
        actor.context.send_every(1.0, Tick(10.0))
        actor.context.send_every(1.0, Tick(10.0))

    async with System() as system:
        roomy = await system.spawn(Scripted, script, [])
        tight = await system.spawn(Scripted, script, [], mailbox=Mailbox(1))
        for ref in (roomy, tight):
            await ref.tell(Run())
        await asyncio.sleep(35.5)
        assert system.statistics_of(roomy).mailbox == 2
        await tight.tell(Sleep(0.0))
        assert system.clock.monotonic() <= 61.0
