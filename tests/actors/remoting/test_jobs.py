"""Jobs that share a process: each has its own time, and ends with its programs."""

import asyncio
import ctypes
import os
import signal
import subprocess
import sys
import time
from contextlib import asynccontextmanager
from pathlib import Path

import pytest

from actors import Actor, Ask, JobRules, Jobs, JobState, Pool, PoolSize, Refused, System, child, submit
from actors.supervision import Backoff
from tests.actors.remoting.processes import block_until_deleted, is_running
from tests.support.polling import block_until, wait_until

pytestmark = [pytest.mark.real_loop, pytest.mark.slow]

SCRIPT = 'sleep 600 & touch "$0/$!"; wait'


class Work(Ask[object]):
    method: str
    argument: str | float = 0.0


class Worker(Actor):
    async def receive(self, message: Work) -> object:
        return await getattr(self, message.method)(message.argument)

    async def block(self, seconds):
        time.sleep(seconds)  # noqa: ASYNC251

    async def block_between_awaits(self, seconds):
        await asyncio.sleep(0.05)
        await self.block(seconds)
        await asyncio.sleep(0.01)

    async def block_later(self, seconds):
        return self.context.later(self.block_between_awaits(seconds))

    async def block_in_task(self, seconds):
        await asyncio.gather(self.block(seconds))

    async def hold_gil(self, seconds):
        await asyncio.sleep(0.05)
        ctypes.PyDLL(None).usleep(int(seconds * 1e6))

    async def wait(self, gate):
        self.context.progress("begun")
        await wait_until(Path(gate).exists)

    async def report(self, gate):
        for number in range(5001):
            self.context.progress(number)
        block_until_deleted(Path(gate))
        self.context.progress("done")

    async def crash(self, _):
        os._exit(1)

    async def read_deadline(self, _):
        return self.context.deadline - self.context.clock.monotonic()

    async def run_program(self, folder):
        if any(map(is_running, list_programs(folder))):
            raise Refused("overlap", "the program of an earlier attempt still runs")
        subprocess.run(["sh", "-c", SCRIPT, folder], start_new_session=True)  # noqa: ASYNC221

    async def await_program(self, folder):
        await (await asyncio.create_subprocess_exec("sh", "-c", SCRIPT, folder, stdout=subprocess.PIPE)).communicate()

    async def cancel_start_of_program(self, folder):
        task = asyncio.create_task(self.await_program(folder))
        for _ in range(2):  # The program then runs, and the event loop has yet to connect its pipe.
            await asyncio.sleep(0)
        block_until(lambda: list_programs(folder))
        task.cancel()
        await asyncio.wait([task])

    async def run_program_in_thread(self, folder):
        await self.context.blocking(subprocess.run, ["sh", "-c", SCRIPT, folder])

    async def await_orphan(self, folder):
        script = 'sleep 600 & touch "$0/$!"'
        shell = await asyncio.create_subprocess_exec("sh", "-c", script, folder, stdout=subprocess.PIPE)
        await wait_until(lambda: shell.returncode is not None)
        await (await asyncio.create_subprocess_exec("true")).wait()  # A later program must not displace the shell.
        self.context.progress("orphaned")
        await shell.communicate()

    async def use_blocking(self, gate):
        await self.context.blocking(block_until_deleted, Path(gate))

    async def use_to_thread(self, gate):
        await asyncio.to_thread(block_until_deleted, Path(gate))


def list_programs(folder):
    return [int(name) for name in os.listdir(folder)]


@asynccontextmanager
async def run_queue(workers=1, job_seconds=600.0, nodes=("one",), attempts=1, loop=None):
    async with System("main") as system:
        await asyncio.gather(*(system.spawn_node(node, loop=loop) for node in nodes))
        size, rules = PoolSize(workers, workers, job_seconds=job_seconds), JobRules(attempts, Backoff(0.01, 0.01))
        yield await system.spawn(Jobs, child(Worker, node=list(nodes) or None), size, rules)


