"""Starts and ends the instances of an actor, with a deadline for each step."""

import asyncio
from collections.abc import Iterable
from typing import TYPE_CHECKING, Any

import anyio

from actors._core import current
from actors._core.cell import Cell, State
from actors._core.hook_task import HookTask
from actors._core.owned import get_task_name
from actors._core.slips import describe_hook_error
from actors.actor import Actor
from actors.call import read_call
from actors.errors import StartFailed
from actors.exit import CRASHED, KILLED, SHUTDOWN, SYSTEM_STOPS, Exit, describe_error
from actors.log import log
from actors.supervision import Keyed

if TYPE_CHECKING:
    from actors.clock import Clock

CANCEL_GRACE_SECONDS = 1.0
"""Time that cancelled code gets for its cleanup before it is abandoned."""
SYSTEM_STOP_SETTING = "System(stop_seconds=...)"


async def start(cell: Cell) -> None:
    """Create and start an instance with context variables of its own. Raises ``StartFailed`` after cleaning up."""
    cell.become_starting()
    variables = cell.variables = cell.system.context.copy()
    try:
        actor = variables.run(_create_instance, cell)
        if cell.context._interceptors or type(actor).start is not Actor.start:
            cell.trace = current.cause.get()
            await _run_start_hook(cell, actor)
        early_exit = cell.exit
        if early_exit is not None:
            raise RuntimeError(f"it ended while it started: {early_exit.reason} {early_exit.error}")
    except GeneratorExit:
        raise
    except BaseException as error:
        try:
            with anyio.CancelScope(shield=True):
                await tear_down_instance(cell, Exit(CRASHED, describe_error(error)))
        finally:
            cell.release_worker()
        if isinstance(error, asyncio.CancelledError | KeyboardInterrupt):
            raise
        cell.system._pass_on_interruption(error)
        start_error = StartFailed(cell.path, describe_hook_error(error, "start"))
        start_error.explained = getattr(error, "explained", False)
        raise start_error from error
    cell.become_running()


def _create_instance(cell: Cell) -> Actor:
    current.actor.set(cell)
    return cell.system._create_instance(cell)


async def _run_start_hook(cell: Cell, actor: Actor) -> None:
    """Run ``start`` in the hook task. Cancelling the caller cancels ``start``."""
    caller, hooks = cell.worker, HookTask(cell, actor)
    cell.hook_task = hooks
    try:
        if (suspended := hooks.begin_start()) is not None:
            await suspended
    finally:
        if cell.worker is hooks.task:
            cell.worker = caller
        if cell.hook_task is hooks and hooks.task.done() and hooks.stop_deadline is None:
            cell.hook_task = None
    if hooks.start_error is not None:
        raise hooks.start_error
    if cell.exit is not None and not hooks.ended_in_start and cell.state is State.STARTING and not cell.stop_ordered:
        # A task of the actor ran before the caller resumed, and ended the actor. The start has succeeded all the same.
        cell.system.loop.call_soon(cell.end, cell.exit)
        cell.exit = None


async def tear_down_instance(cell: Cell, exit_: Exit) -> None:
    """End the instance: its handler, timers, tasks and children (the youngest first), then call its ``stop`` hook."""
    cell.record_exit(exit_)
    await _end_handler(cell)
    cell.cancel_timers()
    await _cancel_tasks(cell)
    if cell.restart_manager is not None:
        await cell.restart_manager.stop_children()
    actor = cell.release_instance()
    if actor is not None and cell.context._needs_stop(actor):
        deadline = cell.system.clock.monotonic() + cell.spec.stop_seconds
        hooks = cell.hook_task
        if hooks is not None and not hooks.task.done() and hooks.task is not asyncio.current_task():
            hooks.request_stop(exit_, deadline)
        else:
            if hooks is not None:  # If ``start`` stops its own actor, its task must not wait for a request later.
                hooks.stop_deadline = deadline
            cell.hook_task = HookTask(cell, actor)
            cell.hook_task.begin_stop(exit_, deadline)
    if cell.hook_task is not None and cell.hook_task.stop_deadline is not None:
        await _wait_for_stop_hook(cell, cell.hook_task, cell.hook_task.stop_deadline)
    await _cancel_tasks(cell)  # Tasks started by the stop hook.
    cell.cancel_timers()
    cell.forget_tasks()


async def stop(cell: Cell, exit_: Exit | None = None) -> None:
    """End the actor for good, whatever its state. Returns when it is dead."""
    cell.order_stop()
    if cell.parent is not None and cell.parent.restart_manager is not None:
        await cell.parent.restart_manager.finish_pending_restart(cell)
    if cell.state is State.STOPPING:
        await cell.until_dead()
    if cell.is_dead():
        return
    exit_ = exit_ or Exit(SHUTDOWN)
    if cell.state is State.ENDED:
        exit_ = cell.exit or exit_
    cell.become_stopping()
    cell.system._on_actor_stopping(cell)
    try:
        await tear_down_instance(cell, exit_)
    except BaseException:  # The caller was cancelled; others may wait for the stop, so finish it.
        if cell.system.completes_stops:
            cell.system.create_task(_complete_stop(cell, exit_), f"{cell.path}: end")
        raise
    mark_dead(cell, exit_)


async def _complete_stop(cell: Cell, exit_: Exit) -> None:
    """Complete an interrupted stop."""
    await tear_down_instance(cell, exit_)
    mark_dead(cell, exit_)


