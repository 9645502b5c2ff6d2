"""Decides which waiting job of a ``Jobs`` actor begins next, and when."""

import heapq
from collections.abc import Callable

from actors.context import Context
from actors.durable.schedule import Schedule, ScheduleTimer
from actors.jobs.active import ActiveJob
from actors.jobs.job import JobRecord
from actors.jobs.pool import MIN_SECONDS
from actors.jobs.store import JobStore
from actors.jobs.table import JobTable
from actors.message import Tell


class Begin(Tell, wire_name="actors.jobs.Begin"):
    """Sent by the actor to itself when the rate limit allows another job."""


class Due(Tell, wire_name="actors.jobs.Due"):
    """Sent by the actor to itself when a delayed job may begin."""

    id: str
    number: int
    attempts: int


class Backlog:
    """Applies delays, priorities and the rate limit. Calls ``on_ready`` when a job's wait has ended."""

    def __init__(
        self, context: Context, table: JobTable, per_second: float | None, on_ready: Callable[[], None]
    ) -> None:
        self._context = context
        self._actor = context._cell.actor
        self._table = table
        self._per_second = per_second
        self._on_ready = on_ready
        self._ready: list[tuple[int, int, str]] = []  # a heap of (negative priority, sequence number, job ID)
        self._delayed = Schedule()  # the jobs that wait for their start time or their next attempt
        self._delay_timer = ScheduleTimer(context._cell, self._delayed, self._signal_due_jobs)
        self._next_start_time = 0.0
        self._begin_scheduled = False

    def add(self, record: JobRecord) -> None:
        if record.due > self._context.clock.time():
            self._delayed.set(record.id, record.due)
            self._delay_timer.update()
        else:
            self.make_ready(record)

    def remove(self, id: str) -> None:
        self._delayed.set(id, None)
        self._delay_timer.update()

    def pop(self) -> ActiveJob | None:
        """Take the next job that may begin now."""
        while self._ready and not self._begin_scheduled:
            _, number, id = self._ready[0]
            job = self._table.find_waiting(id, number)
            if job is not None and not self._reserve_start():
                break
            heapq.heappop(self._ready)
            if job is not None:
                return job
        return None

    def handle_timer(self, message: Begin | Due) -> None:
        if isinstance(message, Begin):
            self._begin_scheduled = False
        elif (job := self._table.find_waiting(message.id, message.number)) and job.record.attempts == message.attempts:
            self.make_ready(job.record)
        self._on_ready()

    def _signal_due_jobs(self) -> None:
        while (id := self._delayed.pop_due(self._context.clock.time())) is not None:
            record = self._table.jobs[id].record
            self._context.signal_after(0.0, Due(id, record.number, record.attempts))
        self._delay_timer.update()

    def make_ready(self, record: JobRecord) -> None:
        run = self._table.jobs[record.id].killed_run
        if run is not None and run.stopping is not None and not run.stopping.done():  # Attempts must not overlap.
            run.stopping.add_done_callback(lambda _: self._resume_after_kill(record))
        else:
            heapq.heappush(self._ready, (-record.priority, record.number, record.id))

    def _resume_after_kill(self, record: JobRecord) -> None:
        if self._context._cell.actor is self._actor and self._table.find_waiting(record.id, record.number):
            self.make_ready(record)
            self._on_ready()

    # The rate limit

    async def restore_rate_limit(self, store: JobStore) -> None:
        per_second, clock = self._per_second, self._context.clock
        if per_second is not None and (last_start := await store.load_last_start()) is not None:
            self._next_start_time = clock.monotonic() + 1.0 / per_second - max(0.0, clock.time() - last_start)

    def delete_expired_rate_limit(self, store: JobStore) -> None:
        if self._next_start_time and self._next_start_time <= self._context.clock.monotonic():
            store.write_last_start(None)

    def _reserve_start(self) -> bool:
        """Count the start of a job. If the rate limit forbids the start, schedule a ``Begin`` and return False."""
        if self._per_second is None:
            return True
        now = self._context.clock.monotonic()
        if now < self._next_start_time:
            self._begin_scheduled = True
            self._context.signal_after(max(MIN_SECONDS, self._next_start_time - now), Begin())
            return False
        self._next_start_time = now + 1.0 / self._per_second
        if self._table.store is not None:
            self._table.store.write_last_start(self._context.clock.time())
        return True
