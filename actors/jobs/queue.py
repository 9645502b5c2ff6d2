"""A pool that keeps its jobs: with priorities, a rate limit, repeated attempts, and results for later."""

import asyncio
from collections.abc import Callable
from functools import cached_property, partial
from typing import Any

import msgspec

from actors._core import current
from actors._core.abandon import Abandonable
from actors._core.cell import State
from actors._core.owned import ELSEWHERE, call_when_asker_leaves
from actors.call import read_call
from actors.encoding.refusals import encode_refusal
from actors.encoding.supplement import unwrap
from actors.errors import UNSUPPORTED, ActorError, Refused
from actors.exit import MOVED, SHUTDOWN, Exit, describe_error
from actors.jobs.active import CRASH, ActiveJob
from actors.jobs.backlog import Backlog, Begin, Due
from actors.jobs.job import Cancel, Discard, Inspect, JobRecord, JobRules, JobState, ListJobs, Result, Retry, Submit
from actors.jobs.pool import Pool, PoolSize, PoolStatistics, PoolStatus, Shrink
from actors.jobs.table import Forget, JobTable
from actors.message import Ask, Outcome, Parcel, Progress, Receipt, Streamed, find_type
from actors.processes.timing import NOT_ADMITTED
from actors.ref import Down
from actors.supervision import ChildSpec, omit_key

AGAIN = "again"
"""The code with which a worker refuses a job that is to be repeated."""


