"""Which programs end with an interrupted job, and what happens to the process if later jobs need such a program."""

import asyncio
import functools
import os
import socket
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import asynccontextmanager, nullcontext, suppress
from multiprocessing.pool import ThreadPool
from pathlib import Path
from queue import SimpleQueue

import anyio
import pytest

from actors import (
    Actor,
    Ask,
    JobRules,
    Jobs,
    Pool,
    PoolSize,
    Refused,
    System,
    child,
    shared_programs,
    submit,
    temporary,
)
from tests.actors.remoting.processes import is_running
from tests.support.polling import wait_until

pytestmark = [
    pytest.mark.real_loop,
    pytest.mark.slow,
    pytest.mark.usefixtures("unconfigured"),
    pytest.mark.skipif(sys.platform != "linux", reason="needs /proc"),
]

LOOPS = ["asyncio", "uvloop"]
PIPES = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
TRAP = """trap 'touch "$0.done"; exit' TERM; sleep 600 & touch "$0/$!"; wait"""

converters = []


def build_command(folder, script='sleep 600 & touch "$0/$!"; wait'):
    return ["sh", "-c", script, folder]


def run_two_programs(folder):
    """The second program takes long to start, as on a busy machine."""
    subprocess.run(build_command(folder))
    subprocess.run(build_command(folder), preexec_fn=functools.partial(time.sleep, 0.3))


@functools.cache
def start_runner():
    """Returns the queue of a thread that runs the programs of all jobs."""
    commands = SimpleQueue()
    threading.Thread(target=lambda: list(map(subprocess.run, iter(commands.get, None))), daemon=True).start()
    return commands


async def hang(folder=None):
    if folder is not None:
        Path(folder, str(os.getpid())).touch()  # noqa: ASYNC240
    await asyncio.Event().wait()


class Work(Ask[int]):
    method: str = "do_nothing"
    folder: str = ""


class Worker(Actor):
    """Replies with its process ID."""

    async def start(self):
        self.executor, self.last_command = ThreadPoolExecutor(1), None
        self.executor.submit(int)  # The thread is older than the job.

    async def receive(self, message: Work) -> int:
        return await getattr(self, message.method)(message.folder) or os.getpid()

    async def stop(self, exit):
        if self.last_command:
            await anyio.run_process(self.last_command)

    async def do_nothing(self, _):
        pass

    async def wait_for_gate(self, folder):
        await wait_until(Path(folder, "gate").exists)

    # Ways to start a program

    async def read_lines(self, folder):
        self.program = await asyncio.create_subprocess_exec(*build_command(folder), **PIPES)
        await self.program.stdout.readline()

    async def leave_output_unread(self, folder):
        program = await asyncio.create_subprocess_shell(f"touch {folder}/$$; exec yes", **PIPES)
        await program.wait()

    async def await_orphan(self, folder):
        script = """sh -c 'sleep 0.2; touch "$0/$$"; exec sleep 600' "$0" &"""
        await (await asyncio.create_subprocess_exec(*build_command(folder, script), **PIPES)).communicate()

    async def use_anyio(self, folder):
        await anyio.run_process(build_command(folder))

    async def use_own_loop(self, folder):
        import uvloop

        await asyncio.to_thread(uvloop.run, self.read_lines(folder))

    async def reply_with_future(self, folder):
        return self.context.later(asyncio.create_task(self.read_lines(folder)))

    async def use_default_executor(self, folder):
        await asyncio.get_running_loop().run_in_executor(None, run_two_programs, folder)

    async def use_own_executor(self, folder):
        await asyncio.wrap_future(self.executor.submit(run_two_programs, folder))

    async def use_to_thread(self, folder):
        await asyncio.to_thread(run_two_programs, folder)

    async def use_blocking(self, folder):
        await self.context.blocking(run_two_programs, folder)

    async def use_thread_pool(self, folder):
        with shared_programs():
            pool = ThreadPool(1)
        pool.apply_async(run_two_programs, [folder])
        await hang()

    async def use_own_thread(self, folder):
        threading.Thread(target=run_two_programs, args=[folder]).start()
        await hang()

    # Ways to clean up

    async def signal_program(self, folder):
        program = await asyncio.create_subprocess_exec(*build_command(folder, TRAP))
        try:
            await hang()
        finally:
            await asyncio.sleep(1.0)
            program.terminate()

    async def run_program_in_finally(self, folder):
        try:
            await self.read_lines(folder)
        finally:
            await anyio.run_process(build_command(folder, 'sleep 1; touch "$0.done"'))

    async def run_program_in_stop(self, folder):
        self.last_command = build_command(folder, 'sleep 1; touch "$0.done"')
        await self.read_lines(folder)

    async def block_in_clean_up(self, folder):
        with subprocess.Popen(build_command(folder)):  # noqa: ASYNC220
            await hang()

    async def ignore_cancellation(self, folder):
        program = await asyncio.create_subprocess_exec(*build_command(folder))
        while program.returncode is None:
            with suppress(asyncio.CancelledError):
                await program.wait()

    # Programs and threads that jobs share

    async def convert(self, folder, scope=nullcontext):
        if not converters:
            with scope():
                converters.append(subprocess.Popen(["cat"], bufsize=0, **PIPES))  # noqa: ASYNC220
        converters[0].stdin.write(b"page\n")
        assert converters[0].stdout.readline() == b"page\n"
        if folder:
            await hang(folder)

    async def convert_shared(self, folder):
        await self.convert(folder, shared_programs)

    async def convert_on_loop(self, folder):
        if not converters:
            converters.append(await asyncio.create_subprocess_exec("cat", **PIPES))
        assert converters[0].returncode is None
        if folder:
            await hang(folder)

    async def start_runner(self, folder):
        start_runner()
        await hang(folder)

    async def use_runner(self, folder):
        start_runner().put(build_command(folder, 'sleep 1; touch "$0/gate"'))
        await self.wait_for_gate(folder)


