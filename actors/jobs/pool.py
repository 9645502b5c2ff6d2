"""Worker pools: one address for a number of workers that grows and shrinks with the load."""

import asyncio
import math
from collections import Counter, deque
from collections.abc import Callable
from functools import partial
from itertools import count
from typing import Any

import msgspec

from actors._core.abandon import ABANDONED, Abandonable
from actors._core.cell import Cell, State
from actors._core.drain import drain
from actors._core.owned import ELSEWHERE, call_when_asker_leaves
from actors._core.restart_manager import RestartManager
from actors.actor import Actor
from actors.call import read_call
from actors.codec import Frame
from actors.encoding.report import Report
from actors.errors import AskTimeout, Refused, StartFailed
from actors.exit import Exit
from actors.jobs.handler import JobHandler
from actors.message import Ask, Progress, Streamed, Tell
from actors.processes.placement import Placed, find_ledger
from actors.processes.timing import NOT_ADMITTED, Admission, JobLedger, JobRun
from actors.ref import Down, Ref
from actors.supervision import ChildSpec, Intensity, Keyed, child, omit_key, temporary

MIN_SECONDS = 0.001
"""The minimum delay of the timer that stops idle workers. A delay that rounds to zero would make it fire endlessly."""


class _KeywordSettings(msgspec.Struct, frozen=True, kw_only=True):
    """Fields of ``PoolSize`` that take no position from the fields of its subclasses, and are encoded only if set."""

    jobs_per_process: int | msgspec.UnsetType | None = msgspec.UNSET


class PoolSize(_KeywordSettings, frozen=True):
    """The number of workers of a pool: it adds workers while jobs wait and stops those that were idle too long.

    With the keyword ``jobs_per_process``, a worker process is replaced after that many jobs, which frees the memory
    that they have leaked. The workers then need ``node=``, and their processes must run no other actors.
    """

    minimum: int = 1
    maximum: int = 8
    idle_seconds: float = 30.0
    job_seconds: float = 60.0
    """A worker that takes longer for a job is killed, and so is a worker process that the job still blocks.

    The time begins when the job starts, and pauses while a neighbour blocks the job's event loop. Such waits add at
    most the sum of the limits of all workers in the job's process.
    """
    intensity: Intensity = Intensity()
    """If idle workers end more often than this limit allows, they are replaced only after their back-off."""

    def __post_init__(self) -> None:
        if not 0 <= self.minimum <= self.maximum or self.maximum < 1:
            raise ValueError(f"expected 0 <= minimum <= maximum, found {self.minimum} and {self.maximum}")
        jobs = self.jobs_per_process
        if jobs not in (None, msgspec.UNSET) and (type(jobs) is not int or jobs < 1):
            raise ValueError(f"expected an integer of at least 1 as jobs_per_process, found {jobs!r}")


class PoolStatistics(Report, frozen=True):
    """Statistics of a pool."""

    workers: int
    """Includes workers that are starting."""
    idle: int
    queued: int
    """Jobs that wait for a worker."""
    done: int


class PoolStatus(Ask[PoolStatistics], wire_name="actors.pool.PoolStatus"):
    """To a pool: return its statistics."""


class Shrink(Tell, wire_name="actors.pool.Shrink"):
    """Sent by the pool to itself when a worker may have been idle for long enough."""


