"""A pool that keeps its jobs: with priorities, a rate limit, repeated attempts, and results for later."""

from __future__ import annotations

import asyncio
import heapq
from collections.abc import Callable
from functools import partial
from typing import Any

import msgspec

from actors import current
from actors.abandon import Abandonable
from actors.asks import OK
from actors.call import read_call
from actors.cell import State
from actors.durable.journal import Entry, committed
from actors.durable.key import state_key
from actors.durable.store import Change
from actors.errors import ActorError, Refused, StoreFailed
from actors.exit import CRASHED, SHUTDOWN, Exit, describe
from actors.job import Cancel, Inspect, JobRules, JobState, Record, Result, Submit
from actors.message import Progress, Tell, find_type
from actors.owned import ELSEWHERE, when_asker_left
from actors.pool import MIN_SECONDS, Pool, PoolSize, PoolStatistics, PoolStatus, Shrink
from actors.ref import Down, Ref
from actors.supervision import ChildSpec

CRASH = "crashed"
"""The refusal code used when all attempts of a job have failed, or when a worker's ``later`` reply has crashed."""
AGAIN = "again"
"""The code with which a worker refuses a job that is to be repeated."""


class Begin(Tell, wire_name="actors.jobs.Begin"):
    """Sent by the actor to itself when the rate limit allows another job."""


class Due(Tell, wire_name="actors.jobs.Due"):
    """Sent by the actor to itself when a delayed job may begin."""

    id: str
    number: int
    attempts: int


class Forget(Tell, wire_name="actors.jobs.Forget"):
    """Sent by the actor to itself when the oldest result has been kept for long enough."""


class Work:
    """The in-memory state of one job: its record, its worker and the asks that wait for its result."""

    __slots__ = ("answers", "message", "progress", "record", "trace", "waiting", "worker")

    def __init__(self, record: Record, message: Any = None) -> None:
        self.record = record
        self.message = message  # None for a submitted job, whose message is decoded for each attempt
        self.trace = current.current_cause()
        self.worker: Ref[Any] | None = None
        self.waiting: Abandonable | None = None  # the ``async with`` block that waits for the worker's reply
        self.progress: Any = None
        self.answers: dict[int, None] = {}  # the correlation IDs of the asks that wait for the result