async def wait_for_progress(job, value):
    async with asyncio.timeout(60.0):
        while (await job.status()).progress != value:  # noqa: ASYNC110
            await asyncio.sleep(0.01)


@pytest.mark.parametrize(
    ("nodes", "methods"),
    [
        ([], ["block", "block_between_awaits", "block_later"]),
        (["one"], ["block", "block_between_awaits", "block_later"]),
        (["one"], ["block_in_task"]),
        (["one"], ["hold_gil"]),
    ],
)
async def test_a_job_is_not_charged_for_its_neighbours(nodes, methods):
    """SEMANTICS 16.10"""
    async with run_queue(9, 1.5, nodes) as queue:
        jobs = [await submit(queue, Work(method, 0.3)) for method in (methods * 9)[:9]]
        assert [await job.result() for job in jobs] == [None] * 9
        assert 0.0 < await queue.ask(Work("read_deadline")) <= 1.5


@pytest.mark.parametrize("nodes", [[], ["one"]])
async def test_a_hung_job_reaches_its_limit_while_short_jobs_keep_its_process_busy(nodes, tmp_path):
    """SEMANTICS 16.10"""
    async with run_queue(3, 0.5, nodes) as queue:
        hung = await submit(queue, Work("wait", str(tmp_path / "never")))
        jobs = await asyncio.gather(*(submit(queue, Work("block", 0.1)) for _ in range(60)))
        with pytest.raises(Refused, match="job_seconds"):
            await hung.result()
        assert (await jobs[-1].status()).state is JobState.WAITING


@pytest.mark.nightly
async def test_twenty_jobs_of_25_seconds_succeed_at_their_first_attempt_with_default_settings():
    async with System("main") as system:
        await asyncio.gather(system.spawn_node("one"), system.spawn_node("two"))
        queue = await system.spawn(Jobs, child(Worker, node=["one", "two"]))
        for job in [await submit(queue, Work("block", 25.0)) for _ in range(20)]:
            await job.result(None)
            assert (await job.status()).attempts == 1


async def test_jobs_that_await_run_concurrently_and_reach_their_limit(tmp_path):
    async with run_queue(4, 2.0) as queue:
        jobs = [await submit(queue, Work("wait", str(tmp_path / name))) for name in ("never", "gate", "gate", "gate")]
        for job in jobs:
            await wait_for_progress(job, "begun")
        (tmp_path / "gate").touch()
        assert [await job.result() for job in jobs[1:]] == [None] * 3
        with pytest.raises(Refused, match="job_seconds"):
            await jobs[0].result()
        assert "thread" not in (await jobs[0].status()).error


async def test_progress_and_the_results_of_neighbours_arrive_while_a_job_blocks(tmp_path):
    """SEMANTICS 23.8"""
    async with run_queue(2) as queue:
        quick, job = await asyncio.gather(
            submit(queue, Work("block")), submit(queue, Work("report", str(tmp_path / "gate")))
        )
        await wait_for_progress(job, 5000)
        await quick.result()
        await wait_until((tmp_path / "gate").exists)
        (tmp_path / "gate").unlink()
        await job.result()
        assert (await job.status()).progress == "done"


@pytest.mark.parametrize("culprit", [Work("block", 600.0), Work("crash")], ids=["limit", "crash"])
async def test_a_job_loses_no_attempt_when_a_neighbour_ends_the_process(culprit, tmp_path):
    """SEMANTICS 16.11"""
    async with run_queue(3, 2.0) as queue:
        begun = await submit(queue, Work("wait", str(tmp_path / "gate")))
        await wait_for_progress(begun, "begun")
        failing, waiting = await submit(queue, culprit), await submit(queue, Work("block"))
        with pytest.raises(Refused, match="crashed"):
            await failing.result()
        (tmp_path / "gate").touch()
        assert [await job.result() for job in (begun, waiting)] == [None, None]


