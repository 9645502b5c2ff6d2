"""Worker pools: one address for a number of workers that grows and shrinks with the load."""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable
from functools import partial
from typing import Any, cast

import msgspec

from actors.abandon import Abandonable
from actors.actor import Actor
from actors.cell import State
from actors.drain import drain
from actors.errors import AskTimeout, Escalated, Refused
from actors.exit import Exit
from actors.message import Ask, Message, Progress, Tell
from actors.owned import ELSEWHERE, when_asker_left
from actors.ref import Ref
from actors.supervision import ChildSpec, Intensity, child, temporary

MIN_SECONDS = 0.001
"""The minimum delay of the timer that stops idle workers. A delay that rounds to zero would make it fire endlessly."""


class PoolSize(msgspec.Struct, frozen=True):
    """The number of workers of a pool: it adds workers while jobs wait and stops those that were idle too long."""

    minimum: int = 1
    maximum: int = 8
    idle_seconds: float = 30.0
    job_seconds: float = 60.0
    """A worker that takes longer for a job is killed."""
    intensity: Intensity = Intensity()
    """The pool crashes if idle workers end more often than this limit allows."""

    def __post_init__(self) -> None:
        if not 0 <= self.minimum <= self.maximum or self.maximum < 1:
            raise ValueError(f"expected 0 <= minimum <= maximum, found {self.minimum} and {self.maximum}")


class PoolStatistics(msgspec.Struct, frozen=True):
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
    asker has stopped waiting is not started; if it has begun, the worker's ``context.while_asked`` ends it.
    """

    def __init__(self, worker: Callable[..., Any] | ChildSpec, size: PoolSize | None = None) -> None:
        spec = worker if isinstance(worker, ChildSpec) else child(worker)
        spec.check_arguments()  # Report wrong factory arguments now, not when the first worker starts.
        self._spec = msgspec.structs.replace(spec, restart=temporary, name=None)
        self._size = size or PoolSize()
        self._idle: list[tuple[Ref[Any], float]] = []  # (worker, idle since); the last entry is used first
        self._queue: deque[asyncio.Future[Ref[Any]]] = deque()
        self._deaths: deque[float] = deque()
        self._workers = self._done = 0
        self._armed = False

    async def start(self) -> None:
        while self._workers < self._size.minimum:
            self._workers += 1
            self._free(await self.context.spawn(self._spec))

    async def receive(self, message: Any) -> Any:
        match message:
            case Shrink():
                await self._shrink()
            case Progress():
                pass
            case PoolStatus():
                queued = sum(not claim.done() for claim in self._queue)
                return PoolStatistics(self._workers, len(self._idle), queued, self._done)
            case _:
                claim, waiting = self._claim(), Abandonable()
                left = when_asker_left(self.context._cell, partial(_give_up, claim, waiting))
                return self.context.later(self._job(message, claim, left, waiting), "job")
        return None

    async def on_child_exit(self, child: Ref[Any], exit: Exit) -> None:
        """Replace a worker that ended.


        An idle worker's exit counts towards the restart limit, to prevent endless replacement.
        """
        self._workers -= 1
        now = self.context.clock.monotonic()
        if any(ref == child for ref, _ in self._idle):
            self._idle = [(ref, since) for ref, since in self._idle if ref != child]
            if self._size.intensity.exceeded(self._deaths, now):
                raise Escalated(child.path, f"workers end without a job, the last by: {exit.error}")
            self._deaths.append(now)
            if len(self._deaths) > self._size.intensity.restarts:
                self._deaths.popleft()
        while self._workers < self._size.minimum or (self._queue and self._workers < self._size.maximum):
            self._grow()

    def _claim(self) -> asyncio.Future[Ref[Any]]:
        """Reserve the next free worker, first come first served."""
        claim: asyncio.Future[Ref[Any]] = self.context.system.loop.create_future()
        if self._idle:
            claim.set_result(self._idle.pop()[0])
        else:
            self._queue.append(claim)
            if self._workers < self._size.maximum:
                self._grow()
        return claim

    def _grow(self) -> None:
        self._workers += 1
        self.context.task(self._add(), "a worker starts")

    async def _add(self) -> None:
        self._free(await self.context.spawn(self._spec))

    async def _job(
        self, message: Message, claim: asyncio.Future[Ref[Any]], left: Callable[[], bool], waiting: Abandonable
    ) -> Any:
        worker = await claim
        if left():
            self._free(worker)
            return ELSEWHERE
        return await self._run(worker, message, waiting)

    async def _run(self, worker: Ref[Any], message: Message, waiting: Abandonable) -> Any:
        """Let a reserved worker do a job. Kills the worker if the job takes too long.

        Abandoning ``waiting`` cancels the ask to the worker. The worker stays reserved until it has ended the job.
        """
        system = self.context.system
        deadline = system.clock.monotonic() + self._size.job_seconds
        try:
            async with waiting:
                reply = await worker.ask(cast("Ask[Any]", message), self._size.job_seconds)
        except AskTimeout:
            system.kill(worker.path)
            raise
        except Refused:
            cell = system.cell_of(worker) if waiting.abandoned else None
            if cell is not None and not await drain(cell, deadline - system.clock.monotonic()):
                system.kill(worker.path)
            raise
        finally:
            self._done += 1
            cell = self.context.system.cells.get(worker.path)
            if cell is not None and cell.state is State.RUNNING:
                self._free(worker)
        return reply

    def _free(self, worker: Ref[Any]) -> None:
        while self._queue:
            claim = self._queue.popleft()
            if not claim.done():
                claim.set_result(worker)
                return
        self._idle.append((worker, self.context.clock.monotonic()))
        self._arm()

    def _arm(self) -> None:
        """Set a timer for the time when the longest idle worker may be stopped."""
        if self._armed or not self._idle or self._workers <= self._size.minimum:
            return
        self._armed = True
        _, since = self._idle[0]
        left = since + self._size.idle_seconds - self.context.clock.monotonic()
        self.context.signal_after(max(MIN_SECONDS, left), Shrink())

    async def _shrink(self) -> None:
        self._armed = False
        now = self.context.clock.monotonic()
        idle_seconds = self._size.idle_seconds
        while self._idle and self._workers > self._size.minimum and self._idle[0][1] + idle_seconds <= now:
            worker, _ = self._idle.pop(0)
            self._workers -= 1
            await self.context.stop_child(worker)
        self._arm()


def _give_up(claim: asyncio.Future[Ref[Any]], waiting: Abandonable) -> None:
    """Cancel a job whose asker has stopped waiting, whether or not the job has a worker yet."""
    claim.cancel()
    waiting.abandon()
