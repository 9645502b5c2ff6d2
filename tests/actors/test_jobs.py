"""Jobs that are kept, repeated and ordered."""

from __future__ import annotations

import asyncio
from typing import Any

import pytest

from actors import (
    Actor,
    Ask,
    AskTimeout,
    Backoff,
    Down,
    Job,
    JobRules,
    Jobs,
    JobState,
    PoolSize,
    PoolStatus,
    Ref,
    Refused,
    StartFailed,
    System,
    Tell,
    child,
    submit,
)
from actors.testing import MemoryStore

STEADY = Backoff(1.0, 8.0, jitter=0.0)


class Square(Ask[int]):
    number: int
    seconds: float = 1.0
    crashes: int = 0


class No(Ask[int]):
    pass


class Stranger(Ask[int]):
    pass


class Busy(Ask[int]):
    pass


class Note(Tell):
    number: int


class Worker(Actor):
    def __init__(self, begun: list[int]) -> None:
        self.begun = begun

    async def receive(self, message: Square | No | Note | Busy) -> int | None:
        match message:
            case Square(number, seconds, crashes):
                self.begun.append(number)
                self.context.progress(f"{number} begun")
                await self.context.clock.sleep(seconds)
                if self.begun.count(number) <= crashes:
                    raise RuntimeError("tired")
                return number * number
            case Note(number):
                self.begun.append(number)
            case Busy():
                self.begun.append(0)
                if len(self.begun) < 3:
                    raise Refused("again", "busy")
                return len(self.begun)
            case No():
                raise Refused("no", "as told", {"why": 1})
        return None


async def spawn_jobs(system: System, begun: list[int], workers: int = 1, **rules: Any) -> Ref[Any]:
    size = PoolSize(0, workers, job_seconds=20.0)
    return await system.spawn(Jobs, child(Worker, begun), size, JobRules(backoff=STEADY, **rules), name="jobs")


async def test_a_message_is_a_job_as_with_a_pool() -> None:
    """SEMANTICS 23.1"""
    begun: list[int] = []
    async with System() as system:
        jobs = await spawn_jobs(system, begun, workers=2)
        assert await asyncio.gather(*(jobs.ask(Square(number)) for number in range(4))) == [0, 1, 4, 9]
        assert system.clock.monotonic() == pytest.approx(2.0, abs=0.1)
        await jobs.tell(Note(7))
        with pytest.raises(AskTimeout):
            await asyncio.gather(*(jobs.ask(Square(8), timeout=0.5) for _ in range(3)))
        await asyncio.sleep(2.0)
        assert sorted(begun) == [0, 1, 2, 3, 7, 8, 8], "the third asker had left"
        status = await jobs.ask(PoolStatus())
        assert (status.workers, status.queued) == (2, 0)


async def test_higher_priorities_begin_first() -> None:
    """SEMANTICS 23.1"""
    begun: list[int] = []
    async with System() as system:
        jobs = await spawn_jobs(system, begun)
        submitted = [await submit(jobs, Square(number), priority=number % 3) for number in range(7)]
        assert (await jobs.ask(PoolStatus())).queued == 6
        assert [await job.result() for job in submitted] == [number * number for number in range(7)]
        assert begun == [0, 2, 5, 1, 4, 3, 6]


async def test_a_job_is_repeated_after_crashes_up_to_its_limit() -> None:
    """SEMANTICS 23.2"""
    begun: list[int] = []
    async with System() as system:
        jobs = await spawn_jobs(system, begun, workers=3, attempts=3)
        fine, hopeless, slow = [
            await submit(jobs, Square(number, seconds, crashes))
            for number, seconds, crashes in ((2, 1.0, 2), (3, 1.0, 3), (4, 1000.0, 0))
        ]
        assert await fine.result() == 4
        assert system.clock.monotonic() == pytest.approx(3 * 1.0 + 1.0 + 2.0, abs=0.1)
        assert await jobs.ask(Square(5, 1.0, 1)) == 25, "one that is asked for is repeated, too"
        with pytest.raises(Refused, match=r"crashed: Down: jobs/worker-.* is down: crashed .*tired"):
            await hopeless.result()
        with pytest.raises(Refused, match="crashed: AskTimeout"):
            await slow.result(timeout=100.0)
        assert [begun.count(number) for number in (2, 3, 4, 5)] == [3, 3, 3, 2]
        assert (await hopeless.status()).state is JobState.FAILED