async def test_a_pool_moves_a_job_that_had_not_begun_when_a_neighbour_ended_the_process():
    """SEMANTICS 16.11"""
    async with System("main") as system:
        await system.spawn_node("one")
        pool = await system.spawn(Pool, child(Worker, node="one"), PoolSize(2, 2))
        asks = (pool.ask(Work(method), 60.0) for method in ("crash", "block"))
        failure, result = await asyncio.gather(*asks, return_exceptions=True)
        assert (failure.code, result) == ("crashed", None)


@pytest.mark.parametrize(
    ("method", "loop"),
    [("run_program", None), ("await_program", None), ("await_program", "uvloop"), ("run_program_in_thread", None)],
)
async def test_cancelling_a_job_ends_its_programs(method, loop, tmp_path):
    """SEMANTICS 16.9, 16.12"""
    async with run_queue(loop=loop) as queue:
        job = await submit(queue, Work(method, str(tmp_path)))
        await wait_until(lambda: list_programs(tmp_path))
        assert await job.cancel()
        await wait_until(lambda: not any(map(is_running, list_programs(tmp_path))))
        assert await queue.ask(Work("block"), 60.0) is None


@pytest.mark.skipif(sys.platform != "linux", reason="needs /proc")
@pytest.mark.parametrize("loop", ["asyncio", "uvloop"])
async def test_a_cancellation_during_the_start_of_a_program_ends_its_descendants(loop, tmp_path):
    """SEMANTICS 16.12"""
    async with run_queue(loop=loop) as queue:
        await queue.ask(Work("cancel_start_of_program", str(tmp_path)), 60.0)
        [descendant] = list_programs(tmp_path)
        await wait_until(lambda: not is_running(descendant))


@pytest.mark.skipif(sys.platform != "linux", reason="needs /proc")
async def test_cancelling_a_job_ends_its_orphaned_program_and_spares_that_of_a_neighbour(tmp_path_factory):
    """SEMANTICS 16.12"""
    folders = [tmp_path_factory.mktemp("programs") for _ in range(2)]
    async with run_queue(2, loop="asyncio") as queue:
        jobs = [await submit(queue, Work("await_orphan", str(folder))) for folder in folders]
        for job in jobs:
            await wait_for_progress(job, "orphaned")
        for job, [orphan] in zip(jobs, map(list_programs, folders), strict=True):
            assert is_running(orphan)
            assert await job.cancel()
            await wait_until(lambda orphan=orphan: not is_running(orphan))


async def test_the_program_of_an_attempt_ends_before_the_next_attempt(tmp_path):
    """SEMANTICS 16.12"""
    async with run_queue(2, 1.0, ["one", "two"], attempts=2) as queue:
        with pytest.raises(Refused, match="job_seconds"):
            await (await submit(queue, Work("run_program", str(tmp_path)))).result()
    await wait_until(lambda: list(map(is_running, list_programs(tmp_path))) == [False, False])


async def run_program_as_job(folder):
    async with run_queue() as queue:
        await queue.ask(Work("run_program", folder), None)


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGKILL])
def test_the_programs_of_a_job_end_with_the_application(number, tmp_path):
    """SEMANTICS 16.12"""
    program = (
        f"import asyncio, signal, {__name__} as module; signal.signal(signal.SIGINT, signal.default_int_handler); "
        f"asyncio.run(module.run_program_as_job({str(tmp_path)!r}))"
    )
    with subprocess.Popen([sys.executable, "-c", program]) as application:
        try:
            block_until(lambda: list_programs(tmp_path))
        finally:
            application.send_signal(number)
    block_until(lambda: not any(map(is_running, list_programs(tmp_path))))


@pytest.mark.parametrize("nodes", [[], ["one"]])
async def test_the_status_says_that_the_thread_of_a_job_cannot_be_stopped(nodes, tmp_path):
    """SEMANTICS 23.6"""
    async with run_queue(nodes=nodes) as queue:
        for method in ("use_blocking", "use_to_thread"):
            job = await submit(queue, Work(method, str(tmp_path / method)))
            await wait_until((tmp_path / method).exists)
            await job.cancel()
            status = await job.status()
            (tmp_path / method).unlink()
            assert status.state is JobState.CANCELLED
            assert "thread cannot be stopped" in status.error
