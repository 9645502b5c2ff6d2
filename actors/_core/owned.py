"""Tasks owned by an actor: they end with its instance, and their exceptions are reported."""

import asyncio
from collections.abc import Callable, Coroutine
from functools import partial
from typing import TYPE_CHECKING, Any

from actors._core import current
from actors._core.asks import OK
from actors._core.scheduling import schedule_task
from actors.call import read_call
from actors.codec import Frame
from actors.errors import AskCycle, Refused, find_refusal
from actors.exit import CRASHED, KILLED, Exit, describe_error
from actors.log import log
from actors.trace import Trace

if TYPE_CHECKING:
    from actors._core.cell import Cell
    from actors.ref import Ref


ELSEWHERE = object()
"""Returned by a handler whose message was forwarded or stashed: it sends no reply itself."""


class Later:
    """Returned by a handler whose reply comes later, from an owned task or from a future that other code completes.

    If ``to`` is set, the message was forwarded to that actor, and ``reply`` completes when its mailbox has room. With
    ``while_asked``, ``reply`` is cancelled when the asker stops waiting.
    """

    __slots__ = ("name", "reply", "to", "while_asked")

    def __init__(
        self,
        reply: Coroutine[Any, Any, Any] | asyncio.Future[Any],
        name: str,
        to: Ref[Any] | None = None,
        while_asked: bool = False,
    ) -> None:
        self.reply = reply
        self.name = name
        self.to = to
        self.while_asked = while_asked


def start_task(cell: Cell, coroutine: Coroutine[Any, Any, Any], name: str, trace: Trace | None) -> asyncio.Task[Any]:
    """Run ``coroutine`` as a task of the actor, with ``trace`` as its current trace, until the instance ends."""
    context = cell.variables.copy()
    if trace is not None:
        context.run(current.cause.set, trace)
    task = schedule_task(cell.system.loop, coroutine, f"{cell.path}: {name}", context)
    register_task(cell, task)
    return task


def register_task(cell: Cell, work: asyncio.Future[Any], sends: bool = False) -> None:
    """Cancel ``work`` when the instance ends. With ``sends``, a drain waits for it."""
    if cell.tasks is None:
        cell.tasks = {}
    cell.tasks[work] = sends


def start_background(
    cell: Cell, coroutine: Coroutine[Any, Any, Any], name: str, *, sends: bool = False
) -> asyncio.Task[Any]:
    """Start an owned task whose crash is the actor's crash. With ``sends``, a drain waits for the task to end."""
    task = start_task(cell, coroutine, name, current.current_cause())
    if sends:
        register_task(cell, task, sends)
    task.add_done_callback(partial(_on_background_task_done, cell))
    return task


async def wait_for_room(cell: Cell, forwarded: Later, frame: Frame) -> None:
    """Wait in the handler of ``cell`` until there is room for the frame that it forwarded.

    If the handler is cancelled, the frame keeps waiting for room. If waiting would deadlock, the frame becomes a dead
    letter.
    """
    room, to = forwarded.reply, forwarded.to
    assert asyncio.isfuture(room), "only called for forwarded messages"
    assert to is not None, "as above"
    try:
        to._check_cycle(cell)
    except AskCycle:
        room.cancel()
        cell.system.dead_letters.publish(to.path, frame, "full")
        return
    cell.asking = to._cell
    try:
        await asyncio.shield(room)
    finally:
        cell.asking = None


def call_when_asker_leaves(cell: Cell, function: Callable[[], object]) -> Callable[[], bool]:
    """Call ``function`` when nobody waits for the reply to the current message any more, for whatever reason.

    Returns a function that tells whether the asker has stopped waiting. For a tell, ``function`` is never called.
    """
    correlation = read_call(cell.frame[1])[0] if cell.frame is not None else 0
    slot = cell.system.asks.waiting.get(correlation)
    if slot is not None and not slot.done():
        slot.add_done_callback(lambda _: function())
    elif correlation:
        cell.system.loop.call_soon(function)
    return lambda: correlation != 0 and (slot is None or slot.done())


def start_deferred_reply(cell: Cell, later: Later, correlation: int, frame: Frame) -> None:
    """Reply to ``frame`` later. At the limit of pending replies the actor handles no messages until one is sent."""
    cell.begin_reply()
    cell.system.asks.redirect(correlation, None)
    work = later.reply
    if asyncio.isfuture(work):
        register_task(cell, work)
    else:
        work = start_task(cell, work, later.name, cell.trace)
    work.add_done_callback(partial(_on_reply_task_done, cell, correlation, frame))
    if later.while_asked:
        call_when_asker_leaves(cell, work.cancel)


def _on_background_task_done(cell: Cell, task: asyncio.Task[Any]) -> None:
    if not unregister_task(cell, task) or task.cancelled():
        return
    error = task.exception()
    if error is not None:
        cell.end(Exit(CRASHED, f"{describe_error(error)} (in the task {task.get_name()!r})"), error)


def _on_reply_task_done(cell: Cell, correlation: int, frame: Frame, task: asyncio.Future[Any]) -> None:
    try:
        if not task.cancelled():
            _send_later_reply(cell, correlation, frame, task)
        elif correlation:
            exit_ = cell.exit or Exit(KILLED, "the task of the reply was cancelled")
            cell.system.answer_down(correlation, cell, exit_)
    finally:
        if unregister_task(cell, task):
            cell.end_reply()


def _send_later_reply(cell: Cell, correlation: int, frame: Frame, task: asyncio.Future[Any]) -> None:
    system = cell.system
    error = task.exception()
    if error is None and task.result() is ELSEWHERE:
        return
    try:
        codec = system.codec
        body = b"" if error is not None else codec.encode_reply(codec.find_message_type(frame), task.result())
    except TypeError as unpackable:
        error = unpackable
    if isinstance(refusal := find_refusal(error), Refused):
        system.refuse(correlation, refusal)
    elif error is not None:
        cell.crashes += 1
        system._pass_on_interruption(error)
        log.error("the task of a reply crashed", actor=cell.path, task=get_task_name(task), exc_info=error)
        system.refuse(correlation, Refused("crashed", describe_error(error)))
    elif correlation and not system.asks.complete(correlation, OK, body):
        system.dead_letters.publish(cell.path, frame, "late")


def get_task_name(work: asyncio.Future[Any]) -> str:
    return work.get_name() if hasattr(work, "get_name") else "a future"


def unregister_task(cell: Cell, task: asyncio.Future[Any]) -> bool:
    """Forget a finished task. Returns False if it belonged to an earlier instance, which abandoned it."""
    if cell.tasks is None or task not in cell.tasks:
        return False
    del cell.tasks[task]
    return True
