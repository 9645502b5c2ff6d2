"""The actor and the trace of the code that is currently running."""

import asyncio
from contextvars import ContextVar
from typing import TYPE_CHECKING

from actors.trace import Trace

if TYPE_CHECKING:
    from actors._core.cell import Cell

actor: ContextVar[Cell | None] = ContextVar("actors._core.current.actor", default=None)
"""The actor whose handler, hook or owned task is running. Tasks that it starts inherit the value."""
cause: ContextVar[Trace | None] = ContextVar("actors._core.current.cause", default=None)
"""The trace in owned tasks and outside of actors. The messages of a batch share a task, so theirs is in the cell."""


def is_in_handler(cell: Cell) -> bool:
    """Whether the calling task is the one that runs the message handler of ``cell``."""
    return cell.worker is not None and cell.worker is asyncio.current_task(cell.system.loop)


def current_cause() -> Trace | None:
    trace = cause.get()
    if trace is None:
        cell = actor.get()
        if cell is not None and cell.trace is not None and is_in_handler(cell):
            return cell.trace
    return trace


def set_cause(trace: Trace | None) -> None:
    cell = actor.get()
    if cell is not None and is_in_handler(cell):
        cell.trace = trace
    else:
        cause.set(trace)
