"""Tasks of objects that are not actors, such as a client or a connection. No exception of these tasks is lost.

``BackgroundTasks`` is for work that outlives a request: an exception crashes the actor that the object works for.
``RequestTasks`` is for work that ends with one request or connection: an exception ends only that work.
"""

import asyncio
from collections.abc import Coroutine, Iterator
from typing import Any, Self

from actors._core import current
from actors._core.cell import State
from actors._core.owned import start_background
from actors._core.scheduling import schedule_task
from actors.log import log


class _TaskSet:
    """The unfinished tasks of one object, the oldest first."""

    __slots__ = ("_tasks",)

    def __init__(self) -> None:
        self._tasks: dict[asyncio.Task[Any], None] = {}

    def __len__(self) -> int:
        return len(self._tasks)

    def __iter__(self) -> Iterator[asyncio.Task[Any]]:
        return iter(self._tasks)

    def cancel(self) -> None:
        """Cancel the tasks without waiting for them."""
        for task in self._tasks:
            task.cancel()

    async def close(self) -> None:
        """Cancel the tasks and wait until they have ended. New tasks may be started afterwards."""
        self.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)

    def _forget_task(self, task: asyncio.Task[Any]) -> None:
        del self._tasks[task]


class BackgroundTasks(_TaskSet):
    """Tasks that belong to the actor whose code starts them, as if that actor had called ``context.task``.

    They end with the actor's instance, so the actor's ``start`` must start them again. If no actor starts a task, the
    task runs until it is cancelled, and its exception is logged.
    """

    __slots__ = ()

    def start[T](self, coroutine: Coroutine[Any, Any, T], name: str) -> asyncio.Task[T]:
        cell, loop = current.actor.get(), asyncio.get_running_loop()
        if cell is not None and cell.system.loop is loop and (cell.actor is not None or cell.state is State.STARTING):
            task: asyncio.Task[T] = start_background(cell, coroutine, name)
        else:
            task = schedule_task(loop, coroutine, name)
            task.add_done_callback(_log_failure)
        self._tasks[task] = None
        task.add_done_callback(self._forget_task)
        return task


class RequestTasks(_TaskSet):
    """Tasks that each serve one request or connection. The end of an ``async with`` block closes them.

    A task's exception is logged unless it is one of the ``expected`` types: those that a peer can cause, and those that
    the caller gets by awaiting the task.
    """

    __slots__ = ("_expected",)

    def __init__(self, *expected: type[Exception]) -> None:
        self._tasks = {}
        self._expected = expected

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *error: object) -> None:
        await self.close()

    def start[T](self, coroutine: Coroutine[Any, Any, T], name: str) -> asyncio.Task[T]:
        task = schedule_task(asyncio.get_running_loop(), coroutine, name)
        self._tasks[task] = None
        task.add_done_callback(self._forget_task)
        return task

    async def wait_for_first(self) -> set[asyncio.Task[Any]]:
        """Wait until one of the unfinished tasks ends. Returns the tasks that have ended."""
        return (await asyncio.wait(list(self._tasks), return_when=asyncio.FIRST_COMPLETED))[0]

    def _forget_task(self, task: asyncio.Task[Any]) -> None:
        del self._tasks[task]
        _log_failure(task, self._expected)


def _log_failure(task: asyncio.Task[Any], expected: tuple[type[Exception], ...] = ()) -> None:
    error = None if task.cancelled() else task.exception()
    if error is not None and not isinstance(error, expected):
        log.error("a task crashed", task=task.get_name(), exc_info=error)
