"""A worker process that is busy is not dead, and only the time limit of a job that blocks the process ends it."""

import asyncio
import os
import re
import signal
import subprocess
import sys
import time
from pathlib import Path

import pytest

from actors import Actor, Ask, AskTimeout, Down, JobRules, Jobs, Limits, Pool, PoolSize, Refused, System, child, submit
from actors.remoting.limits import limits_silence_of_workers
from tests.actors.remoting.processes import block_until_deleted, is_running
from tests.support.polling import block_until, wait_until

pytestmark = [pytest.mark.real_loop, pytest.mark.slow]


class Work(Ask[int]):
    how: str = "nothing"
    argument: str | float = 0.0


class Busy(Actor):
    """Replies with its process ID."""

    async def receive(self, message: Work) -> int:
        match message:
            case Work("compute", seconds):
                end = time.monotonic() + seconds
                while time.monotonic() < end:
                    sum(range(1000))
            case Work("block", seconds):
                time.sleep(seconds)  # noqa: ASYNC251
            case Work("block until deleted", path):
                block_until_deleted(Path(path))
            case Work("hold the GIL"):
                re.fullmatch(r"(a+)+b", "a" * 100)
            case Work("wait"):
                await asyncio.Event().wait()
            case Work("fork"):
                return fork_sleeper()
        return os.getpid()


def fork_sleeper():
    """The new process inherits all sockets and pipes."""
    if pid := os.fork():
        return pid
    time.sleep(600.0)
    os._exit(0)


def test_only_an_explicit_silence_limit_applies_to_workers():
    assert Limits().silence_seconds == 8.0
    assert not limits_silence_of_workers(Limits(frame_bytes=1 << 20))
    assert limits_silence_of_workers(Limits(silence_seconds=8.0))


async def test_a_blocked_worker_and_a_blocked_parent_end_nothing():
    """SEMANTICS 15.13"""
    async with System("main") as system:
        await asyncio.gather(system.spawn_node("busy"), system.spawn_node("idle"))
        busy, idle = await system.spawn(Busy, node="busy"), await system.spawn(Busy, node="idle")
        pids = [await actor.ask(Work(), None) for actor in (busy, idle)]
        seconds = Limits().silence_seconds + 0.5
        await busy.tell(Work("block", seconds + 0.5))
        await asyncio.sleep(0.1)
        placing = asyncio.create_task(system.spawn(Busy, node="busy"))
        time.sleep(seconds)  # noqa: ASYNC251 - as a breakpoint does
        assert [await actor.ask(Work(), None) for actor in (busy, idle, await placing)] == [*pids, pids[0]]
        assert system.statistics().crashes == 0


@pytest.mark.nightly
async def test_two_workers_that_compute_for_45_seconds_return_their_results():
    async with System("main") as system:
        await asyncio.gather(system.spawn_node("one"), system.spawn_node("two"))
        jobs = await system.spawn(Jobs, child(Busy, node=["one", "two"]), PoolSize(2, 2), JobRules(attempts=1))
        submitted = [await submit(jobs, Work("compute", 45.0)) for _ in range(2)]
        assert len({await job.result(None) for job in submitted}) == 2


@pytest.mark.parametrize("how", ["block", pytest.param("hold the GIL", marks=pytest.mark.nightly)])
async def test_the_time_limit_of_a_job_ends_the_process_that_the_job_blocks(how):
    """SEMANTICS 16.9"""
    async with System("main") as system:
        await system.spawn_node("one")
        neighbour = await system.spawn(Busy, node="one")
        pid = await neighbour.ask(Work(), None)
        jobs = await system.spawn(Jobs, child(Busy, node="one"), PoolSize(1, 1, job_seconds=1.0), JobRules(attempts=1))
        job = await submit(jobs, Work(how, 600.0))
        with pytest.raises(Refused, match=r"PoolSize.job_seconds.*JobRules.attempts"):
            await job.result(None)
        with pytest.raises(Down, match=r"blocks the process for longer than PoolSize\.job_seconds"):
            await system.ref("spawner", "one").ask(Work(), None)
        await wait_until(lambda: not is_running(pid))
        assert await neighbour.ask(Work(), None) != pid


async def test_a_job_waits_for_a_process_that_another_actor_blocks_and_its_cancellation_spares_the_process(tmp_path):
    """SEMANTICS 16.9"""
    async with System("main") as system:
        await system.spawn_node("one")
        neighbour = await system.spawn(Busy, node="one")
        jobs = await system.spawn(Jobs, child(Busy, node="one"), PoolSize(2, 2, job_seconds=2.0), JobRules(attempts=1))
        blocking = asyncio.create_task(neighbour.ask(Work("block until deleted", str(tmp_path / "gate")), None))
        await wait_until((tmp_path / "gate").exists)
        cancelled, waiting = await submit(jobs, Work("block", 600.0)), await submit(jobs, Work())
        await asyncio.sleep(0.1)
        await cancelled.cancel()
        await asyncio.sleep(2.5)  # The parent probes the process meanwhile.
        (tmp_path / "gate").unlink()
        assert await blocking == await waiting.result() == await neighbour.ask(Work(), None)


async def test_the_time_limit_of_a_job_spares_a_process_that_another_actor_blocks(tmp_path):
    """SEMANTICS 16.9, 16.10"""
    async with System("main") as system:
        await system.spawn_node("one")
        neighbour = await system.spawn(Busy, node="one")
        pool = await system.spawn(Pool, child(Busy, node="one"), PoolSize(1, 1, job_seconds=0.2))
        blocking = asyncio.create_task(neighbour.ask(Work("block until deleted", str(tmp_path / "gate")), None))
        await wait_until((tmp_path / "gate").exists)
        with pytest.raises(Refused, match="job_seconds"):
            await pool.ask(Work("block", 600.0), None)
        await asyncio.sleep(2.5)  # The parent probes the process meanwhile.
        (tmp_path / "gate").unlink()
        assert await blocking == await neighbour.ask(Work(), None)


async def test_the_end_of_a_worker_is_noticed_although_its_fork_keeps_the_socket_open():
    """SEMANTICS 15.13"""
    async with System("main") as system:
        await system.spawn_node("one")
        actor = await system.spawn(Busy, node="one")
        pid, fork = await actor.ask(Work(), None), await actor.ask(Work("fork"), None)
        try:
            os.kill(pid, signal.SIGKILL)
            await wait_until(lambda: system.cells["node-one"].crashes)
        finally:
            os.kill(fork, signal.SIGKILL)


ORPHANING_PROGRAM = f"""
import asyncio, os
from actors import System
from {__name__} import Busy, Work, fork_sleeper

async def main():
    async with System() as system:
        await system.spawn_node("one")
        print(await (await system.spawn(Busy, node="one")).ask(Work(), None), fork_sleeper(), flush=True)
        os._exit(0)

asyncio.run(main())
"""


def test_a_worker_ends_with_its_parent_although_a_fork_of_the_parent_lives():
    """SEMANTICS 15.13"""
    with subprocess.Popen([sys.executable, "-c", ORPHANING_PROGRAM], stdout=subprocess.PIPE) as parent:
        worker, fork = map(int, parent.stdout.readline().split())
    try:
        block_until(lambda: not is_running(worker))
    finally:
        os.kill(fork, signal.SIGKILL)


async def test_the_timeout_of_a_result_names_its_setting():
    async with System() as system:
        job = await submit(await system.spawn(Jobs, child(Busy, stop_seconds=0.0)), Work("wait"))
        with pytest.raises(AskTimeout, match=r"the timeout of Job\.result; the job continues"):
            await job.result(0.01)
