"""Wraps the handler of a pool's worker, to report when each job begins, occupies the event loop and ends."""

import asyncio
from collections.abc import Coroutine
from itertools import pairwise
from traceback import walk_tb
from typing import Any

from actors._core.abandon import ABANDONED
from actors._core.cell import Cell
from actors._core.interceptors import Handler, Interceptor
from actors._core.owned import Later
from actors.call import read_call
from actors.errors import Refused, find_refusal
from actors.log import LIBRARY_DIRECTORY
from actors.processes.timing import JobLedger

ANYIO_THREAD_CALL = "run_sync_in_worker_thread"


class JobHandler(Interceptor):
    """Attaches itself to the running instance of ``cell``, and reports to the ledger of this process."""

    def __init__(self, cell: Cell, job_seconds: float, ledger: JobLedger) -> None:
        self.cell = cell
        self._ledger = ledger
        self.deadline = 0.0
        """The earliest time at which the current job can reach its limit, unless its wait has used up the allowance."""
        self._job_seconds = job_seconds
        self._step_began = 0.0
        cell.context._attach(self)

    async def receive(self, inner: Handler, message: Any) -> Any:
        frame = self.cell.frame
        if frame is None or not read_call(frame[1])[0]:  # A pool sends each job as an ask.
            return await inner(message)
        self.deadline = self.cell.system.clock.monotonic() + self._job_seconds
        self.begin_job()
        return await JobSteps(self, inner(message))

    def begin_job(self) -> None:
        self._ledger.record_begin(self.cell.path)

    def begin_step(self) -> None:
        self._step_began = self.cell.system.clock.monotonic()

    def end_step(self) -> None:
        self._ledger.record_blocking([self.cell.path], self.cell.system.clock.monotonic() - self._step_began)

    def end_job(self, interruption: BaseException | None) -> None:
        self._ledger.record_end(self.cell.path, was_waiting_for_thread(interruption))


class JobSteps(Coroutine[Any, Any, Any]):
    """Runs the coroutine of a job, and reports each step, which lasts from one suspension to the next."""

    def __init__(self, handler: JobHandler, steps: Any) -> None:
        self._handler = handler
        self._steps = steps if isinstance(steps, Coroutine) else steps.__await__()

    def send(self, value: Any = None) -> Any:
        return self._run_step(self._steps.send, value)

    def throw(self, *error: Any) -> Any:
        return self._run_step(self._steps.throw, *error)

    def close(self) -> None:
        self._steps.close()

    def __await__(self) -> Any:
        return self

    __next__ = send

    def __getattr__(self, name: str) -> Any:
        return getattr(self._steps, name)  # anyio and debuggers inspect the coroutine of a task.

    def _run_step(self, step: Any, *args: Any) -> Any:
        self._handler.begin_step()
        try:
            return step(*args)
        except StopIteration as stop:
            if isinstance(stop.value, Later) and isinstance(stop.value.reply, Coroutine):
                stop.value.reply = JobSteps(self._handler, stop.value.reply)
            elif isinstance(stop.value, Later) and asyncio.isfuture(stop.value.reply) and stop.value.to is None:
                stop.value.reply.add_done_callback(self._end_with_future)
            else:
                self._handler.end_job(None)
            raise
        except BaseException as error:
            is_abandoned = isinstance(refusal := find_refusal(error), Refused) and refusal.code == ABANDONED
            is_interrupted = is_abandoned or isinstance(error, asyncio.CancelledError)
            self._handler.end_job(error if is_interrupted else None)
            raise
        finally:
            self._handler.end_step()

    def _end_with_future(self, reply: asyncio.Future[Any]) -> None:
        self._handler.end_job(asyncio.CancelledError() if reply.cancelled() else None)


def was_waiting_for_thread(error: BaseException | None) -> bool:
    """Whether a traceback ends where asyncio or anyio waits for a thread. Only the text of a status depends on this."""
    if error is None:
        return False
    frames = [frame for frame, _ in walk_tb(error.__traceback__)]
    frames = [frame for frame in frames if not frame.f_code.co_filename.startswith(LIBRARY_DIRECTORY)]
    for frame, callee in pairwise(frames):
        if frame.f_code.co_name == ANYIO_THREAD_CALL and callee.f_code is asyncio.wait.__code__:
            return bool(frame.f_locals.get("abandon_on_cancel"))  # Otherwise anyio 4.17 has waited for its end.
    for code in (frame.f_code for frame in frames[-1:]):
        if code.co_name == ANYIO_THREAD_CALL or "run_in_executor" in code.co_names:
            return True
    return was_waiting_for_thread(error.__context__)
