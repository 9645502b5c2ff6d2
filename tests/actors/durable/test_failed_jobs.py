"""A stored job that has failed stays long enough for somebody to look at it."""

import asyncio
from contextlib import suppress

import pytest
from structlog.testing import capture_logs

from actors import Actor, Ask, JobRules, Jobs, Keyed, Refused, System, child, list_jobs, submit
from actors.testing import MemoryStore

DAY = 86_400.0


class Send(Ask[str]):
    fails: bool = True


class Mailer(Actor):
    async def receive(self, message: Send) -> str:
        if message.fails:
            raise Refused("bounced")
        return "sent"


async def run_job(jobs, id, *, fails=True):
    job = await submit(jobs, Send(fails), id=id)
    with suppress(Refused):
        await job.result()
    return job


async def list_ids(jobs):
    return [job.id for job in await list_jobs(jobs)]


@pytest.mark.parametrize("restarts", [False, True])
async def test_a_failure_stays_for_thirty_days_and_a_result_for_an_hour(restarts):
    """SEMANTICS 23.5"""
    async with System(store=MemoryStore()) as system:
        jobs = await system.spawn(Jobs, Mailer, name="mail")
        await run_job(jobs, "failed")
        await run_job(jobs, "sent", fails=False)
        if restarts:
            system.kill("mail")
        for seconds, ids in ((3500.0, ["failed", "sent"]), (200.0, ["failed"]), (29 * DAY, ["failed"]), (DAY, [])):
            await asyncio.sleep(seconds)
            assert await list_ids(jobs) == ids


async def test_without_a_store_a_failure_stays_for_an_hour():
    async with System() as system:
        jobs = await system.spawn(Jobs, Mailer, name="mail")
        await run_job(jobs, "failed")
        for seconds, ids in ((3500.0, ["failed"]), (200.0, [])):
            await asyncio.sleep(seconds)
            assert await list_ids(jobs) == ids


async def test_the_id_of_a_failure_is_free_after_keep_seconds():
    """SEMANTICS 23.4"""
    async with System(store=MemoryStore()) as system:
        jobs = await system.spawn(Jobs, Mailer, name="mail")
        await run_job(jobs, "invoice")
        with pytest.raises(Refused, match="bounced"):
            await (await submit(jobs, Send(False), id="invoice")).result()
        await asyncio.sleep(3601.0)
        assert await (await submit(jobs, Send(False), id="invoice")).result() == "sent"


async def test_failures_have_a_capacity_of_their_own():
    """SEMANTICS 23.9"""
    async with System(store=MemoryStore()) as system:
        jobs = await system.spawn(Jobs, Mailer, None, JobRules(capacity=1, failed_capacity=2), name="mail")
        with capture_logs() as entries:
            *_, last = [await run_job(jobs, id) for id in "abc"]
        assert [entry["job"] for entry in entries if "failed_capacity" in entry.get("setting", "")] == ["a"]
        await run_job(jobs, "sent", fails=False)
        with pytest.raises(Refused, match="full"):
            await last.retry()
        assert await list_ids(jobs) == ["b", "c", "sent"]


async def test_a_failure_does_not_keep_a_keyed_queue_active():
    async with System(store=MemoryStore()) as system:
        queue = (await system.spawn(Keyed(child(Jobs, Mailer)), name="mail")).of("ann")
        await run_job(queue, "failed")
        await asyncio.sleep(2 * 3600.0)
        assert system.cell_of(queue) is None
        assert await list_ids(queue) == ["failed"]