class Jobs(Pool):
    """A ``Pool`` whose jobs are repeated after crashes, ordered by priority and limited in rate.

    Each message is a job whose asker waits for the result, as with ``Pool``. ``submit`` hands over a job that nobody
    needs to wait for. In a system with a store, submitted jobs outlive the process: each is done at least once.
    """

    def __init__(
        self, worker: Callable[..., Any] | ChildSpec, size: PoolSize | None = None, rules: JobRules | None = None
    ) -> None:
        super().__init__(worker, size)
        self._rules = rules or JobRules()
        self._jobs: dict[str, Work] = {}
        self._ready: list[tuple[int, int, str]] = []  # a heap of (negative priority, sequence number, job ID)
        self._ended: list[tuple[float, str]] = []  # a heap of (time, job ID) of submitted jobs that have ended
        self._working: dict[str, Work] = {}  # the running jobs, by the path of their worker
        self._attempts: set[asyncio.Task[None]] = set()
        self._last = 0
        self._next_begin = 0.0
        self._waits = self._forgets = False  # whether a ``Begin`` and a ``Forget`` are scheduled

    async def start(self) -> None:
        await super().start()
        journal = self.context.system.journal
        if journal is not None:
            self._prefix = f"{state_key(self.context._cell)}//"
            decode = self.context.system.codec.decode_as
            records = [decode(Record, state) for _, state in await journal.scan(self._prefix)]
            for record in sorted(records, key=lambda record: record.number):
                self._resume(record)
        self._begin_ready()

    async def stop(self, exit: Exit) -> None:
        while self._queue:  # Fail the attempts that still wait for a worker.
            claim = self._queue.popleft()
            if not claim.done():
                claim.set_exception(Down(self.context.ref, SHUTDOWN))
        if self._attempts:  # The workers have already ended, so these attempts end too.
            await asyncio.wait(self._attempts)
        cell = self.context._cell
        for job in self._jobs.values():
            for correlation in job.answers:
                cell.system.answer_down(correlation, cell, exit)

    async def receive(self, message: Any) -> Any:
        match message:
            case Submit():
                return self._submit(message)
            case Result(id):
                self._await_result(self._find(id))
                return ELSEWHERE
            case Inspect(id):
                return self._find(id).record.status(self._jobs[id].progress)
            case Cancel(id):
                return self._cancel(self._find(id))
            case Progress(worker, value):
                if worker in self._working:
                    self._working[worker].progress = value
            case Begin():
                self._waits = False
                self._begin_ready()
            case Due(id, number, attempts):
                job = self._waiting(id, number)
                if job is not None and job.record.attempts == attempts:
                    self._make_ready(job.record)
                    self._begin_ready()
            case Forget():
                self._forgets = False
                self._forget()
            case PoolStatus():
                status: PoolStatistics = await super().receive(message)
                waiting = sum(job.record.state is JobState.WAITING for job in self._jobs.values())
                return msgspec.structs.replace(status, queued=waiting)
            case Shrink():
                await super().receive(message)
            case _:
                self._take(message)
                return ELSEWHERE
        return None

    def _has_work(self) -> bool:
        """Whether an attempt is running, or a stop would lose an unfinished job that is not stored."""
        stored = self.context.system.journal is not None
        lost = (job for job in self._jobs.values() if not stored or job.message is not None)
        return bool(self._attempts) or any(not job.record.state.ended for job in lost)

    # Jobs come

    def _submit(self, message: Submit) -> Any:
        job = self._jobs.get(message.id)
        if job is None:
            if find_type(message.type) is None:
                raise Refused("unknown type", f"{self.context.path} does not know the type {message.type}")
            due = self.context.clock.time() + message.delay_seconds if message.delay_seconds > 0 else 0.0
            job = self._keep(Record(message.id, 0, message.type, message.body, message.priority, due=due))
            self._save(job)
            self._queue_up(job.record)
            self._begin_ready()
        return self._when_stored(job, None)

    def _take(self, message: Any) -> None:
        """Accept a message whose asker waits. It is not stored, as nobody would get its result after a restart."""
        job = self._keep(Record(f"\0{self._last + 1}", 0, "", b""), message)
        self._await_result(job)
        self._make_ready(job.record)
        self._begin_ready()

    def _keep(self, record: Record, message: Any = None) -> Work:
        if len(self._jobs) >= self._rules.capacity:
            raise Refused("full", f"{self.context.path} has {len(self._jobs)} jobs")
        self._last += 1
        record.number = self._last
        job = self._jobs[record.id] = Work(record, message)
        return job

    def _resume(self, record: Record) -> None:
        """Restore a job from its stored record, and queue it again if it is unfinished and has attempts left."""
        job = self._jobs[record.id] = Work(record)
        self._last = record.number
        if record.state.ended:
            self._forget_later(record)
        elif record.attempts >= self._rules.attempts:
            self._end(job, JobState.FAILED, refusal=(CRASH, "the process ended during the last attempt", None))
        else:
            record.state = JobState.WAITING
            self._queue_up(record)

    def _find(self, id: str) -> Work:
        job = self._jobs.get(id)
        if job is None:
            raise Refused("unknown job", f"{self.context.path} has no job {id!r}")
        return job

    # Jobs begin

    def _queue_up(self, record: Record) -> None:
        seconds = record.due - self.context.clock.time()
        if seconds > 0:
            self.context.signal_after(max(MIN_SECONDS, seconds), Due(record.id, record.number, record.attempts))
        else:
            self._make_ready(record)

    def _make_ready(self, record: Record) -> None:
        heapq.heappush(self._ready, (-record.priority, record.number, record.id))

    def _waiting(self, id: str, number: int) -> Work | None:
        """The job if it still waits, otherwise None. ``number`` distinguishes it from a later job with the same ID."""
        job = self._jobs.get(id)
        return job if job and job.record.number == number and job.record.state is JobState.WAITING else None

    def _begin_ready(self) -> None:
        """Begin as many jobs as workers and rate allow."""
        if self.context._cell.state not in (State.RUNNING, State.STARTING):
            return
        while self._ready and len(self._attempts) < self._size.maximum and not self._waits:
            _, number, id = self._ready[0]
            job = self._waiting(id, number)
            if job is None:
                heapq.heappop(self._ready)
                continue
            if self._rules.per_second is not None:
                now = self.context.clock.monotonic()
                if now < self._next_begin:
                    self._waits = True
                    self.context.signal_after(max(MIN_SECONDS, self._next_begin - now), Begin())
                    return
                self._next_begin = max(now, self._next_begin) + 1.0 / self._rules.per_second
            heapq.heappop(self._ready)
            self._begin(job)

    def _begin(self, job: Work) -> None:
        job.record.state = JobState.RUNNING
        # The attempt is stored first, so that a job that kills the process is not retried for ever.
        job.record.attempts += 1
        job.progress = None
        self._save(job)
        task = self.context.system.create_task(self._attempt(job), f"{self.context.path}: job {job.record.number}")
        self._attempts.add(task)
        task.add_done_callback(self._attempt_ended)

    def _attempt_ended(self, task: asyncio.Task[None]) -> None:
        self._attempts.remove(task)
        self._begin_ready()

    async def _attempt(self, job: Work) -> None:
        record, codec = job.record, self.context.system.codec
        current.cause.set(job.trace)
        try:
            result = codec.encode_value(await self._perform(job))
        except Refused as refusal:
            if refusal.code in (CRASH, AGAIN):
                self._failed(job, refusal.message)
            else:
                self._end(job, JobState.FAILED, refusal=(refusal.code, refusal.message, refusal.detail))
        except ActorError as error:
            if isinstance(error, Down) and error.reason == SHUTDOWN:
                self._interrupted(job)
            else:
                self._failed(job, describe(error))
        else:
            if record.state is JobState.RUNNING:
                self._end(job, JobState.DONE, result)

    async def _perform(self, job: Work) -> Any:
        message = self._decode(job.record) if job.message is None else job.message
        worker = await self._claim()
        if job.record.state is not JobState.RUNNING:  # cancelled
            self._free(worker)
            return None
        job.worker, job.waiting = worker, Abandonable()
        self._working[worker.path] = job
        try:
            return await self._run(worker, message, job.waiting)
        finally:
            job.worker = job.waiting = None
            self._working.pop(worker.path, None)

    def _decode(self, record: Record) -> Any:
        kind = find_type(record.type)
        if kind is None:
            raise Refused(CRASH, f"the type {record.type} is not known: import its module")
        try:
            return self.context.system.codec.decoder(kind)(record.body)
        except (msgspec.MsgspecError, TypeError) as error:
            raise Refused("undecodable", f"{record.type}: {error}") from error

    # Jobs end

    def _interrupted(self, job: Work) -> None:
        """Handle a job whose worker was stopped. The interrupted run does not count as an attempt."""
        if job.record.state is JobState.RUNNING:
            job.record.state = JobState.WAITING
            job.record.attempts -= 1
            self._save(job)
            self._make_ready(job.record)

    def _failed(self, job: Work, error: str) -> None:
        """Handle a failed attempt: retry the job later, or fail it if no attempts are left."""
        record = job.record
        if record.state is not JobState.RUNNING:
            return
        record.refusal = (CRASH, error, None)
        if record.attempts >= self._rules.attempts:
            self._end(job, JobState.FAILED, refusal=record.refusal)
            return
        record.state = JobState.WAITING
        record.due = self.context.clock.time() + self._rules.backoff.seconds(record.attempts - 1, self.context.random)
        self._save(job)
        self._queue_up(record)

    def _cancel(self, job: Work) -> Any:
        if job.record.state.ended:
            return False
        worker = job.worker
        self._end(job, JobState.CANCELLED, refusal=("cancelled", "", None))
        if worker is not None:
            self.context.system.kill(worker.path)
        return self._when_stored(job, True)

    def _end(
        self, job: Work, state: JobState, result: bytes = b"", refusal: tuple[str, str, Any] | None = None
    ) -> None:
        record = job.record
        if record.state.ended:
            return
        record.state, record.result, record.refusal = state, result, refusal
        record.ended = self.context.clock.time()
        stored = self._save(job)
        if stored is None:
            self._answer(job)
        else:
            stored.learners.append(lambda failure: self._answer(job) if failure is None else None)
        if job.message is None:
            self._forget_later(record)
        else:
            del self._jobs[record.id]

    def _await_result(self, job: Work) -> None:
        """Answer the current message when the job has ended."""
        cell = self.context._cell
        assert cell.frame is not None, "a message is being handled"
        correlation = read_call(cell.frame[1])[0]
        if correlation:
            job.answers[correlation] = None
            when_asker_left(cell, partial(self._left, job, correlation))
        if job.record.state.ended and self._pending(job) is None:
            self._answer(job)

    def _left(self, job: Work, correlation: int) -> None:
        """Forget an asker that no longer waits. Cancel the job if it is unfinished and did not come by ``submit``."""
        job.answers.pop(correlation, None)
        if job.message is not None and not job.record.state.ended:
            self._end(job, JobState.CANCELLED)
            if job.waiting is not None:
                job.waiting.abandon()

    def _answer(self, job: Work) -> None:
        system, record = self.context.system, job.record
        answers, job.answers = job.answers, {}
        body = record.result if job.message is not None else system.codec.encode_value(record.result)
        for correlation in answers:
            if record.refusal is None:
                system.asks.answer(correlation, OK, body)
            else:
                system.refuse(correlation, Refused(*record.refusal))

    def _forget_later(self, record: Record) -> None:
        heapq.heappush(self._ended, (record.ended, record.id))
        if not self._forgets:
            self._forget()

    def _forget(self) -> None:
        """Delete the jobs whose results were kept for long enough, and return when the next is due."""
        while self._ended:
            ended, id = self._ended[0]
            left = ended + self._rules.keep_seconds - self.context.clock.time()
            if left > 0:
                self._forgets = True
                self.context.signal_after(max(MIN_SECONDS, left), Forget())
                return
            heapq.heappop(self._ended)
            del self._jobs[id]
            if self.context.system.journal is not None:
                self.context.system.journal.write(Change(self._prefix + id, b""))

    # The store

    def _save(self, job: Work) -> Entry | None:
        """Store the record of a submitted job. Returns the change that is not stored yet, if any."""
        journal = self.context.system.journal
        if journal is None or job.message is not None:
            return None
        state = self.context.system.codec.encode_value(job.record)
        entry = journal.write(Change(self._prefix + job.record.id, state))
        entry.learners.append(self._learn)
        return entry

    def _pending(self, job: Work) -> Entry | None:
        journal = self.context.system.journal
        return None if journal is None or job.message is not None else journal.pending(self._prefix + job.record.id)

    def _when_stored(self, job: Work, reply: Any) -> Any:
        """Reply when the changes of the job are stored."""
        pending = self._pending(job)
        if pending is None:
            return reply
        stored = committed(pending)

        async def wait() -> Any:
            failure = await stored
            if failure is not None:
                raise Refused("not stored", str(failure))
            return reply

        return self.context.later(wait(), "store a job")

    def _learn(self, failure: StoreFailed | None) -> None:
        """Crash if a write to the store failed, so that the next instance starts from the stored jobs."""
        if failure is not None:
            self.context.end(Exit(CRASHED, f"its jobs were not stored: {failure}"))
