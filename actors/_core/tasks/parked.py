"""An awaitable for idle worker tasks. Another task can resume the worker at once, without a turn of the event loop."""

import asyncio
from collections.abc import Callable, Generator
from contextvars import Context
from typing import Any, NoReturn

from actors._core.tasks.support import enter_task, leave_task


class ParkedWorker:
    """A reusable awaitable on which one task waits. It has the methods of a future that ``asyncio.Task`` calls."""

    __slots__ = ("_asyncio_future_blocking", "_cancelled", "_context", "_loop", "_wake_up", "done")

    _context: Context
    _wake_up: Callable[[ParkedWorker], object]

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self._asyncio_future_blocking = False
        self._cancelled = False
        self.done = True
        """Whether the worker task is running or has been woken, and so is not waiting here."""

    def wake(self) -> None:
        """Let the task continue in the next turn of the event loop."""
        self.done = True
        self._loop.call_soon(self._wake_up, self, context=self._context)

    def resume_now(self, current: asyncio.Task[Any] | None) -> None:
        """Let the task continue now, until it waits again. ``current`` is the calling task."""
        loop = self._loop
        if current is None:
            self.wake()
            return
        self.done = True
        leave_task(loop, current)
        try:
            self._context.run(self._wake_up, self)
        except (KeyboardInterrupt, SystemExit) as error:  # Raise the error in the event loop, not in the caller.
            loop.call_soon(_raise_error, error)
        finally:
            enter_task(loop, current)

    # The waiting task calls the methods below.

    def __await__(self) -> Generator[ParkedWorker]:
        self.done = False
        self._asyncio_future_blocking = True
        yield self

    def get_loop(self) -> asyncio.AbstractEventLoop:
        return self._loop

    def add_done_callback(self, wake_up: Callable[[ParkedWorker], object], *, context: Context) -> None:
        self._wake_up = wake_up
        self._context = context

    def result(self) -> None:
        if self._cancelled:
            raise asyncio.CancelledError

    def cancel(self, msg: Any = None) -> bool:
        if self.done:
            return False
        self._cancelled = True
        self.wake()
        return True


def _raise_error(error: BaseException) -> NoReturn:
    raise error