class Pool(Actor):
    """Assigns each message to a worker, one at a time per worker, and replies with the worker's result.

    ``worker`` is the factory or spec of the workers, which are replaced instead of restarted. At most ``later`` jobs
    (an option of the pool's own spec, default 256) can be unfinished; beyond that the pool handles no further messages
    and its mailbox's policy applies. If a worker crashes, its job is refused ("crashed") and not retried. A job whose
    asker has stopped waiting is not started; if it has begun, the worker's ``context.while_asked`` ends it. If a
    worker cannot start, the pool tries again after the worker's back-off, and the jobs wait.
    """

    @omit_key
    def __init__(self, worker: Callable[..., Any] | ChildSpec, size: PoolSize | None = None) -> None:
        spec = worker if isinstance(worker, ChildSpec) else child(worker)
        spec._check_arguments()  # Report wrong factory arguments now, not when the first worker starts.
        self._spec = msgspec.structs.replace(spec, restart=temporary, name=None)
        self._size = size or PoolSize()
        # ``Placed`` reads these three attributes to describe a worker to its process.
        self._pool_jobs_per_process = getattr(self._size, "jobs_per_process", None) or None  # UNSET is false.
        if self._pool_jobs_per_process is not None and not spec.nodes:
            raise ValueError("jobs_per_process needs workers in worker processes, as in child(Worker, node=...)")
        self._pool_worker_factory = spec.factory
        self._pool_job_seconds = math.inf if self._size.job_seconds is None else self._size.job_seconds
        self._ledgers: dict[str, tuple[JobLedger, str]] = {}  # of each worker, with its path in the ledger
        self._idle: list[tuple[Ref[Any], float]] = []  # (worker, idle since); the last entry is used first
        self._pending_claims: deque[asyncio.Future[Ref[Any]]] = deque()
        self._claim_ranks: dict[asyncio.Future[Ref[Any]], int] = {}  # of the jobs that have lost their worker
        self._next_ranks = count(1)
        self._unstarted_tells: dict[asyncio.Future[Ref[Any]], Frame] = {}  # by claim
        self._idle_exit_times: deque[float] = deque()
        self._worker_count = self._done_count = 0
        self._is_shrinking = False  # whether the timer is set, or an idle worker stops
        self._delayed_replacements = 0  # consecutive replacements beyond the intensity, for the back-off

    async def start(self) -> None:
        cell = self.context._cell
        (cell.restart_manager or RestartManager(cell)).stops_in_order = False
        # Only the first start has a caller of ``spawn`` who can be told that the workers do not start.
        if not cell.restarts and not (cell.parent and isinstance(cell.parent.spec.factory, Keyed)):
            while self._worker_count < self._size.minimum:
                self._worker_count += 1
                await self._start_worker()
        while self._worker_count < self._size.minimum:
            self._add_worker()

    async def receive(self, message: Any) -> Any:
        match message:
            case Shrink():
                stopping = self.context.task(self._stop_idle_workers(), "idle workers stop")
                self.context.system.workers.count_as_repair(stopping)
            case Progress():
                pass
            case PoolStatus():
                queued = sum(not claim.done() for claim in self._pending_claims)
                return PoolStatistics(self._worker_count, len(self._idle), queued, self._done_count)
            case _:
                if isinstance(message, Streamed):
                    message = _StreamedJob(self.context._cell, message)
                claim, reply_wait = self._claim_worker(), Abandonable()
                self._report_tell_if_never_started(claim)
                has_asker_left = call_when_asker_leaves(self.context._cell, partial(_abandon_job, claim, reply_wait))
                return self.context.later(self._run_job_when_claimed(message, claim, has_asker_left, reply_wait), "job")
        return None

    async def on_child_exit(self, child: Ref[Any], exit: Exit) -> None:
        """Replace a worker that ended."""
        self._worker_count -= 1
        self._ledgers.pop(child.path, None)
        delay_seconds = self._record_idle_exit() if self._remove_idle(child) else 0.0
        while self._worker_count < self._size.minimum or (
            self._pending_claims and self._worker_count < self._size.maximum
        ):
            self._add_worker(delay_seconds)

    def _record_idle_exit(self) -> float:
        """Count the end of a worker that had no job. Returns the delay before its replacement."""
        now, intensity = self.context.clock.monotonic(), self._size.intensity
        exceeded = intensity._is_exceeded(self._idle_exit_times, now)
        self._idle_exit_times.append(now)
        if len(self._idle_exit_times) > intensity.restarts:
            self._idle_exit_times.popleft()
        self._delayed_replacements = self._delayed_replacements + 1 if exceeded else 0
        return (
            self._spec.backoff._compute_delay(self._delayed_replacements - 1, self.context.random) if exceeded else 0.0
        )

    def _report_tell_if_never_started(self, claim: asyncio.Future[Ref[Any]]) -> None:
        """Make the current message a dead letter if it is a tell and the pool ends before the job has a worker."""
        frame = self.context._cell.frame
        if frame is not None and not read_call(frame[1])[0]:
            self._unstarted_tells[claim] = frame

    async def stop(self, exit: Exit) -> None:
        for frame in self._unstarted_tells.values():
            self.context.system.dead_letters.publish(self.context.path, frame, "stopped")

    def _claim_worker(self, *, rank: int = 0) -> asyncio.Future[Ref[Any]]:
        """Reserve the next free worker, first come first served.

        Jobs that have lost their worker precede the others. Each keeps its ``rank``, however often that happens.
        """
        claim: asyncio.Future[Ref[Any]] = self.context.system.loop.create_future()
        if self._idle:
            claim.set_result(self._idle.pop()[0])
        else:
            self._pending_claims.insert(self._rank_claim(claim, rank) if rank else len(self._pending_claims), claim)
            if self._worker_count < self._size.maximum:
                self._add_worker()
        return claim

    def _rank_claim(self, claim: asyncio.Future[Ref[Any]], rank: int) -> int:
        """Returns the position of ``claim`` among the pending claims."""
        ranks = self._claim_ranks
        ranks[claim] = rank
        claim.add_done_callback(ranks.pop)
        return max((at for at, other in enumerate(self._pending_claims, 1) if ranks.get(other, rank) < rank), default=0)

    def _add_worker(self, delay_seconds: float = 0.0) -> None:
        self._worker_count += 1
        self.context.task(self._spawn_worker(delay_seconds), "a worker starts")

    async def _spawn_worker(self, delay_seconds: float) -> None:
        """Start a worker. If its start fails, try again with back-off for as long as the worker is needed."""
        failures = 0
        while True:
            if delay_seconds > 0:
                await self.context.clock.sleep(delay_seconds)
                self._pending_claims = deque(claim for claim in self._pending_claims if not claim.done())
                if self._worker_count > self._size.minimum and not self._pending_claims:
                    self._worker_count -= 1
                    return
            if self.context._cell.state not in (State.RUNNING, State.STARTING) or not self.context.system.running:
                return
            try:
                await self._start_worker()
                return
            except StartFailed as failure:
                self.context.log.error("a worker did not start", error=failure.error, exc_info=failure._exc_info)
            delay_seconds = max(MIN_SECONDS, self._spec.backoff._compute_delay(failures, self.context.random))
            failures += 1

    async def _start_worker(self) -> None:
        worker = await self.context.spawn(self._build_worker_spec())
        cell = self.context.system.cell_of(worker)
        if cell is not None and isinstance(cell.actor, Placed):
            self._join_ledger(cell, *cell.actor.join_job_ledger())
        elif cell is not None and cell.state is State.RUNNING:
            JobHandler(cell, self._pool_job_seconds, self.context.system._job_ledger)
            self._join_ledger(cell, self.context.system._job_ledger, worker.path)
        self._release_worker(worker)

    def _join_ledger(self, worker: Cell, ledger: JobLedger, path: str) -> None:
        def leave_ledger(_: object) -> None:
            ledger.count_workers(self._pool_job_seconds, -1)
            ledger.on_closed.discard(hold_worker)

        hold_worker = partial(self._hold_if_idle, worker.ref)
        self._ledgers[worker.path] = ledger, path
        ledger.count_workers(self._pool_job_seconds, 1)
        ledger.on_closed.add(hold_worker)
        worker.dead = worker.dead or self.context.system.loop.create_future()
        worker.dead.add_done_callback(leave_ledger)

    def _build_worker_spec(self) -> ChildSpec:
        """The spec of the next worker. Of several nodes it names the usable one with the fewest workers."""
        manager, nodes = self.context._cell.restart_manager, self._spec.nodes
        if len(nodes) < 2 or manager is None:
            return self._spec
        counts = Counter(node for cell in manager.children.values() for node in cell.spec.nodes)
        peers = self.context.system.remoting.peers
        ledgers = {node: find_ledger(peers[node]) for node in nodes if node in peers}
        usable = {node for node, ledger in ledgers.items() if not ledger or ledger.admission is not Admission.RETIRING}
        node = min(nodes, key=lambda node: (node not in usable, counts[node]))
        return msgspec.structs.replace(self._spec, nodes=(node,))

    async def _run_job_when_claimed(
        self,
        message: Any,
        claim: asyncio.Future[Ref[Any]],
        has_asker_left: Callable[[], bool],
        reply_wait: Abandonable,
    ) -> Any:
        worker, rank = await claim, 0
        self._unstarted_tells.pop(claim, None)
        while not has_asker_left():
            run = self._create_run(worker)
            try:
                return await self._ask_worker(worker, message, reply_wait, run)
            except Down:
                if run.has_begun or not run.ledger.was_ended_by_neighbour(run.path):
                    raise
            except Refused as refused:
                if refused.code != NOT_ADMITTED:
                    raise
            reply_wait.reset()
            rank = rank or next(self._next_ranks)
            worker = await self._claim_worker(rank=rank)
        self._release_worker(worker)
        return ELSEWHERE

    def _create_run(self, worker: Ref[Any]) -> JobRun:
        ledger, path = self._ledgers.get(worker.path) or (self.context.system._job_ledger, worker.path)
        return JobRun(ledger, path, self._pool_job_seconds)

    async def _ask_worker(self, worker: Ref[Any], message: Any, reply_wait: Abandonable, run: JobRun) -> Any:
        """Let a reserved worker do a job. Kills the worker if the job takes too long.

        Abandoning ``reply_wait`` cancels the ask to the worker. The worker stays reserved until it has ended the job.
        """
        cell = self.context.system.cell_of(worker)
        instance = None if cell is None else cell.actor
        is_admitted = True
        stream = message if isinstance(message, _StreamedJob) else None
        message_name = type(message if stream is None else stream.message).__qualname__
        run.job_name = f"{message_name} {run.job_name}".rstrip()
        try:
            async with run:
                try:
                    async with reply_wait:
                        reply = await (worker.ask(message, None) if stream is None else stream.relay_from(worker))
                except Refused as refused:
                    is_admitted = refused.code != NOT_ADMITTED
                    if reply_wait.abandoned and cell is not None:
                        await drain(cell, math.inf)
                    raise
        except Down:  # The stand-in of a worker in another process may not know of its end yet.
            self._kill_worker(worker, instance, run)
            raise
        except TimeoutError:
            self._kill_worker(worker, instance, run)
            if reply_wait.abandoned:
                raise Refused(ABANDONED, "the asker does not wait any more") from None
            error = AskTimeout(worker.path, message_name, self._pool_job_seconds)
            error._setting = f"PoolSize.job_seconds{run.describe_blockers()}"
            raise error from None
        finally:
            self._done_count += is_admitted
            cell = self.context.system.cells.get(worker.path)
            if cell is not None and cell.state is State.RUNNING:
                self._release_worker(worker)
        return reply

    def _kill_worker(self, worker: Ref[Any], instance: object, run: JobRun) -> None:
        self.context.system.kill(worker.path)
        if isinstance(instance, Placed):
            run.stopping = instance.enforce_deadline(-math.inf if run.is_expired else run.deadline)

    def _release_worker(self, worker: Ref[Any]) -> None:
        entry = self._ledgers.get(worker.path)
        if entry is not None and entry[0].admission is not Admission.OPEN:
            self.context.task(self._hold_worker(worker, entry[0]), "a worker waits for its process")
            return
        while self._pending_claims:
            claim = self._pending_claims.popleft()
            if not claim.done():
                claim.set_result(worker)
                return
        self._idle.append((worker, self.context.clock.monotonic()))
        self._schedule_shrink()

    def _hold_if_idle(self, worker: Ref[Any]) -> None:
        if self._remove_idle(worker):
            self._release_worker(worker)

    def _remove_idle(self, worker: Ref[Any]) -> bool:
        """Returns whether the worker was idle."""
        before, self._idle = self._idle, [(ref, since) for ref, since in self._idle if ref != worker]
        return len(self._idle) < len(before)

    async def _hold_worker(self, worker: Ref[Any], ledger: JobLedger) -> None:
        """Give a worker no job while its process takes none. If the process is replaced, replace the worker too."""
        await ledger.wait_while(Admission.PAUSED)
        cell = self.context.system.cell_of(worker)
        if cell is None or cell.state is not State.RUNNING:  # ``on_child_exit`` replaces the worker.
            return
        if ledger.admission is Admission.OPEN:
            self._release_worker(worker)
            return
        del self._ledgers[worker.path]
        await self._stop_worker(worker)
        await ledger.wait_while(Admission.RETIRING)
        await self._spawn_worker(0.0)

    async def _stop_worker(self, worker: Ref[Any]) -> None:
        # The stop of the pool cancels the calling task, and must not interrupt the stop of the worker.
        await asyncio.shield(self.context.system.create_task(self.context.stop_child(worker), f"{worker.path}: end"))

    def _can_shrink(self) -> bool:
        return bool(self._idle) and self._worker_count > self._size.minimum

    def _schedule_shrink(self) -> None:
        """Set a timer for the time when the longest idle worker may be stopped."""
        if self._is_shrinking or not self._can_shrink():
            return
        self._is_shrinking = True
        _, since = self._idle[0]
        remaining = since + self._size.idle_seconds - self.context.clock.monotonic()
        self.context.signal_after(max(MIN_SECONDS, remaining), Shrink())

    async def _stop_idle_workers(self) -> None:
        """Stop them one by one. A ``stop`` hook, or a job that blocks the worker's process, can delay each stop."""
        now = self.context.clock.monotonic()
        while self._can_shrink() and self._idle[0][1] + self._size.idle_seconds <= now:
            worker, _ = self._idle.pop(0)
            cell = self.context.system.cell_of(worker)
            if cell is None:  # It has ended by itself, and ``on_child_exit`` has yet to count that.
                break
            cell.order_stop()
            self._ledgers.pop(worker.path, None)
            await self._stop_worker(worker)
            self._worker_count -= 1
            if self._pending_claims or self._worker_count < self._size.minimum:
                self._add_worker()
        self._is_shrinking = False
        self._schedule_shrink()


class _StreamedJob:
    """The current message of the pool, and the reply slot that takes its items."""

    def __init__(self, pool: Cell, message: Streamed[Any]) -> None:
        self.message = message
        self._sink: Any = pool.frame and pool.system.asks.waiting.get(read_call(pool.frame[1])[0])

    async def relay_from(self, worker: Ref[Any]) -> None:
        from actors.streamed.relay import relay_stream  # needed only here

        await relay_stream(worker, self.message, self._sink)


def _abandon_job(claim: asyncio.Future[Ref[Any]], reply_wait: Abandonable) -> None:
    """Cancel a job whose asker has stopped waiting, whether or not the job has a worker yet."""
    claim.cancel()
    reply_wait.abandon()
