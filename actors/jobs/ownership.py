"""Attributes each new program of a worker process to the job whose handler, task or thread starts the program.

Python has no hook that provides a new program, and threads do not inherit context variables. This module therefore
wraps the public functions that start programs and threads, but only in a worker process that runs a pool's workers.
"""

import asyncio
import concurrent.futures
import inspect
import os
import subprocess
import threading
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, suppress
from contextvars import ContextVar
from functools import partial, wraps
from multiprocessing.pool import ThreadPool
from typing import Any, Protocol

import anyio.to_thread

from actors.jobs.programs import Program
from actors.processes.tree import ProcessTree


class ProgramOwner(Protocol):
    has_ended: bool
    calling_threads: set[int]
    """The threads of pools that are now running a call which the job submitted before it ended."""

    def expect_program(self) -> Callable[[Program], None]:
        """Return the function that records the program which the calling thread is about to start."""


current_job: ContextVar[ProgramOwner | None] = ContextVar("the job that owns new programs", default=None)


def shared_programs() -> AbstractContextManager[None]:
    """Start programs that several jobs use: ``with shared_programs(): converter = subprocess.Popen(...)``.

    The programs, threads and asyncio tasks that start in the block belong to no job, so the time limit or cancellation
    of the current job does not kill their programs. Outside a job in a worker process, the block has no effect.
    """
    return _attribute_to(None)


def track_programs() -> None:
    """Install the wrappers. Call this function once in a process."""
    loop_classes: list[type] = [asyncio.BaseEventLoop]
    with suppress(ImportError):
        import uvloop

        loop_classes.append(uvloop.Loop)
    for loop_class in loop_classes:
        _wrap(loop_class, "subprocess_exec subprocess_shell", _start_on_loop)
    _wrap(subprocess.Popen, "__init__", _start_popen)
    _wrap(threading.Thread, "start", _start_thread)
    _wrap(concurrent.futures.ThreadPoolExecutor, "submit", _submit_to_pool)
    _wrap(ThreadPool, "apply_async map map_async starmap starmap_async imap imap_unordered", _submit_to_pool)
    _wrap(anyio.to_thread, "run_sync", _submit_to_anyio)
    os.register_at_fork(after_in_child=partial(current_job.set, None))


def _wrap(owner: object, names: str, wrapper: Callable[..., Any]) -> None:
    """Within a job, turn a call of each named function into ``wrapper(job, function, ...)``."""

    def wrap_function(function: Callable[..., Any]) -> Callable[..., Any]:
        def call(*args: Any, **options: Any) -> Any:
            job = current_job.get()
            return function(*args, **options) if job is None else wrapper(job, function, *args, **options)

        async def await_call(*args: Any, **options: Any) -> Any:
            return await call(*args, **options)

        return wraps(function)(await_call if inspect.iscoroutinefunction(function) else call)

    for name in names.split():
        setattr(owner, name, wrap_function(getattr(owner, name)))


@contextmanager
def _attribute_to(job: ProgramOwner | None) -> Iterator[None]:
    token = current_job.set(job)
    try:
        yield
    finally:
        current_job.reset(token)


def _start_popen(job: ProgramOwner, initialize: Any, popen: Any, /, *args: Any, **options: Any) -> None:
    add_program = job.expect_program()
    initialize(popen, *args, **options)
    add_program(Program.from_popen(popen))


async def _start_on_loop(job: ProgramOwner, start: Any, /, *args: Any, **options: Any) -> Any:
    add_program = job.expect_program()
    with shared_programs():  # asyncio's own ``Popen`` must not be recorded too.
        task = asyncio.ensure_future(start(*args, **options))
    try:
        # At a cancellation, the loop would kill only the program, after which its descendants could not be found.
        transport, protocol = await asyncio.shield(task)
    except asyncio.CancelledError:
        task.add_done_callback(_kill_started_program)
        raise
    add_program(Program.from_transport(args[2:], transport, protocol))
    return transport, protocol


def _kill_started_program(start: asyncio.Future[Any]) -> None:
    if not start.cancelled() and start.exception() is None:
        transport, _ = start.result()
        if transport.get_returncode() is None:
            ProcessTree(transport.get_pid()).kill()
        transport.close()


def _start_thread(job: ProgramOwner, start: Any, thread: Any) -> None:
    run = thread.run

    def run_for_job() -> None:
        vars(thread).pop("run", None)  # Avoids a reference cycle.
        with _attribute_to(job):
            run()

    thread.run = run_for_job
    start(thread)


def _submit_to_pool(job: ProgramOwner, submit: Any, pool: Any, /, *args: Any, **options: Any) -> Any:
    if args and not isinstance(pool, getattr(concurrent.futures, "InterpreterPoolExecutor", ())):  # That pool pickles.
        args = (_bind_call(job, args[0]), *args[1:])
    with shared_programs():  # A new thread of the pool also serves other jobs.
        return submit(pool, *args, **options)


def _submit_to_anyio(job: ProgramOwner, run_sync: Any, /, func: Any, *args: Any, **options: Any) -> Any:
    return run_sync(_bind_call(job, func), *args, **options)


def _bind_call(job: ProgramOwner, function: Callable[..., Any]) -> Callable[..., Any]:
    threads = set() if job.has_ended else job.calling_threads

    def call_for_job(*args: Any, **options: Any) -> Any:
        threads.add(threading.get_ident())
        try:
            with _attribute_to(job):
                return function(*args, **options)
        finally:
            threads.discard(threading.get_ident())

    return call_for_job
