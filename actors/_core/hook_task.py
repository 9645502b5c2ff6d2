"""The task in which the ``start`` and ``stop`` hooks of an instance run.

Task groups and cancel scopes must be left by the task that entered them. An instance with both hooks therefore keeps
one task, which waits between the hooks. A task group cancels that task when one of the group's tasks crashes.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from contextvars import Context
from typing import Any

import anyio

from actors.exit import Exit

CANCELLED_WAIT_SECONDS = 30.0
"""How long a cancelled task still waits for the call of ``stop``. The limit lets a closing event loop end the task."""


class _StartResult(asyncio.Future["BaseException | None"]):
    """The exception of ``start``, or None. Cancelling a task that awaits this future cancels ``start``."""

    task: asyncio.Task[None]

    def cancel(self, msg: Any = None) -> bool:
        return not self.done() and self.task.cancel(msg)


class HookTask:
    """Calls ``start`` at once and ``stop`` on request, in one task that runs in ``context``.

    ``on_cancelled`` is called if other code cancels the task between the hooks.
    """

    __slots__ = ("_exit", "_on_cancelled", "_requested", "started", "stop_deadline", "task")

    def __init__(
        self,
        name: str,
        context: Context,
        start: Callable[[], Awaitable[None]] | None,
        stop: Callable[[Exit], Awaitable[None]],
        on_cancelled: Callable[[], object],
    ) -> None:
        loop = asyncio.get_running_loop()
        self._on_cancelled = on_cancelled
        self._exit: Exit | None = None  # the argument of ``stop``
        self._requested: asyncio.Future[None] = loop.create_future()
        self.stop_deadline: float | None = None  # None until ``request_stop`` or ``abort`` is called
        self.started = _StartResult(loop=loop)
        self.task = self.started.task = loop.create_task(self._run_hooks(start, stop), name=name, context=context)
        self.task.add_done_callback(self._on_task_done, context=context)

    def request_stop(self, exit_: Exit, deadline: float) -> None:
        """Let the task call ``stop`` and end."""
        self._exit, self.stop_deadline = exit_, deadline
        if not self._requested.done():
            self._requested.set_result(None)

    def abort(self) -> None:
        """Cancel a running hook, and let the task end without calling a further hook."""
        self._exit, self.stop_deadline = None, 0.0
        self.task.cancel()

    def _on_task_done(self, task: asyncio.Task[None]) -> None:
        if not self.started.done():  # The task was cancelled before its first step.
            self.started.set_result(asyncio.CancelledError())

    async def _run_hooks(
        self, start: Callable[[], Awaitable[None]] | None, stop: Callable[[Exit], Awaitable[None]]
    ) -> None:
        try:
            if start is not None:
                await start()
        except GeneratorExit:
            raise
        except BaseException as error:
            self.started.set_result(error)
        else:
            self.started.set_result(None)
        if self.stop_deadline is None:
            await self._wait_for_stop_request()
        if self._exit is not None:
            await stop(self._exit)

    async def _wait_for_stop_request(self) -> None:
        try:
            await self._requested
        except asyncio.CancelledError:
            if self.stop_deadline is not None:
                return
            self._requested = self.task.get_loop().create_future()
            with anyio.CancelScope(shield=True):  # A cancelled anyio scope repeats its cancellation at every await.
                await asyncio.sleep(0)  # If all tasks were cancelled, the system begins its orderly stop first.
                self._on_cancelled()
                await asyncio.wait([self._requested], timeout=CANCELLED_WAIT_SECONDS)