def mark_dead(cell: Cell, exit_: Exit) -> None:
    """Mark the actor dead, free its path, and turn its queued messages into dead letters."""
    if cell.is_dead():
        return  # A failed start and a stop can both get here.
    cell.become_dead(exit_)
    system = cell.system
    system.forget(cell)
    if cell.hook_task is not None:
        cell.hook_task.abort()
    for frame in cell.box.drain():
        if cell.start_failed and not cell.stop_ordered and (correlation := read_call(frame[1])[0]):
            system.answer_down(correlation, cell, exit_)
        system.dead_letters.publish(cell.path, frame, "stopped")
    cell.notify_watchers(exit_ if system.placement is None else _describe_exit_of_shared_key(cell, exit_), False)
    for watched in list(cell.watched or ()):
        cell.stop_watching(watched)
    if cell.parent is not None and cell.parent.restart_manager is not None:
        cell.parent.restart_manager.remove(cell)
        if not cell.stop_ordered:
            ref = cell.ref
            cell.parent.signal(lambda parent: parent.actor and parent.actor.on_child_exit(ref, exit_))
    if cell.dead is not None and not cell.dead.done():
        cell.dead.set_result(None)


def _describe_exit_of_shared_key(cell: Cell, exit_: Exit) -> Exit:
    """A key outlives its system even if no other system takes the key at once, so its watchers learn the cause."""
    is_key = cell.parent is not None and isinstance(cell.parent.spec.factory, Keyed)
    return Exit(SHUTDOWN, SYSTEM_STOPS) if is_key and exit_ == Exit(SHUTDOWN) and not cell.system.running else exit_


def abort(cell: Cell) -> list[asyncio.Future[Any]]:
    """End the actor and its children now, without their ``stop``. Returns their tasks, which are cancelled."""
    cell.order_stop()
    if has_unfinished_stop_hook(cell):
        log.error("stop is cut off", actor=cell.path, setting=SYSTEM_STOP_SETTING)
    if cell.state is State.RUNNING:
        cell.become_stopping()
    children = list(cell.restart_manager.children.values()) if cell.restart_manager is not None else []
    tasks = [task for child in reversed(children) for task in abort(child)]
    cell.cancel_timers()
    cell.unstash()
    mark_dead(cell, Exit(KILLED, "its system did not stop in time"))
    if cell.hook_task is not None:
        tasks.append(cell.hook_task.task)
    return tasks + [task for task in cell.tasks or () if task is not asyncio.current_task() and task.cancel()]


def has_unfinished_stop_hook(cell: Cell) -> bool:
    """Whether the instance has a ``stop`` hook that runs or has yet to be called."""
    if cell.actor is not None:
        return cell.context._needs_stop(cell.actor)
    return cell.hook_task is not None and not cell.hook_task.task.done()


async def _end_handler(cell: Cell) -> None:
    """Wait for the running handler. Cancel it at the deadline; abandon it if it ignores the cancellation."""
    if cell.worker is None or cell.worker is asyncio.current_task():
        return
    clock = cell.system.clock
    ended = cell.until_handler_ended()
    if await wait_until_done(clock, cell.spec.stop_seconds, [ended]):
        return
    log.warning("handler cancelled", actor=cell.path, after_seconds=cell.spec.stop_seconds, setting="stop_seconds")
    cell.cancel_handler()
    if not await wait_until_done(clock, CANCEL_GRACE_SECONDS, [ended]):
        log.error("handler ignores its cancellation and is abandoned", actor=cell.path)
        cell.release_worker()


async def _cancel_tasks(cell: Cell) -> None:
    tasks = [task for task in cell.tasks or () if task is not asyncio.current_task()]
    if not tasks:
        return
    for task in tasks:
        task.cancel()
    await wait_until_done(cell.system.clock, CANCEL_GRACE_SECONDS, tasks)
    if names := [get_task_name(task) for task in tasks if not task.done()]:
        log.error("tasks ignore their cancellation and are abandoned", actor=cell.path, tasks=names)


async def _wait_for_stop_hook(cell: Cell, hooks: HookTask, deadline: float) -> None:
    """Wait for ``stop`` and cancel it at its deadline. If the caller is cancelled, ``stop`` continues."""
    clock, task = cell.system.clock, hooks.task
    if not await wait_until_done(clock, max(0.0, deadline - clock.monotonic()), [task]):
        log.error(
            "stop took too long and is cancelled",
            actor=cell.path,
            after_seconds=cell.spec.stop_seconds,
            setting="stop_seconds",
        )
        task.cancel()
        await wait_until_done(clock, CANCEL_GRACE_SECONDS, [task])
    if cell.hook_task is hooks:
        cell.hook_task = None
    if task.done() and not task.cancelled() and (error := task.exception()) is not None:
        log.error("stop crashed", actor=cell.path, error=describe_hook_error(error, "stop"), exc_info=error)
        cell.system._pass_on_interruption(error)


async def wait_until_done(clock: Clock, seconds: float, futures: Iterable[asyncio.Future[Any]]) -> bool:
    """Wait at most ``seconds`` until all ``futures`` are done. Neither cancels them nor raises their exceptions."""
    pending = [future for future in futures if not future.done()]
    if not pending:
        return True
    done = asyncio.get_running_loop().create_future()

    def on_future_done(_: object) -> None:
        if not done.done() and all(future.done() for future in pending):
            done.set_result(True)

    def on_timeout() -> None:
        if not done.done():
            done.set_result(False)

    for future in pending:
        future.add_done_callback(on_future_done)
    timer = clock.call_later(seconds, on_timeout)
    try:
        return bool(await done)
    finally:
        timer.cancel()
        for future in pending:
            future.remove_done_callback(on_future_done)
