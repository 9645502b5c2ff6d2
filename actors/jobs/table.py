"""The jobs of a ``Jobs`` actor by their ID, from their submission to their deletion."""

import asyncio
import heapq
import math
from collections import OrderedDict
from typing import Any

from actors._core.lifecycle import wait_until_done
from actors.context import Context
from actors.durable.journal import JournalEntry, wait_for_commit
from actors.errors import Refused, StoreFailed
from actors.jobs.active import ActiveJob
from actors.jobs.job import JobRecord, JobRules, JobState, JobStatus, ListJobs
from actors.jobs.pool import MIN_SECONDS
from actors.jobs.store import JobStore
from actors.message import Tell
from actors.timer import Alarm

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
        self._failed: OrderedDict[str, float] = OrderedDict()  # the time of each stored failure, the oldest first
        self._forget_alarm: Alarm | None = None
        self._forget_time = math.inf

    async def load(self) -> list[ActiveJob]:
        """Restore the stored jobs, and return those that are unfinished."""
        if (journal := self._context.system.journal) is None:
            return []
        self.store = JobStore(self._context._cell, journal)
        for record in await self.store.load():
            self.jobs[record.id] = ActiveJob(record)
            self.last_number = record.number
        for record in sorted((job.record for job in self.jobs.values()), key=lambda record: record.ended):
            if record.state.ended:
                self._add_ended(record)
        self.delete_expired()
        return [job for job in self.jobs.values() if not job.record.state.ended]

    def add(self, record: JobRecord, message: Any = None) -> ActiveJob:
        """Add a job, in place of an ended job with the same ID. Raises ``Refused``."""
        count = len(self.jobs) - len(self._failed) - (record.id in self.jobs and record.id not in self._failed)
        if count >= self._rules.capacity:
            raise Refused("full", f"{self._context.path} has {count} jobs, the limit of JobRules.capacity")
        self.jobs.pop(record.id, None)
        self._failed.pop(record.id, None)
        self.last_number += 1
        record.number = self.last_number
        job = self.jobs[record.id] = ActiveJob(record, message)
        return job

    def is_submitted(self, id: str) -> bool:
        """Whether a submission with this ID is a repeat. A stored failure stays for longer than its ID is taken."""
        is_old_failure = self._failed.get(id, math.inf) + self._rules.keep_seconds <= self._context.clock.time()
        return id in self.jobs and not is_old_failure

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
        self._add_ended(record)
        self._delete_and_schedule()

    def _add_ended(self, record: JobRecord) -> None:
        if record.state is JobState.FAILED and self.store is not None:
            self._failed[record.id] = record.ended
        else:
            heapq.heappush(self._ended, (record.ended, record.id))

    def delete_expired(self) -> None:
        """Delete the jobs that were kept for long enough, and set the alarm for the next."""
        self._forget_time = math.inf
        self._delete_and_schedule()

    def _delete_and_schedule(self) -> None:
        now = self._context.clock.time()
        due = min(self._delete_old_results(now), self._delete_old_failures(now))
        if due < self._forget_time:
            if self._forget_alarm is not None:
                self._forget_alarm.cancel()
            self._forget_time = due
            self._forget_alarm = self._context.signal_after(max(MIN_SECONDS, due - now), Forget())
        if self._forget_alarm is not None:  # An idle key deletes its expired failures at its next start.
            self._forget_alarm._counts_as_work = bool(self._ended)

    def _delete_old_results(self, now: float) -> float:
        """Returns when the next result expires."""
        while self._ended:
            ended_at, id = self._ended[0]
            if (due := ended_at + self._rules.keep_seconds) > now:
                return due
            heapq.heappop(self._ended)
            job = self.jobs.get(id)
            if job is not None and job.record.ended == ended_at and id not in self._failed:  # or else it was retried
                self._delete(id)
        return math.inf

    def _delete_old_failures(self, now: float) -> float:
        """Returns when the next failure expires."""
        while self._failed:
            id, ended_at = next(iter(self._failed.items()))
            if (due := ended_at + max(self._rules.keep_seconds, self._rules.keep_failed_seconds)) > now:
                if len(self._failed) <= self._rules.failed_capacity:
                    return due
                self._context.log.warning(
                    "the oldest failed job is deleted", job=id, setting="JobRules.failed_capacity"
                )
            self._delete(id)
        return math.inf

    def _delete(self, id: str) -> None:
        del self.jobs[id]
        self._failed.pop(id, None)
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


async def _reply_after_commit[T](stored: asyncio.Future[StoreFailed | None], reply: T) -> T:
    failure = await stored
    if failure is not None:
        raise Refused("not stored", str(failure))
    return reply
