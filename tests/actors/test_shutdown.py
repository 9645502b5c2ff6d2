"""A stop completes the ``stop`` hooks of all actors, however many there are and whoever is cancelled."""

import asyncio
from typing import Any

import anyio
import pytest
from structlog.testing import capture_logs

from actors import Actor, Exit, Keyed, Pool, PoolSize, System, Tell, child
from tests.actors.cast import Sleep


class Saving(Actor):
    def __init__(self, key: str, saved: list[str]) -> None:
        self.key, self.saved = key, saved

    async def receive(self, message: Sleep) -> str:
        return await asyncio.sleep(message.seconds, "slept")

    async def stop(self, exit: Exit) -> None:
        await asyncio.sleep(1.0)
        self.saved.append(self.key)


async def test_keys_and_workers_stop_at_the_same_time() -> None:
    """SEMANTICS 7.2"""
    saved: list[str] = []
    async with System() as system:
        await system.spawn(Pool, child(Saving, "worker", saved), PoolSize(50, 50))
        keys = await system.spawn(Keyed(child(Saving, saved)))
        for key in range(100):
            await keys.of(key).ask(Sleep(0.0))
    assert len(saved) == 150
    assert system.clock.monotonic() == 2.0


async def test_other_children_stop_together_when_time_runs_out() -> None:
    """SEMANTICS 7.2"""
    saved: list[str] = []
    async with System(stop_seconds=6.0) as system:
        for number in range(20):
            await system.spawn(Saving, str(number), saved)
    assert saved[:3] == ["19", "18", "17"]
    assert len(saved) == 20


@pytest.mark.parametrize("library", [anyio, asyncio])
@pytest.mark.parametrize("where", ["block", "exit", "stop", "stop_actor"])
async def test_a_cancellation_does_not_skip_the_stop(library: Any, where: str) -> None:
    """SEMANTICS 7.10"""
    saved: list[str] = []

    async def serve() -> None:
        async with System() as system:
            await system.spawn(Saving, "first", saved)
            second = await system.spawn(Saving, "second", saved)
            if where == "block":
                await asyncio.sleep(100.0)
            elif where == "stop":
                await system.stop()
            elif where == "stop_actor":
                await system.stop_actor(second)

    if library is anyio:
        with anyio.move_on_after(0.5):
            await serve()
    else:
        with pytest.raises(TimeoutError):
            async with asyncio.timeout(0.5):
                await serve()
    assert sorted(saved) == ["first", "second"]


class Dismissing(Actor):
    """Stops its child in a background task, which the actor's own stop cancels."""

    def __init__(self, saved: list[str]) -> None:
        self.saved = saved

    async def start(self) -> None:
        dismissed = await self.context.spawn(Saving, "dismissed", self.saved)
        self.context.task(self.context.stop_child(dismissed), "dismiss")


async def test_a_stop_completes_the_stop_of_a_child_that_it_has_interrupted() -> None:
    """SEMANTICS 7.4"""
    saved: list[str] = []
    async with System() as system:
        await system.spawn(Saving, "older", saved)
        await system.spawn(Dismissing, saved)
        await asyncio.sleep(0.5)
    assert saved == ["dismissed", "older"]
    assert system.clock.monotonic() == 2.0


async def test_a_stop_continues_if_the_caller_that_it_waits_for_is_cancelled() -> None:
    """SEMANTICS 7.4"""
    saved: list[str] = []
    async with System() as system:
        await system.spawn(Saving, "older", saved)
        stopping = asyncio.create_task(system.stop_actor(await system.spawn(Saving, "dismissed", saved)))
        await asyncio.sleep(0.25)
        asyncio.get_running_loop().call_later(0.25, stopping.cancel)
    assert saved == ["dismissed", "older"]
    assert system.clock.monotonic() == 2.0


class Letter(Tell):
    pass


class Mailer(Actor):
    async def receive(self, message: Letter) -> None:
        await asyncio.sleep(0.1)


@pytest.mark.parametrize(("drain_seconds", "dropped"), [(0.0, [29]), (30.0, [])])
async def test_a_stop_reports_its_dropped_messages_in_one_line(drain_seconds, dropped):
    """SEMANTICS 7.1"""
    with capture_logs() as entries:
        async with System(drain_seconds=drain_seconds) as system:
            mailer = await system.spawn(Mailer)
            for _ in range(30):
                await mailer.tell(Letter())
            await asyncio.sleep(0.05)
    assert [entry["count"] for entry in entries] == dropped
    assert all("drain_seconds" in entry["remedy"] for entry in entries)
