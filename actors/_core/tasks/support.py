"""Starts and switches tasks, whatever the version of Python and the tools that have patched asyncio."""

import asyncio
import sys
from collections.abc import Coroutine
from contextvars import Context
from typing import Any
from weakref import WeakKeyDictionary

NEWEST_TESTED_PYTHON = (3, 15)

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

CAN_INITIALIZE_LATE = CAN_SWITCH_TASKS and sys.version_info < (3, 15)
"""Whether a task may be initialized at its first use. That calls the constructor twice, which Python 3.15 refuses."""

_TRIED_FACTORIES = WeakKeyDictionary[asyncio.AbstractEventLoop, tuple[object, bool]]()


def schedule_task[T](
    loop: asyncio.AbstractEventLoop, coroutine: Coroutine[Any, Any, T], name: str, context: Context | None = None
) -> asyncio.Task[T]:
    """Create a task that begins in a later turn of the event loop, even if the loop's task factory is eager.

    An eager task would run a handler in the middle of the call that sends the message.
    """
    if loop.get_task_factory() is not None and _has_eager_factory(loop):
        return asyncio.Task(coroutine, loop=loop, name=name, context=context)
    return loop.create_task(coroutine, name=name, context=context)


def _has_eager_factory(loop: asyncio.AbstractEventLoop) -> bool:
    """Tries the loop's factory once, because a tool such as Sentry may have wrapped an eager factory."""

    async def return_at_once() -> None:
        pass

    factory, is_eager = _TRIED_FACTORIES.get(loop, (None, False))
    if factory is not loop.get_task_factory():
        is_eager = loop.create_task(return_at_once(), name="check for eager tasks").done()
        _TRIED_FACTORIES[loop] = loop.get_task_factory(), is_eager
    return is_eager
