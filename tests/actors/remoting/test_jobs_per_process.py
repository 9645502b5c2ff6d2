"""A pool replaces its worker processes after a number of jobs."""

import asyncio
import os
import re
import subprocess
import sys
from collections import Counter
from pathlib import Path

import pytest

from actors import Actor, Ask, JobRules, Jobs, Pool, PoolSize, Refused, StartFailed, System, child, submit
from tests.actors.remoting.processes import is_running
from tests.support.polling import wait_until

pytestmark = [pytest.mark.real_loop, pytest.mark.slow, pytest.mark.usefixtures("unconfigured")]

WAIT_SECONDS = 120.0


class Work(Ask[int]):
    refuses: bool = False


class Worker(Actor):
    async def receive(self, message: Work) -> int:
        await asyncio.sleep(0.01)
        if message.refuses:
            raise Refused("no", detail=os.getpid())
        return os.getpid()


@pytest.mark.parametrize("nodes", [["one"], ["one", "two"]], ids=len)
async def test_a_replacement_costs_no_attempt_no_restart_and_no_queued_job(nodes, caplog):
    """SEMANTICS 16.16"""
    async with System() as system:
        for node in nodes:
            await system.spawn_node(node)
        size = PoolSize(0, 4, jobs_per_process=3)
        queue = await system.spawn(Jobs, child(Worker, node=nodes), size, JobRules(attempts=1))
        jobs = [await submit(queue, Work()) for _ in range(11)]
        counts = Counter([await job.result(WAIT_SECONDS) for job in jobs])
        assert max(counts.values()) == 3
        assert len(counts) <= 3 + len(nodes)
        assert {(await job.status()).attempts for job in jobs} == {1}
        await wait_until(lambda: not any(is_running(pid) for pid, count in counts.items() if count == 3))
        assert (system.statistics().restarts, system.statistics().crashes) == (0, 0)
    assert [record.getMessage() for record in caplog.records] == []


async def test_a_pool_counts_refused_jobs_and_keeps_the_asks_that_arrive_during_a_replacement(caplog):
    """SEMANTICS 16.16"""

    async def ask_after(seconds):
        await asyncio.sleep(seconds)
        with pytest.raises(Refused, match="no") as refusal:
            await pool.ask(Work(refuses=True), WAIT_SECONDS)
        return refusal.value.detail

    async with System() as system:
        await system.spawn_node("one")
        pool = await system.spawn(Pool, child(Worker, node="one"), PoolSize(1, 32, jobs_per_process=8))
        processes = await asyncio.gather(*(ask_after(0.02 * number) for number in range(24)))
        assert list(Counter(processes).values()) == [8, 8, 8]
    assert [record.getMessage() for record in caplog.records] == []


async def test_a_process_with_other_actors_is_replaced_only_after_they_have_ended(caplog):
    """SEMANTICS 16.16"""
    async with System() as system:
        await system.spawn_node("one")
        neighbour = await system.spawn(Worker, node="one")
        pool = await system.spawn(Pool, child(Worker, node="one"), PoolSize(jobs_per_process=1))
        (process,) = {await ref.ask(Work(), WAIT_SECONDS) for ref in (pool, pool, pool, neighbour)}
        await wait_until(lambda: "because it runs other actors" in caplog.text)
        await system.stop_actor(neighbour)
        await wait_until(lambda: not is_running(process), timeout_seconds=WAIT_SECONDS)
        assert await pool.ask(Work(), WAIT_SECONDS) != process


async def test_a_limit_without_worker_processes_is_refused():
    async with System() as system:
        with pytest.raises(StartFailed, match="jobs_per_process needs workers in worker processes"):
            await system.spawn(Pool, Worker, PoolSize(jobs_per_process=5))


@pytest.mark.parametrize("limit", [0, -1, 2.5, "10", True])
def test_the_limit_is_a_positive_integer(limit):
    with pytest.raises(ValueError, match="jobs_per_process"):
        PoolSize(jobs_per_process=limit)


def test_the_program_of_the_guide_prints_what_the_guide_says(tmp_path):
    guide = (Path(__file__).parents[3] / "docs/guides/jobs.md").read_text()
    program, command, output = re.search(
        r"`leaky.py`:\n\n```python\n(.*?)```\n\n`python -c '(.*?)'` prints `(.*?)`", guide, re.DOTALL
    ).groups()
    (tmp_path / "leaky.py").write_text(program)
    assert subprocess.check_output([sys.executable, "-c", command], cwd=tmp_path, text=True) == f"{output}\n"
