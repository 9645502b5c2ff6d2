"""Timeouts, limits and stored work across a restart of the system."""

import asyncio
from typing import ClassVar

import pytest

from actors import (
    Actor,
    Ask,
    Durable,
    Job,
    JobRules,
    Jobs,
    JobState,
    Keyed,
    Refused,
    StateMachine,
    StateTimeout,
    System,
    list_jobs,
    submit,
)
from actors.testing import MemoryStore, SharedMemoryStore


class Hold(Ask[str]):
    pass


class Look(Ask[str]):
    pass


class Seat(StateMachine):
    initial = "free"
    transitions: ClassVar = {"free": ("held",), "held": ("free",)}
    state: Durable[str]

    def __init__(self, key, timeouts):
        self.timeouts = timeouts

    async def free(self, message):
        if isinstance(message, Hold):
            self.to("held", timeout=60.0)
        return "free"

    async def held(self, message):
        if isinstance(message, StateTimeout):
            self.timeouts.append(asyncio.get_running_loop().time())
        if not isinstance(message, Look):
            self.to("free")
        return "held"


class Clerk(Actor):
    async def receive(self, message: Ask) -> str:
        return str(asyncio.get_running_loop().time())


@pytest.mark.parametrize(("leaves", "count"), [(False, 1), (True, 0)])
async def test_a_state_timeout_starts_its_key_once_unless_the_state_was_left(leaves, count):
    """SEMANTICS 17.2"""
    store, timeouts, start = MemoryStore(), [], asyncio.get_running_loop().time()
    for run in range(3):
        async with System(store=store) as system:
            seats = await system.spawn(Keyed(lambda key: Seat(key, timeouts)), name="seats")
            for _ in range((1 + leaves) * (run == 0)):
                await seats.of("a").ask(Hold())
            await asyncio.sleep(40.0)
    assert timeouts == pytest.approx([start + 60.0] * count, abs=0.1)


async def test_an_overdue_state_timeout_is_handled_before_the_first_message():
    """SEMANTICS 17.2"""
    store, timeouts = MemoryStore(), []
    for message in (Hold(), Look()):
        async with System(store=store) as system:
            assert await (await system.spawn(Seat, "", timeouts, name="seat")).ask(message) == "free"
            await asyncio.sleep(1.0)
        await asyncio.sleep(100.0)
    assert len(timeouts) == 1


async def test_the_rate_limit_of_jobs_holds_across_a_restart():
    """SEMANTICS 23.3"""
    store, starts = MemoryStore(), []
    for _ in range(2):
        async with System(store=store) as system:
            jobs = await system.spawn(Jobs, Clerk, None, JobRules(per_second=0.1), name="jobs")
            starts.append(float(await (await submit(jobs, Look())).result()))
    assert starts[1] - starts[0] == pytest.approx(10.0, abs=0.1)


async def test_a_result_expires_on_time_after_a_restart():
    """SEMANTICS 23.5"""
    store, rules = MemoryStore(), JobRules(keep_seconds=100.0)
    async with System(store=store) as system:
        jobs = await system.spawn(Jobs, Clerk, None, rules, name="jobs")
        late = await submit(jobs, Look(), delay_seconds=50.0)
        await submit(jobs, Look(), id="early")
        await late.result()
    async with System(store=store) as system:
        jobs = await system.spawn(Jobs, Clerk, None, rules, name="jobs")
        await asyncio.sleep(60.0)
        with pytest.raises(Refused, match="unknown job"):
            await Job(jobs, "early", Look).status()


@pytest.mark.parametrize("report", ["status", "list"])
async def test_a_job_is_reported_as_done_only_when_that_is_stored(report):
    """SEMANTICS 23.11"""
    store = MemoryStore(seconds=1.0)
    async with System(store=store) as system:
        jobs = await system.spawn(Jobs, Clerk, name="jobs")
        job = await submit(jobs, Look(), delay_seconds=5.0)
        while not (await list_jobs(jobs, JobState.DONE) if report == "list" else (await job.status()).state.ended):  # noqa: ASYNC110
            await asyncio.sleep(0.1)
        store.seconds = 0.0
        assert b"done" in (await store.scan("jobs//"))[0][1]


async def test_jobs_that_a_stopped_system_has_left_are_reported(warnings):
    """SEMANTICS 24.4"""
    store = SharedMemoryStore()
    async with System("first", store=store) as system:
        await submit(await system.spawn(Jobs, Clerk, name="jobs"), Look(), delay_seconds=60.0)
    async with System("second", store=store) as system:
        await system.spawn(Jobs, Clerk, name="jobs")
    assert [entry["system"] for entry in warnings] == ["first"]


async def test_due_work_of_a_renamed_keyed_actor_is_reported(warnings):
    store = MemoryStore()
    async with System(store=store) as system:
        await (await system.spawn(Keyed(lambda key: Seat(key, [])), name="old seats")).of("a").ask(Hold())
    async with System(store=store) as system:
        await system.spawn(Keyed(lambda key: Seat(key, [])), name="new seats")
        await asyncio.sleep(200.0)
    assert [entry["actor"] for entry in warnings] == ["old seats/a"]
