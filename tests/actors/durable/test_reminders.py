"""Timers that are stored with the state of their actor."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import pytest

from actors import Actor, Ask, Durable, Keyed, LoopClock, Ref, Refused, Reminder, Secret, System, Tell, child
from actors.durable.store import Change
from actors.durable.wakeups import FULL_SCAN_MARKS, PREFIX, SCAN_SECONDS
from actors.testing import MemoryNetwork, MemoryStore, SharedMemoryStore
from orchestrator.kubelet.node.skewed_clock import SkewedClock

HOUR = 3600.0


class Ring(Tell):
    behaviour: str = ""


class Set(Ask[None]):
    seconds: float
    every: float | None = None
    behaviour: str = ""
    count: int = 1


class Do(Ask[Any]):
    action: str


class Bell(Actor):
    """Appends the time of each delivery to ``rings``, and counts the completed deliveries in its state."""

    completed: Durable[int] = 0

    def __init__(self, key: str, rings: list[float]) -> None:
        self.rings = rings

    async def receive(self, message: Set | Ring | Do) -> Any:
        match message:
            case Set(seconds, every, behaviour, count):
                for number in range(count):
                    self.context.remind(f"ring {number}", seconds, Ring(behaviour), every=every)
                if behaviour == "crash while setting":
                    raise RuntimeError("told to crash")
            case Ring("fail later"):
                return self.context.later(self._ring("fail"))
            case Ring(behaviour):
                await self._ring(behaviour)
            case Do("cancel"):
                await asyncio.sleep(2.0)
                return self.context.cancel_reminder("ring 0")
            case Do("erase"):
                self.context.erase()
            case Do():
                return self.completed, len(self.context.reminders())
        return None

    async def _ring(self, behaviour: str) -> None:
        self.rings.append(round(self.context.clock.monotonic(), 2))
        self.completed += 1
        if behaviour == "fail" and len(self.rings) <= 8:
            self.context.cancel_reminder("ring 0")
            raise RuntimeError("told to crash")
        if behaviour == "refuse":
            raise Refused("no")


async def spawn_bells(system: System, rings: list[float], cls: type[Bell] = Bell) -> Ref[Any]:
    return await system.spawn(Keyed(child(cls, rings), idle_seconds=5.0), name="bells")


async def test_a_reminder_starts_its_idle_key_on_time_and_leaves_nothing_behind() -> None:
    """SEMANTICS 25.1, 25.2"""
    store, rings = MemoryStore(), []
    async with System(store=store) as system:
        bell = (await spawn_bells(system, rings)).of("a/b")
        await bell.ask(Set(123.0))
        await asyncio.sleep(100.0)
        assert list(system.cells) == ["bells"]
        await asyncio.sleep(100.0)
        assert rings == [123.0]
        assert await bell.ask(Do("count")) == [1, 0]
        assert await store.scan(PREFIX) == []


async def test_a_periodic_reminder_fires_once_for_the_periods_without_a_process(tmp_path: Path) -> None:
    """SEMANTICS 25.2, 25.5"""
    rings: list[float] = []
    async with System(store=tmp_path / "bells.db") as system:
        await (await spawn_bells(system, rings)).of("a").ask(Set(100.0, 100.0))
    await asyncio.sleep(450.0)
    async with System(store=tmp_path / "bells.db") as system:
        await spawn_bells(system, rings)
        await asyncio.sleep(200.0)
    assert rings == [450.0, 500.0, 600.0]


class Starter(Bell):
    async def start(self) -> None:
        self.context.remind("tick", 100.0, Ring(), every=100.0)


async def test_a_reminder_that_start_sets_again_keeps_its_time() -> None:
    """SEMANTICS 25.1"""
    rings: list[float] = []
    async with System(store=MemoryStore()) as system:
        await (await spawn_bells(system, rings, Starter)).of("a").ask(Do("count"))
        await asyncio.sleep(350.0)
    assert rings == [100.0, 200.0, 300.0]


async def test_the_status_of_a_reminder_has_its_due_time() -> None:
    async with System(store=MemoryStore()) as system:
        await system.spawn(Starter, "a", [], name="bell")
        reminders = system.cells["bell"].actor.context.reminders()
        assert reminders == {"tick": Reminder(system.clock.time() + 100.0, 100.0, 0)}


@pytest.mark.parametrize("action", ["cancel", "erase", "crash"])
async def test_a_reminder_that_is_cancelled_erased_or_not_saved_does_not_fire(action: str) -> None:
    """SEMANTICS 25.1"""
    store, rings = MemoryStore(), []
    async with System(store=store) as system:
        bell = (await spawn_bells(system, rings)).of("a")
        if action == "crash":
            with pytest.raises(Exception, match="told to crash"):
                await bell.ask(Set(1.0, behaviour="crash while setting"))
        else:
            await bell.ask(Set(1.0))
            await bell.ask(Do(action))  # The reminder is already queued when it is cancelled.
        await asyncio.sleep(60.0)
    assert (rings, await store.scan(PREFIX)) == ([], [])


@pytest.mark.parametrize("behaviour", ["fail", "fail later"])
async def test_a_failed_reminder_is_repeated_with_back_off_and_takes_effect_once(behaviour: str) -> None:
    """SEMANTICS 25.3, 25.4"""
    rings: list[float] = []
    async with System(store=MemoryStore()) as system:
        bell = await system.spawn(Bell, "a", rings, name="bell")
        await bell.ask(Set(1.0, behaviour=behaviour))
        await asyncio.sleep(HOUR)
        assert await bell.ask(Do("count")) == [1, 0]
    assert len(rings) == 9
    assert 128.0 <= rings[8] - rings[7] <= 141.0


async def test_a_refused_reminder_is_a_dead_letter() -> None:
    """SEMANTICS 25.4"""
    rings: list[float] = []
    async with System(store=MemoryStore()) as system:
        await (await spawn_bells(system, rings)).of("a").ask(Set(1.0, behaviour="refuse"))
        await asyncio.sleep(60.0)
        assert (rings, system.statistics().dead_letters["refused"]) == ([1.0], 1)


class Deaf(Actor):
    completed: Durable[int] = 0

    def __init__(self, key: str, rings: list[float]) -> None:
        pass

    async def receive(self, message: Do) -> None:
        pass


async def test_a_reminder_waits_for_a_class_that_can_handle_it() -> None:
    """SEMANTICS 25.4"""
    store, rings = MemoryStore(), []
    for cls, seconds in ((Bell, 0.0), (Deaf, 100.0), (Bell, 400.0)):
        async with System(store=store) as system:
            bells = await spawn_bells(system, rings, cls)
            await (asyncio.sleep(seconds) if seconds else bells.of("a").ask(Set(10.0)))
    assert len(rings) == 1


@pytest.mark.parametrize("is_lost", [False, True])
async def test_one_of_two_systems_handles_each_reminder(is_lost: bool) -> None:
    """SEMANTICS 25.2, 25.3"""
    store, network, rings = SharedMemoryStore(), MemoryNetwork(), []
    async with (
        System("one", store=store, network=network.host("one")) as one,
        System("two", store=store, network=network.host("two")) as two,
    ):
        for system in (two, one):
            await system.listen(f"tcp://{system.name}:7000", Secret(b"x" * 16))
            bells = await spawn_bells(system, rings)
        for number in range(10):
            await bells.of(number).ask(Set(9.0 + 10 * number))
        store.cut = {"one"} if is_lost else set()
        await asyncio.sleep(200.0)
        assert len(rings) == 10
        assert [await two.ref("bells").of(number).ask(Do("count")) for number in range(10)] == [[1, 0]] * 10


@pytest.mark.parametrize("every", [15.0, 100.0], ids=["active key", "idle key"])
@pytest.mark.parametrize("jump", [1e7, -1e7])
async def test_a_periodic_reminder_continues_after_a_jump_of_the_clock(jump: float, every: float) -> None:
    """SEMANTICS 25.5"""
    clock, rings = SkewedClock(LoopClock()), []
    async with System(store=MemoryStore(), clock=clock) as system:
        await (await spawn_bells(system, rings)).of("a").ask(Set(every, every))
        await asyncio.sleep(11.0)
        clock.skew_seconds = jump
        await asyncio.sleep(5 * every + SCAN_SECONDS)
    assert 4 <= len(rings) <= 7


class MeteredStore(MemoryStore):
    """Counts the marks that are read and the bytes that are written."""

    scanned_marks = written_bytes = 0

    async def scan(self, prefix: str) -> list[tuple[str, bytes]]:
        states = await super().scan(prefix)
        self.scanned_marks += len(states)
        return states

    def apply(self, changes: Sequence[Change]) -> None:
        self.written_bytes += sum(len(change.state or b"") + sum(map(len, change.events)) for change in changes)
        super().apply(changes)


@pytest.mark.slow
async def test_scans_do_not_read_the_marks_of_distant_reminders() -> None:
    """SEMANTICS 25.6"""
    store, rings, count = MeteredStore(), [], FULL_SCAN_MARKS + 1
    async with System(store=store) as system:
        bells = await spawn_bells(system, rings)
        await asyncio.gather(*(bells.of(number).ask(Set(500.0)) for number in range(count)))
        await asyncio.sleep(450.0)
        assert store.scanned_marks == count
        await asyncio.sleep(100.0)
    assert rings == [500.0] * count


@pytest.mark.slow
async def test_many_reminders_of_one_actor_are_not_rewritten_for_each_delivery() -> None:
    """SEMANTICS 25.6"""
    store, rings, count = MeteredStore(), [], 2000
    async with System(store=store) as system:
        await (await spawn_bells(system, rings)).of("a").ask(Set(30.0, count=count))
    for seconds in (60.0, 0.0):
        async with System(store=store) as system:
            bells = await spawn_bells(system, rings)
            await asyncio.sleep(seconds)
            assert await bells.of("a").ask(Do("count")) == [count, 0]
    assert store.written_bytes < 500 * count


async def test_reminders_beyond_the_size_of_a_change_are_refused() -> None:
    """SEMANTICS 25.6"""
    store = MemoryStore()
    store.max_change_bytes = 2000
    async with System(store=store) as system:
        with pytest.raises(Refused, match="would exceed 1000 bytes"):
            await (await spawn_bells(system, [])).of("a").ask(Set(30.0, count=100))


async def test_a_mark_that_a_crash_left_behind_is_deleted() -> None:
    store = MemoryStore()
    async with System(store=store) as system:
        bell = (await spawn_bells(system, [])).of("a")
        await bell.ask(Set(30.0))
        ((key, mark),) = await store.scan(PREFIX)
        await bell.ask(Do("cancel"))
        store.apply([Change(key, mark)])
        await asyncio.sleep(60.0)
        assert await store.scan(PREFIX) == []
