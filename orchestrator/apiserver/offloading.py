"""Keeps long computations off the event loop, which the whole cluster shares.

Work starts on the loop, within a ``WorkBudget``. Ordinary requests finish there. Work that spends the budget starts
again in a worker thread, from which the interpreter takes turns with the loop. A single call of a C library gives the
loop no turn, so the input of such a call is one object (``apimachinery.limits``) or one slice of a list.

In simulated time there are no threads: the work runs on the loop and takes no time, so a run can be repeated.
"""

import asyncio
import threading
import traceback
from collections.abc import AsyncIterator, Callable, Sequence
from concurrent import futures
from contextlib import suppress
from typing import Any

from actors import Clock
from orchestrator.apimachinery.work_budget import BudgetSpent, WorkBudget

MAX_THREADS = 3
"""The most computations of one server that run at a time; others wait. Each thread takes turns away from the loop."""
SLICE_ITEMS = 256
SLICE_BYTES = 512 * 1024
"""A slice of a list ends at ``SLICE_ITEMS`` objects or at this size."""
POLL_SECONDS = 1.0
"""How often a worker that waits for the loop checks whether its server has stopped."""


class _Worker(threading.local):
    offloader: Offloader | None = None
    """The owner of the current thread; None in any thread that is not a worker."""


_worker = _Worker()


def is_simulated(clock: Clock) -> bool:
    """Whether the running event loop or the clock has virtual time."""
    return hasattr(asyncio.get_running_loop(), "wall_time") or getattr(clock, "is_simulated", False)


class Offloader:
    """The worker threads of one actor. They start at their first use."""

    def __init__(self, clock: Clock) -> None:
        self._loop = asyncio.get_running_loop()
        self._is_simulated = is_simulated(clock)
        self._threads = futures.ThreadPoolExecutor(MAX_THREADS, "offloaded")
        self._is_closed = False

    async def run[T](self, function: Callable[..., T], *args: Any) -> T:
        """Call the function on the loop, and again in a thread if it spends its budget. It must have no side effect."""
        try:
            with WorkBudget():
                return function(*args)
        except BudgetSpent:
            pass
        return await self.run_in_thread(function, *args)

    async def run_in_thread[T](self, function: Callable[..., T], *args: Any) -> T:
        """Call the function in a worker thread. It may use the state of its actor only through ``call_on_loop``."""
        if self._is_simulated:
            await asyncio.tasks.sleep(0)
            return function(*args)
        return await self._loop.run_in_executor(self._threads, self._run_as_worker, function, args)

    def close(self) -> None:
        """Drop the work that has not started. A running function continues to its end or its next ``call_on_loop``."""
        self._is_closed = True
        self._threads.shutdown(wait=False, cancel_futures=True)

    def _run_as_worker[T](self, function: Callable[..., T], args: tuple[Any, ...]) -> T:
        _worker.offloader = self
        try:
            return function(*args)
        except Exception as error:
            traceback.clear_frames(error.__traceback__)  # Otherwise the loop would have to free all local values.
            raise
        finally:
            _worker.offloader = None

    def wait_for_loop[T](self, function: Callable[..., T], args: tuple[Any, ...]) -> T:
        """Let the loop call the function, and block the current worker until the function returns."""
        outcome: futures.Future[T] = futures.Future()

        def call() -> None:
            try:
                outcome.set_result(function(*args))
            except Exception as error:
                outcome.set_exception(error)

        if not self._is_closed:
            with suppress(RuntimeError):  # The loop is closed.
                self._loop.call_soon_threadsafe(call)
        while not self._is_closed and not self._loop.is_closed():
            if futures.wait([outcome], POLL_SECONDS).done:
                return outcome.result()
        raise futures.CancelledError


def call_on_loop[T](function: Callable[..., T], *args: Any) -> T:
    """Call a function that uses the state of an actor, from the loop or from a worker of that actor."""
    offloader = _worker.offloader
    return function(*args) if offloader is None else offloader.wait_for_loop(function, args)


async def iter_slices[T](items: Sequence[T], measure: Callable[[T], int]) -> AsyncIterator[Sequence[T]]:
    """Yield a list in slices, and let other tasks run between two slices. ``measure`` returns the bytes of an item."""
    start = size = 0
    for position, item in enumerate(items):
        if position - start >= SLICE_ITEMS or size >= SLICE_BYTES:
            yield items[start:position]
            await asyncio.tasks.sleep(0)
            start, size = position, 0
        size += measure(item)
    if items:
        yield items[start:]