class Jobs(Pool):
    """A ``Pool`` whose jobs are repeated after crashes, ordered by priority and limited in rate.

    Each message is a job whose asker waits for the result, as with ``Pool``. ``submit`` hands over a job that nobody
    needs to wait for. In a system with a store, submitted jobs outlive the process: each is done at least once.
    """

    _takes_parcels = True

    @omit_key
    def __init__(
        self, worker: Callable[..., Any] | ChildSpec, size: PoolSize | None = None, rules: JobRules | None = None
    ) -> None:
        super().__init__(worker, size)
        self._rules = rules or JobRules()
        self._jobs_by_worker: dict[str, ActiveJob] = {}  # the running jobs, by the path of their worker
        self._attempts: set[asyncio.Task[None]] = set()

    @cached_property
    def _table(self) -> JobTable:
        return JobTable(self.context, self._rules)

    async def start(self) -> None:
        self._backlog = Backlog(self.context, self._table, self._rules.per_second, self._start_ready_jobs)
        await super().start()
        for job in await self._table.load():
            self._resume_job(job)
        if self._table.store is not None:
            await self._backlog.restore_rate_limit(self._table.store)
        self._start_ready_jobs()

    async def stop(self, exit: Exit) -> None:
        while self._pending_claims:  # Fail the attempts that still wait for a worker.
            claim = self._pending_claims.popleft()
            if not claim.done():
                claim.set_exception(Down(self.context.ref, SHUTDOWN))
        if self._attempts:  # The workers have already ended, so these attempts end too.
            await asyncio.wait(self._attempts)
        cell = self.context._cell
        for job in self._table.jobs.values():
            for correlation in job.waiting_asks:
                cell.system.answer_down(correlation, cell, exit)
            if not job.record.state.ended and (job.message is not None or self.context.system.journal is None):
                job.report_loss(cell.system, cell.path)
        if self._table.store is not None and exit.reason != MOVED:
            self._table.store.close()
            self._backlog.delete_expired_rate_limit(self._table.store)

    async def receive(self, message: Any) -> Any:
        match message:
            case Submit():
                return self._handle_submit(message)
            case Parcel():
                return self._handle_parcel(message)
            case Result(id):
                self._reply_when_finished(self._table.require(id))
                return ELSEWHERE
            case Inspect(id):
                return self._table.inspect(self._table.require(id))
            case Cancel(id):
                return self._cancel_job(self._table.require(id))
            case Retry(id):
                return self._retry_ended_job(self._table.require(id))
            case Discard(id):
                return self._table.discard(self._table.require(id))
            case ListJobs():
                return self._table.list_submitted(message)
            case Progress(worker, value):
                if worker in self._jobs_by_worker:
                    self._jobs_by_worker[worker].progress = value
            case Begin() | Due():
                self._backlog.handle_timer(message)
            case Forget():
                self._table.delete_expired()
            case PoolStatus():
                status: PoolStatistics = await super().receive(message)
                waiting = sum(job.record.state is JobState.WAITING for job in self._table.jobs.values())
                return msgspec.structs.replace(status, queued=waiting)
            case Shrink():
                await super().receive(message)
            case Streamed():
                raise Refused(UNSUPPORTED, "another attempt would repeat the items of a stream: use a Pool, not Jobs")
            case _:
                self._accept_direct_job(message)
                return ELSEWHERE
        return None

    def _has_work(self) -> bool:
        """Whether an attempt is running, or a stop would lose an unfinished job that is not stored."""
        has_store = self.context.system.journal is not None
        unstored_jobs = (job for job in self._table.jobs.values() if not has_store or job.message is not None)
        return bool(self._attempts) or any(not job.record.state.ended for job in unstored_jobs)

    def _keeps_key_active(self) -> bool:
        return any(job.waiting_asks for job in self._table.jobs.values())

    # Accepting jobs

    def _handle_submit(self, message: Submit) -> Any:
        if not self._table.is_submitted(message.id):
            if find_type(message.type) is None:
                raise Refused("unknown type", f"{self.context.path} does not know the type {message.type}")
            due = self.context.clock.time() + message.delay_seconds if message.delay_seconds > 0 else 0.0
            record = JobRecord(message.id, 0, message.type, message.body, message.priority, due=due, exact=True)
            job = self._table.add(record)
            self._table.write(job)
            self._backlog.add(job.record)
            self._start_ready_jobs()
        return self._table.reply_when_stored(self._table.jobs[message.id], None)

    def _handle_parcel(self, parcel: Parcel) -> Any:
        """A posted message is submitted under an ID that its repeats share. After a refusal, the sender tries again."""
        if self._table.store is None:
            raise Refused(UNSUPPORTED, f"the system of {self.context.path} has no store for a posted job")
        if parcel.number != parcel.first and f"{parcel.channel}-{parcel.number - 1}" not in self._table.jobs:
            return Receipt(Outcome.BUSY)
        return self._handle_submit(Submit(f"{parcel.channel}-{parcel.number}", parcel.type, parcel.body, 0, 0.0))

    def _accept_direct_job(self, message: Any) -> None:
        """Accept a message whose asker waits. It is not stored, as nobody would get its result after a restart."""
        job = self._table.add(JobRecord(f"\0{self._table.last_number + 1}", 0, "", b""), message)
        self._reply_when_finished(job)
        self._backlog.make_ready(job.record)
        self._start_ready_jobs()

    def _resume_job(self, job: ActiveJob) -> None:
        """Queue an unfinished job from the store again, if it has attempts left."""
        record = job.record
        if record.attempts >= self._rules.attempts:
            text = "the process ended during the last attempt that JobRules.attempts allows"
            self._finish_job(job, JobState.FAILED, error=(CRASH, text, None))
        else:
            record.state = JobState.WAITING
            self._backlog.add(record)

    # Starting jobs

    def _start_ready_jobs(self) -> None:
        """Begin as many jobs as workers and rate allow."""
        if self.context._cell.state not in (State.RUNNING, State.STARTING):
            return
        while len(self._attempts) < self._size.maximum and (job := self._backlog.pop()) is not None:
            self._start_attempt(job)

    def _start_attempt(self, job: ActiveJob) -> None:
        job.record.state = JobState.RUNNING
        # The attempt is stored first, so that a job that kills the process is not retried for ever.
        job.record.attempts += 1
        job.progress = None
        self._table.write(job)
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
            if refused.code == NOT_ADMITTED:
                self._requeue_interrupted_job(job)
            elif refused.code in (CRASH, AGAIN):
                self._retry_or_fail_job(job, refused.message)
            else:
                plain, supplement = encode_refusal(codec.formats, refused)
                self._finish_job(job, JobState.FAILED, error=tuple(codec.decode_value(plain)), supplement=supplement)
        except ActorError as error:
            if isinstance(error, Down) and error.reason == SHUTDOWN:
                self._requeue_interrupted_job(job)
            else:
                self._retry_or_fail_job(job, describe_error(error))
        except BaseException as error:
            self.context.system.loops.absorb("jobs", error)
            self._retry_or_fail_job(job, describe_error(error))
        else:
            if record.state is JobState.RUNNING:
                self._finish_job(job, JobState.DONE, result, supplement=supplement)

    async def _run_on_worker(self, job: ActiveJob) -> Any:
        message = job.read_message(self.context.system.codec)
        worker = await self._claim_worker(rank=job.rank)
        if job.record.state is not JobState.RUNNING:  # cancelled
            self._release_worker(worker)
            return None
        job.worker, job.reply_wait = worker, Abandonable()
        self._jobs_by_worker[worker.path] = job
        run = job.run = self._create_run(worker)
        run.job_name = job.record.id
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

    # Finishing jobs

    def _requeue_interrupted_job(self, job: ActiveJob) -> None:
        """Handle a job whose worker was stopped or did not admit the job. The run does not count as an attempt."""
        if job.record.state is JobState.RUNNING:
            job.record.state = JobState.WAITING
            job.record.attempts -= 1
            job.rank = job.rank or next(self._next_ranks)
            self._table.write(job)
            self._backlog.make_ready(job.record)

    def _retry_or_fail_job(self, job: ActiveJob, error: str) -> None:
        """Handle a failed attempt: retry the job later, or fail it if no attempts are left."""
        record = job.record
        if record.state is not JobState.RUNNING:
            return
        record.refusal, job.rank = (CRASH, error, None), 0
        if record.attempts >= self._rules.attempts:
            text = f"{error}; this was the last of {record.attempts} attempts, set by JobRules.attempts"
            self._finish_job(job, JobState.FAILED, error=(CRASH, text, None))
            return
        record.state = JobState.WAITING
        record.due = self.context.clock.time() + self._rules.backoff._compute_delay(
            record.attempts - 1, self.context.random
        )
        self._table.write(job)
        self._backlog.add(record)

    def _cancel_job(self, job: ActiveJob) -> Any:
        if job.record.state.ended:
            return self._table.reply_when_stored(job, False)
        worker = job.worker
        self._finish_job(job, JobState.CANCELLED, error=("cancelled", "", None))
        if worker is not None and job.run is not None:
            job.killed_run = job.run
            job.run.expire()
            self.context.system.kill(worker.path)
        return self._table.reply_when_stored(job, True)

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
        self._backlog.remove(record.id)
        pending_write = self._table.write(job)
        if pending_write is None:
            job.reply_to_waiting_asks(self.context.system)
        else:
            pending_write.callbacks.append(
                lambda failure: job.reply_to_waiting_asks(self.context.system) if failure is None else None
            )
        if job.message is None:
            self._table.schedule_expiry(record)
        else:
            del self._table.jobs[record.id]

    def _reply_when_finished(self, job: ActiveJob) -> None:
        """Answer the current message when the job has ended."""
        cell = self.context._cell
        assert cell.frame is not None, "a message is being handled"
        correlation = read_call(cell.frame[1])[0]
        if correlation:
            job.waiting_asks[correlation] = None
            call_when_asker_leaves(cell, partial(self._on_asker_left, job, correlation))
        if job.record.state.ended and self._table.find_pending_write(job) is None:
            job.reply_to_waiting_asks(self.context.system)

    def _on_asker_left(self, job: ActiveJob, correlation: int) -> None:
        """Forget an asker that no longer waits. Cancel the job if it is unfinished and did not come by ``submit``."""
        job.waiting_asks.pop(correlation, None)
        if job.message is not None and not job.record.state.ended:
            self._finish_job(job, JobState.CANCELLED)
            if job.reply_wait is not None:
                job.reply_wait.abandon()

    def _retry_ended_job(self, job: ActiveJob) -> Any:
        record, killed_run = job.record, job.killed_run
        if record.state not in (JobState.FAILED, JobState.CANCELLED):
            return self._table.reply_when_stored(job, False)
        # A new record keeps a cancelled attempt that is still ending from affecting the job.
        job = self._table.add(JobRecord(record.id, 0, record.type, record.body, record.priority, exact=record.exact))
        job.killed_run = killed_run
        self._table.write(job)
        self._backlog.make_ready(job.record)
        self._start_ready_jobs()
        return self._table.reply_when_stored(job, True)