@asynccontextmanager
async def run_queue(workers=1, loop=None, **options):
    """A crash of the process or a failed attempt is final."""
    async with System("main") as system:
        await system.spawn_node("one", loop=loop, restart=temporary)
        spec = child(Worker, node="one", **options)
        yield system, await system.spawn(Jobs, spec, PoolSize(workers, workers), JobRules(attempts=1))


async def begin_job(queue, method, parent_folder):
    (folder := parent_folder / method).mkdir(parents=True)
    job = await submit(queue, Work(method, str(folder)))
    await wait_until(lambda: os.listdir(folder))
    return job


async def cancel_jobs(queue, methods, folder, programs=1):
    """Returns when the given number of programs of each job have started and ended."""
    for job in [await begin_job(queue, method, folder) for method in methods]:
        await job.cancel()
    for method in methods:
        await wait_until(lambda method=method: list(map(is_running, os.listdir(folder / method))) == [False] * programs)


@pytest.mark.parametrize("loop", LOOPS)
async def test_the_programs_of_an_event_loop_end_with_their_job_and_the_process_stays(loop, tmp_path, caplog):
    """SEMANTICS 16.12"""
    methods = ["read_lines", "leave_output_unread", "await_orphan", "use_anyio", "use_own_loop", "reply_with_future"]
    async with run_queue(len(methods), loop) as (_, queue):
        pid = await queue.ask(Work(), 60.0)
        await cancel_jobs(queue, methods, tmp_path)
        assert await queue.ask(Work(), 60.0) == pid
    assert "shared_programs" not in caplog.text


@pytest.mark.parametrize("loop", LOOPS)
async def test_the_programs_of_threads_end_even_if_they_start_after_the_cancellation(loop, tmp_path, caplog):
    """SEMANTICS 16.12"""
    threads = ["default_executor", "own_executor", "to_thread", "blocking", "thread_pool", "own_thread"]
    async with run_queue(len(threads) + 1, loop, stop_seconds=1.0) as (_, queue):
        pid = await queue.ask(Work(), 60.0)
        await begin_job(queue, "read_lines", tmp_path)
        await cancel_jobs(queue, [f"use_{name}" for name in threads], tmp_path, programs=2)
        assert await queue.ask(Work(), 60.0) == pid
        [neighbour] = os.listdir(tmp_path / "read_lines")
        assert is_running(neighbour)
    await wait_until(lambda: not is_running(neighbour))
    assert "shared_programs" not in caplog.text


