"""A pool that keeps its jobs: with priorities, a rate limit, repeated attempts, and results for later."""

from __future__ import annotations

import asyncio
import heapq
from collections.abc import Callable
from functools import partial
from typing import Any, TypeVar

import msgspec

from actors._core import current
from actors._core.abandon import Abandonable
from actors._core.asks import OK, REFUSED
from actors._core.call import PLAIN, read_call
from actors._core.cell import State
from actors._core.lifecycle import wait_until_done
from actors._core.owned import ELSEWHERE, call_when_asker_leaves
from actors.durable.journal import JournalEntry, wait_for_commit
from actors.durable.schedule import Schedule, ScheduleTimer
from actors.encoding.refusals import encode_refusal
from actors.encoding.supplement import split_record, unwrap, wrap
from actors.errors import ActorError, Refused, StoreFailed
from actors.exit import MOVED, SHUTDOWN, Exit, describe_error
from actors.jobs.job import (
    Cancel,
    Discard,
    Inspect,
    JobRecord,
    JobRules,
    JobState,
    JobStatus,
    ListJobs,
    Result,
    Retry,
    Submit,
)
from actors.jobs.store import JobStore
from actors.jobs.timing import JobRun
from actors.message import Ask, Progress, Tell, find_type
from actors.patterns.pool import MIN_SECONDS, Pool, PoolSize, PoolStatistics, PoolStatus, Shrink
from actors.ref import Down, Ref
from actors.supervision import ChildSpec, omit_key

T = TypeVar("T")

CRASH = "crashed"
"""The ``Refused`` code used when all attempts of a job have failed, or when a worker's ``later`` reply has crashed."""
AGAIN = "again"
"""The code with which a worker refuses a job that is to be repeated."""
END_REPORT_SECONDS = 0.5
"""How long a status waits to learn whether a job that was just killed could be stopped."""


class Begin(Tell, wire_name="actors.jobs.Begin"):
    """Sent by the actor to itself when the rate limit allows another job."""


class Due(Tell, wire_name="actors.jobs.Due"):
    """Sent by the actor to itself when a delayed job may begin."""

    id: str
    number: int
    attempts: int


class Forget(Tell, wire_name="actors.jobs.Forget"):
    """Sent by the actor to itself when the oldest result has been kept for long enough."""


class ActiveJob:
    """The in-memory state of one job: its record, its worker and the asks that wait for its result."""

    __slots__ = ("killed_run", "message", "progress", "record", "reply_wait", "run", "trace", "waiting_asks", "worker")

    def __init__(self, record: JobRecord, message: Any = None) -> None:
        self.record = record
        self.message = message  # None for a submitted job, whose message is decoded for each attempt
        self.trace = current.current_cause()
        self.worker: Ref[Any] | None = None
        self.reply_wait: Abandonable | None = None  # the ``async with`` block that waits for the worker's reply
        self.run: JobRun | None = None
        self.killed_run: JobRun | None = None  # the last run that was cancelled or reached its time limit
        self.progress: Any = None
        self.waiting_asks: dict[int, bool] = {}
        """For each ask that waits for the result, by its correlation ID: whether the asker reads supplements."""

    def build_status(self) -> JobStatus:
        status = self.record.status(self.progress)
        if not (status.error and self.killed_run and self.killed_run.leaves_thread):
            return status
        note = "the job's thread cannot be stopped, and is still running until its function returns"
        return msgspec.structs.replace(status, error=f"{status.error}; {note}")


