"""The task in which the ``start`` and ``stop`` hooks of an instance run.

Task groups and cancel scopes must be left by the task that entered them. An instance with both hooks therefore keeps
one task, which waits between the hooks. A task group cancels that task when one of the group's tasks crashes.
"""

import asyncio
from asyncio import Future  # the base of a class below, which nest_asyncio may replace in asyncio later
from collections.abc import Coroutine
from contextlib import suppress
from typing import TYPE_CHECKING, Any

import anyio

from actors.exit import CANCELLED, Exit

if TYPE_CHECKING:
    from actors._core.cell import Cell
    from actors.actor import Actor

CANCELLED_WAIT_SECONDS = 30.0
"""How long a cancelled task still waits for the call of ``stop``. The limit lets a closing event loop end the task."""


class SuspendedStart(Future[None]):
    """Is done when ``start`` has ended. Cancelling a task that awaits this future cancels ``start``."""

    task: asyncio.Task[None]

    def cancel(self, msg: Any = None) -> bool:
        return not self.done() and self.task.cancel(msg)


class HookTask:
    """Calls ``start`` at once, and ``stop`` on request."""

    __slots__ = (
        "_actor",
        "_cell",
        "_context",
        "_exit",
        "_waiter",
        "ended_in_start",
        "start_error",
        "stop_deadline",
        "task",
    )

    task: asyncio.Task[None]

    def __init__(self, cell: Cell, actor: Actor) -> None:
        self._cell = cell
        self._actor = actor
        self._context = cell.context
        self._exit: Exit | None = None  # the argument of ``stop``
        self._waiter: asyncio.Future[None] | None = None  # for the end of ``start``, and later for the request to stop
        self.start_error: BaseException | None = None
        self.ended_in_start: bool | None = None
        """Whether the instance was ended before ``start`` returned; None until then."""
        self.stop_deadline: float | None = None  # None until ``request_stop`` or ``abort`` is called

    def begin_start(self) -> SuspendedStart | None:
        """Run ``start`` until its first suspension, as the worker of the cell. Returns None if ``start`` has ended."""
        self._begin(self._run_hooks(), is_eager=True)
        if self.ended_in_start is not None:
            return None
        suspended = self._waiter = SuspendedStart(loop=self._cell.system.loop)
        suspended.task = self.task
        return suspended

    def request_stop(self, exit_: Exit, deadline: float) -> None:
        """Let the task of ``start`` call ``stop`` and end."""
        self._exit, self.stop_deadline = exit_, deadline
        if self.ended_in_start is not None and self._waiter is not None and not self._waiter.done():
            self._waiter.set_result(None)

    def begin_stop(self, exit_: Exit, deadline: float) -> None:
        """Call ``stop`` in a task of its own. It is not eager, so that other actors run between two stops."""
        self._exit, self.stop_deadline = exit_, deadline
        hooks = self._run_stop()
        hooks.send(None)  # A coroutine that has not begun could not catch a cancellation.
        self._begin(hooks, is_eager=False)

    def abort(self) -> None:
        """Cancel a running hook, and let the task end without calling a further hook."""
        self._exit, self.stop_deadline = None, 0.0
        self.task.cancel()

    def _begin(self, hooks: Coroutine[Any, Any, None], *, is_eager: bool) -> None:
        cell, name = self._cell, f"{self._cell.path}: start and stop"
        self.task = asyncio.Task(hooks, loop=cell.system.loop, name=name, context=cell.variables, eager_start=is_eager)

    async def _run_hooks(self) -> None:
        cell, actor = self._cell, self._actor
        self.task = cell.worker = asyncio.current_task()  # type: ignore[assignment]
        try:
            await self._context._call_start(actor)
        except GeneratorExit:
            raise
        except BaseException as error:
            self.start_error = error
        self.ended_in_start = cell.exit is not None
        if self._waiter is not None:
            self._waiter.set_result(None)
        if self.stop_deadline is None and actor._overrides_hook("stop") and actor._overrides_hook("start"):
            await self._wait_for_stop_request()
        if self._exit is not None:
            await self._context._call_stop(actor, self._exit)

    async def _run_stop(self) -> None:
        with suppress(asyncio.CancelledError):  # A closing event loop cancels all tasks, and the system still stops.
            await asyncio.tasks.sleep(0)
        if self._exit is not None:
            await self._context._call_stop(self._actor, self._exit)

    async def _wait_for_stop_request(self) -> None:
        cell = self._cell
        self._waiter = cell.system.loop.create_future()
        try:
            await self._waiter
        except asyncio.CancelledError:
            if self.stop_deadline is not None:
                return
            self._waiter = cell.system.loop.create_future()
            with anyio.CancelScope(shield=True):  # A cancelled anyio scope repeats its cancellation at every await.
                await asyncio.tasks.sleep(0)  # If all tasks were cancelled, the system begins its orderly stop first.
                if cell.actor is self._actor and cell.system.running:
                    text = "the task of its start and stop was cancelled, for example by a task group"
                    cell.end(Exit(CANCELLED, text))
                await asyncio.wait([self._waiter], timeout=CANCELLED_WAIT_SECONDS)
