"""Ends the programs of an interrupted job, and finds out whether later jobs could still try to use these programs.

Each clean-up has a thread, because the job or its neighbour may block the event loop.
"""

import gc
import math
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from functools import partial

from actors._core.cell import Cell, State
from actors.jobs.ownership import shared_programs
from actors.jobs.programs import Program
from actors.log import warn_once
from actors.processes.tree import ProcessTree

POLL_SECONDS = 0.05
EXIT_SECONDS = 0.5
"""Time for a program to exit by itself, because the job's clean-up may have signalled or started the program."""
BLOCKING_SECONDS = 1.5
"""A clean-up that blocks this long may be waiting for a program. The parent would soon kill the whole process."""
RELEASE_PAUSES_SECONDS = (0.05, 0.1, 0.25, 0.6)
"""The job's threads and tasks have this time to notice the end of a program and to drop its handle."""
REMEDY = "start a program or thread that several jobs use inside `with actors.shared_programs():`"


class ProcessJobs:
    """What the jobs of a worker process know about each other. Other threads iterate only over copies."""

    def __init__(self) -> None:
        self.running: dict[Cell, JobScope] = {}
        self.begun_count = 0
        self.cleanups: set[Cleanup] = set()
        self.tainting_pools: set[str] = set()
        """The pools that have reached ``jobs_per_process``, or whose interrupted jobs can harm later jobs."""


class JobScope:
    """The programs and threads of one job."""

    def __init__(self, jobs: ProcessJobs, cell: Cell, pool: str) -> None:
        self.pool = pool
        self.jobs = jobs
        self.cell = cell
        self.has_ended = False
        self.calling_threads: set[int] = set()
        self.step_began = math.inf
        self._lock = threading.RLock()
        self._programs: list[Program] = []
        self._is_interrupted = False
        self._begun_count = 0  # of the process, at the interruption
        jobs.running[cell] = self
        jobs.begun_count += 1

    def expect_program(self) -> Callable[[Program], None]:
        """Decide who owns a program before its start, which can outlast a clean-up."""
        with self._lock:
            is_own = not self.has_ended or threading.get_ident() in self.calling_threads or not self._may_serve_others()
        return partial(self._add_program, is_own=is_own)

    def _add_program(self, program: Program, *, is_own: bool) -> None:
        with self._lock:
            if not self._is_interrupted:
                if not self.has_ended:
                    self._programs = [*filter(Program.has_handle, self._programs), program]
            elif is_own:
                Cleanup(self, [program], pauses_jobs=False)
            else:
                event = "a thread or task of an interrupted job has started a program, perhaps for another job"
                self.taint_process(event, program)

    def interrupt(self) -> None:
        with self._lock:
            if not self._is_interrupted:
                programs, self._programs = list(filter(Program.has_handle, self._programs)), []
                self._is_interrupted, self._begun_count = True, self.jobs.begun_count
                if programs:
                    Cleanup(self, programs, pauses_jobs=True)

    def end(self) -> None:
        with self._lock:
            self.has_ended, self._programs = True, []
        self.jobs.running.pop(self.cell, None)

    def taint_process(self, event: str, program: Program) -> None:
        self.jobs.tainting_pools.add(self.pool)
        warn_once(event, program.name, actor=self.cell.path, program=program.name, remedy=REMEDY)

    def _may_serve_others(self) -> bool:
        """Whether a thread or task that this job has left behind may now be working for another job."""
        is_cleaning_up = any(cleanup.job is self for cleanup in self.jobs.cleanups.copy())
        return self.jobs.begun_count > self._begun_count or (bool(self.jobs.running) and not is_cleaning_up)


class Cleanup:
    """Waits for the job's own clean-up, kills what remains of ``programs``, and checks their handles."""

    def __init__(self, job: JobScope, programs: list[Program], *, pauses_jobs: bool) -> None:
        self.job = job
        self.pauses_jobs = pauses_jobs
        self.has_killed = False
        for program in programs:
            program.record_descendants()
        job.jobs.cleanups.add(self)
        with shared_programs():
            threading.Thread(target=self._run, args=(programs,), name="end the programs of a job", daemon=True).start()

    def _run(self, programs: list[Program]) -> None:
        try:
            self._wait_for_job(programs)
            remains = {program: processes for program in programs if (processes := program.list_processes())}
            ProcessTree(*(process for processes in remains.values() for process in processes)).kill()
            self.has_killed = True
            if remains:
                with suppress(RuntimeError):  # The event loop is closed.
                    self._check_handles(list(remains))
        finally:
            self.job.jobs.cleanups.discard(self)

    def _wait_for_job(self, programs: list[Program]) -> None:
        job = self.job
        _wait_until(
            lambda: job.has_ended or time.monotonic() - job.step_began > BLOCKING_SECONDS, job.cell.spec.stop_seconds
        )
        if job.has_ended:
            _wait_until(lambda: not any(program.list_processes() for program in programs), EXIT_SECONDS)

    def _check_handles(self, killed: list[Program]) -> None:
        cell = self.job.cell
        # The attributes of a killed worker do not outlive the job, but they last until its ``stop`` has returned.
        _wait_until(lambda: cell.state in (State.RUNNING, State.DEAD), math.inf)
        if cell.state is State.DEAD:
            cell.forget_handler()
        for seconds in RELEASE_PAUSES_SECONDS:
            time.sleep(seconds)
            if killed := list(filter(Program.has_handle, killed)):
                self._collect_garbage()
            if not (killed := list(filter(Program.has_handle, killed))):
                return
        for program in killed:
            self.job.taint_process(
                "a program was killed with its job, but later jobs can still use its handle", program
            )

    def _collect_garbage(self) -> None:
        """Tracebacks keep handles in reference cycles. Finalizers expect the thread of the event loop."""
        is_collected, loop = threading.Event(), self.job.cell.system.loop
        loop.call_soon_threadsafe(gc.collect)
        loop.call_soon_threadsafe(is_collected.set)
        is_collected.wait()


def _wait_until(condition: Callable[[], bool], seconds: float) -> None:
    deadline = time.monotonic() + seconds
    while not condition() and time.monotonic() < deadline:
        time.sleep(POLL_SECONDS)
