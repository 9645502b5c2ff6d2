"""The jobs of a ``Jobs`` actor by their ID, from their submission to their deletion."""

from __future__ import annotations

import asyncio
import heapq
from typing import Any, TypeVar

from actors._core.lifecycle import wait_until_done
from actors.context import Context
from actors.durable.journal import JournalEntry, wait_for_commit
from actors.errors import Refused, StoreFailed
from actors.jobs.active import ActiveJob
from actors.jobs.job import JobRecord, JobRules, JobState, JobStatus, ListJobs
from actors.jobs.store import JobStore
from actors.message import Tell
from actors.patterns.pool import MIN_SECONDS

T = TypeVar("T")

END_REPORT_SECONDS = 0.5
"""How long a status waits to learn whether a job that was just killed could be stopped."""


class Forget(Tell, wire_name="actors.jobs.Forget"):
    """Sent by the actor to itself when the oldest result has been kept for long enough."""


class JobTable:
    """Keeps the jobs in memory and in the store. A reply about a job waits until the job's changes are stored."""

    def __init__(self, context: Context, rules: JobRules) -> None:
        self._context = context
        self._rules = rules
        self.jobs: dict[str, ActiveJob] = {}
        self.store: JobStore | None = None
        self.last_number = 0
        self._ended: list[tuple[float, str]] = []  # a heap of (time, job ID) of submitted jobs that have ended
        self._forget_scheduled = False

    async def load(self) -> list[ActiveJob]:
        """Restore the stored jobs, and return those that are unfinished."""
        if (journal := self._context.system.journal) is None:
            return []
        self.store = JobStore(self._context._cell, journal)
        for record in await self.store.load():
            self.jobs[record.id] = ActiveJob(record)
            self.last_number = record.number
            if record.state.ended:
                heapq.heappush(self._ended, (record.ended, record.id))
        self.delete_expired()
        return [job for job in self.jobs.values() if not job.record.state.ended]

    def add(self, record: JobRecord, message: Any = None) -> ActiveJob:
        if len(self.jobs) >= self._rules.capacity:
            raise Refused("full", f"{self._context.path} has {len(self.jobs)} jobs, the limit of JobRules.capacity")
        self.last_number += 1
        record.number = self.last_number
        job = self.jobs[record.id] = ActiveJob(record, message)
        return job

    def require(self, id: str) -> ActiveJob:
        job = self.jobs.get(id)
        if job is None:
            text = f"{self._context.path} has no job {id!r}; a job that has ended is kept for JobRules.keep_seconds"
            raise Refused("unknown job", text)
        return job

    def find_waiting(self, id: str, number: int) -> ActiveJob | None:
        """The job if it still waits, otherwise None. ``number`` distinguishes it from a later job with the same ID."""
        job = self.jobs.get(id)
        return job if job and job.record.number == number and job.record.state is JobState.WAITING else None

    def list_submitted(self, request: ListJobs) -> Any:
        records = (job.record for job in self.jobs.values() if job.message is None)
        matches = (
            (record.id, record.type)
            for record in records
            if request.state in (None, record.state) and (request.after is None or record.id > request.after)
        )
        pending = None if self.store is None else self.store.find_last_write()
        return self._reply_after(pending, heapq.nsmallest(request.limit, matches))

    def inspect(self, job: ActiveJob) -> Any:
        run = job.killed_run
        if run is None or not run.has_begun or run.ended.done() or (run.stopping and run.stopping.done()):
            return self.reply_when_stored(job, job.build_status())

        async def reply_after_end() -> JobStatus:
            await wait_until_done(self._context.clock, END_REPORT_SECONDS, [run.ended])
            status, pending = job.build_status(), self.find_pending_write(job)
            return status if pending is None else await _reply_after_commit(wait_for_commit(pending), status)

        return self._context.later(reply_after_end(), "inspect a job")

    def discard(self, job: ActiveJob) -> Any:
        if not job.record.state.ended:
            return False
        self._delete(job.record.id)
        return self.reply_when_stored(job, True)

    def schedule_expiry(self, record: JobRecord) -> None:
        heapq.heappush(self._ended, (record.ended, record.id))
        if not self._forget_scheduled:
            self.delete_expired()

    def delete_expired(self) -> None:
        """Delete the jobs whose results were kept for long enough, and return when the next is due."""
        self._forget_scheduled = False
        while self._ended:
            ended_at, id = self._ended[0]
            remaining = ended_at + self._rules.keep_seconds - self._context.clock.time()
            if remaining > 0:
                self._forget_scheduled = True
                self._context.signal_after(max(MIN_SECONDS, remaining), Forget())
                return
            heapq.heappop(self._ended)
            job = self.jobs.get(id)
            if job is not None and job.record.ended == ended_at:  # Otherwise the job was retried or discarded.
                self._delete(id)

    def _delete(self, id: str) -> None:
        del self.jobs[id]
        if self.store is not None:
            self.store.delete(id)

    def write(self, job: ActiveJob) -> JournalEntry | None:
        """Store the record of a submitted job. Returns the change that is not stored yet, if any."""
        return None if self.store is None or job.message is not None else self.store.write(job.record)

    def find_pending_write(self, job: ActiveJob) -> JournalEntry | None:
        return None if self.store is None or job.message is not None else self.store.find_pending(job.record.id)

    def reply_when_stored(self, job: ActiveJob, reply: Any) -> Any:
        """Reply when the changes of the job are stored."""
        return self._reply_after(self.find_pending_write(job), reply)

    def _reply_after(self, pending: JournalEntry | None, reply: Any) -> Any:
        if pending is None:
            return reply
        return self._context.later(_reply_after_commit(wait_for_commit(pending), reply), "store a job")


async def _reply_after_commit(stored: asyncio.Future[StoreFailed | None], reply: T) -> T:
    failure = await stored
    if failure is not None:
        raise Refused("not stored", str(failure))
    return reply
