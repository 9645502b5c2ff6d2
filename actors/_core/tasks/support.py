"""Starts and switches tasks, whatever the version of Python and the tools that have patched asyncio."""

from __future__ import annotations

import asyncio
import sys
from collections.abc import Coroutine
from contextvars import Context
from typing import Any, TypeVar

T = TypeVar("T")

NEWEST_TESTED_PYTHON = (3, 14)

enter_task: Any = getattr(asyncio, "_enter_task", None)
leave_task: Any = getattr(asyncio, "_leave_task", None)

CAN_SWITCH_TASKS = (
    sys.implementation.name == "cpython"
    and sys.version_info[:2] <= NEWEST_TESTED_PYTHON
    and asyncio.Task.__module__ == asyncio.Future.__module__ == "_asyncio"  # nest_asyncio replaces both classes.
    and None not in (enter_task, leave_task)
)
"""Whether one task may run a step of another task. That relies on the internals of CPython's tasks. Without it, an ask
and a start take some more turns of the event loop."""


def schedule_task(
    loop: asyncio.AbstractEventLoop, coroutine: Coroutine[Any, Any, T], name: str, context: Context | None = None
) -> asyncio.Task[T]:
    """Create a task that begins in a later turn of the event loop, even if the loop's task factory is eager.

    An eager task would run a handler in the middle of the call that sends the message.
    """
    if loop.get_task_factory() is None:
        return loop.create_task(coroutine, name=name, context=context)
    is_created = False

    async def run_later() -> T:
        if not is_created:
            await asyncio.sleep(0)
        return await coroutine

    def close_coroutines(_: object) -> None:  # A cancelled task may never have begun them.
        wrapper.close()
        coroutine.close()

    wrapper = run_later()
    task = loop.create_task(wrapper, name=name, context=context)
    is_created = True
    task.add_done_callback(close_coroutines)
    return task