async def test_a_refused_job_is_not_repeated() -> None:
    """SEMANTICS 23.2"""
    async with System() as system:
        jobs = await spawn_jobs(system, [])
        for ask in (jobs.ask(No()), (await submit(jobs, No())).result()):
            with pytest.raises(Refused, match="as told") as refused:
                await ask
            assert refused.value.detail == {"why": 1}
        with pytest.raises(Refused, match="unhandled"):
            await (await submit(jobs, Stranger())).result()


async def test_a_worker_can_ask_for_another_attempt() -> None:
    """SEMANTICS 23.2"""
    async with System() as system:
        jobs = await spawn_jobs(system, [])
        job = await submit(jobs, Busy())
        await asyncio.sleep(0.5)
        assert (await job.status()).error == "crashed: busy"
        assert await job.result() == 3
        assert system.clock.monotonic() == pytest.approx(3.0, abs=0.1)
        assert system.statistics().crashes == 0


async def test_jobs_keep_to_their_rate() -> None:
    """SEMANTICS 23.3"""
    async with System() as system:
        jobs = await spawn_jobs(system, [], workers=8, per_second=2.0)
        submitted = [await submit(jobs, Square(number, 0.1)) for number in range(9)]
        await asyncio.gather(*(job.result() for job in submitted))
        assert system.clock.monotonic() == pytest.approx(4.1, abs=0.05)
        await asyncio.sleep(60.0)
        started_at = system.clock.monotonic()
        await asyncio.gather(*(jobs.ask(Square(number, 0.1)) for number in range(3)))
        assert system.clock.monotonic() - started_at == pytest.approx(1.1, abs=0.05), "a pause saves up nothing"


async def test_an_id_stands_for_one_job() -> None:
    """SEMANTICS 23.4"""
    begun: list[int] = []
    async with System(store=MemoryStore(0.5)) as system:
        jobs = await spawn_jobs(system, begun)
        now = system.clock.monotonic()
        first, second = await asyncio.gather(*(submit(jobs, Square(number), id="one") for number in (3, 4)))
        assert system.clock.monotonic() == pytest.approx(now + 0.5, abs=0.01), "it waited for the disk"
        [number] = begun  # that of whichever came first
        assert await first.result() == await second.result() == number * number
        assert begun == [number]
        with pytest.raises(Refused, match="unknown job: jobs has no job 'two'"):
            await Job(jobs, "two", Square).status()


async def test_a_result_is_kept_for_a_while() -> None:
    """SEMANTICS 23.5"""
    store = MemoryStore(0.1)
    async with System(store=store) as system:
        jobs = await spawn_jobs(system, [], keep_seconds=100.0)
        job = await submit(jobs, Square(3), id="one")
        late = await submit(jobs, Square(4), delay_seconds=50.0)
        assert await asyncio.gather(*(job.result() for _ in range(300))) == [9] * 300
        assert (await late.status()).state is JobState.WAITING
    async with System(store=store) as system:
        jobs = await spawn_jobs(system, [], keep_seconds=100.0)
        again = Job(jobs, "one", Square)
        assert await again.result() == 9
        await asyncio.sleep(100.0)
        with pytest.raises(Refused, match="unknown job"):
            await again.result()
        assert await Job(jobs, late.id, Square).result() == 16
        await asyncio.sleep(101.0)
        assert await store.scan("jobs") == []


async def test_a_cancelled_job_is_not_worked_on() -> None:
    """SEMANTICS 23.6"""
    begun: list[int] = []
    async with System(store=MemoryStore(0.1)) as system:
        jobs = await spawn_jobs(system, begun)
        running, waiting = [await submit(jobs, Square(number, 5.0)) for number in (1, 2)]
        result = asyncio.create_task(running.result())
        await asyncio.sleep(1.0)
        assert await waiting.cancel()
        assert await running.cancel()
        assert not await running.cancel()
        with pytest.raises(Refused, match="cancelled"):
            await result
        assert await jobs.ask(Square(3)) == 9
        assert system.clock.monotonic() < 4.0
        assert begun == [1, 3]
        assert (await running.status()).state is JobState.CANCELLED


async def test_a_new_job_with_an_old_id_waits_for_its_own_time() -> None:
    """SEMANTICS 23.4, 23.6"""
    begun: list[int] = []
    async with System() as system:
        jobs = await spawn_jobs(system, begun, keep_seconds=0.001)
        old = await submit(jobs, Square(1), id="one", delay_seconds=10.0)
        assert await old.cancel()
        await asyncio.sleep(1.0)
        new = await submit(jobs, Square(2), id="one", delay_seconds=20.0)
        assert await new.result() == 4
        assert system.clock.monotonic() == pytest.approx(22.0, abs=0.1)
        assert begun == [2]