async def test_a_cancelled_job_can_clean_up_before_its_programs_are_killed(tmp_path):
    """SEMANTICS 16.13"""
    methods = ["signal_program", "run_program_in_finally", "run_program_in_stop"]
    async with run_queue(len(methods)) as (_, queue):
        await cancel_jobs(queue, methods, tmp_path)
        await wait_until(lambda: {path.stem for path in tmp_path.glob("*.done")} == set(methods))


@pytest.mark.parametrize(("method", "stop_seconds"), [("block_in_clean_up", 5.0), ("ignore_cancellation", 0.5)])
async def test_a_program_is_killed_if_the_cancelled_handler_keeps_waiting_for_it(method, stop_seconds, tmp_path):
    """SEMANTICS 16.13"""
    async with run_queue(stop_seconds=stop_seconds) as (_, queue):
        pid = await queue.ask(Work(), 60.0)
        await cancel_jobs(queue, [method], tmp_path)
        assert await queue.ask(Work(), 60.0) == pid


async def test_a_shared_program_survives_the_job_that_started_it(tmp_path, caplog):
    """SEMANTICS 16.14"""
    async with run_queue() as (_, queue):
        pid = await queue.ask(Work(), 60.0)
        await (await begin_job(queue, "convert_shared", tmp_path)).cancel()
        assert await queue.ask(Work("convert"), 60.0) == pid
    assert "shared_programs" not in caplog.text


@pytest.mark.parametrize(("method", "loop"), [("convert", None), *(("convert_on_loop", loop) for loop in LOOPS)])
async def test_a_process_with_a_stale_handle_finishes_its_jobs_and_is_replaced(method, loop, tmp_path, caplog):
    """SEMANTICS 16.15"""
    async with run_queue(4, loop) as (system, queue):
        pid = await queue.ask(Work(), 60.0)
        running = await submit(queue, Work("wait_for_gate", str(tmp_path)))
        await (await begin_job(queue, method, tmp_path)).cancel()
        queued = [await submit(queue, Work(method)) for _ in range(8)]
        await wait_until(lambda: "shared_programs" in caplog.text)
        (tmp_path / "gate").touch()
        assert await running.result() == pid
        assert pid not in [await job.result() for job in queued]
        assert not is_running(pid)
        assert system.statistics().restarts == 0


async def test_a_pool_keeps_its_queued_jobs_when_time_limits_replace_its_process_twice(tmp_path):
    """SEMANTICS 16.15"""
    async with System("main") as system:
        await system.spawn_node("one", restart=temporary)
        pool = await system.spawn(Pool, child(Worker, node="one"), PoolSize(0, 1, job_seconds=1.0))
        asks = [pool.ask(Work("convert", folder), 60.0) for folder in (str(tmp_path), str(tmp_path), "")]
        *failures, pid = await asyncio.gather(*asks, return_exceptions=True)
        assert ["job_seconds" in str(failure) for failure in failures] == [True, True]
        assert is_running(pid)
        assert list(map(is_running, os.listdir(tmp_path))) == [False, False]


@pytest.mark.parametrize(
    "other", [child(Worker, node="one"), child(Pool, child(Worker, node="one"))], ids=["actor", "pool"]
)
async def test_a_process_with_a_stale_handle_stays_for_as_long_as_it_has_other_actors(other, tmp_path, caplog):
    """SEMANTICS 16.15"""
    async with run_queue() as (system, queue):
        neighbour = await system.spawn(other)
        pid = await neighbour.ask(Work(), 60.0)
        await (await begin_job(queue, "convert", tmp_path)).cancel()
        await wait_until(lambda: "shared_programs" in caplog.text)
        with pytest.raises(Refused, match="BrokenPipeError"):
            await queue.ask(Work("convert"), 60.0)
        assert await queue.ask(Work(), 60.0) == await neighbour.ask(Work(), 60.0) == pid
        await system.stop_actor(neighbour)
        await wait_until(lambda: not is_running(pid))
        await queue.ask(Work("convert"), 60.0)


