"""The task in which the ``start`` and ``stop`` hooks of an instance run.

Task groups and cancel scopes must be left by the task that entered them. An instance with both hooks therefore keeps
one task, which waits between the hooks. A task group cancels that task when one of the group's tasks crashes.

An ordinary task would cost several times as much as the rest of a spawn, so this task does everything late:

- ``start`` begins eagerly, as with ``eager_start`` of a task: in the spawner's turn, as the current task.
- The task object is initialized when one of its attributes is first read.
- The event loop first runs the task when ``start`` is suspended, the task is cancelled, or ``stop`` is requested.

Without ``CAN_INITIALIZE_LATE``, the task is initialized and scheduled like an ordinary task. Without
``CAN_SWITCH_TASKS``, ``start`` also begins in a later turn.
"""

import asyncio
import threading
import types
from asyncio import Future, Task  # the bases of the classes below, which nest_asyncio may replace in asyncio later
from collections.abc import Callable, Generator
from contextvars import Context
from typing import TYPE_CHECKING, Any

import anyio

from actors._core.tasks.support import CAN_INITIALIZE_LATE, CAN_SWITCH_TASKS, enter_task, leave_task
from actors._core.variables import FINISHED, resume_in_context
from actors.exit import CANCELLED, Exit

if TYPE_CHECKING:
    from actors._core.cell import Cell, Instance

CANCELLED_WAIT_SECONDS = 30.0
"""How long a cancelled task still waits for the call of ``stop``. The limit lets a closing event loop end the task."""

_initializing = threading.RLock()  # Another thread, such as a profiler, may be the first to read an attribute.


class StartResult(Future["BaseException | None"]):
    """The exception of a suspended ``start``, or None. Cancelling a task that awaits this future cancels ``start``."""

    task: asyncio.Task[None]
    ended_in_start = False
    """Whether the instance was ended before ``start`` returned."""

    def cancel(self, msg: Any = None) -> bool:
        return not self.done() and self.task.cancel(msg)


class HookTask(Task[None]):
    """Finishes a suspended ``start``, and calls ``stop`` on request. ``create_hook_task`` creates it."""

    __slots__ = ("_actor", "_cell", "_exit", "_first_step", "_requested", "_start", "_variables", "stop_deadline")

    _cell: Cell
    _actor: Instance
    _variables: Context
    _first_step: Callable[[], object] | None  # None once it is scheduled
    _start: Generator[Any] | None  # the rest of a suspended ``start``
    _exit: Exit | None  # the argument of ``stop``
    _requested: asyncio.Future[None] | None
    stop_deadline: float | None  # None until ``request_stop`` or ``abort`` is called

    def request_stop(self, exit_: Exit, deadline: float) -> None:
        """Let the task call ``stop`` and end."""
        self._exit, self.stop_deadline = exit_, deadline
        if self._requested is not None and not self._requested.done():
            self._requested.set_result(None)
        self._schedule_first_step()

    def abort(self) -> None:
        """Cancel a running hook, and let the task end without calling a further hook."""
        self._exit, self.stop_deadline = None, 0.0
        self.cancel()

    def cancel(self, msg: Any = None) -> bool:
        self._schedule_first_step()
        return super().cancel(msg)

    def continue_start(self, steps: Generator[Any, Any], awaited: Any) -> StartResult:
        """Take over the remaining ``steps`` of ``start``, which has just begun to wait for ``awaited``."""
        result = StartResult(loop=self.get_loop())
        result.task = self
        if asyncio.isfuture(awaited):
            awaited._asyncio_future_blocking = False  # as any task does, so that others can await the future too
        self._start = self._finish_start(steps, awaited, result)
        self._schedule_first_step()
        return result

    def _schedule_first_step(self) -> None:
        step, self._first_step = self._first_step, None
        if step is not None:
            self.get_loop().call_soon(step, context=self._variables)

    async def _run_hooks(self) -> None:
        try:
            await asyncio.tasks.sleep(0)  # ``_initialize_task`` runs the coroutine up to here.
        except asyncio.CancelledError as error:
            if self._start is not None or self.stop_deadline is None:  # Deliver the cancellation to the next wait.
                self.cancel(*error.args[:1])
                self.uncancel()
        if self._start is not None:
            await self._start  # type: ignore[misc]
        if self.stop_deadline is None:
            await self._wait_for_stop_request()
        if self._exit is not None:
            await self._actor.stop(self._exit)

    @types.coroutine
    def _finish_start(self, steps: Generator[Any, Any], awaited: Any, result: StartResult) -> Generator[Any]:
        if asyncio.isfuture(awaited):
            awaited._asyncio_future_blocking = True
        try:
            yield from resume_in_context(None, steps, awaited)
        except GeneratorExit:
            raise
        except BaseException as error:
            result.set_result(error)
        else:
            result.ended_in_start = self._cell.exit is not None
            result.set_result(None)

    async def _wait_for_stop_request(self) -> None:
        cell = self._cell
        self._requested = cell.system.loop.create_future()
        try:
            await self._requested
        except asyncio.CancelledError:
            if self.stop_deadline is not None:
                return
            self._requested = cell.system.loop.create_future()
            with anyio.CancelScope(shield=True):  # A cancelled anyio scope repeats its cancellation at every await.
                await asyncio.tasks.sleep(0)  # If all tasks were cancelled, the system begins its orderly stop first.
                if cell.actor is self._actor and cell.system.running:
                    text = "the task of its start and stop was cancelled, for example by a task group"
                    cell.end(Exit(CANCELLED, text))
                await asyncio.wait([self._requested], timeout=CANCELLED_WAIT_SECONDS)


