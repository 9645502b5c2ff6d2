"""Stored jobs that are delayed, listed, retried and discarded."""

from __future__ import annotations

import asyncio

import pytest

from actors import (
    Actor,
    Ask,
    Down,
    JobRules,
    Jobs,
    JobState,
    Keyed,
    LoopClock,
    Ref,
    Refused,
    System,
    child,
    list_jobs,
    submit,
)
from actors.testing import MemoryStore
from orchestrator.kubelet.node.skewed_clock import SkewedClock


class Send(Ask[float]):
    pass


class Sender(Actor):
    def __init__(self, is_broken: bool) -> None:
        self.is_broken = is_broken

    async def receive(self, message: Send) -> float:
        if self.is_broken:
            raise Refused("again", "the server is down")
        return round(self.context.clock.monotonic(), 2)


async def spawn_queue(system: System, is_broken: bool = False) -> Ref:
    keyed = Keyed(lambda key: Jobs(child(Sender, is_broken), rules=JobRules(attempts=2)), idle_seconds=5.0)
    return (await system.spawn(keyed, name="queues")).of("mail")


async def test_failed_jobs_are_listed_retried_and_discarded() -> None:
    """SEMANTICS 23.11"""
    store = MemoryStore()
    async with System(store=store) as system:
        queue = await spawn_queue(system, is_broken=True)
        for id in "cab":
            await submit(queue, Send(), id=id)
        waiting = await submit(queue, Send(), id="d", delay_seconds=1e6)
        assert (await waiting.retry(), await waiting.discard()) == (False, False)
        await asyncio.sleep(60.0)
    async with System(store=store) as system:
        queue = await spawn_queue(system)
        first, second = await list_jobs(queue, JobState.FAILED, limit=2)
        assert [job.id for job in await list_jobs(queue, JobState.FAILED, after=second.id)] == ["c"]
        assert "the server is down" in (await first.status()).error
        assert (await first.retry(), await second.discard()) == (True, True)
        assert await first.result() == 60.0
    async with System(store=store) as system:
        queue = await spawn_queue(system)
        assert [job.id for job in await list_jobs(queue)] == ["a", "c", "d"]
        await asyncio.sleep(3570.0)  # The retried job is kept for an hour after its second end.
        assert [job.id for job in await list_jobs(queue)] == ["a", "c", "d"]
        await asyncio.sleep(60.0)
        assert [job.id for job in await list_jobs(queue)] == ["c", "d"]


async def test_a_delayed_job_lets_its_key_stop_and_starts_it_on_time() -> None:
    """SEMANTICS 23.10"""
    async with System(store=MemoryStore()) as system:
        job = await submit(await spawn_queue(system), Send(), delay_seconds=333.0)
        await asyncio.sleep(300.0)
        assert list(system.cells) == ["queues"]
        await asyncio.sleep(100.0)
        assert await job.result() == 333.0


@pytest.mark.parametrize("is_awaited", [False, True])
async def test_a_delayed_job_follows_the_wall_clock(is_awaited: bool) -> None:
    """SEMANTICS 23.10"""
    clock = SkewedClock(LoopClock())
    async with System(store=MemoryStore(), clock=clock) as system:
        job = await submit(await spawn_queue(system), Send(), delay_seconds=1000.0)
        clock.skew_seconds = 900.0
        await asyncio.sleep(0.0 if is_awaited else 200.0)
        assert await job.result(200.0) == 100.0


async def test_a_job_whose_cancellation_was_not_stored_still_runs() -> None:
    store = MemoryStore()
    async with System(store=store) as system:
        job = await submit(await system.spawn(Jobs, child(Sender, False), name="queue"), Send(), delay_seconds=50.0)
        store.broken = "the disk is full"
        # The failed write also ends the instance. With shuffled callbacks, that end can precede the refusal.
        is_shuffled = getattr(asyncio.get_running_loop(), "shuffled", False)
        with pytest.raises((Refused, Down) if is_shuffled else Refused, match="the disk is full"):
            await job.cancel()
        store.broken = ""
        assert await job.result() == 50.0