async def test_the_stale_handle_of_one_pool_does_not_replace_the_workers_of_another_pool(tmp_path, caplog):
    """SEMANTICS 16.15"""
    async with run_queue() as (system, queue):
        other = await system.spawn(Pool, child(Worker, node="one"))
        pid = await other.ask(Work(), 60.0)
        await (await begin_job(queue, "convert", tmp_path)).cancel()
        await wait_until(lambda: "shared_programs" in caplog.text)
        await system.stop_actor(queue)
        assert {await other.ask(Work(), 60.0) for _ in range(5)} == {pid}


async def test_an_actor_that_arrives_in_a_retiring_process_keeps_the_process(tmp_path, caplog):
    """SEMANTICS 16.15"""
    async with run_queue(2) as (system, queue):
        running = await submit(queue, Work("wait_for_gate", str(tmp_path)))
        await (await begin_job(queue, "convert", tmp_path)).cancel()
        await wait_until(lambda: "shared_programs" in caplog.text)
        queued = await submit(queue, Work())
        await system.spawn(Worker, node="one")
        pid = await queued.result()
        (tmp_path / "gate").touch()
        assert await running.result() == pid


async def test_a_thread_of_a_cancelled_job_can_run_the_programs_of_later_jobs(tmp_path, caplog):
    """SEMANTICS 16.14"""
    async with run_queue() as (_, queue):
        await (await begin_job(queue, "start_runner", tmp_path)).cancel()
        await queue.ask(Work("use_runner", str(tmp_path)), 60.0)
    assert "perhaps for another job" in caplog.text
    assert "did not stop in time" not in caplog.text  # The system has stopped during the replacement.


async def test_other_processes_take_the_jobs_of_a_retiring_process_whose_workers_still_answer_asks(tmp_path):
    """SEMANTICS 16.15"""
    async with System("main") as system:
        await asyncio.gather(system.spawn_node("one"), system.spawn_node("two"))
        queue = await system.spawn(
            Jobs, child(Worker, node=["one", "two"]), PoolSize(4, 4), JobRules(attempts=1), name="jobs"
        )
        await (await begin_job(queue, "convert", tmp_path)).cancel()
        [retiring] = map(int, os.listdir(tmp_path / "convert"))
        assert await system.ref("jobs/worker-2").ask(Work(), 60.0) == retiring
        assert await queue.ask(Work("convert"), 60.0) != retiring
        await wait_until(lambda: not is_running(retiring))


async def test_the_programs_of_a_worker_that_has_waited_for_its_process_end_with_their_job(tmp_path):
    """SEMANTICS 16.12"""
    async with System("main") as system:
        spawning = system.spawn(Jobs, child(Worker, node="one"), PoolSize(1, 1))
        queue, _ = await asyncio.gather(spawning, system.spawn_node("one"))
        await cancel_jobs(queue, ["read_lines"], tmp_path)


@pytest.mark.parametrize("turns", range(1, 13))
async def test_a_process_whose_start_is_cancelled_leaves_no_socket_open(monkeypatch, turns):
    def cancel_after(task, remaining):
        task.get_loop().call_soon(*((cancel_after, task, remaining - 1) if remaining else (task.cancel,)))

    def record_pair():
        if not sockets:
            cancel_after(asyncio.current_task(), turns - 1)
        sockets.extend(create_pair())
        return sockets[-2:]

    sockets, create_pair = [], socket.socketpair
    async with System("main") as system:
        monkeypatch.setattr(socket, "socketpair", record_pair)
        await asyncio.gather(system.spawn_node("one"), return_exceptions=True)
    await wait_until(lambda: all(each.fileno() == -1 for each in sockets), timeout_seconds=2)