class _StepKeeper:
    """Takes the place of the event loop in the constructor of ``asyncio.Task``, which schedules the first step."""

    def get_debug(self) -> bool:
        return False

    def call_soon(self, step: Any, context: Context) -> None:
        step.__self__._first_step = step


class _UnusedHookTask(HookTask):
    """Becomes a ``HookTask`` at its first use, like a module of ``importlib.util.LazyLoader``."""

    __slots__ = ()

    def __getattribute__(self, name: str) -> Any:
        with _initializing:
            if type(self) is _UnusedHookTask:
                cell, variables = object.__getattribute__(self, "_cell"), object.__getattribute__(self, "_variables")
                _initialize_task(self, _StepKeeper(), cell, variables)
                Future.__init__(self, loop=cell.system.loop)  # replaces the keeper
                self.__class__ = HookTask  # type: ignore[assignment]
        return getattr(self, name)

    # Python calls special methods without ``__getattribute__``.

    def __await__(self) -> Generator[Any]:
        return self.__await__()

    def __repr__(self) -> str:
        return self.__repr__()


def _initialize_task(task: HookTask, loop: Any, cell: Cell, variables: Context) -> None:
    task._start = task._exit = task._requested = task._first_step = task.stop_deadline = None
    hooks = HookTask._run_hooks(task)
    hooks.send(None)  # A coroutine that has not begun could not catch a cancellation.
    Task.__init__(task, hooks, loop=loop, name=f"{cell.path}: start and stop", context=variables)


def create_hook_task(cell: Cell, actor: Instance) -> HookTask:
    """Create the task of ``actor``, with the context variables of the instance, and store it in ``cell``."""
    task = cell.hook_task = HookTask.__new__(_UnusedHookTask if CAN_INITIALIZE_LATE else HookTask)
    task._cell, task._actor, task._variables = cell, actor, cell.variables
    if not CAN_INITIALIZE_LATE:
        _initialize_task(task, cell.system.loop, cell, cell.variables)
    return task


def begin_start(cell: Cell, actor: Instance) -> StartResult | None:
    """Run ``start`` in a new hook task until its first suspension. Returns None if ``start`` has returned.

    The current task must be the worker of ``cell``, and is replaced by the hook task if ``start`` is suspended.
    """
    spawner: Any = cell.worker
    loop, variables = cell.system.loop, cell.variables
    task = cell.worker = create_hook_task(cell, actor)
    if not CAN_SWITCH_TASKS:
        return task.continue_start(_call_start(actor), None)
    leave_task(loop, spawner)
    enter_task(loop, task)
    try:
        steps = variables.run(actor.start).__await__()
        awaited = variables.run(next, steps, FINISHED)
    except BaseException:
        cell.worker = spawner
        raise
    finally:
        leave_task(loop, task)
        enter_task(loop, spawner)
    if awaited is FINISHED:
        cell.worker = spawner
        return None
    return task.continue_start(steps, awaited)


def _call_start(actor: Instance) -> Generator[Any, Any]:
    yield from actor.start().__await__()