class Jobs(Pool):
    """A ``Pool`` whose jobs are repeated after crashes, ordered by priority and limited in rate.

    Each message is a job whose asker waits for the result, as with ``Pool``. ``submit`` hands over a job that nobody
    needs to wait for. In a system with a store, submitted jobs outlive the process: each is done at least once.
    """

    @omit_key
    def __init__(
        self, worker: Callable[..., Any] | ChildSpec, size: PoolSize | None = None, rules: JobRules | None = None
    ) -> None:
        super().__init__(worker, size)
        self._rules = rules or JobRules()
        self._jobs: dict[str, ActiveJob] = {}
        self._ready: list[tuple[int, int, str]] = []  # a heap of (negative priority, sequence number, job ID)
        self._ended: list[tuple[float, str]] = []  # a heap of (time, job ID) of submitted jobs that have ended
        self._jobs_by_worker: dict[str, ActiveJob] = {}  # the running jobs, by the path of their worker
        self._attempts: set[asyncio.Task[None]] = set()
        self._delayed = Schedule()  # the jobs that wait for their start time or their next attempt
        self._store: JobStore | None = None
        self._last_number = 0
        self._next_start_time = 0.0
        self._begin_scheduled = self._forget_scheduled = False  # whether a ``Begin`` and a ``Forget`` are scheduled

    async def start(self) -> None:
        await super().start()
        self._delay_timer = ScheduleTimer(self.context._cell, self._delayed, self._signal_due_jobs)
        journal = self.context.system.journal
        if journal is not None:
            self._store = JobStore(self.context._cell, journal)
            self._forget_scheduled = True  # The oldest result is known only after all jobs are restored.
            for record in await self._store.load():
                self._restore_job(record)
            self._forget_scheduled = False
            self._delete_expired_jobs()
            await self._restore_rate_limit(self._store)
        self._start_ready_jobs()

    async def _restore_rate_limit(self, store: JobStore) -> None:
        per_second, clock = self._rules.per_second, self.context.clock
        if per_second is not None and (last_start := await store.load_last_start()) is not None:
            self._next_start_time = clock.monotonic() + 1.0 / per_second - max(0.0, clock.time() - last_start)

    async def stop(self, exit: Exit) -> None:
        while self._pending_claims:  # Fail the attempts that still wait for a worker.
            claim = self._pending_claims.popleft()
            if not claim.done():
                claim.set_exception(Down(self.context.ref, SHUTDOWN))
        if self._attempts:  # The workers have already ended, so these attempts end too.
            await asyncio.wait(self._attempts)
        cell = self.context._cell
        for job in self._jobs.values():
            for correlation in job.waiting_asks:
                cell.system.answer_down(correlation, cell, exit)
            if not job.record.state.ended and (job.message is not None or cell.system.journal is None):
                self._report_lost_job(job)
        if self._store is not None and exit.reason != MOVED:
            self._store.close()
            if self._next_start_time and self._next_start_time <= self.context.clock.monotonic():
                self._store.write_last_start(None)

    def _report_lost_job(self, job: ActiveJob) -> None:
        """Publish an unfinished job that is not stored as a dead letter."""
        system = self.context.system
        message_type = find_type(job.record.type) if job.message is None else type(job.message)
        assert message_type is not None, "a job of an unknown type is refused"
        body = job.record.body if job.message is None else system.codec.encode(job.message)
        frame = (system.codec.encode_envelope(message_type, None), PLAIN, body)
        system.dead_letters.publish(self.context.path, frame, "stopped")

    async def receive(self, message: Any) -> Any:
        match message:
            case Submit():
                return self._handle_submit(message)
            case Result(id, with_supplement):
                self._reply_when_finished(self._require_job(id), with_supplement)
                return ELSEWHERE
            case Inspect(id):
                return self._inspect_job(self._require_job(id))
            case Cancel(id):
                return self._cancel_job(self._require_job(id))
            case Retry(id):
                return self._retry_ended_job(self._require_job(id))
            case Discard(id):
                return self._discard_job(self._require_job(id))
            case ListJobs():
                pending = None if self._store is None else self._store.find_last_write()
                return self._reply_after(pending, self._list_jobs(message))
            case Progress(worker, value):
                if worker in self._jobs_by_worker:
                    self._jobs_by_worker[worker].progress = value
            case Begin():
                self._begin_scheduled = False
                self._start_ready_jobs()
            case Due(id, number, attempts):
                job = self._find_waiting_job(id, number)
                if job is not None and job.record.attempts == attempts:
                    self._make_ready(job.record)
                    self._start_ready_jobs()
            case Forget():
                self._forget_scheduled = False
                self._delete_expired_jobs()
            case PoolStatus():
                status: PoolStatistics = await super().receive(message)
                waiting = sum(job.record.state is JobState.WAITING for job in self._jobs.values())
                return msgspec.structs.replace(status, queued=waiting)
            case Shrink():
                await super().receive(message)
            case _:
                self._accept_direct_job(message)
                return ELSEWHERE
        return None

    def _has_work(self) -> bool:
        """Whether an attempt is running, or a stop would lose an unfinished job that is not stored."""
        has_store = self.context.system.journal is not None
        unstored_jobs = (job for job in self._jobs.values() if not has_store or job.message is not None)
        return bool(self._attempts) or any(not job.record.state.ended for job in unstored_jobs)

    def _keeps_key_active(self) -> bool:
        return any(job.waiting_asks for job in self._jobs.values())

    # Accepting jobs

    def _handle_submit(self, message: Submit) -> Any:
        job = self._jobs.get(message.id)
        if job is None:
            if find_type(message.type) is None:
                raise Refused("unknown type", f"{self.context.path} does not know the type {message.type}")
            due = self.context.clock.time() + message.delay_seconds if message.delay_seconds > 0 else 0.0
            record = JobRecord(message.id, 0, message.type, message.body, message.priority, due=due, exact=True)
            job = self._register_job(record)
            self._store_job(job)
            self._schedule_job(job.record)
            self._start_ready_jobs()
        return self._reply_when_stored(job, None)

    def _accept_direct_job(self, message: Any) -> None:
        """Accept a message whose asker waits. It is not stored, as nobody would get its result after a restart."""
        job = self._register_job(JobRecord(f"\0{self._last_number + 1}", 0, "", b""), message)
        self._reply_when_finished(job, with_supplement=True)
        self._make_ready(job.record)
        self._start_ready_jobs()

    def _register_job(self, record: JobRecord, message: Any = None) -> ActiveJob:
        if len(self._jobs) >= self._rules.capacity:
            raise Refused("full", f"{self.context.path} has {len(self._jobs)} jobs, the limit of JobRules.capacity")
        self._last_number += 1
        record.number = self._last_number
        job = self._jobs[record.id] = ActiveJob(record, message)
        return job

    def _restore_job(self, record: JobRecord) -> None:
        """Restore a job from its stored record, and queue it again if it is unfinished and has attempts left."""
        job = self._jobs[record.id] = ActiveJob(record)
        self._last_number = record.number
        if record.state.ended:
            heapq.heappush(self._ended, (record.ended, record.id))
        elif record.attempts >= self._rules.attempts:
            text = "the process ended during the last attempt that JobRules.attempts allows"
            self._finish_job(job, JobState.FAILED, error=(CRASH, text, None))
        else:
            record.state = JobState.WAITING
            self._schedule_job(record)

    def _require_job(self, id: str) -> ActiveJob:
        job = self._jobs.get(id)
        if job is None:
            text = f"{self.context.path} has no job {id!r}; a job that has ended is kept for JobRules.keep_seconds"
            raise Refused("unknown job", text)
        return job

    # Starting jobs

    def _schedule_job(self, record: JobRecord) -> None:
        if record.due > self.context.clock.time():
            self._delayed.set(record.id, record.due)
            self._delay_timer.update()
        else:
            self._make_ready(record)

    def _signal_due_jobs(self) -> None:
        while (id := self._delayed.pop_due(self.context.clock.time())) is not None:
            record = self._jobs[id].record
            self.context.signal_after(0.0, Due(id, record.number, record.attempts))
        self._delay_timer.update()

    def _make_ready(self, record: JobRecord) -> None:
        run = self._jobs[record.id].killed_run
        if run is not None and run.stopping is not None and not run.stopping.done():  # Attempts must not overlap.
            run.stopping.add_done_callback(lambda _: self._resume_after_kill(record))
        else:
            heapq.heappush(self._ready, (-record.priority, record.number, record.id))

    def _resume_after_kill(self, record: JobRecord) -> None:
        if self.context._cell.actor is self and self._find_waiting_job(record.id, record.number):
            self._make_ready(record)
            self._start_ready_jobs()

    def _find_waiting_job(self, id: str, number: int) -> ActiveJob | None:
        """The job if it still waits, otherwise None. ``number`` distinguishes it from a later job with the same ID."""
        job = self._jobs.get(id)
        return job if job and job.record.number == number and job.record.state is JobState.WAITING else None

    def _start_ready_jobs(self) -> None:
        """Begin as many jobs as workers and rate allow."""
        if self.context._cell.state not in (State.RUNNING, State.STARTING):
            return
        while self._ready and len(self._attempts) < self._size.maximum and not self._begin_scheduled:
            _, number, id = self._ready[0]
            job = self._find_waiting_job(id, number)
            if job is None:
                heapq.heappop(self._ready)
                continue
            if self._rules.per_second is not None:
                now = self.context.clock.monotonic()
                if now < self._next_start_time:
                    self._begin_scheduled = True
                    self.context.signal_after(max(MIN_SECONDS, self._next_start_time - now), Begin())
                    return
                self._next_start_time = max(now, self._next_start_time) + 1.0 / self._rules.per_second
                if self._store is not None:
                    self._store.write_last_start(self.context.clock.time())
            heapq.heappop(self._ready)
            self._start_attempt(job)

    def _start_attempt(self, job: ActiveJob) -> None:
        job.record.state = JobState.RUNNING
        # The attempt is stored first, so that a job that kills the process is not retried for ever.
        job.record.attempts += 1
        job.progress = None
        self._store_job(job)
        task = self.context.system.create_task(self._run_attempt(job), f"{self.context.path}: job {job.record.number}")
        self._attempts.add(task)
        task.add_done_callback(self._on_attempt_done)

    def _on_attempt_done(self, task: asyncio.Task[None]) -> None:
        self._attempts.remove(task)
        self._start_ready_jobs()

    async def _run_attempt(self, job: ActiveJob) -> None:
        record, codec = job.record, self.context.system.codec
        current.cause.set(job.trace)
        try:
            reply = await self._run_on_worker(job)
            message_type = (find_type(record.type) or Ask) if job.message is None else type(job.message)
            result, supplement = unwrap(codec.encode_reply(message_type, reply))
        except Refused as refused:
            if refused.code in (CRASH, AGAIN):
                self._retry_or_fail_job(job, refused.message)
            else:
                plain, supplement = encode_refusal(codec.formats, refused)
                self._finish_job(job, JobState.FAILED, error=tuple(codec.decode_value(plain)), supplement=supplement)
        except ActorError as error:
            if isinstance(error, Down) and error.reason == SHUTDOWN:
                self._requeue_interrupted_job(job)
            else:
                self._retry_or_fail_job(job, describe_error(error))
        else:
            if record.state is JobState.RUNNING:
                self._finish_job(job, JobState.DONE, result, supplement=supplement)

    async def _run_on_worker(self, job: ActiveJob) -> Any:
        message = self._decode_job_message(job.record) if job.message is None else job.message
        worker = await self._claim_worker()
        if job.record.state is not JobState.RUNNING:  # cancelled
            self._release_worker(worker)
            return None
        job.worker, job.reply_wait = worker, Abandonable()
        self._jobs_by_worker[worker.path] = job
        run = job.run = self._create_run(worker)
        run.on_progress = partial(setattr, job, "progress")
        try:
            return await self._ask_worker(worker, message, job.reply_wait, run)
        except Down as down:
            if run.ledger.was_ended_by_neighbour(run.path):
                raise Down(worker, SHUTDOWN) from down  # The attempt does not count.
            raise
        finally:
            if run.is_expired:
                job.killed_run = run
            job.worker = job.reply_wait = job.run = None
            self._jobs_by_worker.pop(worker.path, None)

    def _decode_job_message(self, record: JobRecord) -> Any:
        message_type = find_type(record.type)
        if message_type is None:
            raise Refused(CRASH, f"the type {record.type} is not known: import its module")
        try:
            typed = self.context.system.codec.get_typed_codec(message_type)
            return (typed.decode_parts if record.exact else typed.decode_stored)(*split_record(record.body))
        except (msgspec.MsgspecError, TypeError) as error:
            raise Refused("undecodable", f"{record.type}: {error}") from error

    # Finishing jobs

    def _requeue_interrupted_job(self, job: ActiveJob) -> None:
        """Handle a job whose worker was stopped. The interrupted run does not count as an attempt."""
        if job.record.state is JobState.RUNNING:
            job.record.state = JobState.WAITING
            job.record.attempts -= 1
            self._store_job(job)
            self._make_ready(job.record)

    def _retry_or_fail_job(self, job: ActiveJob, error: str) -> None:
        """Handle a failed attempt: retry the job later, or fail it if no attempts are left."""
        record = job.record
        if record.state is not JobState.RUNNING:
            return
        record.refusal = (CRASH, error, None)
        if record.attempts >= self._rules.attempts:
            text = f"{error}; this was the last of {record.attempts} attempts, set by JobRules.attempts"
            self._finish_job(job, JobState.FAILED, error=(CRASH, text, None))
            return
        record.state = JobState.WAITING
        record.due = self.context.clock.time() + self._rules.backoff._compute_delay(
            record.attempts - 1, self.context.random
        )
        self._store_job(job)
        self._schedule_job(record)

    def _cancel_job(self, job: ActiveJob) -> Any:
        if job.record.state.ended:
            return self._reply_when_stored(job, False)
        worker = job.worker
        self._finish_job(job, JobState.CANCELLED, error=("cancelled", "", None))
        if worker is not None and job.run is not None:
            job.killed_run = job.run
            job.run.expire()
            self.context.system.kill(worker.path)
        return self._reply_when_stored(job, True)

    def _finish_job(
        self,
        job: ActiveJob,
        state: JobState,
        result: bytes = b"",
        *,
        error: tuple[str, str, Any] | None = None,
        supplement: bytes = b"",
    ) -> None:
        record = job.record
        if record.state.ended:
            return
        record.state, record.result, record.refusal, record.supplement = state, result, error, supplement
        record.ended = self.context.clock.time()
        self._delayed.set(record.id, None)
        self._delay_timer.update()
        pending_write = self._store_job(job)
        if pending_write is None:
            self._reply_to_waiting_asks(job)
        else:
            pending_write.callbacks.append(
                lambda failure: self._reply_to_waiting_asks(job) if failure is None else None
            )
        if job.message is None:
            self._schedule_expiry(record)
        else:
            del self._jobs[record.id]

    def _reply_when_finished(self, job: ActiveJob, with_supplement: bool) -> None:
        """Answer the current message when the job has ended."""
        cell = self.context._cell
        assert cell.frame is not None, "a message is being handled"
        correlation = read_call(cell.frame[1])[0]
        if correlation:
            job.waiting_asks[correlation] = with_supplement
            call_when_asker_leaves(cell, partial(self._on_asker_left, job, correlation))
        if job.record.state.ended and self._find_pending_write(job) is None:
            self._reply_to_waiting_asks(job)

    def _on_asker_left(self, job: ActiveJob, correlation: int) -> None:
        """Forget an asker that no longer waits. Cancel the job if it is unfinished and did not come by ``submit``."""
        job.waiting_asks.pop(correlation, None)
        if job.message is not None and not job.record.state.ended:
            self._finish_job(job, JobState.CANCELLED)
            if job.reply_wait is not None:
                job.reply_wait.abandon()

    def _reply_to_waiting_asks(self, job: ActiveJob) -> None:
        system, record = self.context.system, job.record
        asks, job.waiting_asks = job.waiting_asks, {}
        for correlation, with_supplement in asks.items():
            if record.refusal is None:
                result = wrap(record.result, record.supplement if with_supplement else b"")
                body = result if job.message is not None else system.codec.encode_value(result)
                system.asks.complete(correlation, OK, body)
            else:
                body = wrap(system.codec.encode_value(record.refusal), record.supplement)
                system.asks.complete(correlation, REFUSED, body)

    def _schedule_expiry(self, record: JobRecord) -> None:
        heapq.heappush(self._ended, (record.ended, record.id))
        if not self._forget_scheduled:
            self._delete_expired_jobs()

    def _delete_expired_jobs(self) -> None:
        """Delete the jobs whose results were kept for long enough, and return when the next is due."""
        while self._ended:
            ended_at, id = self._ended[0]
            remaining = ended_at + self._rules.keep_seconds - self.context.clock.time()
            if remaining > 0:
                self._forget_scheduled = True
                self.context.signal_after(max(MIN_SECONDS, remaining), Forget())
                return
            heapq.heappop(self._ended)
            job = self._jobs.get(id)
            if job is not None and job.record.ended == ended_at:  # Otherwise the job was retried or discarded.
                self._delete_job(id)

    # Managing ended jobs

    def _inspect_job(self, job: ActiveJob) -> Any:
        run = job.killed_run
        if run is None or not run.has_begun or run.ended.done() or (run.stopping and run.stopping.done()):
            return self._reply_when_stored(job, job.build_status())

        async def reply_after_end() -> JobStatus:
            await wait_until_done(self.context.clock, END_REPORT_SECONDS, [run.ended])
            status, pending = job.build_status(), self._find_pending_write(job)
            return status if pending is None else await _reply_after_commit(wait_for_commit(pending), status)

        return self.context.later(reply_after_end(), "inspect a job")

    def _list_jobs(self, request: ListJobs) -> list[tuple[str, str]]:
        records = (job.record for job in self._jobs.values() if job.message is None)
        matches = (
            (record.id, record.type)
            for record in records
            if request.state in (None, record.state) and (request.after is None or record.id > request.after)
        )
        return heapq.nsmallest(request.limit, matches)

    def _retry_ended_job(self, job: ActiveJob) -> Any:
        record, killed_run = job.record, job.killed_run
        if record.state not in (JobState.FAILED, JobState.CANCELLED):
            return self._reply_when_stored(job, False)
        del self._jobs[record.id]  # A new record keeps a cancelled attempt that is still ending from affecting the job.
        job = self._register_job(JobRecord(record.id, 0, record.type, record.body, record.priority, exact=record.exact))
        job.killed_run = killed_run
        self._store_job(job)
        self._make_ready(job.record)
        self._start_ready_jobs()
        return self._reply_when_stored(job, True)

    def _discard_job(self, job: ActiveJob) -> Any:
        if not job.record.state.ended:
            return False
        self._delete_job(job.record.id)
        return self._reply_when_stored(job, True)

    def _delete_job(self, id: str) -> None:
        del self._jobs[id]
        if self._store is not None:
            self._store.delete(id)

    # The store

    def _store_job(self, job: ActiveJob) -> JournalEntry | None:
        """Store the record of a submitted job. Returns the change that is not stored yet, if any."""
        return None if self._store is None or job.message is not None else self._store.write(job.record)

    def _find_pending_write(self, job: ActiveJob) -> JournalEntry | None:
        return None if self._store is None or job.message is not None else self._store.find_pending(job.record.id)

    def _reply_when_stored(self, job: ActiveJob, reply: Any) -> Any:
        """Reply when the changes of the job are stored."""
        return self._reply_after(self._find_pending_write(job), reply)

    def _reply_after(self, pending: JournalEntry | None, reply: Any) -> Any:
        if pending is None:
            return reply
        return self.context.later(_reply_after_commit(wait_for_commit(pending), reply), "store a job")


async def _reply_after_commit(stored: asyncio.Future[StoreFailed | None], reply: T) -> T:
    failure = await stored
    if failure is not None:
        raise Refused("not stored", str(failure))
    return reply
