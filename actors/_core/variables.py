"""Runs a coroutine with the context variables of an actor, in a task that has other context variables.

A task has one ``contextvars.Context``, but a worker task runs the handlers of many actors. The functions here enter the
actor's context for each step of the coroutine, that is, from one suspension to the next.
"""

import operator
import types
from collections.abc import Awaitable, Callable, Generator
from contextvars import Context
from typing import Any, Final

FINISHED: Final = object()
"""The result of a step after which the coroutine has returned."""


async def run_in_context(context: Context, awaitable: Awaitable[None]) -> None:
    """Await ``awaitable`` in ``context``."""
    steps = awaitable.__await__()
    awaited = context.run(next, steps, FINISHED)
    if awaited is not FINISHED:
        await resume_in_context(context, steps, awaited)


@types.coroutine
def resume_in_context(context: Context | None, steps: Generator[Any, Any], awaited: Any) -> Generator[Any]:
    """Run the remaining ``steps`` of a coroutine, whose first step was suspended on the future ``awaited``.

    ``context`` is None if the calling task already has the right context, which cannot be entered twice.
    """
    run: Callable[..., Any] = operator.call if context is None else context.run
    while awaited is not FINISHED:
        try:
            yield awaited
        except GeneratorExit:
            steps.close()
            raise
        except BaseException as error:
            thrown = [error]  # The step runs after this block, or the handler would see the error in ``sys.exc_info``.
        else:
            awaited = run(next, steps, FINISHED)
            continue
        try:
            awaited = run(steps.throw, thrown.pop())
        except StopIteration:
            return
