"""Asks that a handler makes in other tasks, as with ``gather``, ``wait_for`` and task groups.

Such an ask can be part of a cycle only while the handler waits for the task. asyncio has no public way to tell who
waits for a task, so ``is_waiting_for`` follows the task's done callbacks. If it does not understand a callback, the
cycle is not detected and ends with the ask's timeout.
"""

import asyncio
import contextlib
from collections.abc import Callable, Iterator
from functools import partial
from typing import Any

from actors.clock import Clock, Handle

RECHECK_SECONDS = 0.25
"""The interval of further checks for a cycle, because a handler may begin to await a task after the task has asked."""


class TaskAsk:
    """An ask of ``task``. ``target`` is the receiver's cell or remote ref; None once the receiver has deferred it."""

    __slots__ = ("target", "task")

    def __init__(self, task: asyncio.Task[Any], target: Any) -> None:
        self.task = task
        self.target = target


class TaskAsks(dict[int, TaskAsk]):
    """The asks of one actor's tasks, by correlation ID. ``recheck`` is called regularly until it returns False."""

    __slots__ = ("_clock", "_recheck", "_timer")

    def __init__(self, clock: Clock, recheck: Callable[[], bool]) -> None:
        self._clock = clock
        self._recheck = recheck
        self._timer: Handle | None = None

    def add(self, correlation: int, ask: TaskAsk) -> None:
        self[correlation] = ask
        if self._timer is None:
            self._timer = self._clock.call_later(RECHECK_SECONDS, self._run_recheck)

    def remove(self, correlation: int) -> None:
        del self[correlation]
        if not self and self._timer is not None:
            self._timer.cancel()
            self._timer = None

    def _run_recheck(self) -> None:
        self._timer = self._clock.call_later(RECHECK_SECONDS, self._run_recheck) if self._recheck() else None


def is_waiting_for(waiter: asyncio.Task[Any], task: asyncio.Task[Any]) -> bool:
    """Whether ``waiter`` is suspended until ``task`` ends, directly or through other tasks and futures."""
    pending: list[asyncio.Future[Any]] = [task]
    visited: set[asyncio.Future[Any]] = {task}
    while pending:
        awaited_future = pending.pop()
        for callback, _ in getattr(awaited_future, "_callbacks", None) or ():
            for future in _find_woken_futures(callback):
                if future is waiter:
                    return True
                if future not in visited and not future.done():
                    visited.add(future)
                    pending.append(future)
    return False


def _find_woken_futures(callback: Any) -> Iterator[asyncio.Future[Any]]:
    """The tasks and futures that a done callback of asyncio or anyio resumes or completes."""
    owner = getattr(callback, "__self__", None)
    if asyncio.isfuture(owner) and hasattr(owner, "get_coro"):
        if "wakeup" in getattr(callback, "__name__", ""):
            yield owner
        return
    function, arguments = (callback.func, callback.args) if isinstance(callback, partial) else (callback, ())
    if not (getattr(function, "__module__", None) or "").startswith(("asyncio.", "anyio.")):
        return
    values = [owner, *arguments, *_read_closure(function)]
    if any(value is asyncio.FIRST_COMPLETED for value in values):  # Another task can end this wait.
        return
    for value in values:
        future = getattr(value, "_on_completed_fut", value)  # A task group waits on this future when its block ends.
        if asyncio.isfuture(future):
            yield future


def _read_closure(function: Any) -> Iterator[Any]:
    for variable in getattr(function, "__closure__", None) or ():
        with contextlib.suppress(ValueError):  # The variable has no value.
            yield variable.cell_contents
