"""Measures the time of the jobs that share an event loop.

A job's time pauses while a neighbour blocks that loop, but in total for at most the sum of all workers' limits.
"""

import asyncio
import math
from collections import Counter, deque
from collections.abc import Callable, Iterable
from enum import IntEnum
from typing import Any
from weakref import WeakValueDictionary

from actors.clock import Clock, Handle

RECHECK_SECONDS = 0.05
"""The shortest interval at which a time limit is checked again."""
MIN_BLOCK_SECONDS = 0.001
MAX_BLOCKS = 256
"""A ledger remembers this many of the latest steps that took ``MIN_BLOCK_SECONDS``, to explain a timeout."""
MAX_NAMED_JOBS = 5
NOT_ADMITTED = "actors: job not admitted"
"""The code with which a worker process returns a job that has not begun, because its admission is not open."""


class Admission(IntEnum):
    """Whether a worker process takes new jobs."""

    OPEN = 0
    PAUSED = 1
    """The process is ending the programs of an interrupted job, and may then have to retire."""
    RETIRING = 2
    """The process is replaced as soon as the pool has stopped its workers."""


class JobLedger:
    """The jobs on one event loop."""

    def __init__(self, clock: Clock) -> None:
        self.clock = clock
        self.runs: WeakValueDictionary[str, JobRun] = WeakValueDictionary()
        """The latest job of each worker, by the worker's path on that loop."""
        self.blocked_seconds = 0.0
        self.blocks: deque[tuple[float, str, str, float]] = deque(maxlen=MAX_BLOCKS)
        """When a step ended, the path of its actor, the name of its job, and its seconds."""
        self.admission = Admission.OPEN
        self.on_closed: set[Callable[[], None]] = set()
        """For each worker, the function to call when the admission is no longer open."""
        self._worker_counts: Counter[float] = Counter()  # by time limit
        self._has_grown = False
        self.sum_of_limits = 0.0

    def count_workers(self, job_seconds: float, change: int) -> None:
        """Add or remove workers. A job may already have waited for a removed worker, and so keeps its allowance."""
        if change < 0 and self._has_grown:
            for run in self.runs.values():
                run.max_wait_seconds = max(run.max_wait_seconds, self.sum_of_limits)
        self._has_grown = change > 0
        self._worker_counts += Counter({job_seconds: change})
        self.sum_of_limits = sum(seconds * count for seconds, count in self._worker_counts.items())

    async def wait_while(self, admission: Admission) -> None:
        while self.admission is admission:
            await self.clock.sleep(RECHECK_SECONDS)

    def record_begin(self, path: str) -> None:
        if (run := self.runs.get(path)) is not None and not run.has_begun:
            run.has_begun = True
            run.reset_deadline()

    def record_end(self, path: str, leaves_thread: bool) -> None:
        if (run := self.runs.get(path)) is not None and run.has_begun and not run.ended.done():
            run.leaves_thread = leaves_thread
            run.ended.set_result(None)

    def record_blocking(self, paths: Iterable[str], seconds: float) -> None:
        """Postpone the deadlines of all jobs but those of ``paths``, which have kept the loop busy for ``seconds``."""
        self.blocked_seconds += seconds
        for path in paths:
            if (run := self.runs.get(path)) is not None:
                run.base_deadline -= seconds
            if seconds >= MIN_BLOCK_SECONDS:
                name = path if run is None else f"{run.job_name} on {path}"
                self.blocks.append((self.clock.monotonic(), path, name, seconds))

    def read_reports(self) -> None:
        """Bring the records up to date. For the loop of this process, they always are."""

    def confirm_overdue(self, run: JobRun) -> bool:
        """Whether no neighbour can have caused the delay of ``run``, whose deadline has passed."""
        return True

    def was_ended_by_neighbour(self, path: str) -> bool:
        """Whether the process of the loop has ended because of another worker than ``path``."""
        return False


class JobRun:
    """One run of a job on a worker. Its ``async with`` block raises ``TimeoutError`` at the job's time limit."""

    def __init__(self, ledger: JobLedger, path: str, seconds: float) -> None:
        self.ledger = ledger
        self.path = path
        self.job_name = ""
        self.has_begun = self.is_expired = self.leaves_thread = False
        self.ended: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self.stopping: asyncio.Task[None] | None = None
        """After the worker was killed, the task that ends the job in its worker process."""
        self.on_progress: Callable[[Any], object] | None = None
        self.excused_at = -math.inf
        """When a neighbour was last seen to block a process that cannot report."""
        self.max_wait_seconds = ledger.sum_of_limits
        self._sent_at = ledger.clock.monotonic()
        self._seconds = seconds
        self._is_active = False
        self._timeout = asyncio.timeout(None)
        self._timer: Handle | None = None
        self.reset_deadline()

    @property
    def deadline(self) -> float:
        return min(self.base_deadline + self.ledger.blocked_seconds, self._latest_deadline)

    @property
    def _latest_deadline(self) -> float:
        return self._sent_at + self._seconds + max(self.max_wait_seconds, self.ledger.sum_of_limits)

    def reset_deadline(self) -> None:
        self.base_deadline = self.ledger.clock.monotonic() + self._seconds - self.ledger.blocked_seconds

    def describe_blockers(self) -> str:
        """The end of a sentence about the job's timeout. Empty unless the job has had less than its own time."""
        if self.has_begun and self.base_deadline + self.ledger.blocked_seconds <= self._latest_deadline:
            return ""
        totals: dict[str, float] = {}
        for end, path, name, seconds in self.ledger.blocks:
            if end > self._sent_at and path != self.path:
                totals[name] = totals.get(name, 0.0) + seconds
        names = sorted(totals, key=totals.__getitem__, reverse=True)
        listed = ", ".join(f"{name} ({totals[name]:.2g} s)" for name in names[:MAX_NAMED_JOBS])
        more = f" and {len(names) - MAX_NAMED_JOBS} more" if len(names) > MAX_NAMED_JOBS else ""
        return f"; other jobs blocked its process for longer than a job may wait: {listed}{more}" if names else ""

    def expire(self) -> None:
        """End the block now, unless it has ended."""
        if self._is_active and not self.is_expired:
            self.is_expired = True
            self._timeout.reschedule(0.0)

    def _check_deadline(self) -> None:
        clock = self.ledger.clock
        self.ledger.read_reports()
        remaining = round(self.deadline - clock.monotonic(), 3)
        if remaining <= 0 and (clock.monotonic() >= self._latest_deadline or self.ledger.confirm_overdue(self)):
            self.expire()
        else:
            self._timer = clock.call_later(max(remaining, RECHECK_SECONDS), self._check_deadline)

    async def __aenter__(self) -> None:
        await self._timeout.__aenter__()
        self.ledger.runs[self.path] = self
        self._is_active = True
        if self._seconds != math.inf:
            self._timer = self.ledger.clock.call_later(self._seconds, self._check_deadline)

    async def __aexit__(self, *exception: Any) -> None:
        if self._timer is not None:
            self._timer.cancel()
        self.ledger.read_reports()
        self._is_active, self._timer, self.on_progress = False, None, None
        await self._timeout.__aexit__(*exception)