async def test_a_stop_costs_no_attempt() -> None:
    """SEMANTICS 23.7"""
    begun: list[int] = []
    store = MemoryStore(0.1)
    for run in range(4):
        async with System(store=store) as system:
            jobs = await spawn_jobs(system, begun, attempts=1)
            job = await submit(jobs, Square(5, 100.0 if run < 3 else 1.0), id="one")
            await asyncio.sleep(0.5)
            assert (await job.status()).attempts == 1
            with pytest.raises((Down, AskTimeout)):
                await job.result(timeout=1.0)
    assert begun == [5] * 4


async def test_a_stop_lets_workers_finish() -> None:
    """SEMANTICS 23.7"""
    begun: list[int] = []
    store = MemoryStore(0.1)
    for _ in range(2):
        async with System(store=store) as system:
            job = await submit(await spawn_jobs(system, begun, workers=2), Square(5, 3.0), id="one")
            await asyncio.sleep(0.5)
    assert begun == [5]
    assert system.clock.monotonic() < 5.0, "there was nothing left to do"
    assert job.id == "one"


async def test_a_job_that_kills_the_process_is_given_up() -> None:
    """SEMANTICS 23.7"""
    store = MemoryStore()
    begun: list[int] = []
    for attempt in range(1, 4):
        async with System(store=store) as system:
            jobs = await spawn_jobs(system, begun, attempts=2)
            job = await submit(jobs, Square(5, 10.0), id="one")
            if attempt < 3:
                await asyncio.sleep(0.5)
                assert (await job.status()).attempts == attempt
                store.broken = "killed"
            else:
                with pytest.raises(Refused, match="the process ended during the last attempt"):
                    await job.result()
        store.broken = ""
    assert begun == [5, 5]


async def test_jobs_survive_their_actor() -> None:
    """SEMANTICS 23.7"""
    begun: list[int] = []
    async with System(store=MemoryStore(0.1)) as system:
        jobs = await spawn_jobs(system, begun)
        job = await submit(jobs, Square(5, 8.0))
        waiting = asyncio.create_task(job.result())
        await asyncio.sleep(1.0)
        system.kill("jobs")
        with pytest.raises(Down):
            await waiting
        assert await job.result() == 25
        assert begun == [5, 5]


async def test_a_job_tells_its_progress() -> None:
    """SEMANTICS 23.8"""
    async with System() as system:
        jobs = await spawn_jobs(system, [])
        job = await submit(jobs, Square(5, 1.0, 1))
        await asyncio.sleep(0.5)
        status = await job.status()
        assert (status.state, status.attempts, status.progress, status.error) == (JobState.RUNNING, 1, "5 begun", "")
        await asyncio.sleep(1.0)
        status = await job.status()
        assert (status.state, status.attempts) == (JobState.WAITING, 1)
        assert "tired" in status.error


async def test_too_many_jobs_are_refused() -> None:
    """SEMANTICS 23.9"""
    async with System() as system:
        jobs = await spawn_jobs(system, [], capacity=2)
        for number in range(2):
            await submit(jobs, Square(number))
        with pytest.raises(Refused, match="full: jobs has 2 jobs"):
            await submit(jobs, Square(3))
        with pytest.raises(Refused, match="full"):
            await jobs.ask(Square(3))


async def test_stored_jobs_need_a_name() -> None:
    async with System(store=MemoryStore()) as system:
        with pytest.raises(StartFailed, match="give it one"):
            await system.spawn(Jobs, child(Worker, []))
    with pytest.raises(ValueError, match="expected positive limits"):
        JobRules(attempts=0)


async def test_a_stop_while_the_worker_of_a_job_starts_is_prompt_and_costs_no_attempt() -> None:
    """SEMANTICS 23.7"""

    class Nothing(Ask[None]):
        pass

    class Slow(Actor):
        async def start(self) -> None:
            await asyncio.sleep(2.0)

        async def receive(self, message: Nothing) -> None:
            pass

    store, rules = MemoryStore(), JobRules(attempts=1)
    async with System(store=store) as system:
        await submit(await system.spawn(Jobs, Slow, PoolSize(0, 1), rules, name="jobs"), Nothing(), id="one")
        await asyncio.sleep(1.0)
    assert system.clock.monotonic() < 2.0
    async with System(store=store) as system:
        await Job(await system.spawn(Jobs, Slow, PoolSize(0, 1), rules, name="jobs"), "one", Nothing).result()
