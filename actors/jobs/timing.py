"""Measures the time of the jobs that share an event loop. A job is not charged while a neighbour blocks that loop."""

from __future__ import annotations

import asyncio
import math
from collections.abc import Callable, Iterable
from typing import Any
from weakref import WeakValueDictionary

from actors.clock import Clock, Handle

RECHECK_SECONDS = 0.05
"""The shortest interval at which a time limit is checked again."""


class JobLedger:
    """The jobs on one event loop."""

    def __init__(self, clock: Clock) -> None:
        self.clock = clock
        self.runs: WeakValueDictionary[str, JobRun] = WeakValueDictionary()
        """The latest job of each worker, by the worker's path on that loop."""
        self.blocked_seconds = 0.0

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
        self.has_begun = self.is_expired = self.leaves_thread = False
        self.ended: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self.stopping: asyncio.Task[None] | None = None
        """After the worker was killed, the task that ends the job in its worker process."""
        self.on_progress: Callable[[Any], object] | None = None
        self.excused_at = -math.inf
        """When a neighbour was last seen to block a process that cannot report."""
        self._seconds = seconds
        self._is_active = False
        self._timeout = asyncio.timeout(None)
        self._timer: Handle | None = None
        self.reset_deadline()

    @property
    def deadline(self) -> float:
        return self.base_deadline + self.ledger.blocked_seconds

    def reset_deadline(self) -> None:
        self.base_deadline = self.ledger.clock.monotonic() + self._seconds - self.ledger.blocked_seconds

    def expire(self) -> None:
        """End the block now, unless it has ended."""
        if self._is_active and not self.is_expired:
            self.is_expired = True
            self._timeout.reschedule(0.0)

    def _check_deadline(self) -> None:
        clock = self.ledger.clock
        self.ledger.read_reports()
        remaining = round(self.deadline - clock.monotonic(), 3)
        if remaining <= 0 and self.ledger.confirm_overdue(self):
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
